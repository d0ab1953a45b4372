import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { errnoOf, MqError } from '../base/errors.ts'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { DEDUP_KEY } from '../protocol/message/message-properties.ts'
import type { FlushDiskType } from '../store/store-settings.ts'
import { BrokerFixture, TEST_START_MS, testHost } from './test-kit/broker-fixture.ts'

const MESSAGE_COUNT = 10
/** Longer than the broker works in a run. */
const DELAY_SEC = 120

/** A broker on a disk with faults, and what it must still have after a power failure. */
class Run {
  readonly clock: VirtualClock
  readonly disk: FaultyDisk
  readonly test: BrokerFixture
  readonly #flushDiskType: FlushDiskType
  readonly #topics = ['orders']
  readonly #bodies: string[] = []
  #round = 0

  constructor(flushDiskType: FlushDiskType) {
    this.#flushDiskType = flushDiskType
    this.clock = new VirtualClock(TEST_START_MS)
    this.disk = new FaultyDisk({ clock: this.clock })
    this.test = this.#open(this.disk, this.clock)
    this.test.topic('orders', 1)
  }

  /** Changes something in every file of the broker. */
  async work(): Promise<void> {
    const { broker } = this.test
    const round = ++this.#round
    for (const topic of [`kept-${round}`, `deleted-${round}`]) {
      this.test.topic(topic, 1)
      await this.#send({ topic })
    }
    this.#topics.push(`kept-${round}`)
    for (let i = 0; i < MESSAGE_COUNT; i++) {
      const body = `${round} ${i}`
      await this.#send({ topic: 'orders', body, properties: { KEYS: `key-${i}`, [DEDUP_KEY]: body } })
      await this.#send({ topic: 'orders', properties: { TIMER_DELAY_SEC: String(DELAY_SEC) } })
      this.#bodies.push(body)
    }
    broker.offsets.of('billing', 'orders').commit(0, round)
    await this.clock.advance(6000)
    await this.#insist(() => broker.deletions.deleteTopic(`deleted-${round}`))
    await this.clock.advance(12_000)
  }

  /** Simulates a power failure, then checks that nothing is lost and delayed messages are delivered. */
  async checkAfterPowerLoss(): Promise<void> {
    const clock = new VirtualClock(this.clock.nowMs())
    const test = this.#open(this.disk.afterPowerLoss('lost', new SeededRandom(1)), clock)
    const { topics, offsets } = test.broker
    assert.deepEqual(
      this.#topics.filter((name) => !topics.get(name)),
      [],
    )
    assert.equal(topics.get('deleted-1'), undefined)
    assert.deepEqual(await test.bodies('orders'), this.#bodies)
    assert.equal(offsets.of('billing', 'orders').get(0), this.#round)
    await clock.advance(DELAY_SEC * 1000)
    assert.equal((await test.bodies('orders')).length, 2 * this.#bodies.length)
    await test.close()
  }

  #open(disk: FaultyDisk, clock: VirtualClock): BrokerFixture {
    const store = { flushDiskType: this.#flushDiskType, index: { slotCount: 50, entryCount: 1000 } }
    return BrokerFixture.open({ host: testHost(disk, clock), settings: { dedupWindowMs: 60_000 }, store })
  }

  async #send(message: Parameters<BrokerFixture['send']>[0]): Promise<void> {
    await this.#insist(() => this.test.put(message))
    await this.clock.advance(10)
  }

  /** Retries an action, as clients do when the broker refuses it temporarily. */
  async #insist(action: () => unknown): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      try {
        action()
        return
      } catch (error) {
        const isRefusal = error instanceof MqError || errnoOf(error) === 'EIO'
        if (!isRefusal || attempt === 3) throw error
        await this.clock.advance(2000)
      }
    }
  }
}

/**
 * Lets one sync fail while a broker works, continues, and ends with a power failure.
 * @param failing index of the failing sync; -1: none
 * @returns the file of each sync that could have failed
 */
async function failOneSync(flushDiskType: FlushDiskType, failing: number): Promise<string[]> {
  const run = new Run(flushDiskType)
  await run.work()
  const paths: string[] = []
  const end = run.disk.fail(
    ({ kind, path }) => kind === 'datasync' && paths.push(path) === failing + 1,
    'EIO',
  )
  await run.work()
  end()
  await run.work()
  try {
    assert.deepEqual([...run.disk.falselySynced], [])
    await run.checkAfterPowerLoss()
  } catch (error) {
    throw new Error(`after a failed sync of ${paths[failing]}`, { cause: error })
  }
  return paths
}

describe('a broker with one failed sync', () => {
  for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
    it(`loses nothing in a later power failure: ${flushDiskType} [sweep]`, async () => {
      const paths = await failOneSync(flushDiskType, -1)
      for (const part of [
        'commitlog',
        'consumequeue',
        'index',
        'config',
        'journal',
        'queues',
        'positions',
        'run-',
        'dedup',
      ])
        assert.ok(
          paths.some((path) => path.includes(part)),
          `no file of ${part} was synced`,
        )
      // the first sync of each file
      for (const path of new Set(paths)) await failOneSync(flushDiskType, paths.indexOf(path))
    })
  }
})
