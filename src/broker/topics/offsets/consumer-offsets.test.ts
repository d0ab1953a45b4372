import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../../base/steps.ts'
import type { PopRange } from '../../../protocol/body/consumer-offsets-body.ts'
import { prettyFastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { ConsumerOffsets } from './consumer-offsets.ts'

const GROUPS = ['billing', 'audit']
const TOPICS = ['orders', '%RETRY%billing']
const QUEUES = 3

const place = {
  group: fc.constantFrom(...GROUPS),
  topic: fc.constantFrom(...TOPICS),
  queueId: fc.nat(QUEUES - 1),
}

const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('commit' as const), ...place, offset: fc.nat(50) }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('reset' as const, 'forget' as const), ...place }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('pull' as const), ...place }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('pop' as const), ...place, from: fc.nat(9) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('deleteGroup' as const), group: place.group }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('deleteTopic' as const), topic: place.topic }) },
  {
    weight: 5,
    arbitrary: fc.constantFrom({ do: 'turn' as const }, { do: 'snapshot' as const }, { do: 'kill' as const }),
  },
)

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

/** The expected state: offsets and pending resets by queue, and the ranges of popped messages. */
class ExpectedState {
  readonly offsets = new Map<string, number>()
  readonly resets = new Map<string, number>()
  readonly pops = new Map<string, PopRange>()

  copy(): ExpectedState {
    const copy = new ExpectedState()
    for (const [key, offset] of this.offsets) copy.offsets.set(key, offset)
    for (const [key, offset] of this.resets) copy.resets.set(key, offset)
    for (const [key, range] of this.pops) copy.pops.set(key, range)
    return copy
  }

  forgetWhere(isGone: (key: string) => boolean): void {
    for (const map of [this.offsets, this.resets, this.pops])
      for (const key of [...map.keys()]) if (isGone(key)) map.delete(key)
  }
}

/**
 * Runs ConsumerOffsets with a file, a journal and simulated turns of the event loop, and compares
 * it with the expected state.
 */
class OffsetsRun {
  #work: (() => void)[] = []
  #offsets = this.#opened()
  /** The last snapshot, the journal lines after it, and the lines of this turn, which are not in the journal yet. */
  #snapshot: Buffer | undefined
  #journal: string[] = []
  #lines: string[] = []
  #expected = new ExpectedState()
  /** State at the end of the last turn. Responses are sent only after the journal was written. */
  #confirmed = new ExpectedState()

  run(steps: readonly Step[]): void {
    for (const each of steps) {
      this.#step(each)
      this.#check()
    }
    this.#kill()
    this.#check()
  }

  #step(each: Step): void {
    switch (each.do) {
      case 'commit':
        if (this.#offsets.hasReset(each.group, each.topic, each.queueId)) return
        this.#offsets.of(each.group, each.topic).commit(each.queueId, each.offset)
        this.#expected.offsets.set(keyOf(each), each.offset)
        return
      case 'reset':
        this.#offsets.reset(each.group, each.topic, each.queueId, 7)
        this.#expected.offsets.set(keyOf(each), 7)
        this.#expected.resets.set(keyOf(each), 7)
        return
      case 'forget':
        this.#offsets.forget(each.group, each.topic, each.queueId)
        this.#expected.offsets.delete(keyOf(each))
        this.#expected.resets.delete(keyOf(each))
        return
      case 'pull':
        assert.equal(
          this.#offsets.takeReset(each.group, each.topic, each.queueId),
          this.#expected.resets.get(keyOf(each)),
        )
        this.#expected.resets.delete(keyOf(each))
        return
      case 'pop': {
        const range = each.from > 0 ? { from: each.from, end: 9 } : undefined
        this.#offsets.of(each.group, each.topic).setPopRange(each.queueId, range)
        if (range) this.#expected.pops.set(keyOf(each), range)
        else this.#expected.pops.delete(keyOf(each))
        return
      }
      case 'deleteGroup':
        this.#offsets.groupDeleted(each.group, true)
        this.#expected.forgetWhere((key) => key.startsWith(`${each.group} `))
        return
      case 'deleteTopic':
        this.#offsets.topicDeleted(each.topic)
        this.#expected.forgetWhere((key) => key.split(' ')[1] === each.topic)
        return
      case 'turn':
        this.#endTurn()
        return
      case 'snapshot':
        this.#endTurn()
        this.#snapshot = prettyFastJsonBytes(this.#offsets.content())
        this.#journal = []
        return
      case 'kill':
        this.#kill()
    }
  }

  #endTurn(): void {
    for (const callback of this.#work.splice(0)) callback()
    this.#journal.push(...this.#lines.splice(0))
    this.#confirmed = this.#expected.copy()
  }

  /** Drops all changes without a response. All others must be restored. */
  #kill(): void {
    this.#work = []
    this.#lines = []
    this.#offsets = this.#opened()
    if (this.#snapshot) runToEnd(this.#offsets.prepare(this.#snapshot))()
    for (const line of this.#journal) this.#offsets.replay(line)
    this.#expected = this.#confirmed.copy()
  }

  #check(): void {
    for (const group of GROUPS)
      for (const topic of TOPICS)
        for (let queueId = 0; queueId < QUEUES; queueId++) {
          const key = keyOf({ group, topic, queueId })
          const offsets = this.#offsets.find(group, topic)
          assert.equal(offsets?.get(queueId), this.#expected.offsets.get(key), key)
          assert.deepEqual(offsets?.popRanges?.get(queueId), this.#expected.pops.get(key), `popped ${key}`)
          assert.equal(
            this.#offsets.hasReset(group, topic, queueId),
            this.#expected.resets.has(key),
            `reset ${key}`,
          )
        }
  }

  #opened(): ConsumerOffsets {
    const offsets = new ConsumerOffsets(new VirtualClock(1_795_000_000_000), (callback) => {
      this.#work.push(callback)
    })
    offsets.onChange = (line) => this.#lines.push(line)
    return offsets
  }
}

function keyOf({ group, topic, queueId }: { group: string; topic: string; queueId: number }): string {
  return `${group} ${topic} ${queueId}`
}

describe('ConsumerOffsets', () => {
  it('restore all confirmed changes after a kill, for any sequence of commits, resets, pulls and deletions [sweep]', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 24 }), (steps) => new OffsetsRun().run(steps)),
      { numRuns: 10_000 },
    )
  })
})

describe('the content of ConsumerOffsets', () => {
  it('stays as it was, whatever changes before it is written', () => {
    const offsets = new ConsumerOffsets(new VirtualClock(0), (work) => void work)
    const range = { from: 1, end: 2 }
    offsets.of('billing', 'orders').commit(0, 5)
    offsets.of('billing', 'orders').setPopRange(0, range)
    offsets.reset('audit', 'orders', 1, 7)
    const [before, content] = [prettyFastJsonBytes(offsets.content()).toString(), offsets.content()]
    offsets.of('billing', 'orders').commit(0, 6)
    range.end = 3
    offsets.reset('audit', 'orders', 2, 8)
    offsets.of('new', 'orders').commit(0, 1)
    assert.match(prettyFastJsonBytes(offsets.content()).toString(), /"orders@billing":\{0:6/)
    offsets.topicDeleted('orders')
    assert.equal(prettyFastJsonBytes(content).toString(), before)
    assert.deepEqual([offsets.groupsOf('orders'), offsets.topicsOf('billing')], [[], []])
  })
})
