import type { Clock } from '../../../base/host.ts'
import { STEPS_PER_CLOCK_READ } from '../../../base/work-slices.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { GetRequest, Receiver, Subscription } from '../model/receiver.ts'
import { Browser } from './browser.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { Dispatcher } from './dispatcher.ts'
import { mayExpireOrOverflow, mayOverflow } from './expiry.ts'
import { MessageSource } from './message-source.ts'
import type { QueueCursor } from './queue-cursor.ts'
import { ReadyQueues } from './ready-queues.ts'

/** A dispatcher outlives its last client by this time, so that polling with single gets need not set it up again. */
const LINGER_MS = 1000

const BLOCKED_RETRY_MS = 100
const BYTES_PER_STEP = 4096

interface DispatchersParts extends Omit<DeliveryParts, 'readyQueues' | 'source'> {
  readonly store: MessageStore
  readonly clock: Clock
  readonly addWork: (callback: () => void) => void
  /** Whether reads are blocked at the moment, so that no message may be delivered. */
  areReadsBlocked(): boolean
  delete(queue: Queue): void
}

/** Gives a dispatcher to each queue that has work, and deletes the queues that nobody uses. */
export class Dispatchers {
  readonly #parts: DispatchersParts & DeliveryParts
  readonly #all = new Map<Queue, Dispatcher>()
  /** The time of last use of each queue that is deleted when unused (`unusedMsMax`). */
  readonly #lastUsedMs = new Map<Queue, number>()

