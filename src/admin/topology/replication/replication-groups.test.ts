import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { ClientError } from '../../../client/client-error.ts'
import {
  encodeReplicationStatus,
  type ReplicaStatus,
  type ReplicationStatus,
} from '../../../protocol/body/replication-status.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { type BrokerAddress, Cluster } from '../../cluster/cluster.ts'
import { checkReplication } from '../../doctor/replication-checks.ts'
import type { VerbContext } from '../../verb.ts'
import { roleVerbs } from '../../verbs/role-verbs.ts'
import { type GroupMember, replicationGroups } from './replication-groups.ts'

const NOW_MS = 1_000_000

const replica: ReplicaStatus = {
  ...{ address: '10.0.0.1:10911', brokerId: 0, processId: 7, logEnd: 1000, lagBytes: 0, lagMs: 0 },
  ...{ isInSync: true, bytesPerSecond: 0, problem: '', isDiverged: false },
}

function ternmq(status: Partial<ReplicationStatus>): Buffer {
  return encodeReplicationStatus({
    ...{ role: 'ASYNC_MASTER', self: replica, slaves: [], copiesNeeded: 1 },
    ...{ masterAddress: '', masterHaAddress: '', masterReadMs: 0, masterWriteMs: 0 },
    ...status,
  })
}

/** The response of a broker of RocketMQ to GET_BROKER_HA_STATUS. */
function rocketmq(isMaster: boolean, end: number, slaves: readonly object[] = [], silentMs = 9000): object {
  const haClientRuntimeInfo = isMaster
    ? { maxOffset: 0, lastReadTimestamp: 0 }
    : { maxOffset: end, lastReadTimestamp: NOW_MS - silentMs, masterAddr: '10.0.0.1:10912' }
  return {
    ...{ haClientRuntimeInfo, haConnectionInfo: slaves, inSyncSlaveNums: slaves.length },
    ...{ master: isMaster, masterCommitLogMaxOffset: isMaster ? end : 0 },
  }
}

/** A broker of RocketMQ 4, which has no such request. */
class Rocketmq4 {
  readonly #bodies: ReadonlyMap<number, string>

  constructor(role: string, end: number) {
    this.#bodies = new Map([
      [RequestCode.GET_BROKER_CONFIG, `brokerRole=${role}\n`],
      [RequestCode.GET_BROKER_RUNTIME_INFO, `{"table":{"commitLogMaxOffset":"${end}"}}`],
    ])
  }

  respond(code: number): { body: Buffer } {
    const body = this.#bodies.get(code)
    if (body === undefined) throw new ClientError('notSupported', 'no')
    return { body: Buffer.from(body) }
  }
}

const noResponse = new ClientError('timeout', 'no response in time')

/** A cluster of one group. Brokers have the ids of their positions, from `firstId` on. */
function clusterOf(
  reports: readonly (Buffer | object | undefined)[],
  firstId = 0,
  users: readonly string[][] = [],
  addressOf = (id: number): string => `10.0.0.${id + 1}:10911`,
): Cluster {
  const brokers = reports.map(
    (_, index): BrokerAddress => ({
      ...{ cluster: 'c', brokerName: 'b', brokerId: firstId + index },
      address: addressOf(firstId + index),
    }),
  )
  const usersAt = (address: string): { body: Buffer } => {
    if (users.length === 0) throw new ClientError('notSupported', 'no')
    const names = users[brokers.findIndex((broker) => broker.address === address)] ?? []
    return { body: Buffer.from(JSON.stringify(names.map((username) => ({ username })))) }
  }
  const respond = async (address: string, code: number): Promise<{ body: Buffer }> => {
    const report = reports[brokers.findIndex((broker) => broker.address === address)] ?? noResponse
    if (report instanceof ClientError) throw report
    if (report instanceof Rocketmq4) return report.respond(code)
    if (code === RequestCode.GET_BROKER_CONFIG)
      return { body: Buffer.from(`brokerRole=SYNC_MASTER\nmappedFileSizeCommitLog=${address.length}\n`) }
    if (code === RequestCode.AUTH_LIST_USER) return usersAt(address)
    if (report instanceof Buffer) return { body: report }
    if (code === RequestCode.GET_BROKER_HA_STATUS) return { body: Buffer.from(JSON.stringify(report)) }
    throw new ClientError('notSupported', 'no')
  }
  const parts = { brokers: async () => brokers, broker: respond, client: { admin: { namesrvAddresses: [] } } }
  return Object.assign(Object.create(Cluster.prototype), parts)
}

