import { messageOf } from '../../../base/errors.ts'
import type { HeapEstimators } from '../../../base/heap-budget.ts'
import type { Clock, Disk, Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Turn } from '../../../base/turn.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { isSystemTopic } from '../../../protocol/model/names.ts'
import { tracedRecordsIn } from '../../../store/damage/record-traces.ts'
import { recordsAndTraces } from '../../../store/damage/strict-walk.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import { DeletionMarks } from '../../tables/metadata/deletion-marks.ts'
import type { IncomingMessage } from '../message/incoming-message.ts'
import type { StoredProperties } from '../message/stored-properties.ts'
import { DEDUP_FOLDER, DedupFiles } from './dedup-files.ts'
import { dedupHash, dedupScope, dedupScopeOf } from './dedup-scope.ts'
import { DedupWindow } from './dedup-window.ts'
import {
  type FirstMessage,
  PendingFirstMessage,
  StoredFirstMessage,
  type UniqueKeyPosition,
} from './first-message.ts'

/** Bytes of log after which a segment is closed. Limits how much of the log is read at the next start. */
const SEGMENT_BYTES = 64 * 1024 * 1024

/** Estimated memory per deduplication key. */
const KEY_BYTES = 100

/** A segment holds at most 1/n of the deduplication window and of `dedupKeysMax`, where n is this number. */
const SEGMENTS_PER_WINDOW = 8

const SWEEP_MS_MIN = 1000
const SWEEP_MS_MAX = 60_000

/**
 * Deduplicates messages with the property TERN_DEDUP_KEY. If a producer sends the same key to a
 * topic again within `dedupWindowMs`, the message is not stored and the producer gets the first
 * response again. Memory holds a hash and a log offset per key; both are restored at a start.
 * Because hashes can collide, the key is compared with that of the stored message.
 */
export class Deduplication implements BrokerFeature {
  readonly estimates: HeapEstimators = { producers: () => this.count * KEY_BYTES }
  /** Number of messages that were not stored because they were duplicates. */
  repeatedCount = 0
  readonly #settings: BrokerSettings
  readonly #store: MessageStore
  readonly #marks: DeletionMarks
  readonly #clock: Clock
  readonly #scope: Scope
  readonly #turn: Turn
  readonly #log: Logger
  readonly #files: DedupFiles
  #window = new DedupWindow(0)
  /** Messages that are being stored, by qualified key. They stay here until they can be read from the log. */
  readonly #pending = new Map<string, PendingFirstMessage>()
  readonly #storedButUnconfirmed: PendingFirstMessage[] = []
  /** The qualified deduplication key of the message about to be stored, if no earlier message has that key. */
  #newQualifiedKey: string | undefined
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()
  /** Monotonic time at which the open segment began. */
  #openedMs = 0

  constructor(parts: {
    settings: BrokerSettings
    store: MessageStore
    clock: Clock
    scope: Scope
    disk: Disk
    turn: Turn
    log: Logger
  }) {
    this.#settings = parts.settings
    this.#store = parts.store
    this.#marks = new DeletionMarks(parts.store)
    this.#clock = parts.clock
    this.#scope = parts.scope
    this.#turn = parts.turn
    this.#log = parts.log
    const dir = DEDUP_FOLDER.pathIn(parts.store.settings.rootDir)
    this.#files = new DedupFiles({ disk: parts.disk, dir, log: parts.log })
  }

  get isOn(): boolean {
    return this.#settings.dedupWindowMs > 0
  }

  /** Number of keys in memory. */
  get count(): number {
    return this.#window.count
  }

  /** Whether startup would add this record's key to the deduplication window. */
  isInWindow(record: RecordScan): boolean {
    const isYoung =
      this.isOn && this.#store.time.ageMs(record.storeTimestampMs) < this.#settings.dedupWindowMs
    return isYoung && dedupScopeOf(record) !== undefined
  }

