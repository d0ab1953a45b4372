import type { FeatureTally } from './feature-tally.ts'
import type { Popped } from './pop-client.ts'

/** State of a message, as known to its consumers. */
export interface InOrder {
  readonly queueOffset: number
  text: string
  /** Number of deliveries received. */
  seen: number
  /** Whether an acknowledgement was sent since the last delivery. */
  mayBeAcked: boolean
  /** Whether the broker has confirmed an acknowledgement in time. */
  isAcked: boolean
  /** The broker must not deliver it again before this time. */
  notBeforeMs: number
}

/**
 * Expected state of a queue that is popped in order. A pop must begin at the first message that is
 * not acknowledged, skip none, and wait until every message of the previous pop is acknowledged or
 * visible again.
 */
export class OrderedPopQueue {
  readonly #tally: FeatureTally
  readonly #name: string
  readonly #messages: InOrder[] = []
  /** First message of the last pop, and all messages of it. */
  #first: Popped | undefined
  #lastPopped: readonly InOrder[] = []
  #popTimeMs = 0
  /** All messages before `#ackedEnd` are acknowledged. All before `#mayBeEnd` may be. */
  #ackedEnd = 0
  #mayBeEnd = 0
  /** Offset after the last message whose send was confirmed. */
  #sentEnd = 0

  constructor(tally: FeatureTally, name: string) {
    this.#tally = tally
    this.#name = name
  }

  /** The group's offset must be at least this. */
  get ackedEnd(): number {
    return this.#ackedEnd
  }

  /** Whether all sent messages may have been acknowledged. */
  get isSettled(): boolean {
    return this.#mayBeEnd >= this.#sentEnd
  }

  /** Describes the messages that are missing at the end. */
  get missing(): string {
    return `${this.#name}: acknowledged up to ${this.#mayBeEnd}, but it ends at ${this.#sentEnd}`
  }

  sent(queueOffset: number, text: string): void {
    this.#at(queueOffset, text)
    this.#sentEnd = Math.max(this.#sentEnd, queueOffset + 1)
  }

  /**
   * Called with the messages of a pop response.
   * @returns their states; empty if the response of a later pop was received first, as the handles
   *   are invalid then
   */
  delivered(popped: readonly Popped[]): readonly InOrder[] {
    const [first] = popped
    if (!first || first.handle.popTimeMs < this.#popTimeMs) return []
    const { popTimeMs, invisibleMs } = first.handle
    const place = `${this.#name}/${first.handle.queueOffset}, popped at ${popTimeMs}`
    this.#checkPlace(first.handle.queueOffset, place)
    this.#checkTime(popTimeMs, place)
    this.#checkCount(first, place)
    this.#popTimeMs = popTimeMs
    this.#first = first
    this.#reopenFrom(first.handle.queueOffset)
    this.#lastPopped = popped.map(({ message, handle }, index) => {
      if (handle.queueOffset !== first.handle.queueOffset + index)
        this.#tally.addFault(
          'lost',
          `${place}: message ${index} of the response has offset ${handle.queueOffset}`,
        )
      return this.#deliver(this.#at(handle.queueOffset, message.text), popTimeMs + invisibleMs)
    })
    this.#mayBeEnd = first.handle.queueOffset
    return this.#lastPopped
  }

  /**
   * Called before messages are acknowledged.
   * @param popTimeMs of their handles
   * @returns a function to call when the broker has confirmed
   */
  acknowledging(messages: readonly InOrder[], popTimeMs: number | undefined): () => void {
    // the broker confirms and ignores the handle of an earlier pop
    const before =
      popTimeMs === this.#popTimeMs ? messages.map((message) => ({ message, seen: message.seen })) : []
    for (const message of messages) message.mayBeAcked = true
    while (this.#messages[this.#mayBeEnd]?.mayBeAcked) this.#mayBeEnd++
    return () => {
      // certain only if no other consumer can have popped the message in the meantime
      for (const { message, seen } of before) {
        if (message.seen === seen && Date.now() < message.notBeforeMs) message.isAcked = true
      }
      while (this.#messages[this.#ackedEnd]?.isAcked) this.#ackedEnd++
    }
  }

  /**
   * Called before the invisible time of a message is changed.
   * @returns a function to call with the time from the response, until which the message is
   *   invisible
   */
  postponing(message: InOrder, delayMs: number): (untilMs: number) => void {
    const { notBeforeMs: before, seen } = message
    // until the response arrives, either time may apply
    message.notBeforeMs = Math.min(before, Date.now() + delayMs)
    return (untilMs) => {
      if (message.seen === seen && Date.now() < before) message.notBeforeMs = untilMs
    }
  }

  #at(queueOffset: number, text: string): InOrder {
    const known = this.#messages[queueOffset]
    if (known) {
      if (known.text !== text)
        this.#tally.addFault(
          'unexpected',
          `${this.#name}/${queueOffset} was message ${known.text}, and now is ${text}`,
        )
      return known
    }
    const message: InOrder = {
      queueOffset,
      text,
      seen: 0,
      mayBeAcked: false,
      isAcked: false,
      notBeforeMs: 0,
    }
    this.#messages[queueOffset] = message
    return message
  }

  #checkPlace(start: number, place: string): void {
    if (start > this.#mayBeEnd) this.#tally.addFault('lost', `${place}: ${this.#mayBeEnd} was skipped`)
    if (start < this.#ackedEnd)
      this.#tally.addFault(
        'duplicate',
        `${place}: the queue was already acknowledged up to ${this.#ackedEnd}`,
      )
  }

  #checkTime(popTimeMs: number, place: string): void {
    const open = this.#lastPopped.filter(({ mayBeAcked }) => !mayBeAcked)
    const earlyMs = Math.max(...open.map(({ notBeforeMs }) => notBeforeMs - popTimeMs), 0)
    if (earlyMs > 0) this.#tally.addFault('early', `${place}: ${earlyMs} ms before the previous pop expired`)
  }

  /**
   * The broker counts how many consecutive pops have delivered a message. If two pops begin with
   * the same message, all pops in between did too, also those whose responses were lost. If they
   * begin with different messages, one may have returned fewer than it could, so nothing is
   * checked.
   */
  #checkCount({ handle, orderCount }: Popped, place: string): void {
    const before = this.#first
    if (before?.handle.queueOffset !== handle.queueOffset || orderCount > before.orderCount) return
    this.#tally.addFault('miscounted', `${place}: ${orderCount} after ${before.orderCount}`)
  }

  /**
   * All messages after the start of a pop are delivered again, also those that were acknowledged
   * out of order and that this pop has no room for.
   */
  #reopenFrom(start: number): void {
    for (const message of this.#messages.slice(start)) {
      if (message) Object.assign(message, { notBeforeMs: 0, mayBeAcked: false, isAcked: false })
    }
  }

  #deliver(message: InOrder, notBeforeMs: number): InOrder {
    if (message.seen++ === 0) this.#tally.delivered++
    else this.#tally.again++
    return Object.assign(message, { notBeforeMs })
  }
}
