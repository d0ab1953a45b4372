import { MqError, messageOf } from '../../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../../base/host.ts'
import { PacedWork } from '../../../../../base/paced-work.ts'
import type { Scope } from '../../../../../base/scope.ts'
import type { BrokerSettings } from '../../../../../broker/broker-settings.ts'
import type { TopicPolicies } from '../../../../../broker/retention/topic-policies.ts'
import type { MessageCopier } from '../../../../../broker/send/message-copier.ts'
import type { SubscriptionGroupTable } from '../../../../../broker/tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../../../../broker/tables/metadata/topic-table.ts'
import type {
  ConsumerOffsets,
  GroupTopicState,
} from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import type { RetryOwners } from '../../../../../broker/topics/retries/retry-owners.ts'
import type { BrokerCounters } from '../../../../../broker/topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../../../../broker/topics/stats/broker-stats.ts'
import type { QueueViews } from '../../../../../broker/topics/view/queue-views.ts'
import type { RecordScan } from '../../../../../protocol/message/record-scan.ts'
import { dlqTopicOf, isRetryTopic, poppedTopicOf } from '../../../../../protocol/model/names.ts'
import { ownerIn } from '../../../../../protocol/model/retry-owner.ts'
import { ONE_QUEUE } from '../../../../../protocol/model/topic-config.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../../store/message-store.ts'
import { FoundRecords } from '../../../../../store/read/found-records.ts'
import type { MessageReader } from '../../../../../store/read/message-reader.ts'
import type { PopCheckPoint } from './check-point.ts'
import type { InFlight } from './in-flight.ts'
import { redeliveryCopyOf } from './redelivery-copy.ts'
import { retryLimitOf } from './retry-limit.ts'
import type { ReviveLog } from './revive-log.ts'
import type { UnloggedPops } from './unlogged-pops.ts'

/** Maximum number of redelivery copies being written at once. */
const COPYING_MAX = 1024

/** Delay before a retry after a failed write. */
const RETRY_INTERVAL_MS = 1000

interface RedeliveryParts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly views: QueueViews
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly topics: TopicTable
  readonly policies: TopicPolicies
  readonly retryOwners: RetryOwners
  readonly groups: SubscriptionGroupTable
  readonly copier: MessageCopier
  readonly offsets: ConsumerOffsets
  readonly stats: BrokerStats
  readonly counters: BrokerCounters
  readonly inFlight: InFlight
  readonly reviveLog: ReviveLog
  readonly unlogged: UnloggedPops
  /** Called when a check point was postponed. */
  readonly onPostponed: () => void
}

/**
 * Redelivers messages that were not acknowledged in time. Copies each message to the group's retry
 * topic or dead letters, and records that in the revive log in the same turn.
 */
export class Redelivery {
  readonly #parts: RedeliveryParts
  readonly #reader: MessageReader
  readonly #found = new FoundRecords()
  readonly #dueCheckPoints = new Set<PopCheckPoint>()
  /** Check points that wait for object storage, without blocking the others. The first one is being loaded. */
  readonly #awaitingRemote = new Set<PopCheckPoint>()
  readonly #work: PacedWork
  #isPaused = false
  #copyingCount = 0
  #isLoading = false

  constructor(parts: RedeliveryParts) {
    this.#parts = parts
    this.#work = new PacedWork(parts.clock)
    this.#reader = parts.store.makeReader(1)
  }

  /** Redelivers the open messages of these check points. */
  deliver(points: readonly PopCheckPoint[]): void {
    for (const point of points) this.#dueCheckPoints.add(point)
    this.#run()
  }

  #run(): void {
    if (this.#parts.scope.isClosed || this.#isPaused || this.#copyingCount >= COPYING_MAX) return
    for (const point of this.#dueCheckPoints) {
      if (this.#isLoading || !this.#deliver(point)) break
      this.#dueCheckPoints.delete(point)
    }
    if (!this.#work.isSliceUsedUp || this.#dueCheckPoints.size === 0) return
    this.#isPaused = true
    this.#work.run(() => {
      this.#isPaused = false
      this.#run()
    })
  }