  /** Restores the keys of the window from files and the log. The store must be open. */
  start(): void {
    if (!this.isOn) return
    const { confirmedEnd } = this.#store
    const isNew = this.#files.open()
    const segments = this.#files.load(confirmedEnd)
    this.#window = new DedupWindow(segments[0]?.from ?? confirmedEnd)
    if (isNew) this.#files.writeSync(this.#window.close(confirmedEnd, this.#store.time.nowMs()))
    else this.#restore(segments, confirmedEnd)
    this.#openedMs = this.#clock.monoMs()
    this.#evict()
    this.#scope.every(
      () => this.#sweepIntervalMs(),
      () => this.#sweep(),
    )
  }

  /**
   * Called instead of `start` at a slave, which replicates messages with their keys. If it becomes the master, `start`
   * reads those keys from the log.
   */
  follow(): void {
    if (!this.isOn) return
    this.#files.open()
    this.#files.load(this.#store.confirmedEnd)
  }

  stop(): void {
    if (!this.isOn) return
    try {
      this.#files.writeSync(this.#window.close(this.#store.confirmedEnd, this.#store.time.nowMs()))
    } catch (error) {
      this.#log.warn(
        { error: messageOf(error) },
        'could not write deduplication keys; they will be read from the log at the next start',
      )
    }
  }

  /**
   * Finds an earlier message with the same key as the message that is about to be stored.
   * @returns undefined if there is none, or if the message has no key
   */
  find(message: IncomingMessage, properties: StoredProperties): FirstMessage | undefined {
    this.#newQualifiedKey = undefined
    const scope = dedupScope(message.topicName, properties.scan)
    if (scope === undefined) return undefined
    this.#dropReadable()
    const deletedEnd = this.#marks.ofTopic(message.topicName)
    const pending = this.#pending.get(scope)
    const isObsolete = pending && pending.physicalOffset >= 0 && pending.physicalOffset < deletedEnd
    const first = isObsolete ? undefined : (pending ?? this.#findInLog(scope, deletedEnd))
    if (first) this.repeatedCount++
    else this.#newQualifiedKey = scope
    return first
  }

  /** Forgets the deduplication key of the message being prepared, because that message will not be stored. */
  cancelPrepared(): void {
    this.#newQualifiedKey = undefined
  }

  /**
   * Registers the prepared message as the first with its key.
   * @returns its waiter, which also serves repetitions that arrive meanwhile; undefined if the
   *   message has no key
   */
  begin(queueId: number, sender: UniqueKeyPosition): PendingFirstMessage | undefined {
    const scope = this.#newQualifiedKey
    if (scope === undefined) return undefined
    this.#newQualifiedKey = undefined
    const first = new PendingFirstMessage({
      scope,
      turn: this.#turn,
      queueId,
      onEnd: this.#onAppendEnded,
      uniqueKeyFromEnd: sender.uniqueKeyFromEnd,
      uniqueKeyBytes: sender.uniqueKeyBytes,
    })
    this.#pending.set(scope, first)
    return first
  }

  /** Forgets a pending deduplication key, because the store has refused its message at once. */
  refused({ scope }: PendingFirstMessage): void {
    this.#pending.delete(scope)
  }

  readonly #onAppendEnded = (first: PendingFirstMessage, isStored: boolean): void => {
    if (!isStored) {
      this.#forget(first)
      return
    }
    this.#window.add(dedupHash(first.scope), first.physicalOffset, this.#store.time.nowMs())
    this.#storedButUnconfirmed.push(first)
  }

  /** Removes a pending message, unless one for a recreated topic of the same name has replaced it. */
  #forget(first: PendingFirstMessage): void {
    if (this.#pending.get(first.scope) === first) this.#pending.delete(first.scope)
  }

  #dropReadable(): void {
    const { confirmedEnd } = this.#store
    for (let first = this.#storedButUnconfirmed[0]; first; first = this.#storedButUnconfirmed[0]) {
      if (first.physicalOffset >= confirmedEnd) return
      this.#storedButUnconfirmed.shift()
      this.#forget(first)
    }
  }

  /** Finds the first message with this qualified key in the log, if it is still within the window. */
  #findInLog(scope: string, deletedEnd: number): StoredFirstMessage | undefined {
    const offset = this.#window.find(dedupHash(scope))
    if (offset === undefined || offset < deletedEnd) return undefined
    const record = this.#recordAt(offset)
    if (!record || dedupScopeOf(record) !== scope) return undefined
    if (this.#store.time.ageMs(record.storeTimestampMs) >= this.#settings.dedupWindowMs) return undefined
    const properties = this.#properties
    properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    const isDiverted = isSystemTopic(record.topic)
    const queueId = isDiverted
      ? Number(properties.optionalText(PropertyName.REAL_QID) ?? record.queueId)
      : record.queueId
    const place = { queueId, queueOffset: record.queueOffset, physicalOffset: offset }
    const key = properties.find(PropertyName.UNIQ_KEY)
    return new StoredFirstMessage(this.#turn, place, {
      uniqueKeyFromEnd: key < 0 ? 0 : record.propertiesEnd - properties.valueAt(key),
      uniqueKeyBytes: key < 0 ? 0 : properties.valueEnd(key) - properties.valueAt(key),
    })
  }

  /** Reads a record. For one in the bucket, it uses the local summary (trace), because a send must not wait. */
  #recordAt(offset: number): RecordScan | undefined {
    const store = this.#store
    const bytes = store.localRecordAt(offset)
    if (bytes)
      return this.#record.read(bytes, 0, bytes.length, offset) === 'message' ? this.#record : undefined
    const [traced] = store.tier ? tracedRecordsIn(store.segments, { from: offset, end: offset + 1 }) : []
    return traced
  }

  /** Restores segments from files, and reads the parts of the log that they do not cover. */
  #restore(segments: ReturnType<DedupFiles['load']>, end: number): void {
    let from = this.#windowBegin()
    for (const segment of segments) {
      // Close the open segment before the restored one. Otherwise its file could overwrite that one's, losing keys.
      if (segment.from > from && this.#addKeysFromLog(from, segment.from) > 0)
        this.#window.close(segment.from, this.#store.time.nowMs())
      this.#window.restore(segment)
      from = Math.max(from, segment.end)
    }
    const count = this.#addKeysFromLog(from, end)
    this.#log.info({ count, from }, 'read deduplication keys from the log')
    if (end - from > SEGMENT_BYTES / 4)
      this.#files.writeSync(this.#window.close(end, this.#store.time.nowMs()))
  }

  /** Adds the keys from a range of the log. @returns the number of messages with keys */
  #addKeysFromLog(from: number, end: number): number {
    const windowBeginMs = this.#store.time.timeBefore(this.#settings.dedupWindowMs)
    let count = 0
    for (const record of recordsAndTraces(this.#store, from, end)) {
      const scope = record.storeTimestampMs < windowBeginMs ? undefined : dedupScopeOf(record)
      if (scope === undefined) continue
      // A key's window restarts with its latest stored message.
      this.#window.add(dedupHash(scope), record.physicalOffset, record.storeTimestampMs)
      count++
    }
    return count
  }

  /** Returns the start of the log file that contains the first messages of the window. */
  #windowBegin(): number {
    const { files } = this.#store.log
    const beginMs = this.#store.time.timeBefore(this.#settings.dedupWindowMs)
    let begin = this.#store.expiredEnd
    for (let start = files.firstOffset; files.has(start); start += files.fileBytes) {
      const bytes = this.#store.localRecordAt(start)
      const isRead = bytes && this.#record.read(bytes, 0, bytes.length, start) === 'message'
      if (!isRead || this.#record.storeTimestampMs >= beginMs) break
      begin = start
    }
    return begin
  }

  #sweepIntervalMs(): number {
    return Math.min(
      Math.max(this.#settings.dedupWindowMs / (2 * SEGMENTS_PER_WINDOW), SWEEP_MS_MIN),
      SWEEP_MS_MAX,
    )
  }

  async #sweep(): Promise<void> {
    this.#dropReadable()
    const { confirmedEnd } = this.#store
    const { from, hashes } = this.#window.open
    const { dedupKeysMax, dedupWindowMs } = this.#settings
    const monoMs = this.#clock.monoMs()
    const isOld = hashes.length > 0 && monoMs - this.#openedMs >= dedupWindowMs / SEGMENTS_PER_WINDOW
    if (
      isOld ||
      confirmedEnd - from >= SEGMENT_BYTES ||
      hashes.length >= dedupKeysMax / SEGMENTS_PER_WINDOW
    ) {
      this.#openedMs = monoMs
      await this.#files.write(this.#window.close(confirmedEnd, this.#store.time.nowMs()))
    }
    this.#evict()
  }

  #evict(): void {
    const { dedupKeysMax, dedupWindowMs } = this.#settings
    const beforeMs = this.#store.time.timeBefore(dedupWindowMs)
    for (const segment of this.#window.evict(beforeMs, dedupKeysMax)) {
      this.#files.delete(segment)
      if (segment.lastMs >= beforeMs) {
        this.#log.warn(
          { keys: segment.hashes.length, dedupKeysMax },
          'deleted deduplication keys before the end of the window: raise dedupKeysMax or shorten dedupWindowMs',
        )
      }
    }
  }
}
