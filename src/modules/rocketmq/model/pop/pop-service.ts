import { DeadlineBuckets } from '../../../../base/deadline-buckets.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import type { HeapBudget, HeapEstimators } from '../../../../base/heap-budget.ts'
import type { Clock, Logger, Random, Timer } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { StepRunner } from '../../../../base/steps.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { TopicPolicies } from '../../../../broker/retention/topic-policies.ts'
import type { Role } from '../../../../broker/role.ts'
import type { MessageCopier } from '../../../../broker/send/message-copier.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { Metadata } from '../../../../broker/tables/metadata/metadata.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { GroupClaims } from '../../../../broker/topics/clients/group-claims.ts'
import type { ConsumerOffsets, GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { OffsetQueries } from '../../../../broker/topics/offsets/offset-queries.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import type { BrokerCounters } from '../../../../broker/topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import type { QueueViews } from '../../../../broker/topics/view/queue-views.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { SystemGroup } from '../../../../protocol/model/names.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { FilterBudget } from '../filter/filter-budget.ts'
import type { FilterSelection } from '../filter/filter-selection.ts'
import type { MessageRetry } from '../retry/message-retry.ts'
import type { PopCheckPoint } from './check-points/check-point.ts'
import { DurableTrims } from './check-points/durable-trims.ts'
import { RocketmqCheckPoints } from './check-points/foreign-check-points.ts'
import { DUE_TICK_MS, InFlight } from './check-points/in-flight.ts'
import { PopRecovery } from './check-points/pop-recovery.ts'
import { Redelivery } from './check-points/redelivery.ts'
import { ReviveLog } from './check-points/revive-log.ts'
import { UnloggedPops } from './check-points/unlogged-pops.ts'
import { MessagePopper } from './message-popper.ts'
import { PendingRetries } from './pending-retries.ts'
import { PopAcks } from './pop-acks.ts'
import { withoutAlias } from './pop-alias.ts'
import { PopDeadLetters } from './pop-dead-letters.ts'
import { type GroupQueue, PopOrder } from './pop-order.ts'
import type { PopResult, ValidatedPop } from './pop-request.ts'
import { UnreadQueues } from './unread-queues.ts'

/** Timer ticks between two trims of the revive log; ten ticks are one second. */
const TRIM_TICKS = 10

/** Approximate limit on the revive log records that a restart reads. Older check points are rewritten at the end. */
const REVIVE_RECORDS_MAX = 65_536

/** Maximum number of old check points that one trim rewrites at the end of the revive log. */
const REWRITES_PER_TRIM = 64

interface PopServiceParts {
  readonly memory: HeapBudget
  readonly settings: BrokerSettings
  readonly role: Role
  readonly clock: Clock
  readonly scope: Scope
  readonly random: Random
  readonly log: Logger
  readonly arrivals: Arrivals
  readonly store: MessageStore
  readonly storeHost: Buffer
  readonly views: QueueViews
  readonly stats: BrokerStats
  readonly topics: TopicTable
  readonly policies: TopicPolicies
  readonly retryOwners: RetryOwners
  readonly groups: SubscriptionGroupTable
  readonly claims: GroupClaims
  readonly offsets: ConsumerOffsets
  readonly metadata: Metadata
  readonly filters: FilterSelection
  readonly filterBudget: FilterBudget
  readonly queries: OffsetQueries
  readonly copier: MessageCopier
  readonly retry: MessageRetry
  readonly counters: BrokerCounters
  /** Runs a callback once in this turn, before anything is sent (`Turn.addWork`). */
  readonly addWork: (callback: () => void) => void
}

/**
 * Consumption by pop: the broker chooses the messages for each client and stores which client holds
 * them until when. Clients acknowledge single messages. Messages that are not acknowledged in time
 * are delivered again (docs/messaging/README.md#pop). This class runs the timer and writes the revive log; the rules
 * are in the classes it uses.
 */
export class PopService implements BrokerFeature {
  readonly estimates: HeapEstimators = { deliveries: () => this.#inFlight.memoryBytes }
  /** The in-flight messages of ordered pops. Stored as a table of the broker's metadata. */
  readonly order = new PopOrder()
  readonly tables = [this.order]
  readonly popper: MessagePopper
  readonly acks: PopAcks
  readonly deadLetters: PopDeadLetters
  readonly retries: PendingRetries
  readonly #parts: PopServiceParts
  readonly #freeListeners: ((queue: GroupQueue) => void)[] = []
  readonly #inFlight = new InFlight()
  readonly #reviveLog: ReviveLog
  readonly #unlogged: UnloggedPops
  readonly #redelivery: Redelivery
  readonly #rocketmqCheckPoints: RocketmqCheckPoints
  /** Times at which queues blocked by an ordered pop can be popped again, by queue name. */
  readonly #unblockTimes = new DeadlineBuckets<string>(DUE_TICK_MS)
  readonly #orderedQueues = new Map<string, GroupQueue>()
  readonly #beingRewritten = new Set<PopCheckPoint>()
  readonly #trims = new DurableTrims()
  #tick = 0
  readonly #cleanupRunner: StepRunner
  #timer: Timer | undefined

  constructor(parts: PopServiceParts) {
    this.#parts = parts
    this.#cleanupRunner = parts.scope.runner()
    const { addWork, settings, store, storeHost } = parts
    const { brokerClusterName, brokerName } = settings
    this.#reviveLog = new ReviveLog({ store, storeHost, brokerName, brokerClusterName, addWork })
    const shared = { inFlight: this.#inFlight, order: this.order, reviveLog: this.#reviveLog }
    const unlogged = new UnloggedPops({ ...parts, ...shared })
    this.#unlogged = unlogged
    this.#inFlight.onBelowGuaranteed = ({ offsets: { group, topic }, queueId }) => {
      if (parts.memory.isScarce) addWork(() => this.#notifyUnblocked({ group, topic, queueId }))
    }
    this.popper = new MessagePopper({ ...parts, ...shared, unread: new UnreadQueues(parts) })
    this.acks = new PopAcks({
      ...parts,
      ...shared,
      unlogged,
      onFree: (queue) => this.#notifyUnblocked(queue),
      onChanged: (queue) => this.#onDeadlinesChanged(queue),
    })
    this.deadLetters = new PopDeadLetters({ ...parts, acks: this.acks })
    this.retries = new PendingRetries({
      ...parts,
      ...shared,
      onFree: (queue) => this.#notifyUnblocked(queue),
    })
    this.#rocketmqCheckPoints = new RocketmqCheckPoints({
      ...parts,
      ...shared,
      onImported: () => this.#scheduleTick(),
    })
    this.#redelivery = new Redelivery({
      ...parts,
      ...shared,
      unlogged,
      onPostponed: () => this.#scheduleTick(),
    })
  }

  /** Registers a callback for when a group may pop from a queue again. */
  onFree(callback: (queue: GroupQueue) => void): void {
    this.#freeListeners.push(callback)
  }

  /** Restores the messages in flight, and starts redelivery. Requires an open store and metadata. */
  start(): void {
    const { offsets } = this.#parts
    const from = offsets.find(SystemGroup.REVIVE, this.#reviveLog.topic)?.get(0)
    new PopRecovery({ ...this.#parts, inFlight: this.#inFlight, reviveLog: this.#reviveLog }).run(
      from === undefined ? 0 : from + 1,
    )
    this.#rocketmqCheckPoints.start()
    this.order.limitTo(this.#parts.clock.nowMs())
    for (const [key, queues] of this.order.table) {
      const at = key.indexOf('@')
      for (const queueId of queues.keys())
        this.#watchOrderedQueue({ topic: key.slice(0, at), group: key.slice(at + 1), queueId })
    }
    this.#scheduleTick()
  }

  /** Called when the wall clock has jumped. Preserves the remaining invisible times. */
  clockSet(byMs: number): void {
    this.#inFlight.clockSet(byMs)
    this.order.clockSet(byMs)
    this.#unblockTimes.clockSet(byMs)
  }

  stop(): Promise<void> | undefined {
    const commit = (): void => {
      this.#unlogged.moveOffsets()
      this.#trim()
    }
    commit()
    return this.#trims.isWaiting ? this.#parts.metadata.syncMessages().then(commit) : undefined
  }

  /**
   * Takes messages for a pop.
   * @param done called in this turn or later with whether the pop was recorded; deliver the messages only after true
   * @param begun the unfinished result that this method returned in an earlier turn
   * @returns the result; if it is empty or unfinished, `done` is not called
   * @throws MqError badRecord if no messages were found before; or the disk's error. No messages are held then
   */
  pop(pop: ValidatedPop, done: (result: PopResult, isStored: boolean) => void, begun?: PopResult): PopResult {
    const result = begun ?? this.popper.resultFor(pop)
    try {
      this.popper.take(pop, result)
    } catch (error) {
      for (const point of result.checkPoints) this.#inFlight.refused(point)
      throw error
    }
    if (result.count === 0 || result.isUnfinished) return result
    const { addWork, metadata } = this.#parts
    const onStored = (isStored: boolean): void => done(result, isStored)
    if (pop.request.isOrdered)
      for (const { queueId, topic } of result.queues)
        this.#onDeadlinesChanged(withoutAlias({ group: pop.request.group, topic, queueId }))
    if (pop.request.isOrdered || this.#unlogged.take(result.checkPoints))
      addWork(() => metadata.whenFlushed(onStored, true))
    else this.#record(result.checkPoints, onStored)
    this.#scheduleTick()
    return result
  }

  /**
   * Reads the messages that a pop would take, without taking them.
   * @throws as `MessagePopper.check`, and errors of the disk
   */
  async peek(asked: GroupQueue & { readonly countMax: number }, permit?: ReadPermit): Promise<PopResult> {
    const { clock, store } = this.#parts
    const request = { ...asked, isOrdered: false, attemptId: undefined }
    const query = { topic: this.popper.check(request), request }
    const slices = new WorkSlices(clock)
    let result = this.popper.startQuery(query)
    for (;;) {
      const refusal = permit?.consumeRefusal(request)
      if (refusal) throw refusal
      this.popper.peek(request, result, permit)
      if (result.isLoading) {
        await store.reader.load()
        result = this.popper.startQuery(query)
      } else if (result.isUnfinished) await slices.pause()
      else return result
    }
  }

  #record(points: readonly PopCheckPoint[], done: (isStored: boolean) => void): void {
    let waiting = points.length
    let isStored = true
    const one = (point: PopCheckPoint, reviveOffset: number | undefined): void => {
      if (reviveOffset === undefined) this.#inFlight.refused(point)
      else {
        this.#unlogged.holdIfRepeated(point)
        this.#inFlight.recorded(point, reviveOffset)
      }
      isStored &&= reviveOffset !== undefined
      waiting--
      if (waiting > 0) return
      // Also wait until the group's offset is flushed, because a restart ignores check points at or above that offset.
      if (isStored) this.#parts.metadata.whenFlushed(done, true)
      else {
        // The client gets no messages, so redeliver those of the stored check points at once.
        for (const each of points) this.#inFlight.postpone(each, this.#parts.clock.nowMs())
        done(false)
      }
    }
    for (const point of points) {
      this.#parts.stats.checkPointed(point.queue.offsets)
      try {
        this.#reviveLog.putPoint(point, (isTaken, offset) => one(point, isTaken ? offset : undefined))
      } catch (error) {
        if (!(error instanceof MqError)) throw error
        one(point, undefined)
      }
    }
  }

  #notifyUnblocked(queue: GroupQueue): void {
    for (const callback of this.#freeListeners) callback(queue)
  }

  #onDeadlinesChanged(queue?: GroupQueue): void {
    if (queue) this.#watchOrderedQueue(queue)
    this.#scheduleTick()
  }

  #watchOrderedQueue(queue: GroupQueue): void {
    const name = `${queue.topic}@${queue.group}@${queue.queueId}`
    const freeMs = this.order.freeMs(queue)
    if (freeMs === undefined) {
      this.#unblockTimes.delete(name)
      this.#orderedQueues.delete(name)
      return
    }
    const { group, queueId, topic } = queue
    this.#orderedQueues.set(name, { group, topic, queueId })
    this.#unblockTimes.add(name, freeMs)
  }

  #scheduleTick(): void {
    const isIdle = this.#inFlight.isEmpty && this.#unlogged.isEmpty && this.#unblockTimes.count === 0
    if (this.#timer || (isIdle && !this.#trims.isWaiting)) return
    this.#timer = this.#parts.scope.after(DUE_TICK_MS, this.#onTick)
  }

  readonly #onTick = (): void => {
    this.#timer = undefined
    this.#tick++
    const nowMs = this.#parts.clock.nowMs()
    this.#unlogged.tick()
    this.#redelivery.deliver(this.#inFlight.dueCheckPoints(nowMs))
    for (const name of this.#unblockTimes.takeDueItems(nowMs)) {
      const queue = this.#orderedQueues.get(name)
      this.#orderedQueues.delete(name)
      if (queue) this.#notifyUnblocked(queue)
    }
    if (this.#tick % TRIM_TICKS === 0 || this.#inFlight.isEmpty) this.#trim()
    this.#scheduleTick()
  }

  /** Commits the offset from which the revive log is needed, and rewrites old check points at its end. */
  #trim(): void {
    const { clock, offsets, store } = this.#parts
    const queue = this.#reviveLog.existing
    if (!queue) return
    this.#inFlight.forgetDeleted()
    const { copyRule, confirmedEnd, log } = store
    const reviveEnd = queue.maxOffset
    // Use the log's end if a revive record is still unconfirmed: it settles messages, but is not in its queue yet.
    const lastRecordAt = queue.nextOffset > reviveEnd ? log.end - 1 : queue.lastRecordAt
    const neededFrom = this.#inFlight.oldest?.reviveOffset ?? reviveEnd
    // Never trim ahead of the slaves if reads wait for them: such a master accepts no more records meanwhile.
    const durableEnd = copyRule?.holdsReads ? 0 : Math.min(log.durableEnd, confirmedEnd)
    // Get the log offset that all slaves have, including disconnected ones. A Raft group needs no such wait.
    const copiedEnd = copyRule?.isRevocable ? undefined : copyRule?.sortableEnd?.(false)
    const present = { lastRecordAt, neededFrom, reviveEnd, monoMs: clock.monoMs() }
    const due = this.#trims.next(present, durableEnd, copiedEnd ?? log.end)
    const needed = due?.neededFrom ?? -1
    this.#inFlight.trimmed(needed, reviveEnd, due?.reviveEnd ?? -1)
    // Commit the last unneeded record, because RocketMQ's revive service continues after its group's offset.
    if (needed > 0) offsets.of(SystemGroup.REVIVE, this.#reviveLog.topic).commit(0, needed - 1)
    if (this.#parts.scope.isClosed) return
    for (const point of this.#inFlight.olderThan(queue.maxOffset - REVIVE_RECORDS_MAX, REWRITES_PER_TRIM)) {
      if (!this.#beingRewritten.has(point)) this.#rewriteCheckPoint(point)
    }
  }

  #rewriteCheckPoint(point: PopCheckPoint): void {
    try {
      this.#reviveLog.putPoint(point, (isStored, reviveOffset) => {
        this.#beingRewritten.delete(point)
        if (isStored) this.#inFlight.moved(point, reviveOffset)
      })
      this.#beingRewritten.add(point)
    } catch (error) {
      this.#parts.log.warn({ error: messageOf(error) }, 'moving a check point failed; retrying')
    }
  }

  /** Whether a group has popped from a topic since the broker's start, or has made an ordered pop within a day. */
  hasPopped(group: string, topic: string): boolean {
    return (
      this.#parts.offsets.find(group, topic)?.activity.wasPopped || this.order.table.has(`${topic}@${group}`)
    )
  }

  /** Number of messages of a queue that clients of a group hold. */
  heldCount(offsets: GroupTopicState, queueId: number): number {
    return this.#inFlight.heldCount(offsets, queueId)
  }

  /** Returns when the oldest message that a group's clients hold in a queue was popped. */
  heldSinceMs(offsets: GroupTopicState, queueId: number): number | undefined {
    return this.#inFlight.heldSinceMs(offsets, queueId)
  }

  /** Reports the messages of a queue that group members hold, with the wall clock time of their pop. */
  forEachHeld(
    offsets: GroupTopicState,
    queueId: number,
    add: (connectionId: number, count: number, sinceMs: number) => void,
  ): void {
    const queue = this.#inFlight.find(offsets, queueId)
    if (!queue) return
    for (const point of queue.holders.values())
      add(point.connectionId, 1, point.popTimeMs + point.clockSetByMs)
    const ordered = this.order.heldCount(queue, this.#parts.clock.nowMs())
    if (ordered > 0) add(queue.orderedConnectionId, ordered, this.order.takenMs(queue) ?? 0)
  }

  /** Returns when a popped message is delivered again. Undefined unless a client holds it. */
  heldUntilMs(
    offsets: GroupTopicState | undefined,
    queueId: number,
    queueOffset: number,
  ): number | undefined {
    return this.#inFlight.openCheckPointOf(offsets, queueId, queueOffset)?.dueMs
  }

  /** Frees the state of deleted groups and topics, and of ordered queues that are no longer popped. */
  forgetDeleted(): void {
    const { clock, groups, log, topics } = this.#parts
    this.#inFlight.forgetDeleted()
    const isThere = ({ group, queueId, topic }: GroupQueue): boolean =>
      groups.get(group) !== undefined && queueId < (topics.get(topic)?.readQueueNums ?? 0)
    this.#cleanupRunner.begin(this.order.clean(isThere, clock.nowMs()), (error) =>
      log.warn({ error: messageOf(error) }, 'could not free the order of deleted queues'),
    )
  }
}
