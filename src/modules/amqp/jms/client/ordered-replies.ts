import { ROUTED, syncNeedOf } from '../../model/types/outcome.ts'
import type { ClientPeer, JmsParts } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'

/** The accepted requests of one turn, or one refused request. */
interface Batch<Token> {
  readonly tokens: Token[]
  /** The bitwise OR of the outcome flags of all its publishes. */
  outcome: number
  refusal: Refusal | undefined
  isDone: boolean
}

/** Replies to a client's requests in order, each once its changes are stored. */
export class OrderedReplies<Token> {
  hasRefused = false
  readonly #parts: JmsParts
  readonly #peer: ClientPeer<Token>
  readonly #batches: Batch<Token>[] = []
  #openBatch: Batch<Token> | undefined
  /** The outcome flags of requests that need no reply. The next reply waits for them too. */
  #unrepliedOutcome = 0

  constructor(parts: JmsParts, peer: ClientPeer<Token>) {
    this.#parts = parts
    this.#peer = peer
  }

  accept(token: Token | undefined, outcome: number): void {
    this.#unrepliedOutcome |= outcome
    if (token === undefined) return
    if (!this.#openBatch) {
      this.#openBatch = this.#add([], undefined)
      this.#parts.turn.addWork(this.#seal)
    }
    this.#openBatch.tokens.push(token)
    this.#openBatch.outcome |= this.#unrepliedOutcome
    this.#unrepliedOutcome = 0
  }

  refuse(token: Token | undefined, refusal: Refusal): void {
    this.hasRefused = true
    this.#seal()
    this.#add(token === undefined ? [] : [token], refusal)
    this.#send()
  }

  #add(tokens: Token[], refusal: Refusal | undefined): Batch<Token> {
    const batch = { tokens, refusal, outcome: 0, isDone: refusal !== undefined }
    this.#batches.push(batch)
    this.#peer.onWaitStart()
    return batch
  }

  readonly #seal = (): void => {
    const batch = this.#openBatch
    if (!batch) return
    this.#openBatch = undefined
    this.#parts.broker.queues.whenStored((isStored) => {
      if (!isStored) batch.refusal = this.#storeFailureOf(batch)
      batch.isDone = true
      this.#send()
    }, syncNeedOf(batch.outcome))
  }

  /** Returns the error for an unconfirmed batch. A missing replica fails only sends, so consumers keep working. */
  #storeFailureOf({ outcome }: Batch<Token>): Refusal | undefined {
    const { confirmations, queues } = this.#parts.broker
    const { shortage } = confirmations
    if (!shortage || !queues.isServing)
      return new Refusal('unavailable', 'the last changes are not known to be stored')
    return outcome & ROUTED
      ? new Refusal('resource', `stored, but not replicated, because ${shortage}`)
      : undefined
  }

  #send(): void {
    const peer = this.#peer
    for (let batch = this.#batches[0]; batch?.isDone; batch = this.#batches[0]) {
      this.#batches.shift()
      if (batch.refusal?.reason === 'unavailable') {
        // Close the connection without replies, so that a client with failover repeats these requests.
        for (const later of this.#batches) later.refusal = batch.refusal
        peer.fail(batch.refusal)
      } else if (!peer.isClosed) peer.answer(batch.tokens, batch.refusal)
      peer.onWaitEnd()
    }
  }
}
