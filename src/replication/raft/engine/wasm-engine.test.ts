import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runChaos } from './test-kit/test-chaos.ts'
import { payload, TestGroup } from './test-kit/test-group.ts'
import { NOTHING_STORED, type TestNode } from './test-kit/test-node.ts'

const EMPTY = Buffer.alloc(0)
const textsOf = ({ stored }: TestNode) => stored.entries.map(({ data }) => data.subarray(4).toString())
const appliedOf = (group: TestGroup) => group.nodes.map(({ stored }) => stored.applied)
const appendsTo = (group: TestGroup, id: number) =>
  group.sent.filter(({ kind, to, entryCount }) => kind === 'append' && to === id && entryCount > 0)

describe('elections of the engine', () => {
  it('begin within the range of ticks, and give one leader', () => {
    const ticks = new Set<number>()
    for (let seed = 1; seed <= 40; seed++) {
      const { engine } = new TestGroup({ seed, electionTicks: { min: 5, max: 8 } }).node(1)
      let count = 0
      for (; engine.ready() === undefined; count++) engine.tick()
      ticks.add(count)
    }
    assert.deepEqual([...ticks].sort(), [5, 6, 7])
    const group = new TestGroup()
    group.tick(60)
    assert.equal(group.leaders.length, 1)
    for (const node of group.nodes) assert.equal(node.leader, group.leaders[0])
  })

  it('request votes only after persisting, with the last entry', () => {
    const { engine } = new TestGroup({ baseIndex: 7 }).node(1)
    engine.campaign()
    const ready = engine.ready()
    assert.deepEqual([ready?.role, ready?.term, ready?.applicable, ready?.messages], ['candidate', 1, 7, []])
    const request = { kind: 'vote', term: 2, position: { index: 7, term: 1 }, entryCount: 0 }
    const requests = ready?.persistedMessages.map(({ bytes: _, ...rest }) => rest)
    assert.deepEqual(new Set(requests), new Set([2, 3].map((to) => ({ to, ...request }))))
  })

  it('do not raise the term when a node that was cut off returns', () => {
    const group = TestGroup.led({ electionTicks: { min: 10, max: 20 } })
    group.isolate(3)
    group.tick(100)
    assert.equal(group.node(3).role, 'candidate')
    group.isolate()
    group.elect(3)
    assert.deepEqual(group.leaders, [1])
    for (const node of group.nodes) assert.deepEqual([node.stored.term, node.leader], [2, 1])
  })

  it('end the leadership of a node without a quorum', () => {
    const group = TestGroup.led()
    group.isolate(1)
    group.tick(8)
    assert.deepEqual(group.leaders, [1])
    group.tick(12)
    assert.deepEqual([group.leaders, group.node(1).leader], [[], 0])
  })

  it('hand over to a voter after it has caught up, without proposals in between', () => {
    const group = TestGroup.led()
    const { engine } = group.node(1)
    engine.propose(payload('a'))
    engine.transfer(2)
    assert.equal(engine.propose(payload('b')), false)
    assert.equal(engine.proposeChange({ kind: 'remove', node: 3 }, EMPTY), false)
    group.tick()
    assert.deepEqual([group.leaders, textsOf(group.node(2))], [[2], ['', 'a', '']])
    assert.equal(group.sent.filter(({ kind }) => kind === 'timeoutNow').length, 1)
  })

  it('give up a handover that times out', () => {
    const group = TestGroup.led()
    group.isolate(2)
    group.node(1).engine.transfer(2)
    group.tick(10)
    assert.equal(group.node(1).engine.propose(payload('a')), true)
  })
})

