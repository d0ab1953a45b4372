import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Steps } from '../../base/steps.ts'
import { SLICES_MS_PER_TURN } from '../../base/work-slices.ts'
import { TestStore, testHost, testSettings } from '../../store/test-kit/test-store.ts'
import { CopyLimit } from '../copy-limit.ts'
import { decodeOffsets, encodeOffsets } from './links/envelope.ts'
import type { Peer } from './links/peer.ts'
import { CHANGE_LINES, encodeEntry, withRange } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { NO_SNAPSHOT } from './log/snapshot.ts'
import type { RaftTables } from './raft-tables.ts'
import { SnapshotCopy } from './snapshot-copy.ts'
import { StateMachine } from './state-machine.ts'

const topic = 'orders'
const bodies = Array.from({ length: 400 }, (_, index) => String(index).padEnd(200))
const settings = { commitLogFileBytes: 2 ** 20 }

async function leaderLog(): Promise<Buffer> {
  const leader = new TestStore(testHost(), testSettings(settings))
  leader.store.open()
  for (const body of bodies) leader.append({ topic, body })
  await leader.host.clock.settle()
  return Buffer.concat(leader.store.followLog().read(0, leader.store.log.end))
}

/** A member for which 40 messages take the time of a turn. */
class Member {
  readonly test = new TestStore(testHost(), testSettings({ ...settings, committedEnd: 0 }))
  readonly store = this.test.store
  readonly clock = this.test.host.clock
  /** Each change of tables, and the number of messages before it. */
  readonly changes: string[] = []
  readonly tables: RaftTables = {
    contents: () => [],
    follow: () => assert.fail(),
    prepare: (): Steps<() => void> => assert.fail(),
    check: () => undefined,
    apply: (lines) => void this.changes.push(`${lines} ${this.store.copied.count}`),
  }
  readonly slowClock = {
    nowMs: () => this.clock.nowMs(),
    localTime: this.clock.localTime.bind(this.clock),
    monoMs: () => (this.store.copied.count / 40) * SLICES_MS_PER_TURN,
    after: this.clock.after.bind(this.clock),
    endOfTurn: this.clock.endOfTurn.bind(this.clock),
  }

  constructor() {
    this.store.refuseLocalAppends()
    this.store.open()
  }
}

describe('a member with many messages of its leader', () => {
  it('applies an entry over several turns, and its changes after its last message', async () => {
    const bytes = await leaderLog()
    const { changes, clock, slowClock, store, tables, test } = new Member()
    const follower = store.followLog()
    follower.append(bytes)
    const data = encodeEntry({ from: 0, end: bytes.length, crc: 0 }, [[CHANGE_LINES, Buffer.from('offset')]])
    const entry = withRange({ index: 1, term: 1, change: undefined, data }, 0)
    const log = { applied: 0, snapshot: NO_SNAPSHOT, entryAt: (_: number) => entry } as RaftLog
    const counts: number[] = []
    const resume = (): void => {
      if (log.applied === 0 && !machine.applyNext(false)) counts.push(store.copied.count)
    }
    const machine = new StateMachine({ clock: slowClock, log, store, follower, tables, resume })
    resume()
    // further messages of the engine do not end the pause
    resume()
    assert.deepEqual([counts[1], changes, log.applied], [counts[0], [], 0])
    await clock.settle()
    assert.ok(new Set(counts).size > 1)
    assert.deepEqual([changes, log.applied, await test.bodies(topic)], [['offset 400'], 1, bodies])
  })

  it('copies a part of a snapshot over several turns, and asks for nothing meanwhile', async () => {
    const bytes = await leaderLog()
    const { clock, slowClock, store, tables, test } = new Member()
    const asked: number[] = []
    const send = (_: number, parts: readonly Buffer[]): boolean =>
      asked.push(decodeOffsets(Buffer.concat(parts))[0]) > 0
    const snapshot = { ...NO_SNAPSHOT, logEnd: bytes.length + 1 }
    const offer = { snapshot, peer: { send } as Peer, node: 1, term: 1, message: Buffer.alloc(0) }
    const never = (): never => assert.fail()
    const events = { log: { prepareSynced: never }, complete: never, tooFarBehind: never, failed: never }
    const parts = { clock: slowClock, store, tables, isFirst: true, run: (step: () => void) => step() }
    const copy = new SnapshotCopy({ ...parts, ...events, copyLimit: new CopyLimit(clock, () => 0) }, offer)
    const response = Buffer.concat([encodeOffsets(0, 0), bytes])
    copy.handleLog(response)
    // a link uses its buffer again
    response.fill(0)
    copy.tick()
    assert.ok(store.copied.count < bodies.length)
    await clock.settle()
    assert.deepEqual([asked, await test.bodies(topic)], [[bytes.length], bodies])
  })

  for (const reason of ['time has passed', 'the limit is lifted', 'the log of the leader has grown'])
    it(`waits at its rate limit until ${reason}`, async () => {
      const bytes = await leaderLog()
      const { clock, store, tables } = new Member()
      let [asked, rate] = [0, bytes.length / 10]
      const report = { logEnd: bytes.length + 1 }
      const send: Peer['send'] = () => ++asked > 0
      const peer = { send, report } as Peer
      const offer = {
        snapshot: { ...NO_SNAPSHOT, ...report },
        peer,
        node: 1,
        term: 1,
        message: Buffer.alloc(0),
      }
      const never = (): never => assert.fail()
      const events = {
        log: { prepareSynced: never },
        complete: never,
        tooFarBehind: never,
        failed: never,
        run: (step: () => void) => step(),
      }
      const copyLimit = new CopyLimit(clock, () => rate)
      const copy = new SnapshotCopy({ ...events, clock, store, tables, copyLimit, isFirst: true }, offer)
      copy.handleLog(Buffer.concat([encodeOffsets(0, 0), bytes]))
      await clock.advance(9000)
      copy.tick()
      assert.equal(asked, 0)
      if (reason === 'time has passed') await clock.advance(1100)
      else if (reason === 'the limit is lifted') rate = 0
      else report.logEnd += bytes.length
      copy.tick()
      assert.equal(asked, 1)
    })
})
