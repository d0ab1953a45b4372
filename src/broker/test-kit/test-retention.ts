import assert from 'node:assert/strict'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { PRODUCER_MARK } from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { EXTRAS, ExtrasFlag, RecordExtras } from '../../protocol/message/record-extras.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { RetentionSettings } from '../../store/store-settings.ts'
import { imageOf, type Outcome } from '../../store/test-kit/test-crash.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import type { Broker, FeatureFactory } from '../broker.ts'
import { TEST_START_MS, testHost, testSettings } from './broker-fixture.ts'

export const FILE_BYTES = 8192

/** A record as a Kafka consumer gets it. */
export interface TestRecord {
  readonly offset: number
  readonly key: string | undefined
  readonly value: string | null
}

export function queueOf({ store }: Broker, topic: string, queueId = 0): ConsumeQueue {
  return store.queues.queue(store.topic(topic), queueId)
}

/** Appends a record in this turn. @param mark value of its producer's mark */
export function putRecord(
  broker: Broker,
  queue: ConsumeQueue,
  { key, timeMs, value }: Omit<TestRecord, 'offset'> & { readonly timeMs?: number },
  mark?: string,
): TestRecord {
  const pairs = [
    key === undefined ? '' : `KEYS\u0001${key}\u0002`,
    mark === undefined ? '' : `${PRODUCER_MARK}\u0001${mark}\u0002`,
    value === null ? `${EXTRAS}\u0001${ExtrasFlag.NULL_VALUE}\u0002` : '',
  ]
  const draft = new MessageDraft()
  draft.queue = queue
  draft.topic = Buffer.from(queue.topic)
  draft.bornTimestampMs = timeMs ?? broker.host.clock.nowMs()
  draft.bornHost = broker.sender.storeHost
  draft.storeHost = broker.sender.storeHost
  draft.body = Buffer.from(value ?? '')
  draft.bodyEnd = draft.body.length
  draft.properties = Buffer.from(pairs.join(''))
  draft.propertiesEnd = draft.properties.length
  broker.store.append(draft, undefined, 0)
  return { offset: draft.queueOffset, key, value }
}

/** Reads a queue from its start or an offset, as Fetch does. Fails if a retained record has a mark. */
export async function readRecords(broker: Broker, queue: ConsumeQueue, from?: number): Promise<TestRecord[]> {
  const { ranges } = broker.views
  const view = broker.views.of(queue, 'topic', 'uncommitted')
  const [properties, extras] = [new PropertyScan(), new RecordExtras()]
  const found: TestRecord[] = []
  for (let next = from ?? view.start; next < queue.maxOffset; ) {
    const loading = ranges.read(view, { from: next, bytesMax: 4096 })
    next = ranges.next
    for (const record of recordsIn(ranges.buffer.subarray(0, ranges.bytes))) {
      const { bodyAt, bodyEnd, buffer, queueOffset: offset } = record
      assert.equal(
        record.read(buffer, record.at, buffer.length, record.physicalOffset),
        'message',
        record.reason,
      )
      properties.read(buffer, record.propertiesAt, record.propertiesEnd)
      extras.read(properties, buffer, bodyAt, bodyEnd)
      assert.ok(offset >= queue.localStart || properties.find(PRODUCER_MARK) < 0)
      const key = extras.isKeyNull ? undefined : extras.key.toString('utf8', extras.keyAt, extras.keyEnd)
      found.push({ offset, key, value: extras.isValueNull ? null : buffer.toString('utf8', bodyAt, bodyEnd) })
    }
    await loading
  }
  return found
}

/** The last record of each key, and all without one. */
export function lastOfKeys(records: readonly TestRecord[]): TestRecord[] {
  const last = new Map(records.map((record) => [record.key, record]))
  return records.filter((record) => record.key === undefined || last.get(record.key) === record)
}

/** What is left when the tombstones have expired too. */
export function stateOf(records: readonly TestRecord[]): TestRecord[] {
  return lastOfKeys(records).filter(({ value }) => value !== null)
}

