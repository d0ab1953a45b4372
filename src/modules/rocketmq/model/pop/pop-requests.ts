import { MqError } from '../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { WaitingPeer } from '../../../../base/peer.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { GroupClaims } from '../../../../broker/topics/clients/group-claims.ts'
import type { BrokerCounters } from '../../../../broker/topics/stats/broker-counters.ts'
import { readFailure } from '../../../../broker/topics/view/read-failure.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { ArrivalSource } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { FilterBudget } from '../filter/filter-budget.ts'
import { HeldPops, type HoldOutcome, type WaitingPop } from './held-pops.ts'
import type { GroupQueue } from './pop-order.ts'
import { type PopRequest, PopResult, type ValidatedPop } from './pop-request.ts'
import type { PopService } from './pop-service.ts'

/** Minimum time that a pop searches for messages matching its filter, even if it may not wait. */
const SEARCH_MS_MIN = 500

/** Minimum time that a pop waits for object storage, even if it may not wait for new messages. */
const REMOTE_WAIT_MS_MIN = 1000

/**
 * Receives the result of one pop and writes it in the protocol of its gateway. Exactly one of `popped`,
 * `missed` and `failed` is called, once. They must not throw.
 */
export interface PopWaiter {
  readonly peer: WaitingPeer
  /** The client's read permissions and quota. Undefined if the broker has neither users nor quotas. */
  readonly permit: ReadPermit | undefined
  /** Called with the size of the messages as soon as they are taken. `popped` or `failed` follows. */
  took?(bytes: number): void
  /** Called when the revive log has recorded that the client holds these messages. */
  popped(result: PopResult): void
  /**
   * Called when there are no messages.
   * @param isFull whether the pop could not wait because too many others do
   */
  missed(result: PopResult, isFull: boolean): void
  /**
   * @param error busy if the client should try again, notWritable if the pop could not be recorded,
   *   badRecord if messages could not be read
   */
  failed(error: MqError): void
}

interface PendingPop extends WaitingPop {
  readonly waiter: PopWaiter
  readonly pop: ValidatedPop
  /** Whether the pop's connection was a member of the group when the pop arrived. */
  readonly wasMember: boolean
  /** Monotonic time until which the pop keeps searching if its filter needs several turns. */
  searchUntilMs?: number
  deadlineMs: number
  hasAwaitedRemote?: boolean
}

interface PopRequestsParts {
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly log: Logger
  readonly store: MessageStore
  readonly arrivals: Arrivals
  readonly clients: ClientRegistry
  readonly claims: GroupClaims
  readonly counters: BrokerCounters
  readonly filterBudget: FilterBudget
  readonly pops: PopService
}

/**
 * Handles the pops of all gateways: takes messages, waits if there are none, and delivers them once
 * the revive log has recorded the client that holds them.
 */
export class PopRequests implements BrokerFeature {
  readonly #parts: PopRequestsParts
  readonly #held: HeldPops<PendingPop>
  #isStopped = false

