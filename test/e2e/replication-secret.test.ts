import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const guarded = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: '{"username":"root","password":"root-secret"}',
  innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"inner-secret"}',
  haSecret: 'of the cluster',
}

describe('a master whose clients must authenticate', () => {
  it('sends its messages only to slaves with haSecret, also on the same machine', async (t) => {
    const system = await TestSystem.start(t, { settings: guarded })
    for (const haSecret of ['', 'of another cluster']) {
      const { broker, stop } = await system.startSlave({ haSecret })
      await until(() => broker.replication?.status().self.problem.includes('haSecret') === true)
      const slaves = () => system.broker?.replication?.status().slaves ?? []
      await until(() => slaves().length > 0)
      assert.deepEqual(
        slaves().map(({ logEnd, problem }) => [logEnd, problem]),
        [[0, 'its haSecret differs from that of this master']],
      )
      await stop()
    }
    assert.ok(system.log.faults.every((fault) => fault.includes('haSecret')))
    system.log.faults.length = 0
    const client = await system.client({ accessKey: 'root', secretKey: 'root-secret' })
    await client.producer().send({ topic: 'orders', body: 'x' })
    const { broker } = await system.startSlave()
    await until(() => broker.store.log.end > 0 && broker.store.log.end === system.broker?.store.log.end)
  })

  it('has slaves that sign their requests although they require no authentication', async (t) => {
    const system = await TestSystem.start(t, { settings: guarded })
    const client = await system.client({ accessKey: 'root', secretKey: 'root-secret' })
    await client.producer().send({ topic: 'orders', body: 'x' })
    const open = { authenticationEnabled: 'false', authorizationEnabled: 'false' }
    for (const haMasterAddress of ['', `127.0.0.1:${system.brokerAddress.port + 1}`]) {
      const { broker, stop } = await system.startSlave({ ...open, haMasterAddress })
      await until(() => broker.replication?.status().self.isInSync === true)
      await until(() => broker.store.log.end === system.broker?.store.log.end)
      await stop()
    }
  })

  it('lets its slaves copy users and permissions, which only it can change [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: guarded })
    const cli = new TestCli(system)
    cli.credentials = { accessKey: 'root', secretKey: 'root-secret' }
    const acl = async (...words: string[]): Promise<string> => {
      const { error, out } = await cli.run('acl', ...words)
      return out + error
    }
    await acl('create-user', 'early', '--password', 'secret')
    const { port } = await system.startSlave()
    const onSlave = ['--broker', `127.0.0.1:${port}`]
    const untilSlave = async (isExpected: (text: string) => boolean, verb = 'users'): Promise<void> => {
      await until(async () => isExpected(await acl(verb, ...onSlave)), { everyMs: 50 })
    }
    await untilSlave((text) => text.includes('early'))

    await acl('create-user', 'billing', '--password', 'secret')
    await acl('grant', 'User:billing', 'Topic:orders', 'Sub')
    await untilSlave((text) => text.includes('orders'), 'list')
    const client = await system.client({ accessKey: 'billing', secretKey: 'secret' })
    // the signature is accepted, and the policy does not include this request
    const list = { code: RequestCode.AUTH_LIST_USER }
    await assert.rejects(client.admin.ask(`127.0.0.1:${port}`, list), (error: Error) => {
      assert.doesNotMatch(error.message, /signature/)
      return true
    })

    assert.match(
      await acl('create-user', 'late', '--password', 'secret', ...onSlave),
      /copies users and permissions from its master: change them there/,
    )
    await acl('delete-user', 'early', '--yes')
    await untilSlave((text) => text.includes('billing') && !text.includes('early'))

    await system.stopBroker()
    const { error } = await cli.run('broker', 'promote', `127.0.0.1:${port}`, '--force')
    assert.equal(error, '')
    assert.match(await acl('users', ...onSlave), /billing/)
    assert.match(await acl('create-user', 'late', '--password', 'secret', ...onSlave), /Created user late/)
  })
})
