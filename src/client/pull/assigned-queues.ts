import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import type { ConsumeStatus, ProcessQueueInfo } from '../../protocol/body/consumer-running-info.ts'
import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import type { ClientError } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import { ConsumeCounts } from './consume-counts.ts'
import { type ConsumerLocks, LOCK_MS, LOCK_RENEWAL_MS } from './consumer-locks.ts'
import type { DeliveryQueue } from './deliveries.ts'
import { LatestOffsets } from './latest-offsets.ts'
import type { OffsetStore } from './offset-store.ts'
import { type CachedMessage, type FlowLimits, ProcessQueue } from './process-queue.ts'
import { type PullListener, PullLoop, type PullSettings } from './pull-loop.ts'
import { checkQueueCount } from './queue-limit.ts'
import { type StartPoint, type Subscription, startIn } from './subscription.ts'

const PERSIST_INTERVAL_MS = 5000

/** Delay before locks are requested again from a broker that cannot be reached. */
const RELOCK_DELAY_MS = 1000

export interface AssignedQueuesParts {
  readonly instance: ClientInstance
  readonly group: string
  readonly deliveries: DeliveryQueue
  readonly offsets: OffsetStore
  readonly limits: FlowLimits
  readonly pull: PullSettings
  readonly start: StartPoint
  readonly isOrdered: boolean
  /**
   * Whether offsets are committed every 5 s, when a queue is removed, and at the end. Otherwise
   * only when the program requests it.
   */
  readonly isAutoCommitting: boolean
  /** Locks of an ordered consumer that shares the queues with others. */
  readonly locks: ConsumerLocks | undefined
  /** Called when a queue is removed. Running handlers of its messages should stop. */
  readonly onDropped: (queue: ProcessQueue) => void
  /** Called when another client holds the lock of a queue, so a rebalance is due. */
  readonly onLockLost: () => void
}

interface Active {
  readonly queue: ProcessQueue
  readonly loop: PullLoop
  readonly subscription: Subscription
}

/** The queues of a consumer: pulls them, provides their messages for handling, and commits their offsets. */
export class AssignedQueues {
  readonly #parts: AssignedQueuesParts
  readonly #active = new Map<string, Active>()
  /** Queues that are being removed. They cannot be assigned again before that is done. */
  readonly #leaving = new Map<string, { readonly queue: ProcessQueue; readonly done: Promise<void> }>()
  readonly #listener: PullListener
  readonly #counts = new ConsumeCounts()
  readonly #latestOffsets: LatestOffsets
  #persistTimer: Timer | undefined
  #lockTimer: Timer | undefined
  #removeListener: () => void = () => undefined
  #isPaused = false
  #isClosed = false

