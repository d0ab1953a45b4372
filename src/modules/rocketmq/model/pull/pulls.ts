import { DeadlineTimer } from '../../../../base/deadline-timer.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import type { HeapBudget, HeapEstimators } from '../../../../base/heap-budget.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import { PacedWork } from '../../../../base/paced-work.ts'
import { retainedBytesOf, retainWhileWaiting, type WaitingPeer } from '../../../../base/peer.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { Role } from '../../../../broker/role.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { ColdReads } from '../../../../broker/tables/quotas/cold-reads.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import { type CopyFilter, copyFilterOf } from '../../../../broker/topics/retries/copy-filter.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import type { BrokerCounters } from '../../../../broker/topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import { readFailure } from '../../../../broker/topics/view/read-failure.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { decodeMessages, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { FilterBudget } from '../filter/filter-budget.ts'
import type { MessageRetry } from '../retry/message-retry.ts'
import { DeferredPulls } from './deferred-pulls.ts'
import { postponeDeniedRetry } from './denied-retry.ts'
import type { MessagePuller, PullRequest, PullStatus, ValidatedPull } from './message-puller.ts'
import { type HeldPull, PullHold } from './pull-hold.ts'

/** Maximum time that a pull may wait for a message. */
const WAIT_MS_MAX = 60_000

/** How long a pull waits at a slave that does not have its offset, before the client is sent to the master. */
const NOT_COPIED_WAIT_MS = 1000

/**
 * How long a pull waits for the heartbeat with its subscription. The Java client sends its first
 * pulls some milliseconds before that, and pauses for one to three seconds if they are refused.
 */
const HEARTBEAT_WAIT_MS = 500

/** Delay for a pull consumer that has read too many old (cold) messages (ColdDataPullRequestHoldService). */
const COLD_WAIT_MS = 3000

/** If more pulls than this wake together, they are spread over several turns. */
const WOKEN_AT_ONCE = 32

/** The messages found by a pull, and the limits of the queue. Valid until `PullWaiter.pulled` returns. */
export interface PullResult {
  /** Number of messages. */
  readonly count: number
  /** Offset of the next pull. */
  readonly nextBeginOffset: number
  readonly minOffset: number
  readonly maxOffset: number
  /** The messages as consecutive records, in RocketMQ's commit log format. */
  readonly slices: {
    readonly bytes: number
    /** Copies the records to `target`, and returns the position after them. */
    copyTo(target: Buffer, at: number): number
  }
}

/**
 * Receives the result of one pull and writes it in the protocol of its gateway. Exactly one of the
 * two methods is called, once. They must not throw.
 */
export interface PullWaiter {
  readonly peer: WaitingPeer
  /** The client's read permissions and quota. Undefined if the broker has neither users nor quotas. */
  readonly permit: ReadPermit | undefined
  pulled(pull: ValidatedPull, status: PullStatus, result: PullResult): void
  /** @param error busy if the client should try again, badRecord if messages could not be read */
  failed(error: MqError): void
}

interface PendingPull {
  readonly waiter: PullWaiter
  readonly pull: ValidatedPull
  /** Set once this pull has rescheduled a retry that its client may not see. A pull does that at most once. */
  readonly hasPostponed?: true
}

interface PullsParts {
  readonly settings: BrokerSettings
  readonly role: Role
  readonly clock: Clock
  readonly log: Logger
  readonly store: MessageStore
  readonly arrivals: Arrivals
  readonly counters: BrokerCounters
  readonly stats: BrokerStats
  readonly puller: MessagePuller
  readonly retry: MessageRetry
  readonly retryOwners: RetryOwners
  readonly clients: ClientRegistry
  readonly coldReads: ColdReads
  readonly filterBudget: FilterBudget
  readonly memory: HeapBudget
  /** Runs a callback once in this turn, before anything is sent (`Turn.addWork`). */
  readonly addWork: (callback: () => void) => void
  /** Whether this slave is connected to its master. */
  readonly isMasterUp: () => boolean
}

/** Handles the pulls of all gateways: reads messages, waits for new ones if the client allows it, and delivers them. */
export class Pulls implements BrokerFeature {
  readonly estimates: HeapEstimators = { consumers: () => this.#hold.bytes }
  readonly #parts: PullsParts
  readonly #hold: PullHold<PendingPull>
  readonly #timer: DeadlineTimer
  /** Pulls that arrived before the heartbeat with their subscription. */
  readonly #awaitingHeartbeat: DeferredPulls
  /** Pulls of old (cold) messages that exceed their group's limit. */
  readonly #throttledColdPulls: DeferredPulls
  readonly #wakeUpWork: PacedWork
  #isReleasing = false
  #isStopped = false

  constructor(parts: PullsParts) {
    this.#parts = parts
    this.#hold = new PullHold(2 * parts.memory.cacheBytesMax)
    this.#timer = new DeadlineTimer(parts.clock, this.#expire)
    this.#awaitingHeartbeat = new DeferredPulls(parts.clock, HEARTBEAT_WAIT_MS)
    this.#throttledColdPulls = new DeferredPulls(parts.clock, COLD_WAIT_MS)
    this.#wakeUpWork = new PacedWork(parts.clock)
    parts.arrivals.listen((queue) => this.#wake(this.#hold.arrived(queue), true))
  }

  /**
   * Pulls messages.
   * @param waitMs how long to wait for a message; 0: returns a result at once
   * @throws MqError as `MessagePuller.begin`; busy if the broker is shutting down
   */
  pull(request: PullRequest, waitMs: number, waiter: PullWaiter): void {
    if (this.#isStopped) throw shuttingDown()
    try {
      this.#begin(request, waitMs, waiter)
    } catch (error) {
      if (waitMs <= 0 || !isSubscriptionError(error) || !this.#awaitsHeartbeat(request, waitMs, waiter))
        throw error
    }
  }

  /** Called when a heartbeat has brought subscriptions. Pulls may be waiting for them. */
  subscribed(): void {
    if (this.#awaitingHeartbeat.isEmpty || this.#isReleasing) return
    this.#isReleasing = true
    this.#parts.addWork(() => {
      this.#isReleasing = false
      this.#awaitingHeartbeat.release(({ request }) => !this.#parts.puller.lacksHeartbeat(request))
    })
  }

  #awaitsHeartbeat(request: PullRequest, waitMs: number, waiter: PullWaiter): boolean {
    const restMs = Math.max(waitMs - HEARTBEAT_WAIT_MS, 0)
    return this.#defer(this.#awaitingHeartbeat, request, waiter, (later) =>
      this.#begin(later, restMs, waiter),
    )
  }

  /** @returns false if too many pulls are deferred */
  #defer(
    pulls: DeferredPulls,
    request: PullRequest,
    waiter: PullWaiter,
    run: (later: PullRequest) => void,
  ): boolean {
    const resume = (): void => {
      try {
        // Drop the pull's commit, because the client may have committed a later offset meanwhile.
        run({ ...request, commitOffset: -1 })
      } catch (error) {
        waiter.failed(asMqError(error))
      }
    }
    return pulls.add({ request, resume, refuse: () => waiter.failed(shuttingDown()) })
  }

  #exceedsColdLimit({ queue, queueOffset, request }: ValidatedPull): boolean {
    const { coldReads, store } = this.#parts
    if (!coldReads.isExhausted(request.group)) return false
    const entry = queue.roughEntry(queueOffset)
    return entry !== undefined && coldReads.isCold(store.log.end - entry.physicalOffset)
  }

  /**
   * Throttles a cold read. Push consumers are refused, and pause by themselves. Others would pull again at once, so
   * they wait here and get one message.
   * @throws MqError busy
   */
  #throttleColdRead(request: PullRequest, waiter: PullWaiter): void {
    const { clients, puller } = this.#parts
    const isPush = clients.consumerGroup(request.group)?.consumeType === 'CONSUME_PASSIVELY'
    const pullOne = (later: PullRequest): void =>
      this.#attempt({ waiter, pull: puller.begin({ ...later, countMax: 1 }) }, undefined)
    if (!isPush && this.#defer(this.#throttledColdPulls, request, waiter, pullOne)) return
    throw new MqError(
      'busy',
      `group ${request.group} has reached its limit for reading cold data (coldDataFlowControlEnable): pull again in a few seconds`,
    )
  }

  #begin(request: PullRequest, waitMs: number, waiter: PullWaiter): void {
    const { clock, puller, settings } = this.#parts
    const pull = puller.begin(request)
    if (settings.cold.coldDataFlowControlEnable && this.#exceedsColdLimit(pull)) {
      this.#throttleColdRead(request, waiter)
      return
    }
    if (waitMs <= 0) {
      this.#attempt({ waiter, pull }, undefined)
      return
    }
    // Without long polling, pulls still wait briefly, because clients pull again as soon as they
    // get a response.
    const holdMs = settings.longPollingEnable ? Math.min(waitMs, WAIT_MS_MAX) : settings.shortPollingTimeMills
    this.#attempt({ waiter, pull }, clock.monoMs() + holdMs)
  }

  /**
   * Drops the waiting pulls of a connection that was closed or no longer needs them. Pulls that are
   * reading from the disk continue.
   */
  forget(connectionId: number): void {
    this.#hold.connectionClosed(connectionId)
    this.#awaitingHeartbeat.forget(connectionId)
    this.#throttledColdPulls.forget(connectionId)
  }

  connectionClosed(connectionId: number): void {
    this.forget(connectionId)
  }

  /** Ends the waiting pulls of a queue that will get no more messages. */
  release({ queueId, topic }: TopicQueue): void {
    const queue = this.#parts.store.queues.existing(topic, queueId)
    if (queue) this.#wake(this.#hold.arrived(queue), false)
  }

  /**
   * Rejects all waiting and all later pulls because the broker is shutting down. After an empty
   * response, clients would pull again on a connection that is about to close, and RocketMQ's 4.9
   * clients then wait 31 seconds for a response. After "busy" they retry in three seconds.
   */
  drain(): void {
    this.#isStopped = true
    this.#timer.cancel()
    this.#awaitingHeartbeat.stop()
    this.#throttledColdPulls.stop()
    for (const { waiting } of this.#hold.releaseAll()) waiting.waiter.failed(shuttingDown())
  }

  #wake(pulls: readonly HeldPull<PendingPull>[], mayWait: boolean): void {
    for (const { waiting, deadlineMs } of pulls) {
      if (pulls.length <= WOKEN_AT_ONCE) this.#attempt(waiting, mayWait ? deadlineMs : undefined)
      else this.#wakeUpWork.run(this.#resumeTask(waiting, mayWait ? deadlineMs : undefined))
    }
  }

  /** Returns a task that continues a pull in a later turn. */
  #resumeTask(waiting: PendingPull, deadlineMs: number | undefined): () => void {
    const { waiter } = waiting
    waiter.peer.onWaitStart()
    return () => {
      this.#resume(waiting, deadlineMs)
      waiter.peer.onWaitEnd()
    }
  }

  #resume(waiting: PendingPull, deadlineMs: number | undefined): void {
    try {
      // The pull must not start to wait, because nothing would complete it after the stop.
      if (this.#isStopped) waiting.waiter.failed(shuttingDown())
      else this.#attempt(waiting, deadlineMs)
    } catch (error) {
      waiting.waiter.failed(asMqError(error))
    }
  }

  /**
   * Reads messages for a pull and passes on the result, or lets the pull wait.
   * @param deadlineMs until when it may wait; undefined: it gets a result even if nothing was found
   */
  #attempt(waiting: PendingPull, deadlineMs: number | undefined): void {
    const { waiter, pull } = waiting
    if (waiter.peer.isClosed || (waiter.peer.room?.isTight && this.#waitsForRoom(waiting, deadlineMs))) return
    if ((waiter.permit || pull.topic.isSystem) && !this.#applyPermissions(waiting, waiter.permit)) return
    const { filterBudget, puller, store } = this.#parts
    const { reader } = store
    let status = puller.read(pull)
    while (status === 'NO_MATCHED_MESSAGE' && this.#keepsReading(pull, deadlineMs)) {
      filterBudget.skipped(reader.nextBeginOffset - pull.queueOffset)
      pull.queueOffset = reader.nextBeginOffset
      if (filterBudget.isSpent(pull.filter)) {
        filterBudget.run(pull.filter, this.#resumeTask(waiting, deadlineMs))
        return
      }
      status = puller.read(pull)
    }
    if (status === 'loading') {
      // Skip the messages that the filter has rejected, because their blocks may leave memory during the load.
      pull.queueOffset = reader.nextBeginOffset
      void this.#load(waiting, deadlineMs)
      return
    }
    const stop = status === 'NO_MATCHED_MESSAGE' ? pull.copies?.stop : undefined
    if (stop && !waiting.hasPostponed) void this.#postponeHiddenRetry(waiting, stop)
    else this.#holdOrRespond(waiting, status, deadlineMs)
  }

  #holdOrRespond(waiting: PendingPull, status: PullStatus, deadlineMs: number | undefined): void {
    const { waiter, pull } = waiting
    const { counters, store } = this.#parts
    if (deadlineMs !== undefined && isAtEnd(pull, status) && this.#tryHold(waiting, deadlineMs)) return
    if (deadlineMs !== undefined && status === 'NOT_COPIED' && this.#tryHoldBriefly(waiting, deadlineMs))
      return
    if (status === 'FOUND') this.#countFound(waiting)
    else counters.pullsMissed++
    waiter.pulled(pull, status, store.reader)
  }

  /** Applies the client's current permissions to the next read. Returns false if the pull is refused. */
  #applyPermissions({ pull, waiter }: PendingPull, permit: ReadPermit | undefined): boolean {
    const { filter: next, request } = pull
    const refusal = permit?.consumeRefusal(request)
    if (refusal) {
      waiter.failed(refusal)
      return false
    }
    const { group, topic } = request
    pull.copies = copyFilterOf(this.#parts.retryOwners, permit, { topic, use: 'consume', group, next })
    return true
  }

  async #postponeHiddenRetry(
    { pull, waiter }: PendingPull,
    stop: NonNullable<CopyFilter['stop']>,
  ): Promise<void> {
    waiter.peer.onWaitStart()
    try {
      await postponeDeniedRetry(this.#parts, pull.request, stop.physicalOffset)
      pull.queueOffset = stop.queueOffset + 1
      this.#resume({ waiter, pull, hasPostponed: true }, undefined)
    } catch (error) {
      waiter.failed(asMqError(error))
    } finally {
      waiter.peer.onWaitEnd()
    }
  }

  /**
   * Whether a pull keeps reading after finding no match. A pull whose filter reads each message instead responds as
   * soon as it has advanced, because a client that times out would start again from its old offset.
   */
  #keepsReading(
    { copies, filter: own, queueOffset }: ValidatedPull,
    deadlineMs: number | undefined,
  ): boolean {
    if (copies?.stop) return false
    const filter = copies ?? own
    const { clock, filterBudget, store } = this.#parts
    if (!filter?.matchesRecord) return deadlineMs !== undefined && clock.monoMs() < deadlineMs
    return store.reader.nextBeginOffset === queueOffset && filterBudget.isSpent(filter)
  }

  /** @returns whether the pull is tried again when its connection has room for the response */
  #waitsForRoom(waiting: PendingPull, deadlineMs: number | undefined): boolean {
    const { pull, waiter } = waiting
    const retry = (): void => this.#resume(waiting, deadlineMs)
    return waiter.peer.room?.defers(pull.queue.roughEntry(pull.queueOffset)?.bytes ?? 0, retry) ?? false
  }

  #countFound({ pull: { request }, waiter }: PendingPull): void {
    const { coldReads, counters, settings, store } = this.#parts
    const { reader } = store
    counters.fetched += reader.count
    counters.pullsFound++
    waiter.permit?.chargeRead(reader.count, reader.slices.bytes)
    if (settings.cold.coldDataFlowControlEnable && coldReads.isCold(reader.distanceBytes))
      coldReads.charge(request.group, reader.slices.bytes)
  }

  async #load(waiting: PendingPull, deadlineMs: number | undefined): Promise<void> {
    const { waiter, pull } = waiting
    const { clock, log, stats, store } = this.#parts
    const beganMs = clock.monoMs()
    waiter.peer.onWaitStart()
    try {
      await store.reader.load()
      stats.countDiskWait(pull.offsets, pull.request.queueId, Math.round(clock.monoMs() - beganMs))
      // The pull must not start to wait, because nothing would complete it after the stop.
      if (this.#isStopped) waiter.failed(shuttingDown())
      else this.#attempt(waiting, deadlineMs)
    } catch (error) {
      waiter.failed(readFailure(log, error))
    } finally {
      waiter.peer.onWaitEnd()
    }
  }

  /** Lets a pull wait until this slave has its offset; only briefly if the client can go to the master instead. */
  #tryHoldBriefly(waiting: PendingPull, deadlineMs: number): boolean {
    const { clock, isMasterUp, role } = this.#parts
    const isAlone = role.isSlave && !isMasterUp()
    const briefMs = isAlone ? deadlineMs : clock.monoMs() + NOT_COPIED_WAIT_MS
    return this.#tryHold(waiting, Math.min(briefMs, deadlineMs))
  }

  #tryHold(waiting: PendingPull, deadlineMs: number): boolean {
    const { waiter, pull } = waiting
    if (deadlineMs <= this.#parts.clock.monoMs()) return false
    const { peer } = waiter
    const { expressionType, subscription } = pull.request
    const filterLength = expressionType.length + (subscription?.length ?? 0)
    const keptBytes = retainedBytesOf(filterLength)
    if (keptBytes > 0 && peer.room?.isTight) return false
    const onRelease = keptBytes > 0 ? retainWhileWaiting(peer, keptBytes) : undefined
    const held = { queue: pull.queue, connectionId: peer.id, deadlineMs, waiting, filterLength, onRelease }
    if (!this.#hold.hold(held)) {
      onRelease?.()
      return false
    }
    this.#timer.fireBy(deadlineMs)
    return true
  }

  readonly #expire = (): number | undefined => {
    this.#wake(this.#hold.takeTimedOut(this.#parts.clock.monoMs()), false)
    return this.#hold.nextDueMs
  }
}

function isSubscriptionError(error: unknown): boolean {
  return (
    error instanceof MqError &&
    (error.kind === 'subscriptionNotExist' || error.kind === 'subscriptionNotLatest')
  )
}

function asMqError(error: unknown): MqError {
  return error instanceof MqError ? error : new MqError('internal', messageOf(error), { cause: error })
}

/** Whether the client has read all messages, so that it can wait for the next one. */
function isAtEnd(pull: ValidatedPull, status: PullStatus): boolean {
  return (
    status === 'OFFSET_OVERFLOW_ONE' || (status === 'NO_MESSAGE_IN_QUEUE' && pull.request.queueOffset === 0)
  )
}

/** Decodes the messages that a pull has found, for gateways that do not send the bytes of the log. */
export function messagesOf({ slices }: PullResult): MessageExt[] {
  const bytes = Buffer.alloc(slices.bytes)
  slices.copyTo(bytes, 0)
  return decodeMessages(bytes)
}
