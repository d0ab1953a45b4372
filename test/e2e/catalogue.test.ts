import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import { CatalogueReader, catalogueStatus } from '#ternmq/admin/topology/catalogue/catalogue-reader.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { CatalogueServer } from '#ternmq/broker/tables/catalogue/catalogue-server.ts'
import type { ApplyScope } from '#ternmq/broker/tables/catalogue/section.ts'
import { CatalogueWatcher } from '#ternmq/cluster/catalogue/watcher.ts'
import { CLUSTER } from '#ternmq/protocol/catalogue/cluster.ts'
import { writeOf } from '#ternmq/protocol/catalogue/commit.ts'
import type { EntryKind } from '#ternmq/protocol/catalogue/entry.ts'
import { GROUPS } from '#ternmq/protocol/catalogue/groups.ts'
import { CATALOGUE_NAMESPACE } from '#ternmq/protocol/catalogue/status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { eventually, until } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { copyFolder, type RaftMember } from '../harness/raft-member.ts'
import { untilTopic } from '../harness/test-system.ts'

const NOTES: EntryKind<{ text: string }> = { name: 'note', read: (fields) => ({ text: fields.text('text') }) }

async function write(
  cluster: JoinedCluster,
  at: string,
  text: string,
  reach: ApplyScope = 'all',
): Promise<void> {
  await cluster.broker(at).catalogue.change((draft) => draft.set(NOTES, 'n', { text }), { reach })
}

function noteAt({ broker }: RaftMember): string | undefined {
  return broker?.catalogue.get(NOTES, 'n')?.text
}

async function waits({ system }: RaftMember, reason: RegExp): Promise<void> {
  await eventually(() => assert.match(system?.refusal ?? '', reason))
}

async function serves(member: RaftMember): Promise<void> {
  await eventually(() => assert.equal(member.system?.refusal, undefined))
}

async function readerOf(cluster: JoinedCluster): Promise<CatalogueReader> {
  return (await CatalogueReader.find(new Cluster(await cluster.client()))) ?? assert.fail('no catalogue')
}

function emptyDisk(): MemoryDisk {
  return new MemoryDisk({ clock: new RealClock() })
}

