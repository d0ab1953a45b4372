import type { Clock } from '../../../base/host.ts'
import { STEPS_PER_READING } from '../../../base/work-slices.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { Receiver, Subscription, Taker } from '../model/receiver.ts'
import { Agenda } from './agenda.ts'
import { Browser } from './browser.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { Dispatcher } from './dispatcher.ts'
import { mayDie, mayOverflow } from './expiry.ts'
import { MessageSource } from './message-source.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** A dispatcher outlasts its last client by this time, so that a series of takes shares its marks. */
const LINGER_MS = 1000

const HELD_MS = 100
const BYTES_PER_STEP = 4096

interface Parts extends Omit<DeliveryParts, 'agenda' | 'source'> {
  readonly store: MessageStore
  readonly clock: Clock
  readonly addWork: (callback: () => void) => void
  /** Whether no message may be read now. */
  isHeld(): boolean
  delete(queue: Queue): void
}

/** Gives a dispatcher to each queue that has work, and deletes the queues that nobody uses. */
export class Dispatchers {
  readonly #parts: Parts & DeliveryParts
  readonly #all = new Map<Queue, Dispatcher>()
  /** The last use of each queue with `unusedMsMax`. */
  readonly #usedMs = new Map<Queue, number>()

  constructor(parts: Parts) {
    const agenda = new Agenda(parts, (queue, stepsMax) => this.#visit(queue, stepsMax))
    const source = new MessageSource({ ...parts, agenda }, parts.journal.messages.queue)
    this.#parts = { ...parts, agenda, source }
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
    const { agenda, scope } = this.#parts
    const dispatcher = this.#open(queue)
    const { consumers } = dispatcher
    dispatcher.add(receiver)
    agenda.wake(queue)
    return {
      get isActive() {
        return consumers.isActive(receiver)
      },
      resume: () => {
        consumers.resume(receiver)
        agenda.wake(queue)
      },
      whenDry: (callback) => dispatcher.whenDry(receiver, callback),
      cancel: () => {
        if (queue.isDeleted || scope.isClosed || !dispatcher.remove(receiver)) return
        this.#used(dispatcher)
        if (consumers.count === 0 && queue.shape.isAutoDelete) this.#parts.delete(queue)
      },
    }
  }

  watch(queue: Queue, receiver: Receiver): Subscription {
    const { agenda, scope } = this.#parts
    const dispatcher = this.#used(this.#open(queue))
    const browser = new Browser(this.#parts, queue, dispatcher.cursors, receiver)
    dispatcher.browsers ??= new Map()
    dispatcher.browsers.set(receiver, browser)
    return {
      isActive: true,
      resume: () => agenda.wake(queue),
      whenDry: (callback) => dispatcher.whenDry(receiver, callback),
      cancel: () => {
        browser.isCancelled = true
        if (!queue.isDeleted && !scope.isClosed && dispatcher.remove(receiver)) this.#used(dispatcher)
      },
    }
  }

  take(queue: Queue, taker: Taker): void {
    const { addWork, journal, scope } = this.#parts
    const enter = (): void => {
      if (queue.isDeleted || scope.isClosed) addWork(() => taker.empty())
      else this.#used(this.#open(queue)).takers.push(taker)
    }
    if (journal.readableEnd < journal.messages.queue.nextOffset) journal.whenStored(enter)
    else enter()
  }

  purge(queue: Queue): number {
    this.#parts.agenda.wake(queue)
    return this.#open(queue).purge()
  }

  /** The queues deliver nothing until the returned function is called. */
  pause(queues: Iterable<Queue>): () => void {
    const paused = [...queues].flatMap((queue) => this.#all.get(queue) ?? [])
    for (const dispatcher of paused) dispatcher.pauseCount++
    return () => {
      for (const dispatcher of paused)
        if (--dispatcher.pauseCount === 0) this.#parts.agenda.wake(dispatcher.queue)
    }
  }

  touch(queue: Queue): void {
    const { agenda, nowMs, rulesOf } = this.#parts
    const { unusedMsMax } = rulesOf(queue)
    if (Number.isFinite(unusedMsMax)) this.#usedMs.set(queue, nowMs())
    agenda.wakeWithin(queue, unusedMsMax)
  }

  /** Called when the rules of a queue may be new. */
  review(queue: Queue): void {
    const { unusedMsMax } = this.#parts.rulesOf(queue)
    if (!Number.isFinite(unusedMsMax)) this.#usedMs.delete(queue)
    if (Number.isFinite(unusedMsMax) || this.#hasWork(queue)) this.#parts.agenda.wake(queue)
  }

  deleted(queue: Queue): void {
    const dispatcher = this.#all.get(queue)
    this.#all.delete(queue)
    this.#usedMs.delete(queue)
    this.#parts.agenda.forget(queue)
    for (const receiver of dispatcher?.consumers.all ?? []) receiver.cancelled()
    for (const receiver of dispatcher?.browsers?.keys() ?? []) receiver.cancelled()
    for (const taker of dispatcher?.takers.splice(0) ?? []) taker.empty()
  }

  /** Moves the marks of the lists that an entry changes. @returns a function for the time when the entry is stored */
  sealing(): () => void {
    const { agenda, edits } = this.#parts
    const edited = edits.open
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
      for (const { queue } of edited.values()) if (this.#hasWork(queue)) agenda.wake(queue)
      agenda.run()
    }
  }

  stop(): void {
    this.#parts.agenda.stop()
    for (const dispatcher of this.#all.values()) {
      dispatcher.close()
      for (const taker of dispatcher.takers) this.#parts.addWork(() => taker.empty())
    }
    this.#all.clear()
  }

  #hasWork(queue: Queue): boolean {
    if (queue.isDeleted) return false
    return this.#all.has(queue) || queue.lists().some((list) => mayDie(this.#parts.rulesOf(queue), list))
  }

  #open(queue: Queue): Dispatcher {
    const dispatcher = this.#all.get(queue) ?? new Dispatcher(this.#parts, queue)
    this.#all.set(queue, dispatcher)
    return dispatcher
  }

  #used(dispatcher: Dispatcher): Dispatcher {
    dispatcher.usedMs = this.#parts.nowMs()
    this.touch(dispatcher.queue)
    this.#parts.agenda.wake(dispatcher.queue)
    return dispatcher
  }

  #visit(queue: Queue, stepsMax: number): number {
    const { agenda, isHeld, source } = this.#parts
    let steps = 0
    if (isHeld()) agenda.wakeWithin(queue, HELD_MS)
    else if (!queue.isDeleted) steps = this.#run(this.#open(queue), stepsMax)
    source.wakeParked()
    return steps
  }

