import assert from 'node:assert/strict'
import { TEST_AUTH_FOLDER } from '../../backup/test-kit/test-backups.ts'
import { FileCatalogue } from '../../base/file-catalogue.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { type InjectedFault, MemoryObjects } from '../../base/host/simulated/memory-bucket.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Broker } from '../../broker/broker.ts'
import { brokerFiles } from '../../broker/broker-files.ts'
import type { TierStatus } from '../../broker/tables/tier/tier-status.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { storeFiles } from '../../store/store-files.ts'
import type { RetentionSettings, StoreSettings } from '../../store/store-settings.ts'
import { imageOf } from '../../store/test-kit/test-crash.ts'
import { silentLog, TEST_START_MS, testHost, testSettings } from '../../store/test-kit/test-store.ts'
import { type TierSettings, tierFeature } from '../broker-tier.ts'
import { readDocument, readLatestManifest } from '../format/manifest-log.ts'
import { VolumeMemberKeys } from '../format/member-keys.ts'
import { type LoadedManifest, manifestKeyOf, type SnapshotBase } from '../format/tier-manifest.ts'

interface Options
  extends Pick<NonNullable<Parameters<typeof ModuleFixture.open>[0]>, 'features' | 'settings'> {
  readonly capacityBytes?: number
  readonly store?: Partial<StoreSettings>
  readonly retention?: Partial<RetentionSettings>
  readonly tier?: Partial<TierSettings>
}

/** What the brokers of one test share. */
interface World {
  readonly clock: VirtualClock
  readonly bucket: MemoryObjects
  readonly random: SeededRandom
}

/** A broker with a bucket in memory. By default, each complete log file leaves its disk at once. */
export class TestTier {
  readonly test: ModuleFixture
  readonly broker: Broker
  readonly store: MessageStore
  readonly disk: FaultyDisk
  readonly clock: VirtualClock
  readonly bucket: MemoryObjects
  /** Its warnings and errors. */
  readonly problems: string[] = []
  readonly #options: Options
  readonly #world: World

  constructor(options: Options = {}, world = newWorld(), disk?: FaultyDisk) {
    const { bucket, clock, random } = world
    const note = (fields: object, text: string): void =>
      void this.problems.push(`${text} ${JSON.stringify(fields)}`)
    this.#options = options
    this.#world = world
    this.clock = clock
    this.bucket = bucket
    this.disk = disk ?? new FaultyDisk({ clock, capacityBytes: options.capacityBytes ?? 64 * 1024 * 1024 })
    const tier = tierFeature({
      open: (folder) => bucket.open(folder),
      catalogue: new FileCatalogue([...storeFiles, ...brokerFiles, TEST_AUTH_FOLDER]),
      settings: {
        intervalMs: 10_000,
        deleteDelayMs: 30_000,
        isSingleWriter: false,
        runsMax: 100_000,
        ...options.tier,
      },
    })
    this.test = ModuleFixture.open({
      host: { ...testHost(this.disk, clock, { ...silentLog, warn: note, error: note }), random },
      features: [...(options.features ?? []), tier],
      settings: { ...options.settings },
      store: {
        commitLogFileBytes: 16_384,
        consumeQueueFileBytes: 4000,
        index: { slotCount: 50, entryCount: 1000 },
        retention: {
          ...testSettings().retention,
          fileReservedHours: 0,
          tieredHours: 72,
          ...options.retention,
        },
        ...options.store,
      },
    })
    this.broker = this.test.broker
    this.store = this.broker.store
  }

  get status(): TierStatus {
    assert.ok(this.broker.tiering)
    return this.broker.tiering.status()
  }

  /** Starts another broker with the same name and bucket. @param disk default: an empty one */
  beside(disk?: FaultyDisk): TestTier {
    return new TestTier(this.#options, this.#world, disk)
  }

  async restart(): Promise<TestTier> {
    await this.done(this.test.close())
    return this.beside(this.disk)
  }

  /** The successor has its own clock and a copy of the bucket, so that the killed broker does nothing more. */
  afterKill(): TestTier {
    const clock = new VirtualClock(this.clock.nowMs())
    const bucket = Object.assign(new MemoryObjects(clock), { fateOf: this.bucket.fateOf })
    for (const [key, content] of this.bucket.objects) bucket.objects.set(key, content)
    return new TestTier(
      this.#options,
      { ...this.#world, clock, bucket },
      imageOf(this.disk, 'kill').copy({ clock }),
    )
  }

  /** Creates a topic with one queue, or replaces its settings. */
  topic(name: string, configs: Readonly<Record<string, string>> = {}): void {
    this.test.topic(name, 1)
    this.broker.policies.set(name, new Map(Object.entries(configs)))
  }

  /** Each message has the key `TOPIC-OFFSET`. @returns the bodies */
  async send(topic: string, count: number, bytes = 200): Promise<string[]> {
    if (!this.broker.topics.get(topic)) this.test.topic(topic, 1)
    const first = this.store.queues.existing(topic, 0)?.nextOffset ?? 0
    const bodies = Array.from({ length: count }, (_, i) => `${topic}-${first + i}`.padEnd(bytes))
    for (const body of bodies) this.test.put({ topic, body, properties: { KEYS: body.trim() } })
    await this.clock.settle()
    return bodies
  }

  /** Moves all messages so far out of the log. */
  async offload(): Promise<void> {
    const { log } = this.store
    const { end } = log
    await this.send('filler', 3, log.files.fileBytes / 2)
    await this.clock.advance(25_000)
    assert.ok(log.minOffset >= end, `the log begins at ${log.minOffset}, before ${end}: ${this.problems}`)
  }

  bodies(topic: string): Promise<string[]> {
    return this.done(this.test.bodies(topic))
  }

  done<Result>(promise: Promise<Result>): Promise<Result> {
    return this.clock.advanceUntilSettled(promise, 600_000)
  }

  setOutage(isDown: boolean): void {
    this.bucket.fateOf = () => (isDown ? { fault: 'failed', delayMs: 10 } : undefined)
  }

  /** Gives a fate to each read of history, and counts them. */
  setReads(fate: InjectedFault): { readonly count: number } {
    const reads = { count: 0 }
    this.bucket.fateOf = (kind, key) => {
      if (kind !== 'get' || !/-(segment|volume)-/.test(key)) return undefined
      reads.count++
      return fate
    }
    return reads
  }

  async published(): Promise<LoadedManifest> {
    const bucket = this.bucket.open(this.broker.settings.brokerName)
    const published = await readLatestManifest(bucket)
    assert.ok(published)
    const { snapshot } = published.manifest
    return { ...published, base: snapshot && (await readDocument<SnapshotBase>(bucket, snapshot.base)) }
  }

  /** Waits for a sweep. Then the bucket must have exactly what its last manifest names. */
  async checkSwept(): Promise<void> {
    await this.clock.advance(180_000)
    const published = await this.published()
    const bucket = this.bucket.open(this.broker.settings.brokerName)
    const listed = await bucket.list('')
    assert.deepEqual(
      listed.map(({ key }) => key),
      [
        manifestKeyOf(published.manifest.number),
        ...(await new VolumeMemberKeys(bucket).neededBy(published)),
      ].sort(),
    )
  }
}

function newWorld(): World {
  const clock = new VirtualClock(TEST_START_MS)
  return { clock, bucket: new MemoryObjects(clock), random: new SeededRandom(1) }
}
