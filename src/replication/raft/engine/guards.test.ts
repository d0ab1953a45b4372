import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { payload, TestGroup } from './test-kit/test-group.ts'
import {
  MessageType,
  rawChange,
  rawEntry,
  rawMessage,
  rawNodes,
  rawSnapshot,
} from './test-kit/test-messages.ts'

type Fields = Parameters<typeof rawMessage>[0]

const append = (fields: Parameters<typeof rawEntry>[0]): Fields => ({
  type: MessageType.append,
  index: 2,
  logTerm: 2,
  entries: rawEntry({ index: 3, term: 2, ...fields }),
})
const snapshot = (index: number, term: number, nodes: Parameters<typeof rawNodes>[0]): Fields => ({
  type: MessageType.snapshot,
  snapshot: rawSnapshot(index, term, rawNodes(nodes)),
})
const heartbeat = { type: MessageType.heartbeat }

/** From the leader of term 2 to node 2, whose log ends with entry 2. */
const invalid: Readonly<Record<string, Fields>> = {
  'another sender': { ...heartbeat, from: 3 },
  'another receiver': { ...heartbeat, to: 3 },
  'no term': { ...heartbeat, term: 0 },
  'a huge term': { ...heartbeat, term: 2 ** 60 },
  'an unknown type': { type: 99 },
  'a priority': { type: MessageType.preVote, priority: -1 },
  'a request for a snapshot': { type: MessageType.appendResponse, requestSnapshot: 1 },
  'a previous entry without a term': { ...append({ index: 10 }), index: 9, logTerm: 0 },
  'a gap': append({ index: 4 }),
  'an entry of an earlier term': append({ term: 1 }),
  'an entry of a later term': append({ term: 3 }),
  'an entry with a context': append({ context: Buffer.from('x') }),
  'an entry of an unknown type': append({ type: 7 }),
  'a joint change': append({ type: 2 }),
  'a change that is cut': append({ type: 1, data: Buffer.from([0x18]) }),
  'a change of an unknown kind': append({ type: 1, data: rawChange({ type: 3, node: 4 }) }),
  'a change of no node': append({ type: 1, data: rawChange({ type: 2 }) }),
  'a change of too large a node': append({ type: 1, data: rawChange({ type: 2, node: 2 ** 32 }) }),
  'a change with another field': append({ type: 1, data: rawChange({ id: 1, type: 2, node: 4 }) }),
  'no snapshot': { type: MessageType.snapshot },
  'a snapshot without a term': snapshot(9, 0, { voters: [1, 2] }),
  'a snapshot against a committed entry': snapshot(2, 1, { voters: [1, 2] }),
  'a snapshot without voters': snapshot(9, 2, { learners: [2] }),
  'a snapshot with a node twice': snapshot(9, 2, { voters: [1, 2], learners: [2] }),
  'a snapshot with node 0': snapshot(9, 2, { voters: [0, 2] }),
  'a joint snapshot': snapshot(9, 2, { voters: [1, 2], outgoing: [3] }),
}

function stepFromLeader(fields: Fields) {
  const group = TestGroup.led()
  group.node(2).engine.step(1, rawMessage({ from: 1, to: 2, term: 2, ...fields }))
  return { ready: group.node(2).engine.ready(), ignored: group.ignored }
}

function stepRandomMessages(to: number, random: SeededRandom): void {
  const { engine } = TestGroup.led().node(to)
  const small = () => randomBelow(random, 7)
  let state = { term: 2, number: 0 }
  for (let count = 0; count < 100; count++) {
    const [index, term] = [small(), state.term + Number(small() === 0)]
    const fields = { type: randomBelow(random, 19), term, index, logTerm: small(), commit: small() }
    const response = { reject: randomBelow(random, 2), rejectHint: small(), commitTerm: small() }
    const entries = small() < 3 ? [] : rawEntry({ index: index + 1, term })
    const at = rawSnapshot(small(), small(), rawNodes({ voters: [1, 2, 3] }))
    engine.step(3, rawMessage({ from: 3, to, ...fields, ...response, entries, snapshot: at }))
    if (small() === 0) engine.campaign()
    if (small() < 3) state = engine.ready() ?? state
    if (small() < 2) engine.persisted(state.number)
  }
}

