import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { SLICES_MS_PER_TURN } from '../../base/work-slices.ts'
import { Scrubber } from '../../store/damage/scrub/scrubber.ts'
import { TEST_START_MS } from '../test-kit/broker-fixture.ts'
import { putMany, TestRetention } from '../test-kit/test-retention.ts'

const READING_MS = 1 / 64

/** Work takes time on this clock, because each reading does. */
class WorkClock extends VirtualClock {
  longestTurnMs = 0
  #turnMs = 0

  override monoMs(): number {
    this.pass(READING_MS)
    this.#turnMs += READING_MS
    this.longestTurnMs = Math.max(this.longestTurnMs, this.#turnMs)
    return super.monoMs()
  }

  protected override async afterPromises(): Promise<void> {
    await super.afterPromises()
    this.#turnMs = 0
  }
}

async function brokerWith(configs: Record<string, string>, fileReservedHours: number) {
  const clock = new WorkClock(TEST_START_MS)
  const kept = new TestRetention({ clock, fileBytes: 2 ** 19, level: 5, retention: { fileReservedHours } })
  const queue = kept.topic('T', configs)
  for (let round = 0; round < 10; round++) {
    putMany(kept, queue, 500, 400)
    await clock.settle()
  }
  clock.longestTurnMs = 0
  return { clock, kept, store: kept.broker.store }
}

describe('bulk work', () => {
  const compact = { 'cleanup.policy': 'compact', 'segment.ms': '1' }

  it('compacts in short slices', async () => {
    const { clock, store } = await brokerWith(compact, 72)
    await clock.advance(11_000)
    assert.deepEqual([store.segments.isEmpty, clock.longestTurnMs < SLICES_MS_PER_TURN / 2], [false, true])
  })

  it('compacts in full slices if an operator waits for it', async () => {
    const { clock, store } = await brokerWith(compact, 72)
    await clock.advanceUntilSettled(store.deleteExpired(), 1000)
    assert.deepEqual([store.segments.isEmpty, clock.longestTurnMs >= SLICES_MS_PER_TURN], [false, true])
  })

  it('sorts a log file in short slices', async () => {
    const { clock, kept, store } = await brokerWith({ 'retention.ms': '3600000' }, 0)
    await kept.clean()
    assert.deepEqual([store.segments.isEmpty, clock.longestTurnMs < SLICES_MS_PER_TURN / 2], [false, true])
  })

  it('scrubs in short slices', async () => {
    const { clock, kept } = await brokerWith({}, 72)
    const scrubber = new Scrubber(kept.broker.host, '/store', undefined)
    scrubber.add({ name: 'test', check: () => Array(1000).fill({ bytes: 1 }) })
    await clock.advanceUntilSettled(scrubber.runPass(), 1000)
    assert.deepEqual(
      [scrubber.status.checkedBytes, clock.longestTurnMs < SLICES_MS_PER_TURN / 2],
      [1000, true],
    )
  })
})
