import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { TestProducers } from '../../../../broker/test-kit/test-producers.ts'
import { sortEarly } from '../../../../broker/test-kit/test-reclaim.ts'
import { type BatchForm, itInBothForms } from '../../test-kit/both-forms.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { PRODUCE } from '../produce/produce-api.ts'
import { ListOffsets, SpecialTimestamp } from './list-offsets-api.ts'

const MIB = 1024 * 1024
const VALUE = Buffer.alloc(64 * 1024, 'x')
const COUNT = 200
/** Like mirrored records: long before the time of the broker. */
const FIRST_MS = TEST_START_MS - 10 * 86_400_000
const STORE = { commitLogFileBytes: 4 * MIB, consumeQueueFileBytes: 20 * 1024 }

/** A broker with the topic `orders`, whose times the test remembers. */
class Run {
  kafka!: TestKafka
  disk!: FaultyDisk
  times: number[] = []
  readonly #t: TestContext
  readonly #form: BatchForm

  constructor(t: TestContext, form: BatchForm) {
    this.#t = t
    this.#form = form
  }

  static async filled(t: TestContext, form: BatchForm = 'whole'): Promise<Run> {
    const run = new Run(t, form)
    const clock = new VirtualClock(TEST_START_MS)
    await run.open(new FaultyDisk({ clock, capacityBytes: 1024 * MIB }), clock)
    run.kafka.test.topic('orders', 1)
    await run.send(COUNT, FIRST_MS)
    return run
  }

  async open(disk: FaultyDisk, clock = this.kafka.test.clock): Promise<void> {
    this.disk = disk
    this.kafka = await TestKafka.open(this.#t, {
      host: testHost(disk, clock),
      store: STORE,
      form: this.#form,
    })
  }

  /** @param whileDown changes the disk */
  async restart(whileDown?: () => void): Promise<void> {
    await this.kafka.close()
    whileDown?.()
    await this.open(this.disk)
  }

  /** The times rise, but the second record of each batch is the earlier one. */
  async send(count: number, firstMs: number): Promise<void> {
    for (let index = 0; index < count; index += 2) {
      const baseTimeMs = firstMs + 1000 * index
      const batch = batchOf([{ value: VALUE }, { value: VALUE, timeDelta: -7 }], { baseTimeMs })
      const { topics } = await this.kafka.ask(PRODUCE, produceOf('orders', [batch]))
      assert.equal(topics[0]?.partitions[0]?.baseOffset, this.times.length)
      this.times.push(baseTimeMs, baseTimeMs - 7)
    }
  }

  get indexFiles(): string[] {
    const dir = `${this.kafka.test.broker.store.settings.rootDir}/ternmq/time-index`
    return this.disk.listSync(dir).map((name) => `${dir}/${name}`)
  }

  /** Compares searches with the remembered times. @returns the most MiB of records that one of them has read */
  async search(): Promise<number> {
    const { ranges } = this.kafka.test.broker.views
    const locate = ranges.locate.bind(ranges)
    let [bytes, bytesMax] = [0, 0]
    const mock = this.#t.mock.method(ranges, 'locate', (...given: Parameters<typeof locate>) => {
      const loading = locate(...given)
      bytes += ranges.bytes
      return loading
    })
    const latestMs = Math.max(...this.times)
    const some = [0.9, 0.5, 0.1].map((part) => (this.times[Math.floor(part * this.times.length)] ?? 0) - 1)
    for (const timestamp of [latestMs + 1, SpecialTimestamp.MAX_TIMESTAMP, ...some, 0]) {
      bytes = 0
      const request = { topics: [{ topic: 'orders', partitions: [{ timestamp }] }] }
      const found = (await this.kafka.ask(ListOffsets, request)).topics[0]?.partitions[0]
      const offset = this.times.findIndex((each) => each >= (timestamp < 0 ? latestMs : timestamp))
      assert.deepEqual(
        [found?.errorCode, found?.offset, found?.timestamp],
        [0, offset, this.times[offset] ?? -1],
      )
      bytesMax = Math.max(bytesMax, bytes)
    }
    mock.mock.restore()
    return bytesMax / MIB
  }

  /** Of about 12 MiB. */
  async searchesBriefly(mibMax = 4.5): Promise<void> {
    const mib = await this.search()
    assert.ok(mib <= mibMax, `a search has read ${mib} MiB`)
  }
}

describe('a search by time', () => {
  itInBothForms('reads few records: at once, after a restart, and in segments', async (t, form) => {
    const run = await Run.filled(t, form)
    await run.searchesBriefly()
    await run.restart()
    await run.searchesBriefly()
    await sortEarly(run.kafka.test)
    await run.restart(() => {
      for (const path of run.indexFiles) run.disk.unlinkSync(path)
    })
    await run.searchesBriefly(0.5)
  })

  it('reads few records after a kill, and does not stop at the markers of transactions', async (t) => {
    const run = await Run.filled(t)
    const producers = new TestProducers(run.kafka.test)
    for (let round = 0; round < 4; round++) {
      await producers.sendOpen(1, 'a')
      await producers.end(1, 'commit')
      run.times.push(0, -1)
      await run.send(40, FIRST_MS + (round + 1) * 1_000_000)
    }
    await run.searchesBriefly()
    const clock = new VirtualClock(run.kafka.test.clock.nowMs())
    await run.open(run.disk.copy().afterProcessKill().copy({ clock }), clock)
    await run.searchesBriefly()
  })

  it('reads records without an index once, also if the disk is full', async (t) => {
    const run = await Run.filled(t)
    await run.restart(() => {
      for (const path of run.indexFiles) run.disk.unlinkSync(path)
    })
    assert.ok((await run.search()) > 12)
    await run.searchesBriefly()
    await run.restart()
    await run.searchesBriefly()
    await run.restart(() => {
      for (const path of run.indexFiles) run.disk.corrupt(path, 17, 0x40)
      run.disk.fail(({ kind, path }) => kind === 'write' && path.includes('time-index'), 'ENOSPC')
    })
    await run.search()
    await run.kafka.test.clock.advance(2000)
    await run.search()
  })

  it('trusts no index of an earlier topic with the same name', async (t) => {
    const run = await Run.filled(t)
    await run.restart()
    const [path = ''] = run.indexFiles
    const earlier = Buffer.alloc(run.disk.statSync(path)?.sizeBytes ?? 0)
    const file = run.disk.openSync(path, 'read')
    file.readSync(earlier, 0)
    file.closeSync()
    run.kafka.test.broker.deletions.deleteTopic('orders')
    assert.deepEqual(run.indexFiles, [])
    run.kafka.test.topic('orders', 1)
    run.times = []
    await run.send(COUNT, FIRST_MS + 86_400_000)
    // as an older program leaves it
    await run.restart(() => {
      const same = run.disk.openSync(path, 'write')
      same.writeSync([earlier], 0)
      same.truncateSync(earlier.length)
      same.closeSync()
    })
    await run.search()
    await run.searchesBriefly()
  })

  it('is not slowed down by one record from the future', async (t) => {
    const run = await Run.filled(t)
    await run.send(2, TEST_START_MS + 86_400_000)
    await run.send(COUNT, FIRST_MS + 1_000_000)
    await run.searchesBriefly()
    await sortEarly(run.kafka.test)
    await run.searchesBriefly(0.5)
  })
})
