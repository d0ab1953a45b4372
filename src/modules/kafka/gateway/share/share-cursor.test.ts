import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { rangesOf } from '../../../../broker/queues/model/id-ranges.ts'
import { ShareCursor } from './share-cursor.ts'

const RULES = { deliveriesMax: 3, dueMs: 0 }

type State = 'ready' | 'done' | 'ann' | 'bob'

/** Does each operation with a cursor, and with one object per record. */
class Twins {
  cursor = new ShareCursor<State>(0)
  readonly records: { state: State; returns: number }[] = []

  offsetsIn(wanted: State): number[] {
    return this.records.flatMap(({ state }, offset) => (state === wanted ? offset : []))
  }

  set(offsets: readonly number[], state: State, failures = 0): void {
    for (const offset of offsets) {
      const returns = (this.records[offset]?.returns ?? 0) + failures
      this.records[offset] = { returns, state: returns >= RULES.deliveriesMax ? 'done' : state }
    }
  }

  acquire(holder: State, count: number): void {
    const offsets = this.offsetsIn('ready').slice(0, count)
    for (const offset of offsets)
      assert.deepEqual(
        [this.cursor.takeHead(), this.cursor.failedDeliveriesOf(offset)],
        [offset, this.records[offset]?.returns],
      )
    this.cursor.lock(holder, rangesOf(offsets), 0)
    this.set(offsets, holder)
  }

  settle(holder: State, random: SeededRandom): void {
    const [finished, released, renewed]: [number[], number[], number[]] = [[], [], []]
    for (const offset of this.offsetsIn(holder)) [finished, released, renewed][random.u32() % 4]?.push(offset)
    const verdicts = {
      finished: rangesOf(finished),
      released: rangesOf(released),
      renewed: rangesOf(renewed),
    }
    assert.notEqual(this.cursor.acknowledge(holder, verdicts, RULES), undefined)
    this.set(finished, 'done')
    this.set(released, 'ready', 1)
  }

  skipTo(end: number): void {
    this.cursor.skipTo(end)
    this.set(
      this.offsetsIn('ready').filter((offset) => offset < end),
      'done',
    )
  }

  restart(): void {
    this.cursor = new ShareCursor(this.cursor.start, this.cursor.progress)
    this.set([...this.offsetsIn('ann'), ...this.offsetsIn('bob')], 'ready')
  }
}

describe('ShareCursor', () => {
  it('behaves like a state for each record, also across restarts', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const [twins, random] = [new Twins(), new SeededRandom(seed)]
      const { records } = twins
      for (let step = 0; step < 80; step++) {
        const [holder, count] = [random.u32() % 2 ? 'ann' : 'bob', random.u32() % 100] as const
        const operations = [
          () =>
            twins.set(
              Array.from({ length: count }, (_, index) => records.length + index),
              'ready',
            ),
          () => twins.acquire(holder, 3 * count),
          () => twins.settle(holder, random),
          () => (count < 20 ? twins.restart() : twins.skipTo(twins.cursor.start + count - 50)),
        ]
        operations[random.u32() % operations.length]?.()
        twins.cursor.extend(records.length)
        const start = [...records, { state: 'ready' }].findIndex(({ state }) => state !== 'done')
        assert.deepEqual(
          [twins.cursor.start, twins.cursor.readyCount, twins.cursor.lockedBy(holder)],
          [start, twins.offsetsIn('ready').length, rangesOf(twins.offsetsIn(holder))],
          `seed ${seed}`,
        )
      }
    }
  })
})
