import assert from 'node:assert/strict'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { RetentionSettings } from '../../store/store-settings.ts'
import { imageOf, type Outcome } from '../../store/test-kit/test-crash.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import { type StoreSettings, TEST_START_MS, testHost, testSettings } from './broker-fixture.ts'

interface Options {
  readonly fileBytes?: number
  readonly queueFileBytes?: number
  readonly capacityBytes?: number
  readonly memoryBytes?: number
  readonly dedupWindowMs?: number
  readonly index?: StoreSettings['index']
  readonly scrub?: StoreSettings['scrub']
  readonly readLimits?: StoreSettings['readLimits']
  readonly retention?: Partial<RetentionSettings>
}

/** Deletes all records of a queue. */
export function deleteRecords({ broker }: ModuleFixture, topic: string): void {
  const end = broker.store.queues.existing(topic, 0)?.maxOffset ?? 0
  broker.retained.starts.raise(topic, new Map([[0, end]]))
}

/** Does what `ternmq broker clean-log` does. */
export async function cleanLog({ broker, clock }: ModuleFixture): Promise<number> {
  await clock.settle()
  return clock.advanceUntilSettled(broker.store.deleteExpired(), 60_000)
}

/** Adds dead records, so that all that the log has now is sorted before it expires. */
export async function sortEarly(test: ModuleFixture): Promise<void> {
  const { log } = test.broker.store
  const { end, files } = log
  test.topic('junk', 1)
  for (let i = 0; i < 5; i++) await test.send({ topic: 'junk', body: Buffer.alloc(files.fileBytes / 3, 1) })
  deleteRecords(test, 'junk')
  await cleanLog(test)
  assert.ok(log.minOffset >= end, `the log begins at ${log.minOffset}, before ${end}`)
}

/** Returns a broker whose next cleaning packs a queue file and an index file. Of `orders`, it keeps 395 to 399. */
export async function withDeadEntries(
  options: Options = {},
): Promise<{ run: TestReclaim; bodies: string[] }> {
  const run = new TestReclaim({
    ...options,
    queueFileBytes: 10_000,
    index: { slotCount: 50, entryCount: 10_000 },
  })
  run.topic('orders')
  const bodies = await run.send('orders', 400)
  await run.clock.advance(11_000)
  run.test.broker.retained.starts.raise('orders', new Map([[0, 395]]))
  return { run, bodies: bodies.slice(395) }
}

/** A broker with RocketMQ's retention settings and small log files. */
export class TestReclaim {
  readonly test: ModuleFixture
  readonly store: MessageStore
  readonly disk: FaultyDisk
  readonly clock: VirtualClock
  /** Its warnings and errors. */
  readonly problems: string[] = []
  readonly #options: Options

  constructor(options: Options = {}, found?: { disk: FaultyDisk; nowMs: number }) {
    const { capacityBytes = 16 * 1024 * 1024, dedupWindowMs = 0, fileBytes = 8192, index } = options
    const clock = new VirtualClock(found?.nowMs ?? TEST_START_MS)
    const diskOptions = { clock, capacityBytes }
    this.#options = options
    this.clock = clock
    this.disk = found?.disk.copy(diskOptions) ?? new FaultyDisk(diskOptions)
    const note = (fields: object, text: string): void =>
      void this.problems.push(`${text} ${JSON.stringify(fields)}`)
    const retention = { ...testSettings().retention, ...options.retention }
    this.test = ModuleFixture.open({
      host: {
        ...testHost(this.disk, clock, { ...silentLog, warn: note, error: note }),
        ...(options.memoryBytes && { memoryBytes: options.memoryBytes }),
      },
      settings: { dedupWindowMs },
      store: {
        commitLogFileBytes: fileBytes,
        consumeQueueFileBytes: options.queueFileBytes ?? 4000,
        ...(options.scrub && { scrub: options.scrub }),
        ...(options.readLimits && { readLimits: options.readLimits }),
        index,
        retention,
      },
    })
    this.store = this.test.broker.store
  }

  /** Creates a topic with one queue, or replaces its settings. */
  topic(name: string, configs: Readonly<Record<string, string>> = {}): void {
    this.test.topic(name, 1)
    this.test.broker.policies.set(name, new Map(Object.entries(configs)))
  }

  /** @returns the bodies, which differ within a topic */
  async send(topic: string, count: number, bytes = 0): Promise<string[]> {
    const first = this.store.queues.existing(topic, 0)?.nextOffset ?? 0
    const bodies = Array.from({ length: count }, (_, i) => `${topic} ${first + i}`.padEnd(bytes))
    for (const body of bodies) this.test.put({ topic, body, properties: { KEYS: body.slice(0, 16).trim() } })
    await this.clock.settle()
    return bodies
  }

  /** Size of a file or folder, without the sparse ends of files. */
  bytesIn(path: string): number {
    const stat = this.disk.statSync(path)
    if (!stat?.isDirectory) return stat ? this.disk.dataEndSync(path, 0) : 0
    return this.disk.listSync(path).reduce((sum, name) => sum + this.bytesIn(`${path}/${name}`), 0)
  }

  /** Number of records that the key index has for a key. */
  async hitsOf(topic: string, key: string): Promise<number> {
    const hits = await this.store.index?.query({ topic, key, beginMs: 0, endMs: 2 ** 50, countMax: 9 })
    return new Set(hits?.map(({ physicalOffset }) => physicalOffset)).size
  }

  /** Returns a function that starts another broker on the disk as a crash would leave it now. */
  imageAfter(outcome: Outcome, stoppedMs = 1000): () => TestReclaim {
    const found = { disk: imageOf(this.disk.copy(), outcome), nowMs: this.clock.nowMs() + stoppedMs }
    return () => new TestReclaim(this.#options, found)
  }

  after(outcome: Outcome, stoppedMs?: number): TestReclaim {
    return this.imageAfter(outcome, stoppedMs)()
  }
}