  /** @returns false if redelivery must wait for the disk, for copies being written, or for the next turn */
  #deliver(point: PopCheckPoint): boolean {
    // Wait while a new invisible time is stored: its check point would settle the message even if the copy fails.
    if (point.changeCount > 0) {
      this.#rescheduleAfter(point, 0)
      return true
    }
    for (const offset of point.openOffsets) {
      if (this.#copyingCount >= COPYING_MAX || this.#work.isSliceUsedUp) return false
      this.#work.count()
      try {
        if (!this.#deliverOne(point, offset)) return this.#awaitingRemote.has(point)
      } catch (error) {
        this.#postpone(point, error)
        return true
      }
    }
    return true
  }

  /** @returns false if the message must be loaded first */
  #deliverOne(point: PopCheckPoint, offset: number): boolean {
    const { policies, store, views } = this.#parts
    const view = views.at(point, 'log', 'stable')
    if (view && !view.isReady) {
      this.#load(point, view.whenReady())
      return false
    }
    if (!view || point.queue.offsets.isDeleted) {
      this.#skip(point, offset, 'it no longer exists')
      return true
    }
    const { queue } = view
    const request = { queueOffset: offset, countMax: 1, bytesMax: 1, filter: undefined }
    const status = view.read(request, this.#reader, Math.min(offset + 1, queue.maxOffset))
    if (status === 'loading') {
      this.#loadRecord(point, view.isRemote(offset))
      return false
    }
    const record = status === 'FOUND' ? this.#read(queue, offset) : undefined
    if (record === 'damaged' && !store.isRecordLost(queue, offset)) {
      this.#load(point, store.repair(queue, offset))
      return false
    }
    if (record === 'damaged') this.#skip(point, offset, 'its record is damaged')
    // Compaction has replaced the message with a later one of the same key.
    else if (status === 'NO_MATCHED_MESSAGE' && policies.of(point.topic).isCompacted)
      this.#settle(point, offset)
    else if (!record) this.#skip(point, offset, 'it no longer exists')
    // The offsets of a lost check point are guessed, so they can include records that consumers never get.
    else if (view.isSkipped(record))
      this.#skip(point, offset, 'it is a marker or a record of an aborted transaction')
    else return this.#copyIfOwnedByGroup(point, record)
    return true
  }

  /**
   * Copies a message for redelivery, unless it is another group's retry in a shared retry topic.
   * @returns false if the retry's owner must be looked up first
   */
  #copyIfOwnedByGroup(point: PopCheckPoint, record: RecordScan): boolean {
    const { retryOwners } = this.#parts
    const owners = ownerIn(point.topic, point.group) ? retryOwners.knownOwnersOf(record) : [point]
    if (!owners) this.#load(point, retryOwners.trace([record.physicalOffset]))
    else if (owners.some(({ group }) => group === point.group)) this.#copy(point, record)
    else this.#skip(point, record.queueOffset, 'it is a retry of another group')
    return owners !== undefined
  }