interface Options {
  readonly disk?: FaultyDisk
  readonly clock?: VirtualClock
  readonly retention?: Partial<RetentionSettings>
  readonly memoryBytes?: number
  readonly isSlave?: boolean
  readonly features?: readonly FeatureFactory[]
  readonly appendsCrc?: boolean
  readonly fileBytes?: number
  /** Default: 4, the last level at which records are carried. */
  readonly level?: number
}

/** A broker whose log files expire at once, but are only deleted on request or on a full disk. */
export class TestRetention {
  readonly test: ModuleFixture
  readonly broker: Broker
  readonly features: readonly FeatureFactory[]
  readonly disk: FaultyDisk
  readonly clock: VirtualClock
  /** Its warnings and errors. */
  readonly problems: string[] = []

  constructor(options: Options = {}) {
    this.features = options.features ?? []
    this.clock = options.clock ?? new VirtualClock(TEST_START_MS)
    this.disk = options.disk ?? new FaultyDisk({ clock: this.clock })
    const note = (fields: object, text: string): void =>
      void this.problems.push(`${text} ${JSON.stringify(fields)}`)
    const host = testHost(this.disk, this.clock, { ...silentLog, warn: note, error: note })
    const retention = {
      ...testSettings().retention,
      fileReservedHours: 0,
      deleteWhen: [],
      ...options.retention,
    }
    this.test = ModuleFixture.open({
      host: { ...host, memoryBytes: options.memoryBytes ?? host.memoryBytes },
      settings: { isSlave: options.isSlave ?? false },
      features: this.features,
      store: {
        commitLogFileBytes: options.fileBytes ?? FILE_BYTES,
        consumeQueueFileBytes: 4000,
        index: undefined,
        retention,
        appendsCrc: options.appendsCrc ?? false,
      },
    })
    this.broker = this.test.broker
    this.broker.store.features.adopt({ ...FIRST_LEVEL, level: options.level ?? 4 })
  }

  topic(name: string, configs: Readonly<Record<string, string>>): ConsumeQueue {
    this.test.topic(name, 2)
    this.broker.policies.set(name, new Map(Object.entries(configs)))
    return queueOf(this.broker, name)
  }

  put(queue: ConsumeQueue, key: string | undefined, value: string | null, mark?: string): TestRecord {
    return putRecord(this.broker, queue, { key, value }, mark)
  }

  async read(topic: string, queueId = 0): Promise<TestRecord[]> {
    await this.clock.settle()
    return readRecords(this.broker, queueOf(this.broker, topic, queueId))
  }

  /** Adds files with messages of another topic. */
  async fill(files: number): Promise<void> {
    for (let i = 0; i < 2 * files; i++) this.put(queueOf(this.broker, 'filler'), undefined, 'x'.repeat(3900))
    await this.clock.settle()
  }

  /** Deletes files until no more may go. */
  async clean(): Promise<void> {
    // until a checkpoint covers the log
    await this.clock.advance(11_000)
    for (let deleted: number | undefined = 1; deleted; ) {
      deleted = undefined
      const deleting = this.broker.store.deleteExpired().then((count) => {
        deleted = count
      })
      assert.ok(await this.clock.advanceUntil(() => deleted !== undefined, 60_000))
      await deleting
    }
  }

  /** Lets all that the log has now expire. */
  async expire(): Promise<void> {
    const { log } = this.broker.store
    const end = log.end
    await this.fill(Math.ceil((end - log.minOffset) / FILE_BYTES) + 2)
    await this.clean()
    assert.ok(log.minOffset >= end, `the log begins at ${log.minOffset}, before ${end}: ${this.problems}`)
  }
}

export function putMany(kept: TestRetention, queue: ConsumeQueue, count: number, keys: number): TestRecord[] {
  return Array.from({ length: count }, (_, i) => kept.put(queue, `k${i % keys}`, `v${queue.nextOffset}`))
}

/** Starts again on the disk as a crash leaves it. */
export function restart(kept: TestRetention, outcome: Outcome): TestRetention {
  kept.disk.crash()
  return new TestRetention({
    features: kept.features,
    level: kept.broker.store.features.state.level,
    disk: imageOf(kept.disk, outcome),
    clock: new VirtualClock(kept.clock.nowMs() + 1000),
  })
}
