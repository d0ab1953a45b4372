import { clearList } from '../../base/clear-list.ts'
import { errnoOf, isDiskFull, isOutOfFiles, MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import { latestMsOf } from '../../protocol/batch/latest-time.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { CopiedEntry } from '../dispatch/redispatch.ts'
import type { IndexService } from '../index/index-service.ts'
import type { Durability, ReplicationPolicy } from './durability.ts'
import type { MessageDraft } from './message-draft.ts'
import { type AppendOutcome, type AppendWaiter, PendingAppends } from './pending-appends.ts'
import { StagedRecords, type StagedSize } from './staged-records.ts'
import type { StoreClock } from './store-clock.ts'

/** Maximum number of appended bytes that are not written yet. Beyond it, new messages are rejected as busy. */
const UNWRITTEN_BYTES_MAX = 64 * 1024 * 1024

/** Messages up to this size may use a reserve beyond the write limits, so that large ones cannot starve them. */
const SMALL_MESSAGE_BYTES = 64 * 1024
const SMALL_RESERVE_BYTES = 8 * 1024 * 1024

/**
 * Maximum bytes that a Raft group has not committed yet. This limits each member's memory use; a broker with less than
 * 512 MiB allows fewer. Small messages may exceed the limit by the same amount.
 */
const UNCOMMITTED_BYTES_MAX = 24 * 1024 * 1024

/**
 * Processes a message from append to response: adds it to the turn's batch, writes the batch at the
 * end of the turn, waits until the bytes are as durable as the mode requires (`Durability`), adds
 * the queue and index entries, wakes consumers, and answers the producer. In this order, so that no
 * message is read or acknowledged that could still be lost.
 */
export class AppendPipeline {
  /** Why no messages are accepted; undefined while they are. Set by the store. */
  refusal: string | undefined
  /**
   * Whether this log replicates another machine's log. Then only `appendCopy` and `appendFiller` may append, because a
   * local record would take the offset of the other log's next record.
   */
  isCopy = false
  /** Why the other replicas cannot store messages; undefined while they can. */
  groupRefusal: string | undefined
  /** Whether the rollback after a failed log write has failed too. Only `repair` or a restart clears this flag. */
  isBroken = false
  /** Log offset up to which messages have their queue entries and may be read by consumers. */
  confirmedEnd = 0
  /** The store timestamp of the last record that was added to its queue. */
  confirmedMs = 0
  /** Log offset of the last dispatched record; -1 when there is none. */
  confirmedRecordAt = -1
  /** Records that were copied from another log since the start, and their bytes. */
  readonly copied = { count: 0, bytes: 0 }
  readonly undurableBytesMax: number
  readonly #log: CommitLog
  readonly #queues: ConsumeQueueTable
  readonly #index: IndexService | undefined
  readonly #time: StoreClock
  readonly #turn: Turn
  readonly #logger: Logger
  readonly #appendsCrc: boolean
  readonly #syncWriteBytesMax: number
  readonly #onArrival: (queue: ConsumeQueue) => void
  readonly #beforeWrite: () => void
  readonly #onWriteFailed: (error: unknown) => void
  readonly #onRolledBack: () => void
  readonly #onExtendFailed: () => void
  readonly #pending = new PendingAppends()
  readonly #queuesWithNewEntries: ConsumeQueue[] = []
  #durability: Durability | undefined
  #replicationPolicy: ReplicationPolicy | undefined
  /** Whether unconfirmed messages can still be removed (Raft), so that producers must get no early result. */
  #isRevocable = false
  #isWriteScheduled = false
  /** End of the log space reserved for a batch in this turn. Appends below it skip the admission checks. */
  #reservedEnd = 0
  #isRollingBack = false
  #canRetryRollback = false
  /** Log offset up to which producers got their responses, except producers that wait for a disk sync. */
  #answeredEnd = 0
  #storeMs = 0
  #onIdle: (() => void) | undefined

  /**
   * @param parts `undurableBytesMax`: maximum number of bytes that are not durable and must stay in
   *   memory; beyond it, messages are rejected
   */
  constructor(parts: {
    log: CommitLog
    queues: ConsumeQueueTable
    index: IndexService | undefined
    time: StoreClock
    turn: Turn
    logger: Logger
    appendsCrc: boolean
    syncWriteBytesMax: number
    undurableBytesMax: number
    onArrival: (queue: ConsumeQueue) => void
    /** Called before each log write. If this callback throws, the write counts as failed. */
    beforeWrite: () => void
    onWriteFailed: (error: unknown) => void
    /** Called after a failed write was rolled back and the queues have released the rejected messages' offsets. */
    onRolledBack: () => void
    /** Called when the next file of the log cannot be created. */
    onExtendFailed: () => void
  }) {
    this.#log = parts.log
    this.#queues = parts.queues
    this.#index = parts.index
    this.#time = parts.time
    this.#turn = parts.turn
    this.#logger = parts.logger
    this.#appendsCrc = parts.appendsCrc
    this.#syncWriteBytesMax = parts.syncWriteBytesMax
    this.undurableBytesMax = parts.undurableBytesMax
    this.#onArrival = parts.onArrival
    this.#beforeWrite = parts.beforeWrite
    this.#onWriteFailed = parts.onWriteFailed
    this.#onRolledBack = parts.onRolledBack
    this.#onExtendFailed = parts.onExtendFailed
  }

  /** Starts the pipeline at the log end that recovery has found. */
  open(durability: Durability, copyRule: ReplicationPolicy | undefined): void {
    this.#durability = durability
    this.#replicationPolicy = copyRule
    this.#isRevocable = copyRule?.isRevocable === true
    this.#time.open(this.confirmedMs)
    this.#answeredEnd = this.confirmedEnd
  }

  /** Called when the wall clock is changed. Resets a replica's store time, as a replica timestamps no records. */
  clockSet(): void {
    if (this.isCopy) this.#time.open(this.confirmedMs)
  }

  /**
   * The store time for the next start to continue from: that of the last confirmed record, or the current one if it is
   * ahead of the wall clock, so that message delays do not restart.
   */
  get resumeMs(): number {
    // Read the clock first: the read can detect a clock change, which updates `aheadMs`.
    const nowMs = this.#time.nowMs()
    return this.#time.aheadMs > 0 ? nowMs : this.confirmedMs
  }

  /** Messages that were appended and not answered yet. */
  get pendingCount(): number {
    return this.#pending.count
  }

  /**
   * Appends a message to the turn's batch. `waiter` is called later, in this turn at the earliest.
   * @returns its offset in the log; its offset in the queue is in the draft
   * @throws MqError notMaster, notWritable, busy, messageIllegal, topicNotExist when the queue was
   *   deleted
   */
  append(draft: MessageDraft, waiter: AppendWaiter | undefined, token: number): number {
    if (this.#log.end >= this.#reservedEnd) this.#checkAccepting(draft.bodyEnd - draft.bodyAt)
    return this.appendAccepted(draft, waiter, token)
  }

  /** Appends a message without the overload check. Requires an earlier `append` or `reserve` in this turn. */
  appendAccepted(draft: MessageDraft, waiter: AppendWaiter | undefined, token: number): number {
    const queue = draft.queue as ConsumeQueue
    if (queue.isDeleted) throw new MqError('topicNotExist', `topic ${queue.topic} was deleted`)
    const { count, isQueued } = draft
    draft.queueId = queue.queueId
    draft.queueOffset = isQueued ? queue.nextOffset : 0
    draft.storeTimestampMs = this.nextStoreMs
    draft.hasCrc = this.#appendsCrc
    // Each message of a batch needs its own log offset, so a batch needs at least one byte per message.
    if (count > 1 && count > draft.bytes)
      throw new MqError('messageIllegal', `a batch of ${count} messages has only ${draft.bytes} bytes`)
    const physicalOffset = this.#appendToLog(draft)
    if (isQueued) queue.nextOffset += count
    const pending = this.#pending
    const index = pending.add(draft, this.#log.end, this.#log.end - physicalOffset)
    pending.waiters[index] = waiter
    pending.tokens[index] = token
    return physicalOffset
  }

  /** Starts a large batch that is encoded outside the log. The caller must `release` the result. */
  stage(size: StagedSize): StagedRecords {
    this.#pending.reserveMany(size.count)
    return new StagedRecords({
      ...size,
      memory: this.#log.tail,
      index: this.#index,
      hasCrc: this.#appendsCrc,
    })
  }

  /**
   * Appends all staged messages, or none. `waiter` is called for the last one.
   * @returns their offsets in the log
   * @throws MqError as `append`
   */
  appendStaged(staged: StagedRecords, waiter: AppendWaiter | undefined): number[] {
    const { queue, entries } = staged
    this.#checkAccepting(staged.bytes)
    if (queue.isDeleted) throw new MqError('topicNotExist', `topic ${queue.topic} was deleted`)
    const storeMs = this.nextStoreMs
    try {
      const offsets = staged.moveTo(this.#log, storeMs)
      queue.nextOffset += entries.count
      this.#pending.addAll(entries)
      this.#pending.waiters[this.#pending.tail - 1] = waiter
      return offsets
    } catch (error) {
      throw this.#toClientError(error)
    }
  }

  /**
   * Appends a record of another machine's log. Its offsets and times stay the same.
   * @param entry what it adds to its queue, if any, and to the index
   * @throws MqError notWritable, busy
   */
  appendCopy(record: RecordScan, entry: CopiedEntry): void {
    this.#checkWritable()
    if (!this.#isWriteScheduled) this.#beginTurn()
    this.#appendBytes(record.buffer, record.at, record.at + record.bytes)
    this.addCopy(record, entry, this.#log.end)
  }

  /**
   * Registers a replicated record that is already in this log, so that `confirm` adds it to its queue.
   * @param end log offset after the record
   */
  addCopy(record: RecordScan, { keys, queue, tagsCode }: CopiedEntry, end: number): void {
    this.copied.count++
    this.copied.bytes += record.bytes
    this.#index?.prepare(keys)
    const pending = this.#pending
    pending.reserve(keys.count)
    const index = pending.tail++
    pending.ends[index] = end
    pending.bytes[index] = record.bytes
    pending.queues[index] = queue
    pending.queueIds[index] = record.queueId
    pending.queueOffsets[index] = record.queueOffset
    pending.counts[index] = record.count
    pending.tagsCodes[index] = tagsCode
    pending.storedMs[index] = record.storeTimestampMs
    pending.latestMs[index] = latestMsOf(record)
    pending.waiters[index] = undefined
    pending.tokens[index] = 0
    pending.skipsSync[index] = 0
    pending.keysAt[index] = pending.keysEnd
    for (let i = 0; i < keys.count; i++) pending.keys[pending.keysEnd++] = keys.hashes[i] as number
  }

  /**
   * Appends replicated bytes that are not a message, such as the padding at the end of a file.
   * @throws MqError notWritable, busy
   */
  appendFiller(bytes: Buffer, at: number, end: number): void {
    this.#checkWritable()
    if (!this.#isWriteScheduled) this.#beginTurn()
    this.#appendBytes(bytes, at, end)
  }

  /** Store time of a message appended now. */
  get nextStoreMs(): number {
    return this.#isWriteScheduled ? this.#storeMs : this.#beginTurn()
  }

  /** Refreshes the timestamp for this turn's messages, because a turn may take long and delays count from it. */
  renewStoreTime(): void {
    if (this.#isWriteScheduled) this.#storeMs = this.#time.nowMs()
    else this.#beginTurn()
  }

  /**
   * Makes room for the next `bytes` bytes of records in one file, so that a batch is stored
   * completely or not at all.
   */
  reserve(bytes: number): void {
    this.#checkAccepting(bytes)
    if (!this.#isWriteScheduled) this.#beginTurn()
    try {
      this.#reservedEnd = this.#log.reserve(bytes) + bytes
    } catch (error) {
      throw this.#toClientError(error)
    }
  }

  /**
   * Ends the newest log file early, even while messages are refused. Does nothing on a replica.
   * @throws the disk's error
   */
  endFile(): void {
    if (this.isCopy) return
    if (!this.#isWriteScheduled) this.#beginTurn()
    this.#log.roll()
  }

  /** Writes all appended bytes to the log. If a write is under way, they are written after it. */
  readonly commit = (): void => {
    this.#isWriteScheduled = false
    this.#reservedEnd = 0
    if (this.#log.unwrittenBytes === 0) return
    if (this.#log.isWriting || this.#log.unwrittenBytes > this.#syncWriteBytesMax) {
      if (!this.#log.isWriting) void this.#writeAsync()
      this.#replicationPolicy?.writesLater?.()
      return
    }
    try {
      this.#beforeWrite()
      this.#log.writeSync()
    } catch (error) {
      this.#rollBack(error)
      return
    }
    this.#onWritten()
  }

  /**
   * Called when everything before `position` is as durable as the mode requires. Adds queue and
   * index entries, wakes consumers, and answers producers.
   * @param position may be within a record: a slave reports all bytes that it has
   */
  confirm(position: number): void {
    const pending = this.#pending
    let end = this.confirmedEnd
    while (pending.head < pending.tail && (pending.ends[pending.head] as number) <= position) {
      end = pending.ends[pending.head] as number
      this.#dispatchOldestPending()
      pending.shift()
    }
    // Recovery after a crash continues at `confirmedEnd`, so that offset must be a record boundary.
    this.confirmedEnd = position > end && this.#isRecordBoundary(position) ? position : end
    for (const queue of this.#queuesWithNewEntries) {
      queue.isTouched = false
      if (queue.hasWaiters) this.#onArrival(queue)
    }
    clearList(this.#queuesWithNewEntries)
    this.#notifyIdle()
  }

  /**
   * Answers all waiting producers of messages before `position`, because the device or the slaves
   * have not confirmed them. The messages are still dispatched later.
   */
  answerUnconfirmed(position: number, outcome: 'flushTimeout' | 'replicaTimeout'): void {
    if (this.#isRevocable) return
    const pending = this.#pending
    for (let index = pending.head; index < pending.tail; index++) {
      if ((pending.ends[index] as number) > position) return
      this.#notifyWaiter(index, outcome)
    }
  }

  /** Drops the unconfirmed messages without answering their producers, as a crash would. Refuse appends first. */
  dropUnconfirmed(): void {
    while (this.#pending.count > 0) this.#pending.shift()
  }

  /** Writes all accepted messages and waits until they are in their queues. Appends must be refused first. */
  async drain(): Promise<void> {
    this.commit()
    if (this.#isIdle()) return
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
    })
  }

  /** Whether the next unconfirmed record begins, or will begin, at this log offset. */
  #isRecordBoundary(position: number): boolean {
    const { bytes, count, ends, head } = this.#pending
    return position === (count > 0 ? (ends[head] as number) - (bytes[head] as number) : this.#log.end)
  }

  #isIdle(): boolean {
    return this.#pending.count === 0 && !this.#log.isWriting
  }

  #notifyIdle(): void {
    if (this.#isIdle()) this.#onIdle?.()
  }

  #appendToLog(draft: MessageDraft): number {
    try {
      return this.#log.append(draft)
    } catch (error) {
      throw this.#toClientError(error)
    }
  }

  #appendBytes(bytes: Buffer, at: number, end: number): void {
    try {
      this.#log.appendBytes(bytes, at, end)
    } catch (error) {
      throw this.#toClientError(error)
    }
  }

  #toClientError(error: unknown): unknown {
    if (error instanceof MqError) return error
    this.#onExtendFailed()
    return new MqError('notWritable', `could not extend the log: ${messageOf(error)}`, { cause: error })
  }

  /** Throws unless this broker may append its own (not replicated) record of this size now. */
  #checkAccepting(bytes: number): void {
    if (this.isCopy)
      throw new MqError('notMaster', 'this broker is a slave: only its master accepts messages')
    if (this.groupRefusal !== undefined) throw new MqError('notWritable', this.groupRefusal)
    const isSmall = bytes <= SMALL_MESSAGE_BYTES
    this.#checkWritable(isSmall ? SMALL_RESERVE_BYTES : 0)
    if (!this.#isRevocable) return
    const bytesMax = Math.min(UNCOMMITTED_BYTES_MAX, this.undurableBytesMax / 2)
    this.#checkUncommittedLimit(isSmall ? bytesMax + UNCOMMITTED_BYTES_MAX : bytesMax)
  }

  #checkUncommittedLimit(bytesMax: number): void {
    const bytes = this.#log.end - this.confirmedEnd
    if (bytes > bytesMax)
      throw new MqError('busy', `the group is too slow: ${bytes} bytes are not committed yet. Try again`)
  }

  #checkWritable(reserveBytes = 0): void {
    if (this.refusal !== undefined) throw new MqError('notWritable', this.refusal)
    if (this.#isRollingBack) throw new MqError('notWritable', 'writing the log has failed')
    const { unwrittenBytes, undurableBytes } = this.#log
    const beyondBytes = Math.max(
      unwrittenBytes - UNWRITTEN_BYTES_MAX,
      undurableBytes - this.undurableBytesMax,
    )
    if (beyondBytes > Math.min(reserveBytes, this.undurableBytesMax / 2)) {
      throw new MqError('busy', `the disk is too slow: ${undurableBytes} bytes are not synced yet`)
    }
  }

  #beginTurn(): number {
    this.#isWriteScheduled = true
    this.#turn.addWork(this.commit)
    this.#storeMs = this.#time.nowMs()
    return this.#storeMs
  }

  async #writeAsync(): Promise<void> {
    try {
      this.#beforeWrite()
      await this.#log.write()
    } catch (error) {
      this.#rollBack(error)
      return
    }
    this.#onWritten()
    this.commit()
  }

  #onWritten(): void {
    if (!this.#isRevocable && (this.#durability?.mayAnswerWritten || this.#replicationPolicy?.waits))
      this.#answerWritten()
    this.#durability?.written(this.#log.writtenEnd)
  }

  /** Acknowledges the written messages whose producers do not wait for a disk sync (WAIT=false). */
  #answerWritten(): void {
    const pending = this.#pending
    const { writtenEnd } = this.#log
    let first = pending.tail
    while (first > pending.head && (pending.ends[first - 1] as number) > this.#answeredEnd) first--
    for (let index = first; index < pending.tail && (pending.ends[index] as number) <= writtenEnd; index++) {
      if (pending.skipsSync[index] === 1) this.#notifyWaiter(index, 'stored')
    }
    this.#answeredEnd = writtenEnd
  }

  #dispatchOldestPending(): void {
    const pending = this.#pending
    const index = pending.head
    const queue = pending.queues[index]
    const bytes = pending.bytes[index] as number
    const physicalOffset = (pending.ends[index] as number) - bytes
    const storedMs = pending.storedMs[index] as number
    if (queue && !queue.isDeleted) {
      const queueOffset = pending.queueOffsets[index] as number
      const tagsCode = pending.tagsCodes[index] as number
      const count = pending.counts[index] as number
      if (count > 1) this.#queues.hasBatches = true
      // On a replica, a queue may start at a later offset, or restart after its topic was deleted.
      if (this.isCopy) queue.appendAgain(queueOffset, physicalOffset, bytes, tagsCode, count)
      else queue.append(queueOffset, physicalOffset, bytes, tagsCode, count)
      queue.addTime(count, bytes, pending.latestMs[index] as number, storedMs)
      queue.lastStoreTimestampMs = storedMs
      if (!queue.isTouched) {
        queue.isTouched = true
        this.#queuesWithNewEntries.push(queue)
        this.#queues.markDirty(queue)
      }
    }
    if (this.#index) {
      const keysAt = pending.keysAt[index] as number
      this.#index.put(pending.keys, keysAt, pending.keysEndAt(index) - keysAt, physicalOffset, storedMs)
    }
    this.confirmedMs = storedMs
    this.confirmedRecordAt = physicalOffset
    this.#notifyWaiter(index, 'stored')
  }

  #notifyWaiter(index: number, outcome: AppendOutcome): void {
    const pending = this.#pending
    const waiter = pending.waiters[index]
    if (!waiter) return
    pending.waiters[index] = undefined
    const physicalOffset = (pending.ends[index] as number) - (pending.bytes[index] as number)
    const queueOffset = pending.queueOffsets[index] as number
    waiter.appended(
      outcome,
      pending.tokens[index] as number,
      pending.queueIds[index] as number,
      queueOffset,
      physicalOffset,
    )
  }

  /** Retries removing rejected messages from the log, if a system limit (open files, size, quota) prevented it. */
  repair(): void {
    if (this.#canRetryRollback) this.#wipeRejected()
  }

  #wipeRejected(keepsBlocks = false): void {
    try {
      this.#log.rollBack(keepsBlocks)
      this.isBroken = false
      this.#canRetryRollback = false
    } catch (cause) {
      const before = this.refusal
      this.isBroken = true
      this.#canRetryRollback = isSystemLimitError(cause)
      this.refusal = failedRollbackMessage(cause, this.#log.writtenEnd)
      if (this.refusal !== before) this.#logger.error({ error: messageOf(cause) }, this.refusal)
    }
  }

  /**
   * Removes the messages of a failed write and notifies their producers. Appends are refused during these callbacks.
   */
  #rollBack(error: unknown): void {
    const { writtenEnd, unwrittenBytes } = this.#log
    this.#logger.error(
      { error: messageOf(error), bytes: unwrittenBytes },
      'messages rejected: could not write the log',
    )
    this.#isRollingBack = true
    this.#reservedEnd = 0
    this.#wipeRejected(isDiskFull(error))
    this.#onWriteFailed(error)
    const pending = this.#pending
    let first = pending.tail
    while (first > pending.head && (pending.ends[first - 1] as number) > writtenEnd) first--
    for (let index = first; index < pending.tail; index++) {
      const queue = pending.queues[index]
      // Undo the queue offset only for own records: a replicated one advances `nextOffset` only when it is confirmed.
      if (queue && !queue.isDeleted && !this.isCopy) queue.nextOffset -= pending.counts[index] as number
      this.#notifyWaiter(index, 'notWritable')
    }
    while (pending.tail > first) pending.pop()
    this.#onRolledBack()
    this.#isRollingBack = false
    this.#notifyIdle()
  }
}

/** Whether an error comes from a limit on open files, file size or disk quota. A retry is safe then. */
function isSystemLimitError(error: unknown): boolean {
  return isOutOfFiles(error) || errnoOf(error) === 'EFBIG' || errnoOf(error) === 'EDQUOT'
}

/** Error text for clients after rejected messages could not be removed from the log. */
function failedRollbackMessage(cause: unknown, writtenEnd: number): string {
  // `notWritable` means that another process uses the store; its message already says so.
  if (cause instanceof MqError && cause.kind === 'notWritable') return cause.message
  if (isSystemLimitError(cause))
    return `a limit of the system prevents writing the log; raise it: ${messageOf(cause)}`
  return `could not remove incomplete messages after offset ${writtenEnd}; restart the broker to recover the log`
}
