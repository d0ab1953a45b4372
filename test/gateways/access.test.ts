import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { fullPermission, NO_GRANTS } from '#ternmq/auth/vhost-grants.ts'
import { VhostSession } from '#ternmq/modules/amqp/jms/client/vhost-session.ts'
import { type AuditPart, decodeAuditPage } from '#ternmq/protocol/body/audit-entries.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestSystem } from '../harness/test-system.ts'
import { type Driver, Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { lineModule, lineProtocol } from './line-protocol.ts'
import { PORTS } from './sites.ts'

const ALICE = { accessKey: 'alice', secretKey: 'alice-secret' }

/** Starts a broker, and connects a user who may use the topics `orders` and `new`, but not `secret`. */
async function start(t: TestContext, driver: Driver, quotas = '') {
  const settings = { ...GUARDED, ...PORTS, quotas }
  const started = t.mock.method(lineProtocol, 'start')
  const system = await TestSystem.start(t, { settings, moreModules: [lineModule] })
  const broker = system.broker ?? assert.fail('no broker')
  const { admin } = await system.client(ROOT)
  const ask = (code: number, extFields: Record<string, string>, body: object = {}) =>
    admin.ask(system.addressOf('rocketmq'), { code, extFields, body: Buffer.from(JSON.stringify(body)) })
  const entries = ['Topic:orders', 'Topic:new', 'Group:billing'].map((resource) => ({
    resource,
    actions: ['All'],
    decision: 'Allow',
  }))
  await ask(RequestCode.AUTH_CREATE_USER, { username: 'alice' }, { password: ALICE.secretKey })
  await ask(RequestCode.AUTH_CREATE_ACL, { subject: 'User:alice' }, { policies: [{ entries }] })
  const { hostAccounts } = started.mock.calls[0]?.arguments[0].management ?? assert.fail('no management')
  const permissions = [{ ...fullPermission('/'), configure: 'orders|new|secret' }]
  if (driver.usesQueues) hostAccounts.tables.users.update('alice', { grants: { ...NO_GRANTS, permissions } })
  for (const topic of ['orders', 'secret'])
    broker.topics.put(topicConfig(topic, { readQueueNums: 1, writeQueueNums: 1 }))
  broker.policies.set('secret', new Map([['ternmq.protected.name', 'true']]))
  broker.groups.put(subscriptionGroupConfig('billing'))
  const connect = async (user?: typeof ALICE) => {
    const client = await driver.connect(system.addressOf(driver.port ?? driver.protocol), user)
    t.after(() => client.close())
    return client
  }
  const countOf = (topic: string): number => broker.store.queues.existing(topic, 0)?.maxOffset ?? 0
  return { ask, broker, connect, countOf, client: await connect(ALICE) }
}

for (const driver of drivers) {
  const { codes, creation, protocol, usesQueues } = driver

  describe(`access through the gateway for ${protocol}`, () => {
    it('requires a login and a permission, and ends when the user is deleted', async (t) => {
      const { ask, client, connect, countOf } = await start(t, driver)
      for (const user of [undefined, { ...ALICE, secretKey: 'wrong' }])
        await assert.rejects(async () => (await connect(user)).send('orders', 'unknown'), Refused)
      await assert.rejects(client.send('secret', 'forbidden'), { code: codes.noPermission })
      await assert.rejects(client.receive('billing', 'secret'), { code: codes.noPermission })
      await client.send('orders', 'allowed')
      // a tick could close the connection before the next request is refused
      t.mock.method(VhostSession.prototype, 'tick', () => undefined)
      // a super user would keep its permissions after the deletion of its policies
      await ask(RequestCode.AUTH_UPDATE_USER, { username: 'alice' }, { userType: 'Super' })
      const asSuper = await connect(ALICE)
      await asSuper.send('secret', 'allowed')
      await ask(RequestCode.AUTH_DELETE_USER, { username: 'alice' })
      await assert.rejects(asSuper.send('orders', 'deleted'), { code: codes.deletedUser })
      await assert.rejects(client.receive('billing', 'orders'), { code: codes.deletedUser })
      assert.deepEqual([countOf('orders'), countOf('secret')], [1, 1])
    })

    it('has one send quota for all connections of a user', async (t) => {
      const { client, connect, countOf } = await start(t, driver, 'send client:alice 1B/s')
      await client.send('orders', 'x'.repeat(3600))
      await assert.rejects((await connect(ALICE)).send('orders', 'over', 10), { code: codes.quota })
      await (await connect(ROOT)).send('orders', 'of another user')
      assert.equal(countOf('orders'), 2)
    })

    it('delivers nothing beyond the pull quota [sweep]', async (t) => {
      const { broker, client } = await start(
        t,
        driver,
        `pull ${usesQueues ? 'client:alice' : 'topic:orders'} 1B/s`,
      )
      await client.send('orders', 'x'.repeat(3600))
      await (await client.receive('billing', 'orders')).ack()
      await client.send('orders', 'over')
      const waitMs = t.mock.method(broker.quotas, 'waitMs')
      // a gateway either refuses the request or lets it wait
      const closing = async (): Promise<void> => {
        await until(() => waitMs.mock.calls.some(({ result = 0 }) => result > 0))
        await client.close()
      }
      await Promise.all([assert.rejects(client.receive('billing', 'orders'), Refused), closing()])
    })

    if (!creation) return
    it('writes changes and their refusals to the audit log [sweep]', async (t) => {
      const { ask, broker, client } = await start(t, driver)
      assert.ok(client.createTopic)
      await client.createTopic('new')
      await assert.rejects(client.createTopic('other'), { code: codes.noPermission })
      const find = (name: string) => (usesQueues ? broker.queues.find('/', name) : broker.topics.get(name))
      assert.ok(find('new') && !find('other'))
      const entriesOf = async (part: AuditPart): Promise<string[]> => {
        const { body } = await ask(RequestCode.TERN_GET_AUDIT_LOG, { part, max: '10', user: 'alice' })
        return decodeAuditPage(body).entries.map(
          (each) => `${each.address} ${each.request} ${each.subject} ${each.outcome}`,
        )
      }
      const sender = `127.0.0.1 ${creation.request} ${usesQueues ? 'Vhost:/ Queue' : 'Topic'}`
      assert.deepEqual(await entriesOf('changes'), creation.isChange ? [`${sender}:new ok`] : [])
      assert.deepEqual(await entriesOf('refusals'), [`${sender}:other refused`])
    })
  })
}

describe('the gateways of a Raft leader', () => {
  it('acknowledge no send and no offset that the group has not committed [sweep]', async (t) => {
    const group = await RaftGroup.createSteady(t, PORTS)
    for (const member of group.members) member.moreModules = [lineModule]
    const leader = await group.startAll()
    const broker = leader.broker ?? assert.fail('no broker')
    const changes: Record<string, () => Promise<void>> = {}
    for (const driver of drivers) {
      const name = driver.protocol
      broker.topics.put(topicConfig(name, { readQueueNums: 1, writeQueueNums: 1 }))
      broker.groups.put(subscriptionGroupConfig(name))
      const address = leader.system?.listeners?.port(driver.port ?? name).address ?? ''
      // on one connection, a response would wait behind the other
      const [producer, consumer] = [await driver.connect(address), await driver.connect(address)]
      t.after(() => Promise.all([producer.close(), consumer.close()]))
      for (const text of ['first', 'second']) await producer.send(name, text)
      await (await consumer.receive(name, name)).ack()
      changes[`ack of ${name}`] = (await consumer.receive(name, name)).ack
      changes[`send of ${name}`] = () => producer.send(name, 'third')
    }
    group.isolate(leader)
    // the requests end when the leader steps down
    const acknowledged: string[] = []
    await Promise.all(
      Object.entries(changes).map(([what, change]) =>
        change().then(
          () => acknowledged.push(what),
          (error) => assert.ok(error instanceof Refused, error),
        ),
      ),
    )
    assert.deepEqual(acknowledged, [])
    const queueCount = drivers.filter(({ usesQueues }) => usesQueues).length
    for (const { protocol, usesQueues } of drivers)
      assert.equal(
        usesQueues
          ? broker.queues.totals.acked / queueCount
          : broker.offsets.find(protocol, protocol)?.get(0),
        2,
        `the leader has applied the ack of ${protocol}`,
      )
    group.heal()
  })
})
