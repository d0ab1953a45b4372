import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CreateAcls } from '#ternmq/modules/kafka/gateway/admin/acl-api.ts'
import { AlterClientQuotas } from '#ternmq/modules/kafka/gateway/admin/client-quotas.ts'
import { AlterUserScramCredentials } from '#ternmq/modules/kafka/gateway/admin/scram-users.ts'
import { aclOf, upsertionOf } from '#ternmq/modules/kafka/test-kit/test-admin.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { DISPUTES } from '#ternmq/protocol/catalogue/disputes.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { addressAt } from '../gateways/sites.ts'
import { eventually } from '../harness/eventually.ts'
import { logIn } from '../harness/kafka-login.ts'
import { TestCli } from '../harness/test-cli.ts'
import { ROOT } from './guarded.ts'
import { guardedCluster, secretAt } from './guarded-cluster.ts'
import { MUTUAL_TLS } from './mutual-tls.ts'

describe('users, quotas and devices of a catalogue', () => {
  it('are changed once by a command, which may be repeated at each broker', async (t) => {
    const { cli, cluster, namesrv, run } = await guardedCluster(t, { a: 1, b: 1 })
    let creations = 0
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.AUTH_CREATE_USER) creations++
    }
    cli.files.set('users.yaml', 'users: { till: { password: p } }')
    await run('apply users.yaml')
    assert.match(await run('acl create-user shop --password p'), /Created user shop on a, b, NameServer /)
    assert.equal(creations, 2)
    for (const user of ['till', 'shop'])
      for (const server of [cluster.leader('b'), namesrv]) assert.equal(secretAt(server, user), 'p')
    assert.match(await run('acl create-user shop --password p --broker b'), /apply to all brokers/)
    assert.match(await run('acl create-user shop --password q --broker b', 1), /already exists/)
    await cluster.broker('a').catalogue.change((draft) => draft.set(DISPUTES, 'user:shop', { groups: ['b'] }))
    assert.match(await run('acl revoke User:shop --yes --if-exists', 1), /missed b .*cluster resolve/)
  })

  it('reach a later group from Kafka and from commands, and replace the quotas of its settings [sweep]', async (t) => {
    const { cli, cluster, run } = await guardedCluster(
      t,
      { a: 1, b: 1 },
      { kafkaListenPort: '0', mqttListenPort: '0' },
    )
    const root = await logIn(t, addressAt(cluster.leader('b').system, 'kafka'), ROOT)
    await root.ask(AlterUserScramCredentials, { upsertions: [upsertionOf('eve', 'of-eve', 512)] })
    const { results } = await root.ask(CreateAcls, { creations: [aclOf('Allow Write on Topic:t', 'eve')] })
    assert.equal(results[0]?.errorMessage, null)
    assert.doesNotMatch(await run('broker set quotas pull\ttopic:t\t5/s', 1), /recorded/)
    await cli.json('broker', 'set', 'quotas', 'pull topic:t 5/s')
    const changes = [{ key: 'producer_byte_rate', value: 1000 }]
    await root.ask(AlterClientQuotas, { entries: [{ entity: [{ type: 'user', name: 'eve' }], changes }] })
    await run('device set-password meter --password p')
    await cluster.add('c', 1, { quotas: 'send topic:own 1/s' })
    const added = cluster.leader('c')
    await logIn(t, addressAt(added.system, 'kafka'), { accessKey: 'eve', secretKey: 'of-eve' })
    assert.match(await run('acl list --broker c'), /User:eve.*Topic:t/)
    assert.match(await run('broker config --broker c --json'), /topic:t.*5\/s; send client:eve 1000B/)
    assert.match(added.log.join(), /quotas of the cluster replace/)
    assert.deepEqual([...cluster.broker('c').feature(mqttModel).devices.passwords.names()], ['meter'])
    await run('device delete-user meter --yes')
    assert.deepEqual([...cluster.broker('c').feature(mqttModel).devices.passwords.names()], [])
  })

  it('do not get a deleted initial user back, but one with a new name [sweep]', async (t) => {
    const { cluster, namesrv, run } = await guardedCluster(t, { a: 1, b: 1 })
    const b = cluster.leader('b')
    await run('acl delete-user root --yes')
    await Promise.all([cluster.stop('a', 'b'), namesrv.stop()])
    await namesrv.start()
    await cluster.start('a')
    await b.start({ initAuthenticationUser: '{"username":"rescue","password":"p"}' })
    await cluster.add('c')
    for (const server of [namesrv, ...['a', 'b', 'c'].map((group) => cluster.leader(group))]) {
      await eventually(() => secretAt(server, 'rescue') === 'p')
      assert.equal(secretAt(server, 'root'), undefined)
    }
  })

  it('fail a command and its repetition while a running broker is not reached [sweep]', async (t) => {
    const { cluster, run } = await guardedCluster(t, { a: 1, b: 1 })
    await run('acl create-user shop --password p')
    await run('acl grant User:shop Topic:t Pub')
    const b = cluster.leader('b')
    b.cutOff(['a', 'b'].map((group) => Number(cluster.leader(group).settings.listenPort)))
    assert.match(await run('acl revoke User:shop --yes --if-exists', 1), /not confirmed by b\b/)
    assert.match(await run('acl revoke User:shop --yes --if-exists', 1), /missed b\b/)
    b.cutOff([])
  })

  it('keep a returning NameServer closed until it has caught up, for which any broker is enough [sweep]', async (t) => {
    const { cluster, namesrv, namesrvAddr, run } = await guardedCluster(t, { a: 1, b: 1 })
    await run('acl create-user shop --password p')
    const { admin } = await cluster.client(ROOT)
    await namesrv.stop()
    const deletion = { code: RequestCode.AUTH_DELETE_USER, extFields: { username: 'shop' } }
    await admin.ask(cluster.leader('a').address, deletion)
    await cluster.stop('a')
    await namesrv.start()
    assert.equal(secretAt(namesrv, 'shop'), undefined)
    await eventually(() => run('broker list'))
    assert.equal(secretAt(namesrv, 'shop'), undefined)
    await Promise.all([cluster.stop('b'), namesrv.stop()])
    await namesrv.start()
    const routes = { code: RequestCode.GET_BROKER_CLUSTER_INFO }
    await assert.rejects(admin.ask(namesrvAddr, routes), /waits for the users/)
  })

  it("keep the NameServer in a waiting broker's process closed, and its clients ask another one [sweep]", async (t) => {
    const { cluster, namesrvAddr } = await guardedCluster(t, { a: 1, b: 1 })
    const b = cluster.leader('b')
    await cluster.stop('a', 'b')
    b.runs = { hasNamesrv: true, hasBroker: true }
    await b.start({ namesrvPort: '0' })
    const own = `127.0.0.1:${b.system?.namesrvEndpoint?.port}`
    const listAt = (namesrv: string) =>
      Object.assign(new TestCli({ namesrv }), { credentials: ROOT }).run('broker', 'list')
    assert.match((await listAt(own)).error, /waits for the users/)
    for (const both of [`${own};${namesrvAddr}`, `${namesrvAddr};${own}`])
      assert.match((await listAt(both)).error, new RegExp(`${b.address}: this broker waits`))
    await cluster.start('a')
    await eventually(async () => (await listAt(own)).exitCode === 0)
  })

  it('reach a slave without haSecret, which waits if it returns without its master [sweep]', async (t) => {
    const tls = { ...MUTUAL_TLS, tlsServerMode: 'permissive', tlsServerNeedClientAuth: 'optional' }
    const { cli, cluster, run } = await guardedCluster(t, { a: 1, b: 1 }, tls)
    await cluster.add('b', 1, { brokerRole: 'SLAVE', brokerId: '1' })
    const [master = assert.fail(), slave = assert.fail()] = cluster.members('b')
    await run('acl create-user shop --password p')
    await cli.json('broker', 'set', 'quotas', 'pull topic:t 5/s')
    assert.ok(secretAt(slave, 'shop') && slave.broker?.quotas.has('pull'))
    await cluster.stop('b')
    await run('acl delete-user shop --yes')
    await slave.start()
    assert.match(slave.system?.clearance.problem ?? '', /waits for the catalogue/)
    assert.equal(secretAt(slave, 'shop'), undefined)
    await master.start()
    await cluster.settled()
    assert.deepEqual([secretAt(slave, 'root'), secretAt(slave, 'shop')], [ROOT.secretKey, undefined])
  })

  it('survive new inner credentials, in a Raft keeper and in a group that was behind [sweep]', async (t) => {
    const { cluster, namesrv, run } = await guardedCluster(
      t,
      { a: 3, b: 1 },
      { haSecret: 'a secret of all replicas' },
    )
    await run('acl create-user shop --password first')
    await cluster.stop('b')
    await run('acl update-user shop --password second')
    await Promise.all([cluster.stop('a'), namesrv.stop()])
    const rotated = { innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"rotated"}' }
    const brokers = [...cluster.members('a'), ...cluster.members('b')]
    await namesrv.start(rotated)
    await Promise.all(brokers.map((member) => member.start(rotated)))
    await cluster.add('c', 1, rotated)
    for (const server of [namesrv, ...brokers, cluster.leader('c')])
      await eventually(() => secretAt(server, 'shop') === 'second')
  })
})
