import type { Turn } from '../../../base/turn.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'

/** Where a message is stored, as reported to its producer. */
export interface Place {
  readonly queueId: number
  readonly queueOffset: number
  readonly physicalOffset: number
}

/** Distance from the end of a message's record to its unique key, and the length of the key. */
export interface UniqueKeyPlace {
  readonly uniqueKeyFromEnd: number
  readonly uniqueKeyBytes: number
}

/** The first message with a key, seen from a message that repeats it. */
export interface FirstMessage extends UniqueKeyPlace {
  /**
   * Sends the first message's result to the waiter of a repetition, now or when it is known.
   * @returns the log offset of the first message
   */
  repeat(waiter: AppendWaiter | undefined, token: number): number
}

/** A first message that is already in the log. */
export class StoredFirst implements FirstMessage {
  readonly uniqueKeyFromEnd: number
  readonly uniqueKeyBytes: number
  readonly #turn: Turn
  readonly #place: Place

  constructor(turn: Turn, place: Place, uniqueKey: UniqueKeyPlace) {
    this.#turn = turn
    this.#place = place
    this.uniqueKeyFromEnd = uniqueKey.uniqueKeyFromEnd
    this.uniqueKeyBytes = uniqueKey.uniqueKeyBytes
  }

  repeat(waiter: AppendWaiter | undefined, token: number): number {
    const { physicalOffset } = this.#place
    // not synchronously: callers expect the result after `send` has returned
    if (waiter) this.#turn.addWork(() => notify(waiter, token, 'stored', this.#place))
    return physicalOffset
  }
}

/**
 * A first message that is being stored. It is also the waiter for its own result, which it passes
 * on to all repetitions.
 */
export class PendingFirst implements FirstMessage, AppendWaiter {
  readonly scope: string
  readonly uniqueKeyFromEnd: number
  readonly uniqueKeyBytes: number
  /** Log offset; -1 until the message has one. */
  physicalOffset = -1
  readonly #turn: Turn
  readonly #queueId: number
  readonly #onEnd: (first: PendingFirst, isStored: boolean) => void
  readonly #waiting: { readonly waiter: AppendWaiter; readonly token: number }[] = []
  #result: { readonly outcome: AppendOutcome; readonly place: Place } | undefined

  constructor(parts: {
    scope: string
    turn: Turn
    /** Queue that the message was sent to, even if it is stored somewhere else first. */
    queueId: number
    uniqueKeyFromEnd: number
    uniqueKeyBytes: number
    onEnd: (first: PendingFirst, isStored: boolean) => void
  }) {
    this.scope = parts.scope
    this.uniqueKeyFromEnd = parts.uniqueKeyFromEnd
    this.uniqueKeyBytes = parts.uniqueKeyBytes
    this.#turn = parts.turn
    this.#queueId = parts.queueId
    this.#onEnd = parts.onEnd
  }

  repeat(waiter: AppendWaiter | undefined, token: number): number {
    const result = this.#result
    if (waiter && result) this.#turn.addWork(() => notify(waiter, token, result.outcome, result.place))
    else if (waiter) this.#waiting.push({ waiter, token })
    return this.physicalOffset
  }

  appended(
    outcome: AppendOutcome,
    _token: number,
    _queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    const place = { queueId: this.#queueId, queueOffset, physicalOffset }
    this.#result = { outcome, place }
    this.physicalOffset = physicalOffset
    this.#onEnd(this, outcome !== 'notWritable')
    for (const { waiter, token } of this.#waiting.splice(0)) notify(waiter, token, outcome, place)
  }
}

function notify(waiter: AppendWaiter, token: number, outcome: AppendOutcome, place: Place): void {
  waiter.appended(outcome, token, place.queueId, place.queueOffset, place.physicalOffset)
}
