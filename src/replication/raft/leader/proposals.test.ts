import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { CHANGE_LINES, changesOf, withRange } from '../log/entry.ts'
import { BATCH_WAIT_MS, Proposals } from './proposals.ts'

const MIB = 2 ** 20

/** A leader for tests. The test decides when its messages are written and synced. */
class Leader {
  /** Size in MiB and changes of each entry. */
  readonly entries: string[] = []
  readonly commitLog = { end: 0, writtenEnd: 0 }
  readonly log = { last: { index: 0, term: 1, logEnd: 0 } }
  synced = 0
  readonly clock = new VirtualClock(0)
  readonly proposals: Proposals = new Proposals({
    clock: this.clock,
    isSyncing: () => this.synced < this.log.last.index,
    schedule: () => this.proposals.flush(),
    log: this.log,
    commitLog: this.commitLog,
    follower: { read: () => [] },
    propose: (data) => {
      const { index, logEnd, term } = this.log.last
      const entry = withRange({ index: index + 1, term, change: undefined, data }, logEnd)
      const changes = changesOf(entry).map(([, content]) => content)
      this.entries.push([(entry.logEnd - logEnd) / MIB, ...changes].join(' '))
      this.log.last = entry
      return true
    },
  })

  /** @param sizes MiB of each turn */
  turns(...sizes: number[]): void {
    for (const size of sizes) {
      this.commitLog.end += size * MIB
      this.proposals.flush()
    }
  }

  /** A turn whose messages are written at its end. @returns the new entries */
  send(size: number): string[] {
    this.commitLog.end += size * MIB
    return this.write()
  }

  sync(): string[] {
    this.synced = this.log.last.index
    this.proposals.release()
    return this.entries.splice(0)
  }

  write(): string[] {
    this.commitLog.writtenEnd = this.commitLog.end
    this.proposals.flush()
    return this.entries.splice(0)
  }
}

describe('the proposals of a leader', () => {
  it('share an entry among turns that wait for one write only up to 1 MiB', () => {
    const leader = new Leader()
    leader.turns(4, 4, 0.5, 0.5, 0.5, 0, 8, 0.25, 0.25)
    assert.deepEqual(leader.entries, [])
    assert.deepEqual([...leader.write(), ...leader.sync()], ['4', '4', '1.5', '8', '0.5'])
  })

  it('share an entry among turns while the one before it is not synced', () => {
    const leader = new Leader()
    assert.deepEqual([leader.send(0.25), leader.send(0.25), leader.send(0.25)], [['0.25'], [], []])
    assert.deepEqual([leader.sync(), leader.sync(), leader.send(0.25)], [['0.5'], [], ['0.25']])
  })

  it('release nothing of an unfinished turn, and do not wait for a later write', () => {
    const leader = new Leader()
    assert.deepEqual([leader.send(0.25), leader.send(0.5)], [['0.25'], []])
    leader.commitLog.writtenEnd = leader.commitLog.end += MIB
    leader.proposals.add([CHANGE_LINES, Buffer.from('offset')], false)
    assert.deepEqual([leader.sync(), leader.write(), leader.send(0.25)], [['0.5'], ['1 offset'], []])
    leader.turns(4)
    assert.deepEqual(leader.entries, ['0.25'])
  })

  it('do not wait for a slow disk', async () => {
    const leader = new Leader()
    assert.deepEqual([leader.send(0.25), leader.send(0.5)], [['0.25'], []])
    await leader.clock.advance(BATCH_WAIT_MS)
    assert.deepEqual(leader.entries.splice(0), ['0.5'])
    await leader.clock.advance(BATCH_WAIT_MS)
    assert.deepEqual(leader.send(0.25), ['0.25'])
  })

  it('do not wait with a change, a response or more than 1 MiB', () => {
    const leader = new Leader()
    assert.deepEqual([leader.send(0.25), leader.send(0.75), leader.send(0.75)], [['0.25'], [], ['1.5']])
    leader.send(0.25)
    leader.proposals.add([CHANGE_LINES, Buffer.from('offset')], false)
    assert.deepEqual([leader.send(0.25), leader.send(0.25)], [['0.5 offset'], []])
    leader.proposals.whenCommitted(() => leader.entries.push('response'))
    assert.deepEqual(leader.send(0), ['0.25'])
    leader.proposals.applied(leader.log.last.index)
    assert.deepEqual(leader.entries, ['response'])
  })

  it('keep the changes of a turn together with its messages', () => {
    const leader = new Leader()
    leader.turns(4)
    leader.commitLog.end += 4 * MIB
    leader.proposals.add([CHANGE_LINES, Buffer.from('offset')], false)
    leader.turns(4, 4)
    assert.deepEqual(leader.write(), ['4', '8 offset', '4'])
  })
})
