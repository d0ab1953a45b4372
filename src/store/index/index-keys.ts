import { HeaderChoice, isPlainKey } from '../../protocol/batch/header-choice.ts'
import type { RecordWalk } from '../../protocol/batch/record-walk.ts'
import { byteAt } from '../../protocol/bytes/big-endian.ts'
import { javaHashCode, javaHashCodeOfUtf8 } from '../../protocol/bytes/java-hash.ts'
import type { PropertyScan } from '../../protocol/message/property-scan.ts'

const SPACE = 32
const LETTER_T = 84
const NUMBER_SIGN = 35

const headers = new HeaderChoice()

/** Where in `hashes` a hash with these low bits was added last. Only a hint, so all instances share it. */
const lastPlaces = new Int32Array(1024)

/** Hash of the prefix of every index key of a topic: `topic#`. */
export function topicKeyHash(topic: string): number {
  return javaHashCode(`${topic}#`)
}

/** Hash of the prefix of the tags of a topic, `topic#T#`, from its `topicKeyHash`. */
export function topicTagHash(topicHash: number): number {
  return (Math.imul(topicHash, 31 * 31) + LETTER_T * 31 + NUMBER_SIGN) | 0
}

/**
 * Returns the hash stored in an index file. It is never negative, like that of
 * IndexFile.indexKeyHashMethod.
 */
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
   * @param topicHash see `topicKeyHash`
   * @param others properties that contain KEYS, if not `properties`
   * @param tagged the same for TAGS
   */
  collect(topicHash: number, properties: PropertyScan, others = properties, tagged = properties): void {
    this.count = 0
    const unique = properties.find('UNIQ_KEY')
    if (unique >= 0)
      this.#add(topicHash, properties.buffer, properties.valueAt(unique), properties.valueEnd(unique))
    const keys = others.find('KEYS')
    if (keys >= 0) this.#addWords(topicHash, others, keys)
    const tag = tagged.find('TAGS')
    if (tag >= 0) this.#add(topicTagHash(topicHash), tagged.buffer, tagged.valueAt(tag), tagged.valueEnd(tag))
  }

  /** Adds the keys of a record of a Kafka batch. All keys of a batch point to the batch. */
  addRecord(topicHash: number, record: RecordWalk): void {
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

  /** Leaves out most repetitions. The others do no harm. */
  #addOnce(hash: number): void {
    const slot = hash & (lastPlaces.length - 1)
    const place = lastPlaces[slot] as number
    if (place < this.count && this.hashes[place] === hash) return
    lastPlaces[slot] = this.count
    this.#push(hash)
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
    this.#push(hashOf(topicHash, buffer, at, end))
  }

  #push(hash: number): void {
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