describe('the log of the engine', () => {
  it('reaches all nodes, with the proposals of one ready in one append', () => {
    const group = TestGroup.led()
    group.propose(1, 'a', 'b', 'c')
    for (const node of group.nodes) assert.deepEqual(textsOf(node), ['', 'a', 'b', 'c'])
    assert.deepEqual(appliedOf(group), [5, 5, 5])
    const { position, entryCount } = appendsTo(group, 2).at(-1) ?? assert.fail()
    assert.deepEqual([position, entryCount], [{ index: 2, term: 2 }, 3])
    assert.deepEqual(group.node(1).engine.progressOf(2), { matched: 5, awaitsSnapshot: false })
    assert.equal(group.node(1).engine.progressOf(9), undefined)
    assert.equal(group.node(2).engine.progressOf(1), undefined)
  })

  it('has indexes above 2^32', () => {
    const group = TestGroup.led({ baseIndex: 2 ** 32 - 3 })
    group.propose(1, 'a', 'b', 'c')
    group.node(1).compact()
    group.propose(1, 'd')
    assert.deepEqual(appliedOf(group), Array(3).fill(2 ** 32 + 2))
  })

  it('loses the entries that an old leader has not committed', () => {
    const group = TestGroup.led()
    group.isolate(1)
    group.propose(1, 'x', 'y', 'z')
    group.tick(20)
    group.elect(2)
    group.propose(2, 'a')
    group.isolate()
    group.tick(2)
    assert.deepEqual(textsOf(group.node(1)), ['', '', 'a'])
  })

  it('limits appends by weight and in number, also of entries that were just proposed', () => {
    const group = TestGroup.led({ inFlightMax: 2, messageBytesMax: 1000 })
    group.sent.length = 0
    group.node(2).isDiskStalled = true
    for (const weight of [400, 400, 400, 5000, 400, 400, 400])
      group.node(1).engine.propose(payload('', weight))
    group.settle()
    const counts = () => appendsTo(group, 2).map(({ entryCount }) => entryCount)
    assert.deepEqual(counts(), [2, 1])
    group.node(2).isDiskStalled = false
    group.node(2).work()
    for (const weight of [400, 400]) group.node(1).engine.propose(payload('', weight))
    for (const message of group.inFlight.splice(0)) group.deliver(message)
    group.settle()
    assert.deepEqual(counts(), [2, 1, 1, 2, 2, 1])
  })

  it('probes a node that is unreachable with one append at a time', () => {
    const group = TestGroup.led()
    group.isolate(2)
    group.sent.length = 0
    group.node(1).engine.unreachable(2)
    for (const text of ['a', 'b', 'c']) group.propose(1, text)
    assert.equal(appendsTo(group, 2).length, 1)
  })

  it('keeps the buffers of a ready when the memory grows [sweep]', () => {
    const group = TestGroup.led()
    group.propose(1, 'a', 'b'.repeat(2 ** 22))
    group.propose(1, 'c'.repeat(2 ** 23))
    assert.deepEqual(textsOf(group.node(3)), ['', 'a', 'b'.repeat(2 ** 22), 'c'.repeat(2 ** 23)])
  })
})

describe('changes of the nodes of the engine', () => {
  it('give an empty learner a snapshot as soon as one lists it', () => {
    const group = TestGroup.led({ outsiders: [4] })
    const { engine } = group.node(1)
    engine.offerSnapshot({ index: 2, term: 2 }, [1, 2, 3], [])
    group.change(1, 'addLearner', 4)
    group.tick(3)
    assert.ok(!group.sent.some(({ kind }) => kind === 'snapshot'))
    engine.offerSnapshot({ index: 3, term: 2 }, [1, 2, 3], [4])
    group.propose(1, 'a')
    group.tick()
    assert.deepEqual(group.node(4).stored.base, { index: 3, term: 2 })
    assert.deepEqual(appliedOf(group), [4, 4, 4, 4])
    group.change(1, 'addVoter', 4)
    engine.transfer(4)
    group.tick()
    assert.deepEqual(group.leaders, [4])
  })

  it('send no snapshot from before the first entry, and repeat one that failed', () => {
    const group = TestGroup.led()
    const { engine } = group.node(1)
    group.isolate(3)
    group.propose(1, 'a', 'b')
    engine.offerSnapshot({ index: 3, term: 2 }, [1, 2, 3], [])
    engine.compact(4)
    group.isolate()
    group.tick(3)
    const snapshots = () =>
      group.sent.filter(({ kind }) => kind === 'snapshot').map(({ position }) => position)
    assert.deepEqual(snapshots(), [])
    engine.offerSnapshot({ index: 4, term: 2 }, [1, 2, 3], [])
    group.deliver = (message) => {
      if (message.kind !== 'snapshot' || snapshots().length > 1)
        group.node(message.to).engine.step(message.from, message.bytes)
    }
    group.tick(3)
    assert.deepEqual(engine.progressOf(3), { matched: 2, awaitsSnapshot: true })
    engine.snapshotFailed(3)
    group.tick(2)
    assert.deepEqual(snapshots(), Array(2).fill({ index: 4, term: 2 }))
    assert.deepEqual(engine.progressOf(3), { matched: 4, awaitsSnapshot: false })
  })

  it('are not applied on top of a later snapshot', () => {
    const group = TestGroup.led()
    const third = group.node(3)
    third.isApplyStalled = true
    group.change(1, 'addLearner', 3)
    group.isolate(3)
    group.change(1, 'addVoter', 3)
    group.node(1).compact()
    group.isLost = ({ kind }) => kind === 'snapshot'
    group.tick(2)
    group.isolate()
    group.deliver(group.sent.find(({ kind }) => kind === 'snapshot') ?? assert.fail())
    third.engine.applied(3)
    const ready = third.engine.ready()
    assert.deepEqual([ready?.snapshot, ready?.applicable], [{ index: 4, term: 2 }, 4])
    third.engine.applied(4)
    third.engine.campaign()
    assert.equal(third.engine.ready()?.role, 'candidate')
  })

  it('come one at a time, and leave a voter', () => {
    const group = TestGroup.led({ voters: [1, 2] })
    const { engine } = group.node(1)
    group.node(1).isApplyStalled = true
    group.change(1, 'remove', 2)
    assert.equal(engine.proposeChange({ kind: 'addLearner', node: 2 }, EMPTY), false)
    group.node(1).isApplyStalled = false
    group.settle()
    assert.equal(engine.progressOf(2), undefined)
    for (const kind of ['remove', 'addLearner'] as const)
      assert.equal(engine.proposeChange({ kind, node: 1 }, EMPTY), false)
    group.change(1, 'addVoter', 1)
    group.propose(1, 'a')
    assert.equal(group.node(1).stored.applied, 5)
  })

  for (const kind of ['remove', 'addLearner'] as const) {
    it(`let a leader step down that applies ${kind} to itself with entries under way`, () => {
      const group = TestGroup.led()
      const first = group.node(1)
      first.isApplyStalled = true
      group.change(1, kind, 1)
      first.engine.propose(payload('a'))
      first.isApplyStalled = false
      group.tick(10)
      assert.deepEqual([first.role, first.engine.propose(payload('b'))], ['follower', false])
      group.elect(1)
      assert.equal(first.role, 'follower')
      group.elect(2)
      assert.deepEqual([group.leaders, group.node(3).stored.applied], [[2], 5])
    })
  }
})