  constructor(parts: DispatchersParts) {
    const readyQueues = new ReadyQueues(parts, (queue, stepsMax) => this.#serveQueue(queue, stepsMax))
    const source = new MessageSource({ ...parts, readyQueues }, parts.journal.messages.queue)
    this.#parts = { ...parts, readyQueues, source }
  }

  find(queue: Queue): Dispatcher | undefined {
    return this.#all.get(queue)
  }

  /** Called before a list gets a new message. */
  arrived(queue: Queue, list: MessageList, message: QueueMessage): void {
    const needsOrder = mayOverflow(this.#parts.rulesOf(queue)) && queue.lists().length > 1
    const dispatcher = needsOrder ? this.#open(queue) : this.#all.get(queue)
    dispatcher?.arrived(list, message)
  }

  subscribe(queue: Queue, receiver: Receiver): Subscription {
    const { readyQueues, scope } = this.#parts
    const dispatcher = this.#open(queue)
    const { consumers } = dispatcher
    dispatcher.add(receiver)
    readyQueues.wake(queue)
    return {
      get isActive() {
        return consumers.isActive(receiver)
      },
      unacked: () => consumers.unackedOf(receiver)?.report(this.#parts.nowMs()),
      resume: () => {
        consumers.resume(receiver)
        readyQueues.wake(queue)
      },
      whenDrained: (callback) => dispatcher.whenDrained(receiver, callback),
      rescan: () => dispatcher.rescan(receiver),
      cancel: () => {
        if (queue.isDeleted || scope.isClosed || !dispatcher.remove(receiver)) return
        this.#markUsed(dispatcher)
        if (consumers.count === 0 && queue.shape.isAutoDelete) this.#parts.delete(queue)
      },
    }
  }

  watch(queue: Queue, receiver: Receiver): Subscription {
    const { readyQueues, scope } = this.#parts
    const dispatcher = this.#markUsed(this.#open(queue))
    const browser = new Browser(this.#parts, queue, dispatcher.cursors, receiver)
    dispatcher.browsers ??= new Map()
    dispatcher.browsers.set(receiver, browser)
    return {
      isActive: true,
      resume: () => readyQueues.wake(queue),
      whenDrained: (callback) => dispatcher.whenDrained(receiver, callback),
      cancel: () => {
        browser.isCancelled = true
        if (!queue.isDeleted && !scope.isClosed && dispatcher.remove(receiver)) this.#markUsed(dispatcher)
      },
    }
  }

  getOne(queue: Queue, taker: GetRequest): void {
    const { addWork, journal, scope } = this.#parts
    const enter = (): void => {
      if (queue.isDeleted || scope.isClosed) addWork(() => taker.empty())
      else this.#markUsed(this.#open(queue)).getRequests.push(taker)
    }
    if (journal.readableEnd < journal.messages.queue.nextOffset) journal.whenStored(enter)
    else enter()
  }

  purge(queue: Queue): number {
    this.#parts.readyQueues.wake(queue)
    return this.#open(queue).purge()
  }

  removeReady(queue: Queue, message: Pick<QueueMessage, 'bodyBytes' | 'id'>): void {
    this.#parts.readyQueues.wake(queue)
    this.#open(queue).removeReady(message)
  }

  /** The queues deliver nothing until the returned function is called. */
  pause(queues: Iterable<Queue>): () => void {
    const paused = [...queues].flatMap((queue) => this.#all.get(queue) ?? [])
    for (const dispatcher of paused) dispatcher.pauseCount++
    return () => {
      for (const dispatcher of paused)
        if (--dispatcher.pauseCount === 0) this.#parts.readyQueues.wake(dispatcher.queue)
    }
  }

  touch(queue: Queue): void {
    const { readyQueues, nowMs, rulesOf } = this.#parts
    const { unusedMsMax } = rulesOf(queue)
    if (Number.isFinite(unusedMsMax)) this.#lastUsedMs.set(queue, nowMs())
    readyQueues.wakeWithin(queue, unusedMsMax)
  }

  /** Reschedules a queue whose rules may have changed. */
  rulesChanged(queue: Queue): void {
    const { unusedMsMax } = this.#parts.rulesOf(queue)
    if (!Number.isFinite(unusedMsMax)) this.#lastUsedMs.delete(queue)
    if (Number.isFinite(unusedMsMax) || this.#hasWork(queue)) this.#parts.readyQueues.wake(queue)
  }

  deleted(queue: Queue): void {
    const dispatcher = this.#all.get(queue)
    this.#all.delete(queue)
    this.#lastUsedMs.delete(queue)
    this.#parts.readyQueues.forget(queue)
    for (const receiver of dispatcher?.consumers.all ?? []) receiver.cancelled()
    for (const receiver of dispatcher?.browsers?.keys() ?? []) receiver.cancelled()
    for (const taker of dispatcher?.getRequests.splice(0) ?? []) taker.empty()
  }

  /** Journals how far each changed list may be delivered. @returns a callback for when the entry is stored */
  sealing(): () => void {
    const { readyQueues, edits } = this.#parts
    const edited = edits.changedLists
    const marks: { cursor: QueueCursor; mark: number }[] = []
    for (const [list, { queue }] of edited) {
      const dispatcher = this.#all.get(queue)
      if (!dispatcher?.hasReaders) continue
      const cursor = dispatcher.cursorOf(list)
      cursor.moveMark()
      marks.push({ cursor, mark: list.mark })
    }
    return () => {
      for (const { cursor, mark } of marks) cursor.storedMark = mark
      for (const { queue } of edited.values()) if (this.#hasWork(queue)) readyQueues.wake(queue)
      readyQueues.run()
    }
  }

  stop(): void {
    this.#parts.readyQueues.stop()
    for (const dispatcher of this.#all.values()) {
      dispatcher.close()
      for (const taker of dispatcher.getRequests) this.#parts.addWork(() => taker.empty())
    }
    this.#all.clear()
  }

  #hasWork(queue: Queue): boolean {
    if (queue.isDeleted) return false
    return (
      this.#all.has(queue) ||
      queue.lists().some((list) => mayExpireOrOverflow(this.#parts.rulesOf(queue), list))
    )
  }

  #open(queue: Queue): Dispatcher {
    const dispatcher = this.#all.get(queue) ?? new Dispatcher(this.#parts, queue)
    this.#all.set(queue, dispatcher)
    return dispatcher
  }

  #markUsed(dispatcher: Dispatcher): Dispatcher {
    dispatcher.lastUsedMs = this.#parts.nowMs()
    this.touch(dispatcher.queue)
    this.#parts.readyQueues.wake(dispatcher.queue)
    return dispatcher
  }

  #serveQueue(queue: Queue, stepsMax: number): number {
    const { readyQueues, areReadsBlocked, source } = this.#parts
    let steps = 0
    if (areReadsBlocked()) readyQueues.wakeWithin(queue, BLOCKED_RETRY_MS)
    else if (!queue.isDeleted) steps = this.#run(this.#open(queue), stepsMax)
    source.wakeParked()
    return steps
  }

  #run(dispatcher: Dispatcher, stepsMax: number): number {
    const { browsers, pauseCount, queue } = dispatcher
    if (pauseCount > 0) return 0
    const nowMs = this.#parts.nowMs()
    let steps = this.#runSteps(queue, dispatcher, nowMs, stepsMax)
    if (browsers) steps += this.#browse(queue, browsers, nowMs, stepsMax)
    dispatcher.notifyDrained()
    if (steps < stepsMax && !queue.isDeleted && !dispatcher.hasReaders && !dispatcher.browsers?.size) {
      this.#closeIfIdle(dispatcher, nowMs)
      // Unacknowledged messages keep the queue in use, so its idle time starts only after the last acknowledgement.
      if (dispatcher.hasUnackedDeliveries && this.#parts.rulesOf(queue).isUsedWhileHeld)
        this.#lastUsedMs.delete(queue)
      else this.#deleteIfUnused(queue, nowMs)
    }
    return steps
  }

  #browse(queue: Queue, browsers: Map<Receiver, Browser>, nowMs: number, stepsMax: number): number {
    let steps = 0
    for (const [receiver, browser] of browsers) {
      steps += this.#runSteps(queue, browser, nowMs, stepsMax - steps)
      if (steps < stepsMax) continue
      // Move this browser to the back, so that the others come first in the next time slice.
      if (browsers.delete(receiver)) browsers.set(receiver, browser)
      break
    }
    return steps
  }

  #runSteps(queue: Queue, worker: Dispatcher | Browser, nowMs: number, stepsMax: number): number {
    const { readyQueues, source } = this.#parts
    let steps = 0
    source.forget()
    for (let readAt = STEPS_PER_CLOCK_READ; steps < stepsMax && !queue.isDeleted && worker.step(nowMs); ) {
      steps += 1 + source.lastBytes / BYTES_PER_STEP
      if (steps < readAt) continue
      if (readyQueues.isSliceOver) return Math.max(steps, stepsMax)
      readAt = steps + STEPS_PER_CLOCK_READ
    }
    return steps
  }

  #closeIfIdle(dispatcher: Dispatcher, nowMs: number): void {
    const leftMs = dispatcher.lastUsedMs + LINGER_MS - nowMs
    if (leftMs > 0) this.#parts.readyQueues.wakeWithin(dispatcher.queue, leftMs)
    else if (dispatcher.mayClose) {
      dispatcher.close()
      this.#all.delete(dispatcher.queue)
    }
  }

  #deleteIfUnused(queue: Queue, nowMs: number): void {
    const { readyQueues, rulesOf } = this.#parts
    const leftMs = (this.#lastUsedMs.get(queue) ?? nowMs) + rulesOf(queue).unusedMsMax - nowMs
    if (!this.#lastUsedMs.has(queue)) this.touch(queue)
    else if (leftMs > 0) readyQueues.wakeWithin(queue, leftMs)
    else this.#parts.delete(queue)
  }
}