async function membersOf(cluster: Cluster): Promise<readonly GroupMember[]> {
  const groups = await replicationGroups(cluster, new VirtualClock(NOW_MS), await cluster.brokers())
  assert.equal(groups.length, 1)
  return groups[0]?.members ?? []
}

/** What doctor has to complain about. */
async function complaints(cluster: Cluster): Promise<string[]> {
  const found: string[] = []
  const parts = { all: await cluster.brokers(), clock: new VirtualClock(NOW_MS) }
  await checkReplication(cluster, parts, (what, finding, todo) => {
    if (todo) found.push(`${what}: ${finding}. ${todo}`)
  })
  return found
}

const slave = { ...replica, address: '10.0.0.2:10911', brokerId: 1 }

describe('the members of a group', () => {
  it('include slaves that are registered and do not copy, with the reason', async () => {
    const refused = {
      ...slave,
      logEnd: 900,
      isInSync: false,
      lagMs: 5000,
      problem: 'it has diverged',
      isDiverged: true,
    }
    const cluster = clusterOf([ternmq({}), ternmq({ role: 'SLAVE', self: refused }), undefined])
    const [, one, other] = await membersOf(cluster)
    assert.deepEqual(
      [one?.problem, one?.lagBytes, one?.lagMs, one?.isInSync, one?.isDiverged],
      ['it has diverged', undefined, undefined, false, true],
    )
    assert.deepEqual([other?.role, other?.problem], ['SLAVE', 'does not respond: no response in time'])
    const [first, second] = await complaints(cluster)
    assert.match(
      first ?? '',
      /^slave 1 of b: 10\.0\.0\.2:10911 has diverged.*run: ternmq broker rebuild 10\.0\.0\.2:10911/,
    )
    assert.match(second ?? '', /^slave 2 of b/)
  })

  it('include a diverged slave that its master of RocketMQ lists as in sync', async () => {
    const connection = { addr: '10.0.0.2:50000', slaveAckOffset: 900, diff: 0, inSync: true }
    const self = { ...slave, isInSync: false, problem: 'it has diverged', isDiverged: true }
    const cluster = clusterOf([rocketmq(true, 900, [connection]), ternmq({ role: 'SLAVE', self })])
    const [, one, ...others] = await membersOf(cluster)
    assert.deepEqual([one?.isInSync, one?.isDiverged, one?.problem], [false, true, 'it has diverged'])
    assert.deepEqual(others, [])
  })

  it('on one machine get their own state from a master that knows only their hosts', async () => {
    const [refused, copying] = [1, 2].map((id) => ({
      ...{ ...slave, address: `10.0.0.2:1091${id}`, brokerId: id, processId: 7 },
      ...{ isInSync: id === 2, problem: id === 1 ? 'refused' : '' },
    })) as [ReplicaStatus, ReplicaStatus]
    const connection = { addr: '10.0.0.2:50000', slaveAckOffset: 900, diff: 0, inSync: true }
    const slaves = [refused, copying].map((self) => ternmq({ role: 'SLAVE', self }))
    const onOne = (reports: readonly (Buffer | object)[]): Cluster =>
      clusterOf(reports, 0, [], (id) => `10.0.0.2:1091${id}`)
    const [, first, second] = await membersOf(onOne([rocketmq(true, 900, [connection]), ...slaves]))
    assert.deepEqual([first?.isInSync, first?.problem], [false, 'refused'])
    assert.deepEqual([second?.isInSync, second?.problem], [true, ''])

    const reason = { ...replica, address: '10.0.0.2', brokerId: -1, isInSync: false, problem: 'no secret' }
    const silent = ternmq({ role: 'SLAVE', self: { ...refused, problem: '' } })
    const members = await membersOf(onOne([ternmq({ slaves: [reason] }), silent]))
    assert.deepEqual(
      members.map(({ problem }) => problem),
      ['', 'no secret'],
    )
  })

  it('of RocketMQ on one machine get the connection that fits their log and their last contact', async () => {
    const connection = { ...replica, address: '10.0.0.2:50000', brokerId: -1 }
    const states = async (...slaves: object[]): Promise<boolean[]> => {
      const reports = [ternmq({ slaves: [connection] }), ...slaves]
      const members = await membersOf(clusterOf(reports, 0, [], (id) => `10.0.0.2:1091${id}`))
      return members.slice(1).map(({ isInSync }) => isInSync)
    }
    assert.deepEqual(await states(rocketmq(false, 1000), rocketmq(false, 1000, [], 100)), [false, true])
    assert.deepEqual(await states(rocketmq(false, 10, [], 100), rocketmq(false, 1000)), [false, true])
    assert.deepEqual(await states(new Rocketmq4('SLAVE', 10), new Rocketmq4('SLAVE', 1000)), [false, true])
  })

  it('include a slave that its master misses, unless one of RocketMQ has its address now', async () => {
    const missing = { ...slave, isInSync: false, problem: 'it is not connected any more. Start it' }
    const [found] = await complaints(clusterOf([ternmq({ slaves: [missing] })]))
    assert.match(found ?? '', /^slave 1 of b: .* it is not connected any more\. Start it$/)
    const connection = { ...replica, address: '10.0.0.2:50000', brokerId: -1 }
    const members = await membersOf(
      clusterOf([ternmq({ slaves: [connection, missing] }), rocketmq(false, 1000)]),
    )
    assert.deepEqual(
      members.map(({ problem }) => problem),
      ['', ''],
    )
  })

  it('can be brokers of RocketMQ 4, which tell only where their log ends', async () => {
    const copying = ternmq({ role: 'SLAVE', self: { ...slave, logEnd: 900 } })
    const refused = ternmq({ role: 'SLAVE', self: { ...slave, isInSync: false, problem: 'refused' } })
    const all = [new Rocketmq4('SYNC_MASTER', 1000), copying, new Rocketmq4('SLAVE', 950)]
    const members = await membersOf(clusterOf([...all, refused]))
    assert.deepEqual(
      members.map(({ isInSync, lagBytes, logEnd, problem, role }) => [
        role,
        logEnd,
        lagBytes,
        isInSync,
        problem,
      ]),
      [
        ['SYNC_MASTER', 1000, 0, true, ''],
        ['SLAVE', 900, 100, true, ''],
        ['SLAVE', 950, 50, true, ''],
        ['SLAVE', 1000, 0, false, 'refused'],
      ],
    )
    assert.deepEqual(await complaints(clusterOf(all)), [])
  })

  it('include a diverged slave of RocketMQ 4 with the advice of its master', async () => {
    const problem = 'it has other messages. Save them first'
    const reason = {
      ...replica,
      address: '10.0.0.2',
      brokerId: -1,
      isInSync: false,
      problem,
      isDiverged: true,
    }
    const [found] = await complaints(clusterOf([ternmq({ slaves: [reason] }), new Rocketmq4('SLAVE', 2000)]))
    assert.match(found ?? '', /has diverged: it has other messages\. save them first$/i)
  })

  it('have no time by which they are behind while nobody knows it', async () => {
    const standby = { ...slave, logEnd: 900, isInSync: false, problem: 'another broker is the master' }
    const silent = { ...slave, logEnd: 900, isInSync: false, lagMs: 5000, problem: 'could not connect' }
    const cluster = clusterOf([
      ternmq({}),
      ...[standby, silent].map((self) => ternmq({ role: 'SLAVE', self })),
    ])
    const [, one, other] = await membersOf(cluster)
    assert.deepEqual([one?.lagBytes, one?.lagMs], [100, undefined])
    assert.deepEqual([other?.lagBytes, other?.lagMs], [100, 5000])
  })

  it('have no problem if a slave copies a master that is registered elsewhere', async () => {
    const [one] = await membersOf(clusterOf([ternmq({ role: 'SLAVE', self: slave })], 1))
    assert.deepEqual([one?.isInSync, one?.problem], [true, ''])
  })

  it('include slaves that are connected and not registered', async () => {
    const [, one] = await membersOf(clusterOf([ternmq({ slaves: [{ ...slave, lagBytes: 10, lagMs: 20 }] })]))
    assert.deepEqual([one?.address, one?.brokerId, one?.lagBytes], ['10.0.0.2:10911', 1, 10])
  })

  it('are found for brokers of RocketMQ, whose slaves are known by the address of their connection', async () => {
    const connection = { addr: '10.0.0.2:50000', slaveAckOffset: 950, diff: 50, inSync: true }
    const cluster = clusterOf([
      rocketmq(true, 1000, [connection]),
      rocketmq(false, 950),
      rocketmq(false, 700),
    ])
    const [master, one, other] = await membersOf(cluster)
    assert.deepEqual([master?.role, master?.logEnd], ['SYNC_MASTER', 1000])
    assert.deepEqual([one?.brokerId, one?.lagBytes, one?.problem], [1, 50, ''])
    assert.deepEqual(
      [other?.brokerId, other?.lagBytes, other?.lagMs, other?.problem],
      [2, 300, 9000, 'not connected to its master'],
    )
    const [first] = await complaints(cluster)
    assert.match(first ?? '', /^copies of b: .*inSyncReplicas is 1/)
  })
})