  /** Returns the group's state for the original topic of the message. */
  #offsetsOf({ group, queue, topic }: PopCheckPoint): GroupTopicState {
    return this.#parts.offsets.find(group, poppedTopicOf(group, topic)) ?? queue.offsets
  }

  /** @throws MqError notWritable, busy */
  #copy(point: PopCheckPoint, record: RecordScan): void {
    const { copier, groups, inFlight, retryOwners, reviveLog, settings, stats, topics } = this.#parts
    const offset = record.queueOffset
    const { host: ip, port } = settings.storeHost
    const isDead = record.reconsumeTimes >= retryLimitOf(groups.get(point.group))
    const cause = isDead ? 'unacknowledged' : undefined
    const changes = redeliveryCopyOf(record, point, { cause, retryOwners, storeHost: { ip, port } })
    const name = isDead ? dlqTopicOf(point.group) : this.#retryTopicOf(point)
    const topic = topics.ensure(name, ONE_QUEUE).queues
    let isRecordRefused = false
    const delivery = new CopyWaiter(() => {
      this.#copyingCount--
      if (!delivery.isStored) {
        // The copy failed, so cancel the pending record that settles the message; storing it would lose the message.
        reviveLog.withdraw(point, offset)
        this.#reopen(point, offset)
      } else if (isRecordRefused) recordLater()
      this.#run()
    })
    try {
      copier.copy(record, { ...changes, topic }, delivery, 0)
    } catch (error) {
      if (!(error instanceof MqError) || error.kind !== 'messageIllegal') throw error
      this.#skip(point, offset, error.message)
      return
    }
    if (isDead) stats.deadLettered(this.#offsetsOf(point))
    this.#parts.unlogged.copied(point)
    this.#copyingCount++
    point.settle(offset)
    const onRecorded = (isStored: boolean): void => {
      if (isStored) inFlight.settled(point, offset)
      else if (delivery.isStored) recordLater()
      // The copy's outcome is still unknown, so its callback decides whether to retry the settle record.
      else isRecordRefused = true
    }
    // Retries the settle record if the copy is stored, but the revive log has not recorded that.
    const recordLater = (): void => this.#recordLater(() => reviveLog.settle(point, offset, onRecorded))
    reviveLog.settle(point, offset, onRecorded)
  }

  /** Returns the topic for a retry. A group that pops directly from a retry topic gets its retries there. */
  #retryTopicOf({ group, topic }: PopCheckPoint): string {
    const { offsets, retryOwners, settings } = this.#parts
    if (settings.pop.enableRetryTopicV2 && isRetryTopic(topic)) return topic
    const origin = poppedTopicOf(group, topic)
    const isDirect = isRetryTopic(origin) || (origin !== topic && !offsets.find(group, origin))
    return isDirect ? topic : retryOwners.topicForNewRetry(group, origin)
  }

  #read(queue: ConsumeQueue, offset: number): RecordScan | 'damaged' {
    this.#found.copy(this.#reader.slices, queue, offset)
    return this.#found.next() === 'message' ? this.#found.record : 'damaged'
  }

  /** Skips a message that cannot be redelivered, so that it does not block the others. */
  #skip(point: PopCheckPoint, offset: number, reason: string): void {
    const { counters, log } = this.#parts
    const { group, queueId, topic } = point
    counters.skipped++
    log.warn({ group, topic, queueId, offset, reason }, 'skipped a popped message that cannot be redelivered')
    this.#settle(point, offset)
  }

  #settle(point: PopCheckPoint, offset: number): void {
    const { inFlight, reviveLog, unlogged } = this.#parts
    point.settle(offset)
    if (unlogged.settle(point, offset)) return
    reviveLog.settle(point, offset, (isStored) => {
      if (isStored) inFlight.settled(point, offset)
      else this.#reopen(point, offset)
    })
  }

  #reopen(point: PopCheckPoint, offset: number): void {
    point.reopen(offset)
    this.#rescheduleAfter(point, RETRY_INTERVAL_MS)
  }

  #rescheduleAfter(point: PopCheckPoint, delayMs: number): void {
    const { clock, inFlight, onPostponed } = this.#parts
    inFlight.postpone(point, clock.nowMs() + delayMs)
    onPostponed()
  }

  #recordLater(record: () => void): void {
    this.#parts.scope.after(RETRY_INTERVAL_MS, record)
  }

  #postpone(point: PopCheckPoint, error: unknown): void {
    const { group, topic, queueId } = point
    this.#parts.log.warn(
      { group, topic, queueId, error: messageOf(error) },
      'redelivering popped messages failed; retrying',
    )
    this.#rescheduleAfter(point, RETRY_INTERVAL_MS)
  }

  #loadRecord(point: PopCheckPoint, isRemote: boolean): void {
    if (!isRemote) this.#load(point, this.#reader.load())
    else if (this.#awaitingRemote.size > 0) this.#awaitingRemote.add(point)
    else void this.#loadRemote(point)
  }

  async #loadRemote(point: PopCheckPoint): Promise<void> {
    const { scope } = this.#parts
    this.#awaitingRemote.add(point)
    try {
      await this.#reader.load()
    } catch (error) {
      await scope.sleep(RETRY_INTERVAL_MS)
      this.#awaitingRemote.delete(point)
      if (!scope.isClosed) this.#postpone(point, error)
    }
    const points = [...this.#awaitingRemote]
    this.#awaitingRemote.clear()
    this.deliver(points)
  }

  #load(point: PopCheckPoint, loading: Promise<void>): void {
    this.#isLoading = true
    loading.then(
      () => {
        this.#isLoading = false
        this.#run()
      },
      (error) => {
        this.#isLoading = false
        this.#dueCheckPoints.delete(point)
        this.#postpone(point, error)
        this.#run()
      },
    )
  }
}

/** Receives the result of storing a redelivery copy. */
class CopyWaiter implements AppendWaiter {
  isStored = false
  readonly #done: () => void

  constructor(done: () => void) {
    this.#done = done
  }

  appended(outcome: AppendOutcome): void {
    this.isStored = outcome !== 'notWritable'
    this.#done()
  }
}
