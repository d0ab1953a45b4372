import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { encodeKvTable } from '../../protocol/body/kv-table.ts'
import type { ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { encodeReplicationStatus, NO_REPLICA } from '../../protocol/body/replication-status.ts'
import { decodeCommand, encodeCommand, type RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { isReplaced } from '../../replication/epochs.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { findCompetitor, leaveMaster, slaveAhead } from './competitor.ts'
import { comparableLogEnd } from './other-slaves.ts'

/** A broker of RocketMQ whose log ends at 1200; undefined for one that does not respond. */
function requestsTo(end: number | undefined): GroupRequests {
  const invoke = async (_address: string, { code }: { readonly code: number }): Promise<RemotingCommand> => {
    if (end === undefined) throw new MqError('timeout', 'no response')
    const isInfo = code === RequestCode.GET_BROKER_RUNTIME_INFO
    const body = isInfo ? encodeKvTable(new Map([['commitLogMaxOffset', String(end)]])) : Buffer.alloc(0)
    return decodeCommand(encodeCommand({ code: isInfo ? 0 : 3, opaque: 1, body }))
  }
  return new GroupRequests({ client: { invoke }, log: silentLog, brokerName: 'b' })
}

const SLAVE = '10.0.0.2:10911'

/** A slave whose log ends at 1200. It tells its settings at once, and needs `busyMs` for its log. */
function busySlave(kind: 'ternmq' | 'rocketmq', busyMs: number) {
  const status = { ...NO_STATUS, epochs: ['a', 'b'], lastWritten: 'b', self: { ...NO_REPLICA, logEnd: 1200 } }
  const slow =
    kind === 'ternmq'
      ? { code: RequestCode.TERN_GET_REPLICATION, body: encodeReplicationStatus(status) }
      : {
          code: RequestCode.GET_BROKER_RUNTIME_INFO,
          body: encodeKvTable(new Map([['commitLogMaxOffset', '1200']])),
        }
  const bodies = new Map<number, Buffer>([
    [RequestCode.GET_BROKER_CONFIG, Buffer.from('brokerName=b\nbrokerRole=SLAVE\n')],
    [slow.code, slow.body],
  ])
  const invoke = async (_address: string, { code }: { readonly code: number }, timeoutMs: number) => {
    if (code === slow.code && busyMs > timeoutMs) throw new MqError('timeout', 'no response')
    const body = bodies.get(code)
    return decodeCommand(encodeCommand({ code: body ? 0 : 3, opaque: 1, body: body ?? Buffer.alloc(0) }))
  }
  return { client: { invoke }, log: silentLog, brokerName: 'b' }
}

const EMPTY_MASTER = {
  ...{ ownAddress: '10.0.0.1:10911', namesrvAddrs: [], slaves: [SLAVE] },
  ...{ replacedBy: '', isEmpty: true, epochs: [] },
}

describe('a busy slave', () => {
  for (const kind of ['ternmq', 'rocketmq'] as const) {
    it(`of ${kind} is found with its messages by a master that starts`, async () => {
      const { competitor, slaves } = await findCompetitor({ ...EMPTY_MASTER, ...busySlave(kind, 4000) })
      assert.deepEqual(competitor, { address: SLAVE, has: 'onlyCopy' })
      assert.deepEqual(
        slaves.map(({ logEnd, status }) => [logEnd, status !== undefined]),
        [[1200, kind === 'ternmq']],
      )
    })

    it(`of ${kind} counts as absent, not as empty, if it never tells the end of its log`, async () => {
      const { isAlone } = await findCompetitor({ ...EMPTY_MASTER, ...busySlave(kind, Infinity) })
      assert.equal(isAlone, true)
    })

    it(`of ${kind} is compared with the other slaves`, async () => {
      const own = { ...NO_STATUS, epochs: ['a'], lastWritten: 'a' }
      const end = await comparableLogEnd(new GroupRequests(busySlave(kind, 4000)), SLAVE, own)
      // only TernMQ tells that it has messages of a later master
      assert.equal(end, kind === 'ternmq' ? Infinity : 1200)
    })
  }
})

describe('another broker of a group', () => {
  it('is asked for the end of its log, also if it is a slave of RocketMQ', async () => {
    const how = { master: '10.0.0.1:10911', secret: '' }
    assert.equal(await leaveMaster(requestsTo(1200), '10.0.0.3:10911', how), 1200)
    assert.equal(await leaveMaster(requestsTo(undefined), '10.0.0.3:10911', how), undefined)
  })

  it('was replaced as the master if this one has its present epoch and a later one', () => {
    const own = ['a', 'b', 'c']
    for (const former of [['a'], ['a', 'b']]) assert.equal(isReplaced(former, own), true, `${former}`)
    // this broker itself, its successor, a branch, and strangers
    for (const other of [own, ['a', 'b', 'c', 'd'], ['a', 'x'], ['x'], []])
      assert.equal(isReplaced(other, own), false, `${other}`)
  })

  it('has messages that this one needs only if it continues the log of this one', () => {
    const slave = (epochs: readonly string[], lastWritten: string, logEnd: number) => ({
      ...{ address: '10.0.0.2:10911', role: 'slave' as const, logEnd },
      status: { ...NO_STATUS, epochs, lastWritten },
    })
    const own = { epochs: ['a', 'b'], since: 'b', end: 100, isPromised: true }
    assert.ok(slaveAhead([slave(['a', 'b', 'c'], 'c', 90)], own), 'a later master')
    assert.ok(slaveAhead([slave(['a', 'b'], 'b', 101)], own), 'more of the same')
    assert.equal(slaveAhead([slave(['a', 'b'], 'b', 101)], { ...own, isPromised: false }), undefined)
    assert.equal(slaveAhead([slave(['a', 'b'], 'b', 100)], own), undefined, 'the same')
    // a former master that has diverged
    assert.equal(slaveAhead([slave(['a', 'x'], 'x', 500)], own), undefined)
    assert.equal(slaveAhead([slave(['a'], 'a', 500)], own), undefined)
    // this one has nothing from its last period
    assert.ok(slaveAhead([slave(['a', 'x'], 'x', 500)], { ...own, since: 'a' }))
  })
})

const NO_STATUS: ReplicationStatus = {
  ...{ role: 'SLAVE', self: NO_REPLICA, slaves: [], copiesNeeded: 1 },
  ...{ masterAddress: '', masterHaAddress: '', masterReadMs: 0, masterWriteMs: 0 },
}