describe('doctor', () => {
  it('names users that a slave does not have', async () => {
    const status = ternmq({ role: 'SLAVE', self: slave, masterHaAddress: '10.0.0.1:10912' })
    const reports = [ternmq({ slaves: [slave] }), status]
    assert.deepEqual(await complaints(clusterOf(reports, 0, [['root'], ['root', 'more']])), [])
    const [found] = await complaints(clusterOf(reports, 0, [['root', 'billing'], ['root']]))
    assert.match(
      found ?? '',
      /^users of b: 10\.0\.0\.2:10911 lacks 1 user of its master: billing\. set the same haSecret/,
    )
  })

  it('names brokerIP2 if the address for slaves is that of every machine', async () => {
    const self = { ...slave, isInSync: false, problem: 'could not connect to 127.0.0.1:10912: ECONNREFUSED' }
    const status = ternmq({ role: 'SLAVE', self, masterHaAddress: '127.0.0.1:10912' })
    const [found] = await complaints(clusterOf([ternmq({}), status]))
    assert.match(found ?? '', /127\.0\.0\.1:10912, which exists on every machine\. set brokerIP2/)
  })

  it('asks to check a slave that does not respond, and knows no address that it needs', async () => {
    const failed = new ClientError('connectionLost', 'could not connect to 10.0.0.2:10911')
    const [found] = await complaints(clusterOf([ternmq({}), failed]))
    assert.match(
      found ?? '',
      /10\.0\.0\.2:10911 does not respond: could not connect.* check that it is running/,
    )
  })

  it('reports a slave without a master, and a SYNC_MASTER with too few slaves', async () => {
    const alone = ternmq({ role: 'SLAVE', self: { ...slave, isInSync: false, problem: 'no master' } })
    assert.match(
      (await complaints(clusterOf([alone], 1)))[0] ?? '',
      /ternmq broker promote 10\.0\.0\.2:10911/,
    )
    const waiting = clusterOf([ternmq({ role: 'SYNC_MASTER', copiesNeeded: 2 })])
    assert.match(
      (await complaints(waiting))[0] ?? '',
      /^copies of b: sends wait for 1 slave, but none can confirm them/,
    )
  })

  it('asks to edit the settings of a slave of RocketMQ without a master, which has no promotion', async () => {
    const [found] = await complaints(clusterOf([rocketmq(false, 950)], 1))
    assert.match(found ?? '', /set brokerRole=ASYNC_MASTER in the settings of 10\.0\.0\.2:10911, and restart/)
    assert.doesNotMatch(found ?? '', /broker promote/)
  })

  it('repeats the advice of a broker, which knows whether its slave has the only copy', async () => {
    const advice =
      'If the master has lost its disk, stop it. If not, run: ternmq broker rebuild 10.0.0.2:10911'
    const problem = `it has other messages. ${advice}`
    const self = { ...slave, isInSync: false, problem, isDiverged: true }
    assert.deepEqual(await complaints(clusterOf([ternmq({}), ternmq({ role: 'SLAVE', self })])), [
      `slave 1 of b: 10.0.0.2:10911 has diverged: it has other messages. ${advice}`,
    ])
  })

  it('reports nothing about a master that has and needs no slave', async () => {
    assert.deepEqual(await complaints(clusterOf([ternmq({})])), [])
  })
})

describe('a slave is promoted only if', () => {
  const promote = roleVerbs.find(({ name }) => name === 'promote')

  async function refusalOf(reports: readonly (Buffer | object)[], id: number): Promise<unknown> {
    const context: Partial<VerbContext> = { cluster: clusterOf(reports, 1), clock: new VirtualClock(NOW_MS) }
    const input = { slave: `10.0.0.${id + 1}:10911`, force: false }
    return promote?.run(context as VerbContext, input).catch((error: unknown) => error)
  }

  it('it is a broker of TernMQ', async () => {
    const reports = [ternmq({ role: 'SLAVE', self: slave }), rocketmq(false, 1000)]
    const error = await refusalOf(reports, 2)
    assert.ok(error instanceof ClientError)
    assert.equal(error.code, 'notSupported')
  })
})
