import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ConnectionCharge, HeapBudget, type MemoryKind, type MemoryRequester } from './heap-budget.ts'

const MIB = 2 ** 20
const LIMIT = 100 * MIB

function setUp(loadedBytes = 0) {
  const budget = new HeapBudget(LIMIT)
  const state: Partial<Record<MemoryKind, number>> = { sessions: loadedBytes }
  budget.track({ sessions: () => state.sessions ?? 0, topics: () => state.topics ?? 0 })
  budget.markLoaded()
  /** Adds items until one is refused, and returns their size. */
  const fill = (kind: MemoryKind, requester?: MemoryRequester) => {
    let bytes = 0
    for (; budget.admits(kind, 4096, requester); bytes += 4096) state[kind] = (state[kind] ?? 0) + 4096
    return bytes
  }
  const hold = (kind: MemoryKind) => {
    const charge = new ConnectionCharge(budget, kind)
    while (charge.hasRoom) charge.count(4096)
    return charge
  }
  return { budget, fill, hold, state }
}

describe('HeapBudget', () => {
  it('leaves room for other kinds and other users, and for traffic', () => {
    const { budget, fill, hold } = setUp()
    assert.ok(fill('sessions', { user: 'greedy' }) > 0.65 * LIMIT)
    assert.ok(budget.percent >= 85 && budget.percent <= 90)
    assert.throws(() => budget.admit('sessions', 4096, { user: 'greedy' }), /more sessions .*memoryBytesMax/)
    assert.ok(fill('sessions', { user: 'other' }) > MIB)
    assert.ok(fill('topics', { user: 'greedy' }) > MIB)
    assert.ok(fill('sessions', { user: 'greedy', isTransient: true }) > 5 * MIB)
    assert.ok(hold('deliveries').bytes > 0.1 * LIMIT)
  })

  it('gives each further connection some room, and a first item in any case', () => {
    const { budget, hold } = setUp()
    const sizes = Array.from({ length: 2000 }, () => hold('deliveries').bytes)
    assert.ok((sizes[0] ?? 0) > 0.85 * LIMIT && (sizes[1] ?? 0) > MIB)
    assert.ok(sizes.every((bytes) => bytes >= 4096))
    assert.throws(() => new ConnectionCharge(budget, 'deliveries').reserve(MIB), { kind: 'outOfMemory' })
    assert.throws(() => new ConnectionCharge(budget, 'transactions').reserve(4 * MIB), {
      kind: 'outOfMemory',
    })
  })

  it('serves a store above its limit, and refuses only what would be stored', () => {
    const { budget, fill, hold, state } = setUp(1.4 * LIMIT)
    assert.equal(fill('topics'), 0)
    assert.ok(budget.percent > 100)
    assert.ok(hold('deliveries').bytes > 0.1 * LIMIT)
    const transientBytes = fill('sessions', { isTransient: true })
    assert.ok(transientBytes > 0.05 * LIMIT && transientBytes < 0.1 * LIMIT)
    state.sessions = 0
    assert.ok(fill('topics') > 0.5 * LIMIT)
  })

  it('leaves room for consumers beside a full backlog and full state', () => {
    const { budget, fill, hold } = setUp()
    hold('backlog')
    fill('sessions', { isTransient: true })
    assert.ok(hold('consumers').bytes > 0.1 * LIMIT)
    assert.equal(budget.hasRoom('backlog', 0), false)
  })

  it('keeps room for the other kinds of the client that has used up the transient part', () => {
    const { fill } = setUp(1.4 * LIMIT)
    fill('sessions', { isTransient: true })
    assert.ok(fill('topics', { isTransient: true }) > 0.5 * MIB)
  })

  it('grants transient state if the heap of a large store is measured after it has loaded', () => {
    const { budget, fill } = setUp(1.4 * LIMIT)
    for (const _ of [1, 2]) budget.recordHeapSize(2 * LIMIT)
    assert.ok(fill('sessions', { isTransient: true }) > 0.04 * LIMIT)
  })

  it('counts the heap that no estimate explains', () => {
    const { budget, fill } = setUp(10 * MIB)
    for (const _ of [1, 2]) budget.recordHeapSize(122 * MIB)
    assert.equal(budget.usage().other, 80 * MIB)
    assert.equal(fill('topics'), 0)
    budget.recordHeapSize(20 * MIB)
    assert.equal(budget.usage().other, 0)
  })

  it('does not count what has survived a single collection', () => {
    const { budget } = setUp()
    for (const mib of [30, 122, 30, 122]) {
      budget.recordHeapSize(mib * MIB)
      assert.equal(budget.usage().other, 0)
    }
    budget.recordHeapSize(132 * MIB)
    assert.equal(budget.usage().other, 90 * MIB)
  })

  it('keeps room for connections and transactions beside full state and a consumer that takes all', () => {
    const { budget, fill, hold } = setUp()
    fill('sessions')
    const greedy = hold('deliveries')
    for (const kind of ['connections', 'consumers', 'transactions'] as const)
      assert.ok(budget.hasRoom(kind, 3 * MIB, 3 * MIB), kind)
    assert.equal(greedy.hasRoom, false)
  })

  it('forgets what has ended', () => {
    const { budget, hold } = setUp()
    const charge = hold('deliveries')
    const untrack = budget.track({ users: () => MIB })
    charge.close()
    charge.count(-4096)
    untrack()
    assert.deepEqual(new Set(Object.values(budget.usage())), new Set([0]))
  })
})
