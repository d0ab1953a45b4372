import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import { deviceHashOf } from '#ternmq/modules/mqtt/model/devices/device-hash.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { catalogueRequests } from '#ternmq/modules/rocketmq/remoting/admin/catalogue-requests.ts'
import { DISPUTES } from '#ternmq/protocol/catalogue/disputes.ts'
import { RequestCode, type RequestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { eventually } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { ManagementClient } from '../harness/management-client.ts'
import { RaftMember } from '../harness/raft-member.ts'
import { INNER_SECRET, ROOT } from './guarded.ts'
import { guardedCluster, secretAt } from './guarded-cluster.ts'

const haSecret = 'the secret of the test'

describe('access to a catalogue', { concurrency: 3 }, () => {
  it('needs haSecret on another machine if there are no users', async (t) => {
    const cluster = await JoinedCluster.start(t, {})
    await cluster.prepare('a', 1, { catalogueGroup: 'a', haSecret })
    await cluster.prepare('b')
    const [a = assert.fail(), b = assert.fail()] = ['a', 'b'].flatMap((group) => cluster.members(group))
    for (const member of [a, b]) member.peerHost = '192.0.2.1'
    await a.start()
    for (const credentials of [{}, { accessKey: 'broker', secretKey: 'wrong' }]) {
      const { admin } = await cluster.client(credentials)
      for (const [name, { needsSuper }] of Object.entries(catalogueRequests))
        if (needsSuper)
          await assert.rejects(
            admin.ask(a.address, { code: RequestCode[name as RequestCodeName] }),
            /same haSecret/,
            name,
          )
    }
    await b.start()
    await eventually(() => assert.match(b.system?.refusal ?? '', /both need the same haSecret/))
    await b.stop()
    await b.start({ haSecret })
    await cluster.settled()
    const { cli } = cluster
    await cli.json('topic', 'create', 'orders')
    cli.credentials = { accessKey: 'any', secretKey: haSecret }
    await cli.json('cluster', 'move-catalogue', 'b')
  })

  it('is left to the inner user at a waiting broker [sweep]', async (t) => {
    const { cli, cluster, run } = await guardedCluster(t, { a: 1, b: 1, c: 1 })
    const { address } = cluster.leader('b')
    await cluster.stop('a', 'b')
    await cluster.start('b')
    const { admin } = await cluster.client(ROOT)
    for (const [name, code] of Object.entries(RequestCode))
      if (name !== 'TERN_STATE_ORIGIN')
        await assert.rejects(admin.ask(address, { code }), /waits for the catalogue/, name)
    assert.match(await run('cluster recover-catalogue --yes', 1), /need the key of innerClient/)
    cli.credentials = { accessKey: 'inner', secretKey: INNER_SECRET }
    assert.match(await run('cluster recover-catalogue --yes'), /[bc] keeps the catalogue now/)
  })

  it('ends for a disputed user whom the asked broker lacks [sweep]', async (t) => {
    const { cluster, run } = await guardedCluster(t, { a: 1, b: 1 })
    await cluster.broker('a').catalogue.change((draft) => draft.set(DISPUTES, 'user:shop', { groups: ['b'] }))
    assert.match(await run('acl delete-user shop --yes'), /Deleted user shop on a, b/)
  })

  it('ends for the initial user of a new NameServer while the keeper is down [sweep]', async (t) => {
    const { cluster, namesrv, run } = await guardedCluster(t, { a: 1, b: 1 })
    await run('acl create-user admin --password p --type Super')
    await run('acl delete-user root --yes')
    await Promise.all([cluster.stop('a'), namesrv.stop()])
    namesrv.disk = new RaftMember({}).disk
    await namesrv.start()
    await eventually(() => secretAt(namesrv, 'admin') === 'p')
    assert.equal(secretAt(namesrv, 'root'), undefined)
    await Promise.all([cluster.stop('b'), namesrv.stop()])
    namesrv.disk = new RaftMember({}).disk
    Object.assign(namesrv.runs, { isNamesrvNew: true })
    await namesrv.start()
    assert.equal(secretAt(namesrv, 'root'), undefined, 'with --join')
  })

  it('does not return with the old files of a new group [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(
      t,
      {},
      {
        catalogueGroup: 'a',
        mqttListenPort: '0',
        amqpListenPort: '0',
        amqpManagementPort: '0',
        mqttPasswordFile: '/passwords',
        amqpDefinitionsFile: '/users.json',
      },
    )
    const hash = deviceHashOf('p', new RealRandom())
    const users = ['admin', 'gone'].map((name) => ({ name, password: name, tags: ['administrator'] }))
    const devicesAfter = async (group: string, ...names: string[]): Promise<string> => {
      const member = cluster.members(group)[0] ?? assert.fail()
      await member.stop()
      writeSparse(member.disk, '/passwords', Buffer.from(names.map((name) => `${name}:${hash}\n`).join('')))
      writeSparse(member.disk, '/users.json', Buffer.from(JSON.stringify({ users })))
      await member.start()
      await eventually(() => member.log.includes('definitions imported'))
      await member.broker?.feature(mqttModel).devices.startupImport
      return [...cluster.broker(group).feature(mqttModel).devices.passwords.names()].sort().join()
    }
    const apiAt = (group: string) =>
      new ManagementClient(
        cluster.leader(group).system?.listeners?.port('amqpManagement').endpoint?.port ?? 0,
      )
    for (const group of 'abcd') await cluster.prepare(group)
    assert.equal(await devicesAfter('a', 'gone', 'kept'), 'gone,kept')
    await eventually(() => apiAt('a').expect(204, 'admin DELETE users/gone'))
    assert.equal(await devicesAfter('b', 'kept', 'new'), 'kept,new')
    assert.equal(await devicesAfter('c', 'gone', 'kept'), 'kept,new')
    assert.equal(await devicesAfter('d', 'gone', 'new'), 'new')
    await apiAt('d').expect(404, 'admin GET users/gone')
    assert.equal(await devicesAfter('d', 'gone', 'new', 'undone'), 'new,undone')
    assert.equal(await devicesAfter('d', 'gone', 'new'), 'new')
  })

  it('fails only changes of credentials while a member of each group is silent [sweep]', async (t) => {
    const { cluster, run } = await guardedCluster(
      t,
      { a: 3, b: 3 },
      { haSecret, amqpListenPort: '0', amqpManagementPort: '0' },
    )
    const api = new ManagementClient(
      cluster.leader('a').system?.listeners?.port('amqpManagement').endpoint?.port ?? 0,
    )
    await run('acl create-user admin --password admin --type Super')
    await api.expect(201, 'admin PUT users/ops', { password: 'ops', tags: 'administrator' })
    const ports = ['a', 'b']
      .flatMap((group) => cluster.members(group))
      .flatMap(({ raftPort, settings }) => [raftPort, Number(settings.listenPort)])
    const silent = ['a', 'b'].flatMap(
      (group) => cluster.members(group).find((each) => each !== cluster.leader(group)) ?? [],
    )
    for (const member of silent) member.cutOff(ports)
    for (const line of [
      'topic create orders',
      'group create shop',
      'group delete shop --yes',
      'topic delete orders --yes',
      'vhost create w',
      'vhost delete w --yes',
    ]) {
      await run(line)
    }
    await api.expect(201, 'ops PUT vhosts/v', {})
    await api.expect(204, 'ops DELETE vhosts/v')
    assert.match(await run('acl delete-user ops --yes', 1), /not confirmed by \S+ of [ab]/)
    for (const member of silent) member.cutOff([])
  })
})