describe('a cluster with a catalogue', { concurrency: 4 }, () => {
  it('brings a change to running, stopped and new groups', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1, c: 1 })
    await cluster.stop('c')
    await write(cluster, 'b', 'one')
    assert.equal(noteAt(cluster.leader('a')), 'one')
    const reader = await readerOf(cluster)
    assert.deepEqual(await reader.downGroups(), ['c'])
    await cluster.start('c')
    await cluster.add('d', 1, { machineName: 'm4', machineZone: 'z2', takesTopics: 'false' })
    for (const group of ['c', 'd']) assert.equal(noteAt(cluster.leader(group)), 'one')
    const { members: [member] = [], takesTopics } = (await reader.all(GROUPS)).get('d') ?? {}
    assert.deepEqual([member?.machine, member?.zone, takesTopics], ['m4', 'z2', false])
  })

  it('refuses clients at a starting broker while the keeper is down [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { kafkaListenPort: '0' })
    const [client, b] = [await cluster.client(), cluster.leader('b')]
    await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    await cluster.stop('a')
    await assert.rejects(write(cluster, 'b', 'one'), /keeper .* is unavailable .*Nothing was changed/)
    await cluster.stop('b')
    await cluster.start('b')
    await waits(b, /a has no leader: \S+ is down/)
    const admin = new Cluster(await cluster.client())
    await assert.rejects(
      admin.broker(b.address, RequestCode.SEND_MESSAGE, { topic: 'orders' }),
      /waits for the catalogue/,
    )
    await assert.rejects(admin.mastersOf('orders'), { code: 'topicNotExist' })
    assert.equal(b.system?.listeners?.port('kafka').gateway, undefined)
    assert.equal((await catalogueStatus(admin, b.address))?.isCleared, false)
    const { groups, problem } = await (await readerOf(cluster)).overview()
    assert.match(problem, /the keeper is unavailable/)
    assert.deepEqual(
      groups.map(({ liveness }) => liveness),
      ['down', 'waiting'],
    )

    await b.stop()
    await b.start({ startWithoutCatalogue: 'true' })
    await untilTopic(admin.client, 'orders')
    assert.ok(b.system?.listeners?.port('kafka').gateway)
  })

  it('lets a new broker wait for a stopped cluster, which returns on other ports [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { listenPort: '0' })
    await cluster.stop('a', 'b')
    await cluster.prepare('c')
    await cluster.start('b', 'c')
    await waits(cluster.leader('c'), /a has no leader/)
    await cluster.start('a')
    await cluster.settled()
  })

  it('names a running group and a slave that it cannot reach [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    await cluster.add('a', 1, { brokerRole: 'SLAVE', brokerId: '1' })
    const [a, b, slave] = [cluster.leader('a'), cluster.leader('b'), cluster.members('a')[1] as RaftMember]
    await write(cluster, 'a', 'one')
    assert.equal(noteAt(slave), 'one')
    b.cutOff([a, b].map(({ settings }) => Number(settings.listenPort)))
    slave.cutOff([Number(a.settings.listenPort) + 1])
    await assert.rejects(
      write(cluster, 'a', 'two'),
      new RegExp(`recorded, but not confirmed by b .*${slave.address} of a`),
    )
    await write(cluster, 'a', 'three', 'live')
    for (const member of [b, slave]) member.cutOff([])
    await cluster.settled()
    await write(cluster, 'a', 'four')
  })

  it('promotes a slave without the keeper [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    await cluster.add('b', 1, { brokerRole: 'SLAVE', brokerId: '1' })
    const slave = cluster.members('b')[1] as RaftMember
    await cluster.stop('a')
    await cluster.leader('b').stop()
    const admin = new Cluster(await cluster.client())
    await admin.broker(slave.address, RequestCode.TERN_PROMOTE_SLAVE, { isForced: true })
    await eventually(() => cluster.leader('b') === slave && slave.system?.isReady)
    await serves(slave)
  })

  it('hands the catalogue over, also for a group that missed it [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1, c: 1 })
    const handTo = async (keeper: string): Promise<void> =>
      cluster
        .broker('a')
        .catalogue.change((draft) =>
          draft.set(CLUSTER, '', { ...(draft.get(CLUSTER, '') ?? assert.fail()), keeper }),
        )
    await cluster.stop('c')
    await assert.rejects(handTo('nobody'), /the keeper must be a group/)
    await handTo('b')
    await write(cluster, 'a', 'one')
    await cluster.stop('a')
    await cluster.start('c')
    await serves(cluster.leader('c'))
    assert.equal(noteAt(cluster.leader('c')), 'one')
  })

  it('returns to its keeper after a probe from a replaced one [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1, c: 1 })
    const a = cluster.leader('a')
    await a.stop()
    await new CatalogueServer(cluster.broker('b')).takeOver()
    await write(cluster, 'b', 'one')
    await a.start({ startWithoutCatalogue: 'true' })
    await assert.rejects(write(cluster, 'a', 'lost'), /not confirmed by [bc] /)
    await write(cluster, 'b', 'two', 'here')
    await until(() => noteAt(cluster.leader('c')) === 'two')
  })

  it('keeps a removed group out [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    await cluster.broker('a').catalogue.change((draft) => draft.delete(GROUPS, 'b'))
    await waits(cluster.leader('b'), /b was removed/)
    await cluster.stop('b')
    await cluster.start('b')
    await waits(cluster.leader('b'), /b was removed/)
    const admin = new Cluster(await cluster.client())
    await until(async () => (await admin.brokers()).length === 1)
  })

  it('refuses a keeper from an old backup, and its history [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const [a, backup] = [cluster.leader('a'), emptyDisk()]
    copyFolder(a.disk, '/store', backup)
    await write(cluster, 'a', 'one')
    await a.stop()
    a.disk = backup
    await a.start()
    await waits(a, /b has revision \d+, which this keeper lacks/)
    await a.stop()
    await a.start({ startWithoutCatalogue: 'true' })
    await assert.rejects(write(cluster, 'b', 'two'), /as after a restore of a/)
    assert.equal(noteAt(cluster.leader('b')), 'one')
  })

  it('founds no second catalogue unasked, and refuses another cluster id [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const a = cluster.leader('a')
    await a.stop()
    a.disk = emptyDisk()
    await a.start()
    await waits(a, /a is the keeper, but this store is empty/)
    await cluster.stop('b')
    await waits(a, /ternmq namesrv delete TERNMQ_CATALOGUE DefaultCluster/)
    const admin = new Cluster(await cluster.client())
    await admin.namesrv(RequestCode.DELETE_KV_CONFIG, {
      namespace: CATALOGUE_NAMESPACE,
      key: 'DefaultCluster',
    })
    await serves(a)
    await cluster.start('b')
    await waits(cluster.leader('b'), /has the cluster id \w+ instead of/)
  })

  it('founds none beside an older broker, and leaves a used store outside [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, {})
    await cluster.prepare('old')
    await cluster.start('old')
    await (await cluster.client()).admin.createTopic({ topic: 'orders', queueCount: 1 })
    for (const group of ['a', 'b']) await cluster.prepare(group, 1, { catalogueGroup: 'a' })
    await cluster.start('a', 'b')
    await serves(cluster.leader('b'))
    assert.equal(cluster.broker('a').catalogue.isJoined, false)
    await cluster.stop('a', 'b', 'old')
    await cluster.start('a')
    await cluster.settled()
    await cluster.start('old')
    await serves(cluster.leader('old'))
    assert.equal(cluster.broker('old').catalogue.isJoined, false)
  })

  it('founds one catalogue if two founders start at once [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, {})
    for (const group of ['a', 'b']) await cluster.prepare(group, 1, { catalogueGroup: group })
    await cluster.start('a', 'b')
    await cluster.settled()
    assert.deepEqual(cluster.broker('a').catalogue.position, cluster.broker('b').catalogue.position)
  })

  it('waits for a watcher, which can start without the keeper and follows it to a new catalogue [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const { log, namesrv } = cluster.test
    const host = realHost(log)
    const client = new RemotingClient({
      ...host,
      turn: new Turn(host.clock),
      dispatcher: new RequestDispatcher(log),
    })
    t.after(() => client.close())
    let seen: string | undefined
    const watch = async (): Promise<CatalogueWatcher> => {
      const watcher = new CatalogueWatcher({
        ...{ host, client, namesrvAddrs: [namesrv], clusterName: 'DefaultCluster' },
        ...{ kinds: [NOTES.name], name: 'w', address: namesrv },
        apply: (_, copy) => {
          seen = copy.get(NOTES, 'n')?.text
        },
      })
      t.after(() => watcher.stop())
      watcher.start()
      await watcher.caughtUp
      return watcher
    }
    const first = await watch()
    await first.change((draft) => draft.set(NOTES, 'n', { text: 'own' }))
    await write(cluster, 'b', 'one')
    assert.equal(seen, 'one')
    first.stop()
    await cluster.stop('a')
    await cluster.start('a')
    await assert.rejects(write(cluster, 'b', 'two'), /not confirmed by w /)
    await cluster.stop('a')
    await watch()
    assert.equal(seen, 'two')

    await cluster.stop('b')
    await cluster.start('a')
    cluster.broker('a').catalogue.table.clear()
    await new CatalogueServer(cluster.broker('a')).createCatalogue([
      writeOf(GROUPS, 'a', first.log.get(GROUPS, 'a')),
      writeOf(NOTES, 'n', { text: 'new' }),
    ])
    await until(() => seen === 'new')
  })

  it('gives a user with all rights to the cluster no secrets and no commits', async (t) => {
    const cluster = await JoinedCluster.start(
      t,
      { a: 1, b: 1 },
      {
        authenticationEnabled: 'true',
        authorizationEnabled: 'true',
        initAuthenticationUser: '{"username":"root","password":"root-secret"}',
        innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"inner-secret"}',
      },
    )
    const { address } = cluster.leader('a')
    const ask = async (accessKey: string, code: number, body: object): Promise<unknown> => {
      const client = await cluster.client({ accessKey, secretKey: `${accessKey}-secret` })
      return new Cluster(client).broker(
        address,
        code,
        { username: 'ops', subject: 'User:ops' },
        Buffer.from(JSON.stringify(body)),
      )
    }
    const entries = [{ resource: 'Cluster:*', actions: ['All'], decision: 'Allow' }]
    await ask('inner', RequestCode.AUTH_CREATE_USER, { username: 'ops', password: 'ops-secret' })
    await ask('inner', RequestCode.AUTH_CREATE_ACL, {
      subject: 'User:ops',
      policies: [{ policyType: 'Custom', entries }],
    })
    await ask('ops', RequestCode.TERN_GET_CATALOGUE_STATUS, {})
    await ask('ops', RequestCode.TERN_GET_CATALOGUE_OVERVIEW, {})
    await assert.rejects(ask('ops', RequestCode.TERN_LIST_CATALOGUE, { kind: 'user', after: 0 }), /secrets/)
    for (const code of [
      RequestCode.TERN_READ_CATALOGUE,
      RequestCode.TERN_GET_CATALOGUE_HEAD,
      RequestCode.TERN_COMMIT_CATALOGUE,
      RequestCode.TERN_AWAIT_CATALOGUE,
      RequestCode.TERN_PROBE_CATALOGUE,
    ])
      await assert.rejects(ask('ops', code, {}), /not a super user/)
  })
})

describe('Raft groups with a catalogue', () => {
  it('elect leaders and restart members while the keeper is down', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 })
    await cluster.add('b', 3)
    await write(cluster, 'a', 'one')
    assert.deepEqual(cluster.members('b').map(noteAt), ['one', 'one', 'one'])
    await cluster.stop('a')
    const former = cluster.leader('b')
    await former.crash()
    assert.ok((await eventually(() => cluster.leader('b'))).system?.clearance.isCleared)
    await former.start()
    await serves(former)
  })

  it('keep it across the isolation of a leader, and a start of everything at once [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 3, b: 1 })
    const former = cluster.leader('a')
    former.cutOff(cluster.members('a').map(({ raftPort }) => raftPort))
    await assert.rejects(async () => former.broker?.catalogue.change(() => 'read'), /Nothing was changed/)
    await eventually(() => write(cluster, 'b', 'one', 'live'))
    former.cutOff([])
    await cluster.stop('a', 'b')
    await cluster.start('a', 'b')
    await cluster.settled()
    assert.equal(noteAt(former), 'one')
  })
})
