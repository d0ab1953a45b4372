import { MqError, messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { StateFile } from '../../base/store-file.ts'
import { int32At, int64At, putInt32, putInt64 } from '../../protocol/bytes/big-endian.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { murmur2 } from '../../protocol/bytes/murmur2.ts'

/** End of a queue at some time. The queue may have grown since. */
export interface QueueEnd {
  /** Queue offset after its last message. */
  readonly queueOffset: number
  /** Log offset of the record of the queue's last message. */
  readonly lastRecordAt: number
}

/** Current end of a queue, to be saved. */
export interface QueueLength {
  readonly topic: string
  readonly queueId: number
  readonly maxOffset: number
  /** Log offset of the last message's record; -1 if unknown: the queue is left out then. */
  readonly lastRecordAt: number
}

/** The topics that have queues, and the deleted topics. */
interface KnownTopics {
  readonly topics: Iterable<string>
  readonly deletedTopics: ReadonlyMap<string, number>
}

/** Two independent hashes of a topic's name. */
interface TopicKey {
  readonly crc: number
  readonly hash: number
}

interface KeyedQueue {
  readonly key: TopicKey
  readonly queue: QueueLength
}

const HALF_ROW_BYTES = 24
const ROW_BYTES = 2 * HALF_ROW_BYTES
const HASH_AT = 36
const CRC_BYTES = 4

const QUEUES_PER_STEP = 256

/** To sort the queues in small steps, they are first split into buckets by this many top bits of the topic's CRC. */
const SORT_BUCKET_BITS = 10

export const QUEUE_ENDS_FILE = new StateFile<Buffer>('ternmq/queue-ends', {
  about: 'ends of the queues at the last checkpoint, or when the disk lost a page of one',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: { encode: withCrc, decode: verifyAndStripCrc },
})

/**
 * Ends of all queues at the last checkpoint, or when the disk lost a page of one. If the disk replaces entries with zeros, the queue
 * seems to end earlier; this file shows that there were more, and where their records are in the
 * log. It has rows in the order of their keys, then the CRC-32 of all rows:
 *
 *     topicCrc:int32  queueId:int32  queueOffset:int64            lastRecordAt:int64
 *     topicCrc:int32  queueId:int32  0:int32  topicMurmur2:int32  -1:int64
 *
 * The key is topicCrc, queueId and topicMurmur2. Releases before 0.12.0 write only the first half. They read the
 * second half as the row of an expired record, and drop it.
 *
 * A row stays valid after a kill: queues only grow, and if the log was cut, it has no such record.
 * Callers must check the record in the log. After its expiry, the row keeps the queue from using an offset twice.
 */
export class QueueEnds {
  readonly #file: SavedState<Buffer>
  #rows: Buffer = Buffer.alloc(0)
  /** The rows as they were last saved to the file. */
  #savedRows = this.#rows
  #rowsBeforeCut = this.#rows
  /** For each running call of `add`, the topics that were deleted since that call began. */
  readonly #deletedSince = new Set<Map<string, number>>()

  constructor(disk: Disk, path: string) {
    this.#file = QUEUE_ENDS_FILE.at(disk, path)
  }

  /** Reads the ends saved by the last process. If the file is missing or damaged, no ends are known. */
  load(log: Logger, { deletedTopics, topics }: KnownTopics): void {
    try {
      this.#savedRows = this.#file.read() ?? Buffer.alloc(0)
    } catch (error) {
      log.warn(
        { path: this.#file.path, error: messageOf(error) },
        'the saved ends of queues are unreadable; continuing without them',
      )
    }
    this.#rows = hasWholeRows(this.#savedRows) ? this.#savedRows : upgradeLegacyRows(this.#savedRows, topics)
    for (const [topic, logEnd] of deletedTopics) this.forgetTopic(topic, logEnd)
  }

  of(topic: string, queueId: number): QueueEnd | undefined {
    return findEndInRows(this.#rows, topic, queueId)
  }

  /** Returns the end that was saved for a queue before the log was truncated. */
  beforeCut(topic: string, queueId: number): QueueEnd | undefined {
    return findEndInRows(this.#rowsBeforeCut, topic, queueId)
  }

  /** Whether a queue had a record at this log offset, or after it. */
  reaches(logOffset: number): boolean {
    for (let at = 0; at < this.#rows.length; at += ROW_BYTES)
      if (int64At(this.#rows, at + 16) >= logOffset) return true
    return false
  }

  /** Removes the queues of a topic that was deleted when the log ended at `logEnd`: they begin at 0 again. */
  forgetTopic(topic: string, logEnd: number): void {
    for (const deleted of this.#deletedSince) deleted.set(topic, logEnd)
    const key = keyOf(topic)
    const from = findRow(this.#rows, key, 0)
    const kept = [this.#rows.subarray(0, from)]
    let at = from
    for (; at < this.#rows.length && this.#rows.readUInt32BE(at) === key.crc; at += ROW_BYTES) {
      const isOfOther = int32At(this.#rows, at + HASH_AT) !== key.hash
      if (isOfOther || int64At(this.#rows, at + 16) >= logEnd)
        kept.push(this.#rows.subarray(at, at + ROW_BYTES))
    }
    if (at > from) this.#rows = Buffer.concat([...kept, this.#rows.subarray(at)])
  }

  /** Adds the ends of these queues to the known ones. */
  *add(queues: Iterable<QueueLength>): Steps {
    const deleted = new Map<string, number>()
    this.#deletedSince.add(deleted)
    try {
      yield* this.#merge(queues)
    } finally {
      this.#deletedSince.delete(deleted)
    }
    for (const [topic, logEnd] of deleted) this.forgetTopic(topic, logEnd)
  }

  *#merge(queues: Iterable<QueueLength>): Steps {
    const parts = yield* sortedEnds(queues)
    for (;;) {
      const known = this.#rows
      const rows = yield* mergeRows(known, parts)
      // Merge again if the rows have changed while this generator was paused, so that the change is not lost.
      if (this.#rows !== known) continue
      this.#rows = rows
      return
    }
  }

  /**
   * Saves the known ends durably.
   * @throws the disk's error
   */
  async save(): Promise<void> {
    const newest = this.#rows
    if (newest.equals(this.#savedRows)) return
    await this.#file.replace(newest)
    this.#savedRows = newest
  }

  /**
   * Durably saves the end of a queue whose last entries were on a disk page that is lost. Otherwise a crash before the
   * entries are rewritten would leave no sign that they are missing.
   */
  saveLost(queue: QueueLength, log: Logger): void {
    runToEnd(this.add([queue]))
    const newest = this.#rows
    try {
      this.#file.replaceSync(newest)
      this.#savedRows = newest
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not save the ends of queues')
    }
  }

  /** Removes the saved ends that point at or beyond a log truncation. Later they could not be detected as stale. */
  forgetFrom(logEnd: number): void {
    this.#rowsBeforeCut = this.#rows
    this.#filterRows((recordAt) => recordAt < logEnd)
  }

  /** Removes the ends of expired records. */
  forgetBefore(logStart: number): void {
    this.#filterRows((recordAt) => recordAt >= logStart)
  }

  #filterRows(isKept: (recordAt: number) => boolean): void {
    const rows = Buffer.alloc(this.#rows.length)
    let end = 0
    for (let at = 0; at < rows.length; at += ROW_BYTES)
      if (isKept(int64At(this.#rows, at + 16))) end += this.#rows.copy(rows, end, at, at + ROW_BYTES)
    this.#rows = rows.subarray(0, end)
  }
}

function findEndInRows(rows: Buffer, topic: string, queueId: number): QueueEnd | undefined {
  if (rows.length === 0) return undefined
  const key = keyOf(topic)
  const at = findRow(rows, key, queueId)
  if (!hasKey(rows, at, key, queueId)) return undefined
  return { queueOffset: int64At(rows, at + 8), lastRecordAt: int64At(rows, at + 16) }
}

/** Merges the saved rows of queue ends (`known`) with the current queue ends (`parts`). Both are sorted by key. */
function* mergeRows(known: Buffer, parts: readonly KeyedQueue[][]): Steps<Buffer> {
  const count = parts.reduce((sum, part) => sum + part.length, 0)
  const rows = Buffer.alloc(known.length + count * ROW_BYTES)
  let [knownAt, end] = [0, 0]
  const keepUpTo = (knownEnd: number): void => {
    if (knownAt >= knownEnd) return
    end += known.copy(rows, end, knownAt, knownEnd)
    knownAt = knownEnd
  }
  for (const part of parts) {
    for (const { key, queue } of part) {
      const at = findRow(known, key, queue.queueId)
      keepUpTo(at)
      // The queue's current end replaces its saved row.
      if (hasKey(known, at, key, queue.queueId)) knownAt = at + ROW_BYTES
      if (hasKey(rows, end - ROW_BYTES, key, queue.queueId)) continue
      putKey(rows, end, key, queue.queueId)
      putInt64(rows, end + 8, queue.maxOffset)
      putInt64(rows, end + 16, queue.lastRecordAt)
      end += ROW_BYTES
    }
    if (count > QUEUES_PER_STEP) yield
  }
  keepUpTo(known.length)
  return rows.subarray(0, end)
}

/** Position of the first row with this key or a higher one. */
function findRow(rows: Buffer, { crc, hash }: TopicKey, queueId: number): number {
  let low = 0
  let high = rows.length / ROW_BYTES
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const at = middle * ROW_BYTES
    const order =
      crc - rows.readUInt32BE(at) || queueId - int32At(rows, at + 4) || hash - int32At(rows, at + HASH_AT)
    if (order > 0) low = middle + 1
    else high = middle
  }
  return low * ROW_BYTES
}

function withCrc(rows: Buffer): Buffer {
  const crc = Buffer.alloc(CRC_BYTES)
  crc.writeUInt32BE(crc32Of(rows))
  return Buffer.concat([rows, crc])
}

/** Sorts the queues by key, into non-empty buckets. Leaves out queues whose last record is unknown. */
function* sortedEnds(queues: Iterable<QueueLength>): Steps<KeyedQueue[][]> {
  const byHighBits: KeyedQueue[][] = []
  let last: KeyedQueue | undefined
  let count = 0
  for (const queue of queues) {
    if (++count % QUEUES_PER_STEP === 0) yield
    if (queue.lastRecordAt < 0) continue
    last = { key: last?.queue.topic === queue.topic ? last.key : keyOf(queue.topic), queue }
    const index = last.key.crc >>> (32 - SORT_BUCKET_BITS)
    byHighBits[index] ??= []
    byHighBits[index].push(last)
  }
  const parts = Object.values(byHighBits)
  for (const part of parts) {
    part.sort(
      (one, other) =>
        one.key.crc - other.key.crc ||
        one.queue.queueId - other.queue.queueId ||
        one.key.hash - other.key.hash,
    )
    if (count > QUEUES_PER_STEP) yield
  }
  return parts
}

/** Whether a row begins at this position and has this key. */
function hasKey(rows: Buffer, at: number, { crc, hash }: TopicKey, queueId: number): boolean {
  return (
    at >= 0 &&
    at < rows.length &&
    rows.readUInt32BE(at) === crc &&
    int32At(rows, at + 4) === queueId &&
    int32At(rows, at + HASH_AT) === hash
  )
}

/** Writes all fields of a row except the end of its queue. */
function putKey(rows: Buffer, at: number, { crc, hash }: TopicKey, queueId: number): void {
  for (let half = at; half < at + ROW_BYTES; half += HALF_ROW_BYTES) {
    rows.writeUInt32BE(crc, half)
    putInt32(rows, half + 4, queueId)
  }
  putInt32(rows, at + HASH_AT, hash)
  putInt64(rows, at + HALF_ROW_BYTES + 16, -1)
}

function keyOf(topic: string): TopicKey {
  const name = Buffer.from(topic)
  return { crc: crc32Of(name), hash: murmur2(name) | 0 }
}

function hasWholeRows(rows: Buffer): boolean {
  for (let at = HALF_ROW_BYTES; at < rows.length; at += ROW_BYTES)
    if (int64At(rows, at + 16) >= 0) return false
  return rows.length % ROW_BYTES === 0
}

/** Converts an older release's rows, which have only a topic CRC. Keeps those that match exactly one topic. */
function upgradeLegacyRows(halves: Buffer, topics: Iterable<string>): Buffer {
  const keys = new Map<number, TopicKey | undefined>()
  for (const key of Array.from(topics, keyOf)) keys.set(key.crc, keys.has(key.crc) ? undefined : key)
  const rows = Buffer.alloc(2 * halves.length)
  let end = 0
  for (let at = 0; at < halves.length; at += HALF_ROW_BYTES) {
    const key = keys.get(halves.readUInt32BE(at))
    if (!key || int64At(halves, at + 16) < 0) continue
    halves.copy(rows, end, at, at + HALF_ROW_BYTES)
    putKey(rows, end, key, int32At(halves, at + 4))
    end += ROW_BYTES
  }
  return rows.subarray(0, end)
}

/** Verifies the file's CRC and returns its rows. @throws MqError storeUnreadable */
function verifyAndStripCrc(content: Buffer): Buffer {
  const end = content.length - CRC_BYTES
  if (end < 0 || end % HALF_ROW_BYTES !== 0 || crc32Of(content, 0, end) !== content.readUInt32BE(end)) {
    throw new MqError('storeUnreadable', 'the ends of queues have a wrong checksum')
  }
  return content.subarray(0, end)
}
