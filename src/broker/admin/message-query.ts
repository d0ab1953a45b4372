import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { whenLoaded } from '../../base/not-loaded.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { rewriteRecord } from '../../protocol/message/rewrite-record.ts'
import { isSystemTopic } from '../../protocol/model/names.ts'
import { lastValidRecord } from '../../store/commit-log/whole-records.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type QueryBudget, querySegments } from '../../store/segments/key-query.ts'
import type { TopicRetention } from '../retention/topic-retention.ts'
import { DeletionMarks } from '../tables/metadata/deletion-marks.ts'
import type { Producers } from '../topics/producers/producers.ts'
import { isPrivateRecord } from '../topics/retries/copy-origins.ts'

/** Maximum number of results of a query by key (maxMsgsNumBatch), and by unique key (defaultQueryMaxNum). */
const QUERY_COUNT_MAX = 64
const UNIQUE_QUERY_COUNT_MAX = 32

/** Additional index entries to read, because other keys may have the same hash. */
const COLLISIONS_MAX = 64

/** Number of query results that are loaded from the bucket in parallel. */
const REMOTE_READS = 16

/**
 * Maximum size of all messages in a response, well below the maximum frame size. The first message
 * is always included.
 */
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024

/** A query by key (QUERY_MESSAGE). */
interface KeyQuery {
  readonly topic: string
  /** One word of KEYS, the unique key, or a tag. */
  readonly key: string
  readonly isTag?: boolean
  readonly countMax: number
  /** Whether the key is a unique key. `countMax` is then ignored. */
  readonly isUniqueKey: boolean
  /** The range of store times to search. Both ends are inclusive. */
  readonly beginMs: number
  readonly endMs: number
  /** Whether the caller's access policies hide a record. Default: nothing is hidden. */
  readonly isHidden?: (record: Buffer) => boolean
  /** Whether to also find messages below their queue's start offset. Never set it for results that a client gets. */
  readonly includesDeleted?: boolean
  /** If set, the search in segments is limited in cost, and calls this if it ends before it is complete. */
  readonly onIncomplete?: QueryBudget['onIncomplete']
}

/** Finds single messages by log offset or by key. Records of Kafka transactions are found only if committed. */
export class MessageQuery {
  readonly #store: MessageStore
  readonly #marks: DeletionMarks
  readonly #producers: Producers
  readonly #retention: TopicRetention
  /** Whether a topic belongs to a stream that only the clients of its virtual host may use. */
  readonly #isLocked: (topic: string) => boolean
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()

  constructor(
    store: MessageStore,
    producers: Producers,
    retention: TopicRetention,
    isLocked: (topic: string) => boolean,
  ) {
    this.#isLocked = isLocked
    this.#retention = retention
    this.#producers = producers
    this.#store = store
    this.#marks = new DeletionMarks(store)
  }

  /** Returns a copy of the record at an offset of the log. Undefined if no record begins there. */
  at(physicalOffset: number, includesDeleted = false): Buffer | undefined {
    const record = this.#store.recordAt(physicalOffset)
    const copy = record && Buffer.from(record)
    return copy && this.#isVisible(copy, includesDeleted) && !this.#isDeleted(copy, physicalOffset)
      ? copy
      : undefined
  }

  /** Returns the log's last record if it begins at this offset, even if its queue counts it as deleted. */
  lastAt(physicalOffset: number): Buffer | undefined {
    const { end, files } = this.#store.log
    const record = this.at(physicalOffset, true)
    return record && lastValidRecord(files, end - 1, end)?.at === physicalOffset ? record : undefined
  }

  #isVisible(message: Buffer, includesDeleted = false): boolean {
    this.#record.readChecked(message, 0)
    if (isPrivateRecord(this.#record) || this.#isLocked(this.#record.topic)) return false
    return (includesDeleted || !this.#retention.isDeleted(this.#record)) && !this.#producers.isHidden(message)
  }

  /** Whether a record's topic was deleted after it was stored. For a waiting message, its target topic counts. */
  #isDeleted(bytes: Buffer, physicalOffset: number): boolean {
    if (this.#marks.isEmpty) return false
    const record = this.#record
    record.readChecked(bytes, 0)
    if (!isSystemTopic(record.topic)) return physicalOffset < this.#marks.ofTopic(record.topic)
    this.#properties.read(bytes, record.propertiesAt, record.propertiesEnd)
    return this.#marks.isWaitingObsolete(physicalOffset, this.#properties)
  }

  /**
   * Returns the original topic of the message at an offset of the log. Messages that wait in a
   * system topic (delayed, or half of a transaction) have their target topic. Undefined if no
   * message begins there.
   */
  topicAt(physicalOffset: number): string | undefined {
    const bytes = physicalOffset >= 0 ? this.#store.recordAt(physicalOffset) : undefined
    const record = this.#record
    if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset) !== 'message') return undefined
    const { topic } = record
    if (!isSystemTopic(topic)) return topic
    // Trust REAL_TOPIC only in system topics. Elsewhere the producer can set it.
    const properties = this.#properties
    properties.read(bytes, record.propertiesAt, record.propertiesEnd)
    return properties.optionalText(PropertyName.REAL_TOPIC) ?? topic
  }

  /** Store time and log offset up to which the index is complete. */
  get indexed(): { readonly endMs: number; readonly endOffset: number } {
    return this.#store.index ?? { endMs: 0, endOffset: 0 }
  }

