import { MqError } from '../../../../../base/errors.ts'
import type { Timer } from '../../../../../base/host.ts'
import { MultiMap } from '../../../../../base/multi-map.ts'
import { retainWhileWaiting, type WaitingPeer } from '../../../../../base/peer.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import { shuttingDown } from '../../../../../broker/shutting-down.ts'
import { readFailure } from '../../../../../broker/topics/view/read-failure.ts'
import type { LiteParts } from '../index/lite-parts.ts'

const WAIT_MS_MAX = 60_000

/** Longest time that an attempt waiting for object storage delays the next attempt of its connection. */
const ATTEMPT_BLOCK_MS_MAX = 20

/** Approximate memory of a waiting request, and of each character of its filter. */
const MEMORY_ESTIMATES = { poll: 2048, character: 16 } as const

/** A request that may wait for messages. It gets one response, unless its connection closes. */
export interface LongPoll {
  readonly peer: WaitingPeer
  /** The key with which `LongPolls.wake` wakes this request. */
  readonly key: string
  readonly waitMs: number
  readonly expression: string | undefined
  /** Tries to read messages. @returns whether the request has got its response */
  attempt(): Promise<boolean>
  /** Called if no messages were found. @param isFull whether too many requests are waiting */
  missed(isFull: boolean): void
  failed(error: MqError): void
}

interface WaitingPoll {
  readonly poll: LongPoll
  readonly timer: Timer
  readonly isFull: boolean
  readonly release: () => void
  isLast: boolean
  isWoken: boolean
  isRunning: boolean
  /** Whether the request waits for memory for its response, and whether it has just got that memory. */
  isDeferred?: boolean
  hasRoom?: boolean
}

/** Long polling for light queues. */
export class LongPolls {
  readonly #parts: LiteParts
  readonly #slices: WorkSlices
  readonly #all = new Set<WaitingPoll>()
  readonly #byKey = new MultiMap<string, WaitingPoll>()
  readonly #byConnection = new MultiMap<number, WaitingPoll>()
  /** Each connection's latest read attempt. They run one at a time, so each sees the remaining response memory. */
  readonly #attempts = new WeakMap<object, Promise<void>>()
  #isStopped = false

  constructor(parts: LiteParts) {
    this.#parts = parts
    this.#slices = new WorkSlices(parts.clock)
  }

  /** @throws MqError busy if the broker is shutting down */
  add(poll: LongPoll): void {
    const { scope, settings } = this.#parts
    const { expression = '', key, peer, waitMs } = poll
    if (this.#isStopped) throw shuttingDown()
    const isFull =
      this.#all.size >= settings.pop.maxPopPollingSize ||
      this.#byKey.countOf(key) >= settings.pop.popPollingSize
    const timer = scope.after(Math.min(Math.max(waitMs, 0), WAIT_MS_MAX), () => {
      waiting.isLast = true
      this.#wake(waiting)
    })
    const release = retainWhileWaiting(
      peer,
      MEMORY_ESTIMATES.poll + MEMORY_ESTIMATES.character * expression.length,
    )
    const waiting: WaitingPoll = {
      poll,
      timer,
      isFull,
      release,
      isLast: isFull || waitMs <= 0,
      isWoken: false,
      isRunning: false,
    }
    this.#all.add(waiting)
    this.#byKey.add(key, waiting)
    this.#byConnection.add(peer.id, waiting)
    this.#wake(waiting)
  }

  wake(key: string): void {
    if (this.#all.size > 0) for (const waiting of this.#byKey.of(key)) this.#wake(waiting)
  }

  connectionClosed(connectionId: number): void {
    if (this.#all.size > 0) for (const waiting of this.#byConnection.of(connectionId)) this.#end(waiting)
  }

  drain(): void {
    this.#isStopped = true
    for (const waiting of this.#all) this.#wake(waiting)
  }

  #wake(waiting: WaitingPoll): void {
    const { peer } = waiting.poll
    waiting.isWoken = true
    if (waiting.isRunning || waiting.isDeferred || !this.#all.has(waiting)) return
    waiting.isRunning = true
    peer.onWaitStart()
    const connection = peer.room ?? peer
    const before = this.#attempts.get(connection) ?? Promise.resolve()
    this.#attempts.set(
      connection,
      before.then(() => this.#limitBlockingTime(this.#run(waiting))),
    )
  }

  #limitBlockingTime(attempt: Promise<void>): Promise<void> {
    const { scope, store } = this.#parts
    return store.tier ? scope.sleep(ATTEMPT_BLOCK_MS_MAX, attempt) : attempt
  }

  async #run(waiting: WaitingPoll): Promise<void> {
    const { poll } = waiting
    if (this.#slices.isDue()) await this.#slices.pause()
    waiting.isWoken = false
    try {
      if (await this.#attempt(waiting)) this.#end(waiting)
    } catch (error) {
      this.#end(waiting)
      poll.failed(error instanceof MqError ? error : readFailure(this.#parts.log, error))
    }
    waiting.isRunning = false
    if (waiting.isWoken) this.#wake(waiting)
    poll.peer.onWaitEnd()
  }

  /** @returns whether the poll has ended */
  async #attempt(waiting: WaitingPoll): Promise<boolean> {
    const { isFull, isLast, poll } = waiting
    const { isClosed, room } = poll.peer
    if (isClosed || !this.#all.has(waiting)) return true
    if (this.#isStopped) throw shuttingDown()
    if (!waiting.hasRoom && room?.isTight && this.#waitsForMemory(waiting)) return false
    waiting.hasRoom = false
    if (await poll.attempt()) return true
    if (isLast) poll.missed(isFull)
    return isLast
  }

  #waitsForMemory(waiting: WaitingPoll): boolean {
    waiting.isDeferred =
      waiting.poll.peer.room?.defers(0, () => {
        Object.assign(waiting, { hasRoom: true, isDeferred: false })
        this.#wake(waiting)
      }) === true
    return waiting.isDeferred
  }

  #end(waiting: WaitingPoll): void {
    if (!this.#all.delete(waiting)) return
    waiting.timer.cancel()
    waiting.release()
    this.#byKey.delete(waiting.poll.key, waiting)
    this.#byConnection.delete(waiting.poll.peer.id, waiting)
  }
}
