import type { Turn } from '../../../base/turn.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'

/** Where a message is stored, as reported to its producer. */
export interface MessagePosition {
  readonly queueId: number
  readonly queueOffset: number
  readonly physicalOffset: number
}

/** Distance from the end of a message's record to its unique key, and the length of the key. */
export interface UniqueKeyPosition {
  readonly uniqueKeyFromEnd: number
  readonly uniqueKeyBytes: number
}

/** The first message with a deduplication key, as seen by a duplicate. */
export interface FirstMessage extends UniqueKeyPosition {
  /**
   * Sends the first message's result to the waiter of a duplicate, now or when it is known.
   * @returns the log offset of the first message
   */
  answerDuplicate(waiter: AppendWaiter | undefined, token: number): number
}

/** The first message with a deduplication key, when it is already in the log. */
export class StoredFirstMessage implements FirstMessage {
  readonly uniqueKeyFromEnd: number
  readonly uniqueKeyBytes: number
  readonly #turn: Turn
  readonly #place: MessagePosition

  constructor(turn: Turn, place: MessagePosition, uniqueKey: UniqueKeyPosition) {
    this.#turn = turn
    this.#place = place
    this.uniqueKeyFromEnd = uniqueKey.uniqueKeyFromEnd
    this.uniqueKeyBytes = uniqueKey.uniqueKeyBytes
  }

  answerDuplicate(waiter: AppendWaiter | undefined, token: number): number {
    const { physicalOffset } = this.#place
    // Notify later in the turn, because callers expect the result only after `send` has returned.
    if (waiter) this.#turn.addWork(() => notify(waiter, token, 'stored', this.#place))
    return physicalOffset
  }
}

/** The first message with a deduplication key, while it is being stored. It passes its result on to all duplicates. */
export class PendingFirstMessage implements FirstMessage, AppendWaiter {
  readonly scope: string
  readonly uniqueKeyFromEnd: number
  readonly uniqueKeyBytes: number
  /** Log offset; -1 until the message has one. */
  physicalOffset = -1
  readonly #turn: Turn
  readonly #queueId: number
  readonly #onEnd: (first: PendingFirstMessage, isStored: boolean) => void
  readonly #duplicateWaiters: { readonly waiter: AppendWaiter; readonly token: number }[] = []
  #result: { readonly outcome: AppendOutcome; readonly place: MessagePosition } | undefined

  constructor(parts: {
    scope: string
    turn: Turn
    /** Queue that the message was sent to, even if it is stored somewhere else first. */
    queueId: number
    uniqueKeyFromEnd: number
    uniqueKeyBytes: number
    onEnd: (first: PendingFirstMessage, isStored: boolean) => void
  }) {
    this.scope = parts.scope
    this.uniqueKeyFromEnd = parts.uniqueKeyFromEnd
    this.uniqueKeyBytes = parts.uniqueKeyBytes
    this.#turn = parts.turn
    this.#queueId = parts.queueId
    this.#onEnd = parts.onEnd
  }

  answerDuplicate(waiter: AppendWaiter | undefined, token: number): number {
    const result = this.#result
    if (waiter && result) this.#turn.addWork(() => notify(waiter, token, result.outcome, result.place))
    else if (waiter) this.#duplicateWaiters.push({ waiter, token })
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
    for (const { waiter, token } of this.#duplicateWaiters.splice(0)) notify(waiter, token, outcome, place)
  }
}

function notify(waiter: AppendWaiter, token: number, outcome: AppendOutcome, place: MessagePosition): void {
  waiter.appended(outcome, token, place.queueId, place.queueOffset, place.physicalOffset)
}