describe('the guards of the engine', () => {
  it('admit the valid forms of the messages below', () => {
    assert.equal(stepFromLeader(heartbeat).ready?.persistedMessages.length, 1)
    const { ready } = stepFromLeader(append({ type: 1, data: rawChange({ type: 2, node: 4 }) }))
    assert.deepEqual(ready?.entries[0]?.change, { kind: 'addLearner', node: 4 })
    assert.deepEqual(stepFromLeader(snapshot(9, 2, { voters: [1, 2] })).ready?.snapshot, {
      index: 9,
      term: 2,
    })
  })

  for (const [name, fields] of Object.entries(invalid)) {
    it(`ignore a message with ${name}`, () => {
      const { ready, ignored } = stepFromLeader(fields)
      assert.deepEqual([ready, ignored.length], [undefined, 1])
    })
  }

  it('ignore local messages, reads and requests to hand over', () => {
    const group = TestGroup.led()
    const { hup, beat, unreachable, snapshotStatus, checkQuorum, transferLeader, readIndex } = MessageType
    for (const type of [hup, beat, unreachable, snapshotStatus, checkQuorum, transferLeader, readIndex])
      group.node(1).engine.step(2, rawMessage({ type, from: 2, to: 1, term: 2 }))
    assert.deepEqual([group.node(1).engine.ready(), group.ignored.length], [undefined, 7])
  })

  it('ignore the confirmation of an entry that does not exist', () => {
    const { engine } = TestGroup.led().node(1)
    engine.step(2, rawMessage({ type: MessageType.appendResponse, from: 2, to: 1, term: 2, index: 3 }))
    assert.equal(engine.progressOf(2)?.matched, 2)
  })

  it('survive a message that is cut at each byte', () => {
    const bytes = rawMessage({ from: 1, to: 2, term: 2, ...append({ data: payload('a') }) })
    const { engine } = TestGroup.led().node(2)
    for (let length = 0; length < bytes.length; length++) engine.step(1, bytes.subarray(0, length))
    assert.deepEqual(engine.ready()?.entries, [])
  })

  it('survive random messages [sweep]', () => {
    for (let seed = 1; seed <= 200; seed++) stepRandomMessages(1 + (seed % 2), new SeededRandom(seed))
  })

  it('let a node that has lost entries get them again', () => {
    const group = TestGroup.led()
    group.propose(1, 'a', 'b')
    const third = group.node(3)
    const stale = { index: 3, term: 1, change: undefined, data: payload('stale') }
    third.restart({ entries: [{ ...stale, index: 2 }, stale], committed: 1, applied: 1 })
    group.tick(3)
    assert.deepEqual([third.leader, third.applicable], [1, 1])
    group.node(1).engine.resetProgress(3)
    assert.equal(group.node(1).engine.progressOf(3)?.matched, 0)
    group.tick()
    assert.deepEqual([third.stored.entries, third.applicable], [group.committed, 4])
  })

  it('let the only voter lead only when its entries are persisted', () => {
    const group = TestGroup.led({ voters: [1, 2], electionTicks: { min: 10, max: 20 } })
    const second = group.node(2)
    group.node(1).isApplyStalled = true
    group.change(1, 'remove', 1)
    second.isDiskStalled = true
    group.propose(1, 'a')
    group.isolate(1)
    second.engine.campaign()
    second.engine.step(1, rawMessage({ type: MessageType.timeoutNow, from: 1, to: 2, term: 2 }))
    group.tick(30)
    assert.equal(second.role, 'follower')
    second.isDiskStalled = false
    group.tick(20)
    assert.deepEqual([group.leaders, second.applicable], [[2], 5])
  })

  it('keep a node that is no voter from campaigning', () => {
    const { engine } = new TestGroup({ outsiders: [4] }).node(4)
    engine.campaign()
    for (let count = 0; count < 50; count++) engine.tick()
    assert.equal(engine.ready(), undefined)
  })
})

// Pull requests of github.com/tikv/raft-rs that are not in its release 0.7.0.
describe('the later fixes of raft-rs', () => {
  it('557: a late rejection does not lead back to confirmed entries, and to a needless snapshot', () => {
    const group = TestGroup.led()
    const { engine } = group.node(1)
    group.propose(1, 'a', 'b')
    group.node(1).compact()
    engine.unreachable(2)
    const late = { type: MessageType.appendResponse, reject: 1, index: 4, rejectHint: 2, logTerm: 2 }
    engine.step(2, rawMessage({ ...late, from: 2, to: 1, term: 2 }))
    group.propose(1, 'c')
    assert.ok(!group.sent.some(({ kind }) => kind === 'snapshot'))
    assert.equal(group.node(2).applicable, 5)
  })

  it('530: a change behind many entries that are not applied keeps a node from campaigning [sweep]', () => {
    const group = TestGroup.led({ messageBytesMax: 100 })
    const second = group.node(2)
    second.isApplyStalled = true
    group.propose(1, ...Array<string>(2000).fill('a'))
    group.change(1, 'addLearner', 3)
    group.isolate(1)
    group.elect(2)
    assert.equal(second.role, 'follower')
    second.isApplyStalled = false
    group.settle()
    group.elect(2)
    assert.equal(second.role, 'candidate')
  })

  it('552: a follower forwards no proposal, and a leader takes none of another node', () => {
    const group = TestGroup.led()
    const [leader, follower] = [group.node(1).engine, group.node(2).engine]
    assert.equal(follower.propose(payload('a')), false)
    assert.equal(follower.proposeChange({ kind: 'remove', node: 3 }, payload('')), false)
    const proposal = { type: MessageType.propose, from: 3, entries: rawEntry({ data: payload('a') }) }
    for (const term of [0, 2]) {
      leader.step(3, rawMessage({ ...proposal, to: 1, term }))
      follower.step(3, rawMessage({ ...proposal, to: 2, term }))
    }
    assert.deepEqual([leader.ready(), follower.ready()], [undefined, undefined])
  })

  it('537 and 561: an entry that the others have committed is applicable only when persisted', () => {
    const group = TestGroup.led()
    const first = group.node(1)
    first.isDiskStalled = true
    group.propose(1, 'a')
    assert.deepEqual([first.applicable, group.node(2).applicable], [2, 3])
    first.restart()
    first.isDiskStalled = false
    group.tick(10)
    group.elect(2)
    assert.deepEqual([first.applicable, first.stored.entries], [4, group.committed])
  })
})
