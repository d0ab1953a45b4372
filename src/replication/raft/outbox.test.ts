import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestStore } from '../../store/test-kit/test-store.ts'
import type { EngineMessage } from './engine/engine.ts'
import { decodeEnvelope } from './links/envelope.ts'
import type { RaftEntry } from './log/entry.ts'
import { NO_SNAPSHOT } from './log/snapshot.ts'
import { RaftOutbox } from './outbox.ts'

const ENTRY_BYTES = 3_000_000

/** A leader with large entries. The test decides when its connections send. */
class Leader {
  readonly state = { term: 1 }
  readonly unreachable: number[] = []
  readonly peers = [0, 1].map(() => ({
    unsentBytes: 0,
    frames: [] as string[],
    send(_: number, parts: readonly Buffer[]): boolean {
      const { kind, position } = decodeEnvelope(Buffer.concat(parts))
      this.frames.push(`${kind} ${position.index}`)
      if (kind === 'append') this.unsentBytes += ENTRY_BYTES
      return true
    },
  }))
  readonly outbox = new RaftOutbox({
    engine: { unreachable: (node) => void this.unreachable.push(node), snapshotFailed: () => assert.fail() },
    log: { state: this.state, snapshot: NO_SNAPSHOT, entryAt: () => undefined, hasRange: () => true },
    store: new TestStore().store,
    follower: { read: () => [] },
    peerOf: (node) => this.peers[node],
    unreadable: () => assert.fail(),
  })

  send(to: number, kind: EngineMessage['kind'], ...indexes: number[]): void {
    const { term } = this.state
    for (const index of indexes)
      this.outbox.send({ to, kind, term, position: { index, term }, entryCount: 0, bytes: Buffer.alloc(0) })
  }

  /** @returns the frames that a member has got since the last call */
  read(node: number): string[] {
    const peer = this.peers[node] ?? assert.fail()
    peer.unsentBytes = 0
    return peer.frames.splice(0)
  }
}

describe('the outbox of a leader', () => {
  it('lets appends wait in their order for a slow member, but not heartbeats or other members', () => {
    const leader = new Leader()
    leader.send(0, 'append', 1, 2, 3, 4, 5)
    leader.send(0, 'other', 0)
    leader.send(1, 'append', 1)
    leader.outbox.sendWaiting()
    assert.deepEqual([leader.read(0), leader.read(1)], [['append 1', 'append 2', 'other 0'], ['append 1']])
    leader.send(0, 'append', 6)
    for (const expected of [['append 3', 'append 4'], ['append 5', 'append 6'], []]) {
      leader.outbox.sendWaiting()
      assert.deepEqual(leader.read(0), expected)
    }
    leader.send(0, 'append', 7)
    assert.deepEqual([leader.read(0), leader.unreachable], [['append 7'], []])
  })

  it('drops the appends of an earlier term, whose entries may have been replaced', () => {
    const leader = new Leader()
    leader.send(0, 'append', 1, 2, 3, 4)
    leader.read(0)
    leader.state.term++
    leader.send(0, 'append', 9)
    leader.outbox.sendWaiting()
    assert.deepEqual(leader.read(0), ['append 9'])
  })

  it('sends no entry of a deleted file, although memory has its records', ({ mock }) => {
    const { store } = new TestStore()
    mock.method(store.log.tail, 'find', () => ({}))
    mock.getter(store.log, 'minOffset', () => 4096)
    const entry = { index: 1, term: 1, logFrom: 4000, logEnd: 4200 } as RaftEntry
    const reports: boolean[] = []
    const outbox = new RaftOutbox({
      engine: { unreachable: () => undefined, snapshotFailed: () => assert.fail() },
      log: { state: { term: 1 }, snapshot: NO_SNAPSHOT, entryAt: () => entry, hasRange: () => true },
      store,
      follower: { read: () => [] },
      peerOf: () => ({ unsentBytes: 0, send: () => assert.fail() }),
      unreadable: (_, isDamaged) => void reports.push(isDamaged),
    })
    const position = { index: 0, term: 1 }
    outbox.send({ to: 0, kind: 'append', term: 1, position, entryCount: 1, bytes: Buffer.alloc(0) })
    assert.deepEqual(reports, [false])
  })

  it('tells the engine if too many wait', () => {
    const leader = new Leader()
    leader.send(1, 'append', ...Array.from({ length: 67 }, (_, index) => index))
    assert.deepEqual(leader.unreachable, [1])
  })
})