  #run(dispatcher: Dispatcher, stepsMax: number): number {
    const { browsers, pauseCount, queue } = dispatcher
    if (pauseCount > 0) return 0
    const nowMs = this.#parts.nowMs()
    let steps = this.#repeat(queue, dispatcher, nowMs, stepsMax)
    if (browsers) steps += this.#browse(queue, browsers, nowMs, stepsMax)
    dispatcher.reportDry()
    if (steps < stepsMax && !queue.isDeleted && !dispatcher.hasReaders && !dispatcher.browsers?.size) {
      this.#closeIfIdle(dispatcher, nowMs)
      // the visit after the last acknowledgement starts the time
      if (dispatcher.hasDelivered && this.#parts.rulesOf(queue).isUsedWhileHeld) this.#usedMs.delete(queue)
      else this.#deleteIfUnused(queue, nowMs)
    }
    return steps
  }

  #browse(queue: Queue, browsers: Map<Receiver, Browser>, nowMs: number, stepsMax: number): number {
    let steps = 0
    for (const [receiver, browser] of browsers) {
      steps += this.#repeat(queue, browser, nowMs, stepsMax - steps)
      if (steps < stepsMax) continue
      // the others come first in the next visit
      if (browsers.delete(receiver)) browsers.set(receiver, browser)
      break
    }
    return steps
  }

  #repeat(queue: Queue, worker: Dispatcher | Browser, nowMs: number, stepsMax: number): number {
    const { agenda, source } = this.#parts
    let steps = 0
    source.forget()
    for (let readAt = STEPS_PER_READING; steps < stepsMax && !queue.isDeleted && worker.step(nowMs); ) {
      steps += 1 + source.lastBytes / BYTES_PER_STEP
      if (steps < readAt) continue
      if (agenda.isVisitLate) return Math.max(steps, stepsMax)
      readAt = steps + STEPS_PER_READING
    }
    return steps
  }

  #closeIfIdle(dispatcher: Dispatcher, nowMs: number): void {
    const leftMs = dispatcher.usedMs + LINGER_MS - nowMs
    if (leftMs > 0) this.#parts.agenda.wakeWithin(dispatcher.queue, leftMs)
    else if (dispatcher.mayClose) {
      dispatcher.close()
      this.#all.delete(dispatcher.queue)
    }
  }

  #deleteIfUnused(queue: Queue, nowMs: number): void {
    const { agenda, rulesOf } = this.#parts
    const leftMs = (this.#usedMs.get(queue) ?? nowMs) + rulesOf(queue).unusedMsMax - nowMs
    if (!this.#usedMs.has(queue)) this.touch(queue)
    else if (leftMs > 0) agenda.wakeWithin(queue, leftMs)
    else this.#parts.delete(queue)
  }
}