  constructor(parts: PopRequestsParts) {
    const { arrivals, clock, pops, settings } = parts
    this.#parts = parts
    this.#held = new HeldPops(clock, settings.pop, (waiting) => this.#resume(waiting))
    arrivals.listen((queue) => this.#held.arrived(queue))
    pops.onFree((queue) => this.#held.freed(queue))
  }

  /**
   * Takes messages for a client.
   * @param waitMs how long to wait for a message; 0: returns a result at once
   * @throws MqError as `MessagePopper.begin`; busy if the client should try again, badRecord
   */
  pop(request: PopRequest, waitMs: number, waiter: PopWaiter): void {
    if (this.#isStopped) throw shuttingDown()
    const pop = this.#parts.pops.popper.begin(request, waiter.permit)
    const { peer } = waiter
    const wasMember = this.#isMember(request.group, peer)
    this.#attempt({ peer, waiter, pop, wasMember, deadlineMs: this.#held.deadlineMs(waitMs) })
  }

  /** Number of pops that wait for a group and queue. Queue id -1 counts those that wait for any queue. */
  countOf(queue: GroupQueue): number {
    return (
      this.#held.countOf({ ...queue, isOrdered: false }) + this.#held.countOf({ ...queue, isOrdered: true })
    )
  }

  connectionClosed(connectionId: number): void {
    this.#held.connectionClosed(connectionId)
  }

  /** Rejects all waiting and later pops as busy at shutdown, so that clients do not retry on a closing connection. */
  drain(): void {
    this.#isStopped = true
    for (const { waiter } of this.#held.stop()) waiter.failed(shuttingDown())
  }

  /** Retries a pop that has waited, and passes errors to its waiter. Returns whether the next pop may find messages. */
  #resume(waiting: PendingPop): boolean {
    if (this.#isOutdated(waiting)) {
      this.#onNoMessages(waiting, 'late')
      return true
    }
    try {
      return this.#attempt(waiting)
    } catch (error) {
      this.#failPop(waiting, error)
      return false
    }
  }

  /**
   * Whether the pop's consumer has left (a producer can keep the connection open), or Kafka members now own the group.
   * Popped messages would then return only as retries, which Kafka members do not get.
   */
  #isOutdated({ peer, pop, wasMember }: PendingPop): boolean {
    const { group } = pop.request
    return (
      (wasMember && !this.#isMember(group, peer)) || this.#parts.claims.owningProtocolOf(group) !== undefined
    )
  }

  #isMember(group: string, { id }: WaitingPeer): boolean {
    return this.#parts.clients.consumerGroup(group)?.member(id) !== undefined
  }

  /**
   * Takes messages for a pop, or lets it wait.
   * @returns whether the next waiting pop may find messages too
   * @throws MqError badRecord
   */
  #attempt(waiting: PendingPop): boolean {
    const { peer, pop, waiter } = waiting
    // Check permission before taking messages, so that a refusal uses none of their delivery attempts.
    const refusal = pop.permit?.consumeRefusal(pop.request)
    if (refusal) {
      waiter.failed(refusal)
      return true
    }
    if (peer.room?.isTight && peer.room.defers(0, () => this.#retry(waiting))) return true
    peer.onWaitStart()
    let result: PopResult
    try {
      result = this.#take(waiting)
    } catch (error) {
      peer.onWaitEnd()
      throw error
    }
    if (result.isUnfinished) {
      void this.#scanQueues(waiting, result)
      return true
    }
    if (result.count > 0) {
      waiter.took?.(result.bytes)
      return true
    }
    peer.onWaitEnd()
    if (result.awaitsRemote) this.#extendDeadline(waiting)
    if (result.isLoading) void this.#load(waiting)
    else if (result.isCutShort) this.#continueSearch(waiting)
    else this.#onNoMessages(waiting, this.#held.hold(pop.request, this.#sourcesOf(waiting), waiting))
    return false
  }

  #extendDeadline(waiting: PendingPop): void {
    if (waiting.hasAwaitedRemote) return
    waiting.hasAwaitedRemote = true
    waiting.deadlineMs = Math.max(waiting.deadlineMs, this.#held.deadlineMs(REMOTE_WAIT_MS_MIN))
  }

  /** Continues a pop whose connection had no room for the response. */
  #retry(waiting: PendingPop): void {
    if (this.#isStopped) waiting.waiter.failed(shuttingDown())
    else this.#resume(waiting)
  }

  #take(waiting: PendingPop, begun?: PopResult): PopResult {
    const { pops } = this.#parts
    return pops.pop(waiting.pop, (found, isStored) => this.#onPopRecorded(waiting, found, isStored), begun)
  }

  #sourcesOf({ pop }: PendingPop): readonly ArrivalSource[] {
    return this.#parts.pops.popper.sourcesOf(pop)
  }

  /** Continues a pop that scans many queues over several turns. */
  async #scanQueues(waiting: PendingPop, result: PopResult): Promise<void> {
    const { peer, pop } = waiting
    try {
      const outcome = await this.#held.scanQueues(pop.request, this.#sourcesOf(waiting), waiting, () => {
        // Stop scanning if the client has disconnected.
        if (peer.isClosed && result.count === 0) return false
        if (pop.permit?.consumeRefusal(pop.request)) result.skipRemainingQueues()
        this.#take(waiting, result)
        return result.isUnfinished
      })
      // The pop stays in flight: its response is sent once the revive log has recorded the check points.
      if (result.count > 0) this.#held.leave(pop.request, waiting)
      else peer.onWaitEnd()
      if (this.#isStopped || peer.isClosed) return
      if (result.count > 0) {
        // Messages have arrived since the pop began, so wake the next waiting pop.
        if (outcome === 'woken') this.#held.wake(pop.request)
      } else if (result.isLoading) {
        this.#held.leave(pop.request, waiting)
        void this.#load(waiting)
      } else if (result.isCutShort) {
        this.#held.leave(pop.request, waiting)
        this.#continueSearch(waiting)
      } else if (outcome === 'woken') this.#resume(waiting)
      else this.#onNoMessages(waiting, outcome)
    } catch (error) {
      peer.onWaitEnd()
      this.#failPop(waiting, error)
    }
  }

  /** Continues a pop once its filter has budget again. The group's position preserves the progress. */
  #continueSearch(waiting: PendingPop): void {
    const { clock, filterBudget } = this.#parts
    const { peer, pop, waiter } = waiting
    waiting.searchUntilMs ??= Math.max(waiting.deadlineMs, clock.monoMs() + SEARCH_MS_MIN)
    if (clock.monoMs() >= waiting.searchUntilMs) {
      this.#onNoMessages(waiting, 'late')
      return
    }
    peer.onWaitStart()
    filterBudget.run(pop.filter, () => {
      if (this.#isStopped) waiter.failed(shuttingDown())
      else if (peer.isClosed) this.#held.wake(pop.request)
      else this.#resume(waiting)
      peer.onWaitEnd()
    })
  }

  #onPopRecorded({ peer, pop, waiter }: PendingPop, result: PopResult, isStored: boolean): void {
    peer.onWaitEnd()
    const { counters, store } = this.#parts
    if (!isStored) {
      const reason = store.refusal ?? 'the log cannot be written'
      waiter.failed(new MqError('notWritable', `cannot record the pop: ${reason}`))
      return
    }
    counters.fetched += result.count
    counters.pullsFound++
    waiter.popped(result)
    // The next waiting pop may take the remaining messages.
    if (result.restCount > 0 && !this.#isStopped) this.#held.wake(pop.request)
  }

  #onNoMessages({ waiter }: PendingPop, outcome: HoldOutcome): void {
    if (outcome === 'held') return
    const { clock, counters } = this.#parts
    counters.pullsMissed++
    waiter.missed(new PopResult(clock.nowMs()), outcome === 'full')
  }

  async #load(waiting: PendingPop): Promise<void> {
    const { peer } = waiting
    peer.onWaitStart()
    try {
      await this.#parts.store.reader.load()
      // The pop must not start to wait, because nothing would complete it after the stop.
      if (this.#isStopped) waiting.waiter.failed(shuttingDown())
      else if (!peer.isClosed) this.#attempt(waiting)
    } catch (error) {
      this.#failPop(waiting, error)
    } finally {
      peer.onWaitEnd()
    }
  }

  #failPop({ waiter }: PendingPop, error: unknown): void {
    const isRefusal = error instanceof MqError && error.kind === 'noPermission'
    waiter.failed(isRefusal ? error : readFailure(this.#parts.log, error))
  }
}
