import { MqError, messageOf } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueFollower } from '../../../../broker/topics/view/queue-watches.ts'
import { RecordScan, recordsIn } from '../../../../protocol/message/record-scan.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import type { TopicAccess } from './topic-access.ts'

const READ_COUNT_MAX = 1024
const RETRY_MS = { busy: 20, failed: 1000 } as const

export interface TailReader {
  /** How many records the reader accepts now. */
  readonly credit: number
  /** Handles a record. If it throws, the record is retried, unless the record itself is invalid. */
  onRecord(record: RecordScan): void
  /** Called after each batch of records, with the offset of the next record to read. */
  moved?(next: number): void
}

/** The offset of the first record to read, or a function that searches for it. */
export type TailStart = number | (() => Promise<number>)

/** Passes the committed records of one topic queue to a reader, as they arrive. */
export class TopicTail implements QueueFollower {
  readonly #access: TopicAccess
  readonly #topic: Topic
  readonly #view: QueueView
  readonly #reader: TailReader
  readonly #slices: WorkSlices
  readonly #record = new RecordScan()
  #nextPosition: TailStart
  #isRunning = false
  #isStopped = false

  constructor(
    access: TopicAccess,
    { queueId, start, topic }: { readonly topic: Topic; readonly queueId: number; readonly start: TailStart },
    reader: TailReader,
  ) {
    const { clock, store, views } = access.parts
    this.#access = access
    this.#topic = topic
    this.#view = views.of(store.queues.queue(topic.queues, queueId), 'topic')
    this.#reader = reader
    this.#slices = new WorkSlices(clock, READ_COUNT_MAX)
    this.#nextPosition = start
    access.watches.follow(this.#view.queue, this)
    this.changed()
  }

  /** Continues reading. Call it when records have arrived or the reader's credit has risen. */
  changed(): void {
    if (!this.#isRunning) void this.#run()
  }

  stop(): void {
    if (!this.#isStopped) this.#access.watches.unfollow(this.#view.queue, this)
    this.#isStopped = true
  }

  get #shouldRead(): boolean {
    return (
      !this.#isStopped &&
      !this.#topic.isDeleted &&
      !this.#access.parts.scope.isClosed &&
      this.#reader.credit > 0
    )
  }

  async #run(): Promise<void> {
    const { scope } = this.#access.parts
    this.#isRunning = true
    for (await this.#slices.pause(); this.#shouldRead; await this.#slices.pause()) {
      try {
        const [next, view] = [this.#nextPosition, this.#view]
        if (typeof next !== 'number') this.#nextPosition = await next()
        else if (!view.isReady) await Promise.all([view.whenReady(), scope.sleep(RETRY_MS.busy)])
        else if (next < view.end && !view.loadRemote(next)) await this.#read(next)
        else break
      } catch (error) {
        await this.#afterFailure(error)
      }
    }
    this.#isRunning = false
  }

  async #afterFailure(error: unknown): Promise<void> {
    const { log, scope } = this.#access.parts
    const isBusy = error instanceof MqError && error.kind === 'busy' && typeof this.#nextPosition === 'number'
    if (!isBusy && this.#shouldRead)
      log.warn(
        { topic: this.#topic.name, error: messageOf(error) },
        'could not pass on the messages of a topic; retrying',
      )
    await scope.sleep(isBusy ? RETRY_MS.busy : RETRY_MS.failed)
  }

  /** Reads and delivers one batch. @returns a promise if the next read must wait */
  #read(from: number): Promise<void> | undefined {
    const { log, scope, views } = this.#access.parts
    const { start } = this.#view
    if (from < start) {
      log.warn(
        { topic: this.#topic.name, count: start - from },
        'a topic has deleted messages before a queue or a stream consumer got them',
      )
      return void this.#moveTo(start)
    }
    const waitMs = readWaitMs(this.#access.parts, this.#topic)
    if (waitMs > 0) return scope.sleep(waitMs)
    const { ranges } = views
    const countMax = Math.min(this.#reader.credit, READ_COUNT_MAX)
    const loading = ranges.read(this.#view, { from, countMax, bytesMax: Number.POSITIVE_INFINITY })
    if (loading) this.#nextPosition = Math.max(ranges.next, from)
    else if (ranges.next <= from) return scope.sleep(RETRY_MS.failed)
    else this.#deliverRecords(ranges.buffer.subarray(0, ranges.bytes), from, ranges.next)
    return loading
  }

  #deliverRecords(records: Buffer, from: number, end: number): void {
    let [next, count, bytes] = [from, 0, 0]
    try {
      for (const record of recordsIn(records, this.#record)) {
        deliverOrSkip(this.#access.parts, this.#reader, record)
        next = record.queueOffset + 1
        count++
        bytes += record.bytes
        if (!this.#shouldRead || this.#slices.isDue()) return
      }
      next = end
    } finally {
      this.#access.parts.stats.fetchedWithoutGroup(this.#topic, count, bytes)
      if (next > from) this.#moveTo(next)
    }
  }

  #moveTo(next: number): void {
    this.#nextPosition = next
    if (!this.#isStopped) this.#reader.moved?.(next)
  }
}

/** Returns how long reading a topic must wait because of its permissions or a quota. */
export function readWaitMs(
  { clock, quotas, settings }: BridgeParts,
  { config, isSystem, name }: Topic,
): number {
  if (isSystem) return 0
  if (!isReadable(config.perm & settings.brokerPermission)) return RETRY_MS.failed
  return quotas.has('pull') ? quotas.waitMs('pull', { topic: name }, clock.monoMs()) : 0
}

/** Passes a record to a reader. An invalid record is logged and skipped, so that it does not block the others. */
export function deliverOrSkip(
  { log }: BridgeParts,
  reader: Pick<TailReader, 'onRecord'>,
  record: RecordScan,
): void {
  try {
    reader.onRecord(record)
  } catch (error) {
    if (!(error instanceof MqError) || (error.kind !== 'badRecord' && error.kind !== 'messageIllegal'))
      throw error
    const { queueId, queueOffset, topic } = record
    log.error(
      { topic, queueId, queueOffset, error: error.message },
      'cannot pass on a message of a topic; skipping it',
    )
  }
}