  /**
   * Returns the newest messages with a key, oldest first.
   * @throws MqError notFound if the broker has no index
   */
  async byKey(query: KeyQuery): Promise<Buffer[]> {
    const wanted = Math.min(Math.max(query.countMax, 0), QUERY_COUNT_MAX)
    const countMax = query.isUniqueKey ? UNIQUE_QUERY_COUNT_MAX : wanted
    const offsets = await this.#offsetsWith(query, countMax)
    const found: Buffer[] = []
    let bytes = 0
    for (const physicalOffset of offsets) {
      for await (const { isAll, record } of this.#matchesAt(physicalOffset, query)) {
        bytes += record.length
        if (found.length > 0 && bytes > RESPONSE_BYTES_MAX) return found.reverse()
        found.push(isAll ? this.#withUniqueKey(record, query) : record)
        if (found.length === countMax) return found.reverse()
      }
    }
    return found.reverse()
  }

  /** The log offsets of the records that may have the key. */
  async #offsetsWith(query: KeyQuery, countMax: number): Promise<Iterable<number>> {
    const { clock, index, search, segments, tier } = this.#store
    if (!index) throw new MqError('notFound', 'the broker has no message index (messageIndexEnable is off)')
    if (countMax === 0) return []
    // Skip positions that may be in the bucket. The search of the segments finds those, and limits its requests.
    const mayBeRemote = (position: number): boolean => tier !== undefined && search.hasLeftLog(position)
    const storedMsAt = async (physicalOffset: number): Promise<number | undefined> =>
      mayBeRemote(physicalOffset) ? undefined : search.storedMs(physicalOffset)
    const indexed = await index.query({ ...query, storedMsAt, countMax: countMax + COLLISIONS_MAX })
    const hits = indexed.filter(({ physicalOffset }) => !mayBeRemote(physicalOffset))
    const sorted = await querySegments(
      segments,
      { ...query, countMax: countMax + COLLISIONS_MAX },
      query.onIncomplete && { clock, onIncomplete: query.onIncomplete },
    )
    pushAll(hits, sorted)
    if (sorted.length > 0) hits.sort((one, other) => other.physicalOffset - one.physicalOffset)
    // Remove duplicates: a message may have the key both in KEYS and as its unique key.
    const positions = new Map(hits.map(({ physicalOffset }) => [physicalOffset, physicalOffset]))
    for (const { physicalOffset, position } of sorted)
      if (search.hasLeftLog(physicalOffset)) positions.set(physicalOffset, position)
    await this.#preload([...positions.values()].slice(0, countMax).filter(mayBeRemote))
    return positions.values()
  }

  /** Loads results from the bucket into the cache in parallel. One by one would exceed the client's timeout. */
  async #preload(positions: readonly number[]): Promise<void> {
    let bytes = 0
    await mapConcurrently(positions, REMOTE_READS, async (position) => {
      const record = bytes < RESPONSE_BYTES_MAX ? await this.#store.search.storedAt(position) : undefined
      bytes += record?.length ?? 0
    })
  }

  /** Yields the messages of a stored record that have the key and are visible, last first. */
  async *#matchesAt(
    physicalOffset: number,
    query: KeyQuery,
  ): AsyncGenerator<{ record: Buffer; isAll: boolean }> {
    const { search } = this.#store
    const stored = await search.storedAt(physicalOffset)
    if (!stored || !this.#matchesTopicAndTime(stored, query) || this.#isDeleted(stored, physicalOffset))
      return
    // The unique key of a batch matches all its messages.
    const isAll = !query.isTag && this.#uniqueKeyOf(stored) === query.key
    for await (const record of search.matching(stored, (properties) => isAll || hasKey(properties, query)))
      if (
        !query.isHidden?.(record) &&
        (await whenLoaded(() => this.#isVisible(record, query.includesDeleted)))
      )
        yield { record, isAll }
  }

  /** Whether a record has the requested topic and time. The index only contains hashes and seconds. */
  #matchesTopicAndTime(stored: Buffer, { beginMs, endMs, topic }: KeyQuery): boolean {
    const scan = this.#record
    scan.readChecked(stored, 0)
    return scan.topic === topic && scan.storeTimestampMs >= beginMs && scan.storeTimestampMs <= endMs
  }

  /** Gives a record the queried unique key, because clients drop results with a different one. */
  #withUniqueKey(record: Buffer, { key, topic }: KeyQuery): Buffer {
    if (this.#uniqueKeyOf(record) === key) return record
    return rewriteRecord(this.#record, Buffer.from(topic), `${PropertyName.UNIQ_KEY}\u0001${key}\u0002`)
  }

  #uniqueKeyOf(stored: Buffer): string | undefined {
    this.#record.readChecked(stored, 0)
    this.#properties.read(stored, this.#record.propertiesAt, this.#record.propertiesEnd)
    return this.#properties.optionalText(PropertyName.UNIQ_KEY)
  }
}

function hasKey(properties: PropertyScan, { isTag, key }: KeyQuery): boolean {
  if (isTag) return properties.optionalText(PropertyName.TAGS) === key
  if (properties.optionalText(PropertyName.UNIQ_KEY) === key) return true
  return properties.optionalText(PropertyName.KEYS)?.split(' ').includes(key) ?? false
}