describe('a restart of the engine', () => {
  it('rebuilds the same entries, and applies their changes again', () => {
    const group = TestGroup.led()
    group.isolate(3)
    group.change(1, 'addLearner', 2)
    group.isolate()
    group.change(1, 'addVoter', 2)
    const { engine } = group.node(1)
    group.isolate(3)
    engine.proposeChange({ kind: 'addLearner', node: 3 }, Buffer.from('address'))
    group.propose(1, 'a')
    for (const node of group.nodes) node.restart({ applied: 1, voters: [1, 2, 3], learners: [] })
    group.isolate()
    group.settle()
    group.elect(1)
    group.tick(2)
    assert.deepEqual(group.node(3).stored.entries, group.node(1).stored.entries)
    assert.deepEqual(group.node(3).stored.entries[3]?.data, Buffer.from('address'))
    group.node(1).engine.transfer(3)
    group.tick()
    assert.deepEqual(group.leaders, [1])
  })

  it('keeps the vote', () => {
    const node = new TestGroup().node(1)
    node.restart({ term: 5, vote: 3 })
    const { engine } = node
    engine.campaign()
    const ready = engine.ready()
    assert.deepEqual([ready?.term, ready?.vote], [5, 3])
  })

  it('takes the term of an entry that was stored before its term', () => {
    const node = TestGroup.led().node(2)
    node.restart({ term: 1, vote: 3 })
    node.engine.campaign()
    const ready = node.engine.ready()
    assert.deepEqual([ready?.term, ready?.vote], [2, 0])
  })

  it('knows that a change is committed if another one follows it', () => {
    const group = TestGroup.led()
    group.change(1, 'addLearner', 3)
    group.change(1, 'addVoter', 3)
    group.node(2).restart({ committed: 1, applied: 1 })
    assert.equal(group.node(2).engine.ready()?.applicable, 3)
  })

  it('refuses what cannot have been stored', () => {
    const entries = [{ index: 2, term: 1, change: undefined, data: EMPTY }]
    for (const [wrong, message] of [
      [{ entries }, /entry 2 follows entry 0/],
      [{ committed: 1 }, /commit 1 is out of range/],
      [{ base: { index: 1, term: 0 }, applied: 1 }, /has no term/],
      [{ base: { index: 1, term: 1 } }, /before the base/],
      [{ term: Number.NaN }, /not a whole number/],
    ] as const) {
      const create = () => new TestGroup().createEngine(1, { ...NOTHING_STORED, ...wrong })
      assert.throws(create, { kind: 'internal', message })
    }
  })
})

describe('the engine', () => {
  it('throws the text of a panic at each later call, and leaves other nodes alone', () => {
    const group = TestGroup.led()
    const { engine } = group.node(2)
    const failure = {
      name: 'MqError',
      kind: 'internal',
      message: /entry 9 is applied, but only 2 is applicable/,
    }
    assert.throws(() => engine.applied(9), failure)
    assert.throws(() => engine.tick(), failure)
    assert.throws(() => engine.ready(), failure)
    assert.throws(() => engine.propose(EMPTY), failure)
    assert.throws(() => engine.progressOf(1), failure)
    group.node(2).restart()
    group.propose(1, 'a')
    assert.deepEqual(appliedOf(group), [3, 3, 3])
  })

  it('repeats a run with the same seed [sweep]', () => {
    assert.equal(runChaos(1).trace, runChaos(1).trace)
    const traceOf = (seed: number) => {
      const group = new TestGroup({ seed })
      group.tick(40)
      return group.trace
    }
    assert.ok(new Set([1, 2, 3, 4].map(traceOf)).size > 1)
  })

  it('is safe under faults, and recovers after them [sweep]', () => {
    for (let seed = 2; seed < 7; seed++) runChaos(seed)
  })
})