  constructor(parts: AssignedQueuesParts) {
    this.#parts = parts
    const { brokers, events, host } = parts.instance
    this.#latestOffsets = new LatestOffsets(brokers)
    this.#listener = {
      pulled: (queue, messages, nextOffset) => this.#pulled(queue, messages, nextOffset),
      committed: (queue, offset) => parts.offsets.markCommitted(queue.queue, offset),
      moved: (queue, offset) => void this.#restart(queue, offset),
      damaged: (queue, error) => events.emit('damaged', { group: parts.group, queue: queue.queue, error }),
      stalled: (queue, error: ClientError) =>
        events.emit('stalled', { group: parts.group, queue: queue.queue, error }),
    }
    if (parts.isAutoCommitting) {
      this.#persistTimer = host.clock.after(PERSIST_INTERVAL_MS, this.#persistPeriodically)
    }
    if (parts.locks) {
      this.#lockTimer = host.clock.after(LOCK_RENEWAL_MS, this.#renewLocks)
      this.#removeListener = events.on('disconnected', ({ address }) => this.#invalidateLocks(address))
    }
  }

  /** Queues that are assigned now. */
  get queues(): MessageQueue[] {
    return [...this.#active.values()].map(({ queue }) => queue.queue)
  }

  /** Number of unsettled messages. */
  get unsettledCount(): number {
    let count = 0
    for (const { queue } of this.#active.values()) count += queue.count
    return count
  }

  /** State of each queue, for tools. */
  queueInfos(): Map<MessageQueue, ProcessQueueInfo> {
    const { clock } = this.#parts.instance.host
    const nowMs = clock.nowMs()
    return new Map(
      [...this.#active.values()].map(({ queue }) => {
        // A queue that needs no lock counts as locked forever.
        const restMs = queue.lockedUntilMs - clock.monoMs()
        const lock = {
          isLocked: restMs > 0,
          lastLockMs: Math.round(nowMs + Math.min(restMs, LOCK_MS) - LOCK_MS),
        }
        return [queue.queue, queue.info(nowMs, lock)]
      }),
    )
  }

  /** Statistics by topic. */
  statusTable(): Map<string, ConsumeStatus> {
    return this.#counts.statusTable(this.#parts.instance.host.clock.nowMs())
  }

  /** Returns the offsets to commit for the queues of a topic. */
  commitOffsets(topic: string): Map<MessageQueue, number> {
    const ofTopic = [...this.#active.values()].filter(({ queue }) => queue.queue.topic === topic)
    return new Map(ofTopic.map(({ queue }) => [queue.queue, queue.commitOffset]))
  }

  /** Returns the state of an assigned queue. */
  processQueue(queue: MessageQueue): ProcessQueue | undefined {
    return this.#active.get(messageQueueKey(queue))?.queue
  }

  /**
   * Records the end offsets of a topic's queues at subscription, so that a group that starts at `latest` receives all
   * messages sent from now on.
   */
  async recordEndOffsets(topic: string, queues: readonly MessageQueue[]): Promise<void> {
    if (startIn(topic, this.#parts.start).at !== 'latest') return
    checkQueueCount(
      this.#parts.instance.host,
      'start at the end of',
      this.#latestOffsets.count + queues.length,
    )
    await this.#latestOffsets.recordEndOffsets(topic, queues)
  }

  /**
   * Replaces the assigned queues of a topic.
   * @returns false if some queues could not be started, because another client has locked them or
   *   their offset could not be loaded
   */
  async assign(subscription: Subscription, wanted: readonly MessageQueue[]): Promise<boolean> {
    const { topic } = subscription
    const wantedKeys = new Set(wanted.map(messageQueueKey))
    const lost = [...this.#active].filter(
      ([key, { queue }]) => queue.queue.topic === topic && !wantedKeys.has(key),
    )
    const dropped = lost.map(([key]) => this.#dropQueue(key))
    // Wait only without locks: an ordered queue is removed when its handler ends, which must not delay the others.
    if (!this.#parts.locks) await Promise.all(dropped)
    const missing = wanted.filter((queue) => !this.#active.has(messageQueueKey(queue)))
    return this.#addQueues(subscription, missing)
  }

  /** Continues a queue at another offset. Its unsettled messages are forgotten. */
  async seek(queue: MessageQueue, offset: number): Promise<void> {
    const active = this.#active.get(messageQueueKey(queue))
    if (active) await this.#restart(active.queue, offset)
  }

  /** Returns the next message to handle. Pass it to `settle` or `putBack`. */
  take(): CachedMessage | undefined {
    if (this.#isClosed || this.#isPaused) return undefined
    const cached = this.#parts.deliveries.take()
    if (cached) cached.queue.handling++
    return cached
  }

  /** Marks a message as done. */
  settle(cached: CachedMessage): void {
    this.#parts.deliveries.settle(cached)
    this.#endHandling(cached.queue)
  }

  /** Makes a message available again after the delay. */
  putBack(cached: CachedMessage, delayMs: number): void {
    if (!this.#isClosed) this.#parts.deliveries.putBack(cached, delayMs)
    this.#endHandling(cached.queue)
  }

  /** Stops pulling and providing messages until `resume`. Running handlers continue. */
  pause(): void {
    this.#isPaused = true
    for (const { loop } of this.#active.values()) loop.pause()
  }

  resume(): void {
    this.#isPaused = false
    for (const { loop } of this.#active.values()) loop.resume()
    this.#parts.deliveries.onReady()
  }

  /**
   * Commits the offsets of all queues.
   * @returns the first error
   */
  async persist(): Promise<ClientError | undefined> {
    return this.#commit([...this.#active.values()])
  }

  /** Stops pulling and providing messages. Running handlers can still settle theirs until `close`. */
  stop(): void {
    this.#isClosed = true
    this.#persistTimer?.cancel()
    this.#lockTimer?.cancel()
    this.#removeListener()
    this.#parts.deliveries.close()
    for (const { queue, loop } of this.#active.values()) {
      queue.isDropped = true
      loop.wake()
    }
  }

  /** Commits the offsets and releases the queues. */
  async close(): Promise<void> {
    this.stop()
    for (const { queue } of this.#active.values()) this.#parts.onDropped(queue)
    if (this.#parts.isAutoCommitting) await this.persist()
    // Do not wait for handlers that are still running.
    for (const { queue } of this.#leaving.values()) queue.onIdle()
    await Promise.all([...this.#leaving.values()].map(({ done }) => done))
    await this.#parts.locks?.unlock(this.queues)
    this.#active.clear()
  }

  #commit(active: readonly Active[]): Promise<ClientError | undefined> {
    return this.#parts.offsets.write(new Map(active.map(({ queue }) => [queue.queue, queue.commitOffset])))
  }

  #endHandling(queue: ProcessQueue): void {
    queue.handling--
    if (queue.handling === 0) queue.onIdle()
  }

  #pulled(queue: ProcessQueue, messages: readonly ReceivedMessage[], nextOffset: number): void {
    this.#parts.deliveries.offer(queue, queue.add(messages, nextOffset))
  }

  async #addQueues(subscription: Subscription, queues: readonly MessageQueue[]): Promise<boolean> {
    const { locks } = this.#parts
    const free = queues.filter((queue) => !this.#leaving.has(messageQueueKey(queue)))
    const held = locks && (await locks.lock(free)).held
    const locked = held ? free.filter((queue) => held.has(messageQueueKey(queue))) : free
    const begun = await Promise.all(
      locked.map(async (queue) => {
        const offset = await this.#firstOffset(queue)
        if (offset === undefined || this.#isClosed) return false
        const key = messageQueueKey(queue)
        // Skip a queue that is listed twice, because a second pull loop would replace the first, which would never
        // stop.
        if (!this.#active.has(key)) this.#begin(subscription, queue, offset, held?.get(key))
        return true
      }),
    )
    return locked.length === queues.length && begun.every((isBegun) => isBegun)
  }

  #begin(subscription: Subscription, queue: MessageQueue, offset: number, lockedUntilMs?: number): void {
    const { instance, group, limits, pull } = this.#parts
    const nowMs = instance.host.clock.nowMs()
    const counts = this.#counts.of(queue.topic, nowMs)
    const processQueue = new ProcessQueue(queue, offset, { limits, counts, nowMs })
    if (lockedUntilMs !== undefined) processQueue.lockedUntilMs = lockedUntilMs
    const parts = { instance, group, subscription, queue: processQueue, settings: pull }
    const loop = new PullLoop({ ...parts, consumeCounts: this.#counts }, this.#listener)
    this.#active.set(messageQueueKey(queue), { queue: processQueue, loop, subscription })
    if (this.#isPaused) loop.pause()
    void loop.run()
  }

  /** Returns the offset to start a queue at: the committed one, or else the configured start. */
  async #firstOffset(queue: MessageQueue): Promise<number | undefined> {
    const { offsets, instance, group, isAutoCommitting, start } = this.#parts
    const { brokers, host } = instance
    try {
      const committed = await offsets.read(queue)
      if (committed !== undefined && committed >= 0) return committed
      const point = startIn(queue.topic, start)
      if (point.at === 'earliest') return await brokers.minOffset(queue)
      const first =
        point.at === 'time'
          ? await brokers.searchOffset(queue, point.timestampMs)
          : await this.#latestOffsets.startOf(queue)
      // Commit the start offset, or the queue's next consumer would start at a later end and skip messages.
      if (isAutoCommitting) await offsets.write(new Map([[queue, first]]))
      return first
    } catch (error) {
      const fields = { group, queue: messageQueueKey(queue), error: messageOf(error) }
      host.log.warn(fields, 'could not load the offset of a queue; retrying')
      return undefined
    }
  }

  /**
   * Removes a queue: commits its offset, and unlocks it when its handler is done.
   * @param isOurs false if another client already has it. Its offset and its lock are not changed
   *   then.
   */
  #dropQueue(key: string, isOurs = true): Promise<void> {
    const active = this.#active.get(key)
    if (!active) return Promise.resolve()
    this.#active.delete(key)
    const done = this.#releaseQueue(active, isOurs).finally(() => {
      this.#leaving.delete(key)
      this.#forgetQueue(active.queue.queue)
    })
    this.#leaving.set(key, { queue: active.queue, done })
    return done
  }

  #forgetQueue(queue: MessageQueue): void {
    this.#parts.offsets.forget?.(queue)
    for (const other of this.#active.values()) if (other.queue.queue.topic === queue.topic) return
    this.#counts.forget(queue.topic)
  }

  async #releaseQueue({ queue, loop }: Active, isOurs: boolean): Promise<void> {
    const { offsets, locks, onDropped, isAutoCommitting } = this.#parts
    queue.isDropped = true
    loop.wake()
    this.#parts.deliveries.forget(queue)
    onDropped(queue)
    if (locks) await waitUntilIdle(queue)
    if (!isOurs) return
    if (isAutoCommitting) await offsets.write(new Map([[queue.queue, queue.commitOffset]]))
    await locks?.unlock([queue.queue])
  }

  async #restart(queue: ProcessQueue, offset: number): Promise<void> {
    const key = messageQueueKey(queue.queue)
    const active = this.#active.get(key)
    if (active?.queue !== queue || this.#isClosed) return
    queue.isDropped = true
    active.loop.wake()
    this.#parts.deliveries.forget(queue)
    this.#parts.onDropped(queue)
    if (this.#parts.isOrdered) await waitUntilIdle(queue)
    if (this.#isClosed || this.#active.get(key) !== active) return
    this.#begin(active.subscription, queue.queue, offset, queue.lockedUntilMs)
    if (this.#parts.isAutoCommitting) await this.#parts.offsets.write(new Map([[queue.queue, offset]]))
  }

  readonly #persistPeriodically = async (): Promise<void> => {
    const { clock } = this.#parts.instance.host
    // Commit only locked queues: without the lock, another client may already be further ahead.
    await this.#commit([...this.#active.values()].filter(({ queue }) => queue.lockedUntilMs > clock.monoMs()))
    if (!this.#isClosed) {
      this.#persistTimer = clock.after(PERSIST_INTERVAL_MS, this.#persistPeriodically)
    }
  }

  /**
   * A broker that disconnects may restart without its locks and give them to another client. Its
   * queues therefore pause until they are locked again.
   */
  #invalidateLocks(address: string): void {
    const { brokers, host } = this.#parts.instance
    const affected = [...this.#active.values()].filter(
      ({ queue }) => brokers.masterAddress(queue.queue) === address,
    )
    if (affected.length === 0) return
    for (const { queue } of affected) queue.lockedUntilMs = 0
    this.#lockTimer?.cancel()
    this.#lockTimer = host.clock.after(0, this.#renewLocks)
  }

  /**
   * Resumes a queue whose lock had expired. If another client held it meanwhile, continues at that client's committed
   * offset. Without a broker response, the queue keeps waiting.
   */
  async #resumeAfterRelock({ queue, loop }: Active, untilMs: number): Promise<void> {
    const { deliveries, group, instance, offsets } = this.#parts
    try {
      const committed = (await offsets.read(queue.queue)) ?? 0
      queue.lockedUntilMs = untilMs
      if (committed > queue.commitOffset) void this.#restart(queue, committed)
      loop.wake()
      deliveries.resume(queue)
    } catch (error) {
      const fields = { group, queue: messageQueueKey(queue.queue), error: messageOf(error) }
      instance.host.log.warn(fields, 'could not load the offset of a queue; retrying')
    }
  }

  readonly #renewLocks = async (): Promise<void> => {
    const { locks, instance, onLockLost } = this.#parts
    const { clock } = instance.host
    const response = await locks?.lock(this.queues)
    if (!response || this.#isClosed) return
    const regained: Promise<void>[] = []
    for (const [key, active] of this.#active) {
      const untilMs = response.held.get(key)
      if (untilMs === undefined) continue
      if (active.queue.lockedUntilMs > clock.monoMs()) active.queue.lockedUntilMs = untilMs
      else regained.push(this.#resumeAfterRelock(active, untilMs))
    }
    await Promise.all(regained)
    if (this.#isClosed) return
    const lost = [...response.denied].filter((key) => this.#active.has(key))
    // Drop the lost queues. Their next owner, even this client, must continue at the committed offset.
    for (const key of lost) void this.#dropQueue(key, false)
    if (lost.length > 0) onLockLost()
    const isSure = [...this.#active.values()].every(({ queue }) => queue.lockedUntilMs > clock.monoMs())
    this.#lockTimer?.cancel()
    this.#lockTimer = clock.after(isSure ? LOCK_RENEWAL_MS : RELOCK_DELAY_MS, this.#renewLocks)
  }
}

/** Waits until no handler works on the queue. */
function waitUntilIdle(queue: ProcessQueue): Promise<void> {
  if (queue.handling === 0) return Promise.resolve()
  return new Promise((resolve) => {
    queue.onIdle = resolve
  })
}
