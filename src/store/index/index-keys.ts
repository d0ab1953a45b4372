import { MqError } from '../../base/errors.ts'
import { Inflater } from '../../protocol/batch/batch-compression.ts'
import { BatchAt } from '../../protocol/batch/batch-layout.ts'
import { HeaderChoice, isPlainKey } from '../../protocol/batch/header-choice.ts'
import { KafkaRecordCursor } from '../../protocol/batch/kafka-record-cursor.ts'
import {
  batchCompressionOf,
  HAS_KEYS_PROPERTY_NAME,
  INFLATED_BYTES_MAX,
  recordBatchOf,
  rocketmqBatchOf,
} from '../../protocol/batch/stored-batch.ts'
import { byteAt, int32At } from '../../protocol/bytes/big-endian.ts'
import { javaHashCode, javaHashCodeOfUtf8 } from '../../protocol/bytes/java-hash.ts'
import { BatchCursor } from '../../protocol/message/message-batch.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'

const SPACE = 32
const LETTER_T = 84
const NUMBER_SIGN = 35

const headers = new HeaderChoice()
const inflater = new Inflater()
const batchEntryProperties = new PropertyScan()

/** Cache for skipping duplicate keys: maps the low bits of a hash to the index at which it was last added. */
const lastIndexByHashBits = new Int32Array(1024)

/** Hash of the prefix of every index key of a topic: `topic#`. */
export function topicKeyHash(topic: string): number {
  return javaHashCode(`${topic}#`)
}

/** Hash of the prefix of the tags of a topic, `topic#T#`, from its `topicKeyHash`. */
export function topicTagHash(topicHash: number): number {
  return (Math.imul(topicHash, 31 * 31) + LETTER_T * 31 + NUMBER_SIGN) | 0
}

/** Converts a Java hash code to the non-negative hash in an index file, like RocketMQ's `indexKeyHashMethod`. */
export function indexHash(javaHash: number): number {
  const positive = Math.abs(javaHash)
  return positive > 0x7fffffff ? 0 : positive
}

/**
 * The index keys of one message: its UNIQ_KEY, then each word of KEYS, as hashes of `topic#key`, then its tag as that of
 * `topic#T#tag` (docs/protocol/storage.md#key-index). One instance is reused for all
 * messages.
 */
export class IndexKeys {
  hashes = new Int32Array(16)
  count = 0

  /**
   * @param topicHash hash of the prefix `topic#`
   * @param others properties that contain KEYS, if not `properties`
   * @param tagged properties that contain TAGS, if not `properties`
   */
  collect(topicHash: number, properties: PropertyScan, others = properties, tagged = properties): void {
    this.count = 0
    this.#addAll(topicHash, properties, others, tagged)
  }

  /**
   * Like `collect`, for a record of the log, which may be a batch.
   * @param properties those of the record
   */
  collectStored(topicHash: number, record: RecordScan, properties: PropertyScan): void {
    this.collect(topicHash, properties)
    if (!record.isBatch) return
    try {
      const entries = rocketmqBatchOf(record)
      if (entries) this.#addEntries(topicHash, entries)
      const batch = properties.find(HAS_KEYS_PROPERTY_NAME) < 0 ? undefined : recordBatchOf(record)
      if (batch) this.#addRecords(topicHash, batch)
    } catch (error) {
      // Ignore a batch that cannot be unpacked: recovery and replication must work without its codec too.
      if (!(error instanceof MqError)) throw error
    }
  }

  /** Adds the keys of a message of a RocketMQ batch, whose properties are in `[at, end)`. */
  addEntry(topicHash: number, buffer: Buffer, at: number, end: number): void {
    batchEntryProperties.read(buffer, at, end)
    this.#addAll(topicHash, batchEntryProperties, batchEntryProperties, batchEntryProperties)
  }

  #addEntries(topicHash: number, entries: Buffer): void {
    const walk = new BatchCursor()
    walk.begin(entries)
    while (walk.next()) this.addEntry(topicHash, entries, walk.propertiesAt, walk.propertiesEnd)
  }

  #addRecords(topicHash: number, batch: Buffer): void {
    const compression = batchCompressionOf(batch)
    const records = inflater.inflate(compression, batch.subarray(BatchAt.RECORDS), INFLATED_BYTES_MAX)
    const walk = new KafkaRecordCursor(true).begin(records, 0, records.length, int32At(batch, BatchAt.COUNT))
    while (walk.next()) this.addRecord(topicHash, walk)
  }

  #addAll(topicHash: number, properties: PropertyScan, others: PropertyScan, tagged: PropertyScan): void {
    const unique = properties.find('UNIQ_KEY')
    if (unique >= 0)
      this.#add(topicHash, properties.buffer, properties.valueAt(unique), properties.valueEnd(unique))
    const keys = others.find('KEYS')
    if (keys >= 0) this.#addWords(topicHash, others, keys)
    const tag = tagged.find('TAGS')
    if (tag >= 0) this.#add(topicTagHash(topicHash), tagged.buffer, tagged.valueAt(tag), tagged.valueEnd(tag))
  }

  /** Adds the index keys of one record in a Kafka batch. Their index entries point to the whole batch. */
  addRecord(topicHash: number, record: KafkaRecordCursor): void {
    const { buffer, keyAt, keyBytes } = record
    if (isPlainKey(buffer, keyAt, keyAt + keyBytes))
      this.#addOnce(hashOf(topicHash, buffer, keyAt, keyAt + keyBytes))
    const tag = record.headerCount > 0 ? headers.findTag(record) : -1
    if (tag < 0) return
    this.#addOnce(
      hashOf(
        topicTagHash(topicHash),
        buffer,
        headers.valueAt[tag] as number,
        headers.valueEnd[tag] as number,
      ),
    )
  }

  /** Adds a hash unless it was recently added. The duplicates that this misses do no harm. */
  #addOnce(hash: number): void {
    const slot = hash & (lastIndexByHashBits.length - 1)
    const place = lastIndexByHashBits[slot] as number
    if (place < this.count && this.hashes[place] === hash) return
    lastIndexByHashBits[slot] = this.count
    this.#appendHash(hash)
  }

  #addWords(topicHash: number, others: PropertyScan, keys: number): void {
    const { buffer } = others
    const end = others.valueEnd(keys)
    let wordAt = others.valueAt(keys)
    for (let at = wordAt; at <= end; at++) {
      if (at < end && byteAt(buffer, at) !== SPACE) continue
      if (at > wordAt) this.#add(topicHash, buffer, wordAt, at)
      wordAt = at + 1
    }
  }

  #add(topicHash: number, buffer: Buffer, at: number, end: number): void {
    this.#appendHash(hashOf(topicHash, buffer, at, end))
  }

  #appendHash(hash: number): void {
    if (this.count === this.hashes.length) {
      const grown = new Int32Array(this.count * 2)
      grown.set(this.hashes)
      this.hashes = grown
    }
    this.hashes[this.count++] = hash
  }
}

function hashOf(prefixHash: number, buffer: Buffer, at: number, end: number): number {
  return indexHash(javaHashCodeOfUtf8(buffer, at, end, prefixHash))
}
