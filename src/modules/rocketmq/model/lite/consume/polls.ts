import { MqError } from '../../../../../base/errors.ts'
import type { Timer } from '../../../../../base/host.ts'
import { keep, type WaitingPeer } from '../../../../../base/peer.ts'
import { SetTable } from '../../../../../base/set-table.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import { shuttingDown } from '../../../../../broker/shutting-down.ts'
import { readFailure } from '../../../../../broker/topics/view/read-failure.ts'
import type { LiteParts } from '../index/lite-parts.ts'

const WAIT_MS_MAX = 60_000

/** An attempt that waits for the bucket delays the next one of its connection by this time. */
const TURN_MS_MAX = 20

/** About the memory of a waiting request, and of each character of its filter. */
const BYTES = { poll: 2048, character: 16 } as const

/** A request that may wait for messages. It gets one response, unless its connection closes. */
export interface Poll {
  readonly peer: WaitingPeer
  /** What `wake` is called with. */
  readonly key: string
  readonly waitMs: number
  readonly expression: string | undefined
  /** @returns whether it has responded */
  attempt(): Promise<boolean>
  /** @param isFull whether too many requests wait */
  missed(isFull: boolean): void
  failed(error: MqError): void
}

interface Waiting {
  readonly poll: Poll
  readonly timer: Timer
  readonly isFull: boolean
  readonly release: () => void
  isLast: boolean
  isWoken: boolean
  isRunning: boolean
  /** Whether it waits for the room for its response, and whether it has just got that. */
  isDeferred?: boolean
  hasRoom?: boolean
}

/** Long polling for light queues. */
export class Polls {
  readonly #parts: LiteParts
  readonly #slices: WorkSlices
  readonly #all = new Set<Waiting>()
  readonly #byKey = new SetTable<string, Waiting>()
  readonly #byConnection = new SetTable<number, Waiting>()
  /** The last attempt of each connection. They take turns, so that each sees the room that the others have left. */
  readonly #attempts = new WeakMap<object, Promise<void>>()
  #isStopped = false

  constructor(parts: LiteParts) {
    this.#parts = parts
    this.#slices = new WorkSlices(parts.clock)
  }

  /** @throws MqError busy if the broker is shutting down */
  add(poll: Poll): void {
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
    const release = keep(peer, BYTES.poll + BYTES.character * expression.length)
    const waiting: Waiting = {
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

  #wake(waiting: Waiting): void {
    const { peer } = waiting.poll
    waiting.isWoken = true
    if (waiting.isRunning || waiting.isDeferred || !this.#all.has(waiting)) return
    waiting.isRunning = true
    peer.began()
    const connection = peer.room ?? peer
    const before = this.#attempts.get(connection) ?? Promise.resolve()
    this.#attempts.set(
      connection,
      before.then(() => this.#turnOf(this.#run(waiting))),
    )
  }

  #turnOf(attempt: Promise<void>): Promise<void> {
    const { scope, store } = this.#parts
    return store.tier ? scope.sleep(TURN_MS_MAX, attempt) : attempt
  }

  async #run(waiting: Waiting): Promise<void> {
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
    poll.peer.ended()
  }

  /** @returns whether the poll has ended */
  async #attempt(waiting: Waiting): Promise<boolean> {
    const { isFull, isLast, poll } = waiting
    const { isClosed, room } = poll.peer
    if (isClosed || !this.#all.has(waiting)) return true
    if (this.#isStopped) throw shuttingDown()
    if (!waiting.hasRoom && room?.isTight && this.#awaitsRoom(waiting)) return false
    waiting.hasRoom = false
    if (await poll.attempt()) return true
    if (isLast) poll.missed(isFull)
    return isLast
  }

  #awaitsRoom(waiting: Waiting): boolean {
    waiting.isDeferred =
      waiting.poll.peer.room?.defers(0, () => {
        Object.assign(waiting, { hasRoom: true, isDeferred: false })
        this.#wake(waiting)
      }) === true
    return waiting.isDeferred
  }

  #end(waiting: Waiting): void {
    if (!this.#all.delete(waiting)) return
    waiting.timer.cancel()
    waiting.release()
    this.#byKey.delete(waiting.poll.key, waiting)
    this.#byConnection.delete(waiting.poll.peer.id, waiting)
  }
}
