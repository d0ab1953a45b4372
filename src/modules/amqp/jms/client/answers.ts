import { ROUTED, syncNeedOf } from '../../model/types/outcome.ts'
import type { ClientPeer, JmsParts } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'

/** The accepted requests of one turn, or one refused request. */
interface Batch<Token> {
  readonly tokens: Token[]
  /** The bits of all its publishes. */
  outcome: number
  refusal: Refusal | undefined
  isDone: boolean
}

/** Answers requests in order, when their changes are stored. */
export class Answers<Token> {
  hasRefused = false
  readonly #parts: JmsParts
  readonly #peer: ClientPeer<Token>
  readonly #batches: Batch<Token>[] = []
  #open: Batch<Token> | undefined
  /** Of requests without a token. The next answer covers them. */
  #unasked = 0

  constructor(parts: JmsParts, peer: ClientPeer<Token>) {
    this.#parts = parts
    this.#peer = peer
  }

  accept(token: Token | undefined, outcome: number): void {
    this.#unasked |= outcome
    if (token === undefined) return
    if (!this.#open) {
      this.#open = this.#add([], undefined)
      this.#parts.turn.addWork(this.#seal)
    }
    this.#open.tokens.push(token)
    this.#open.outcome |= this.#unasked
    this.#unasked = 0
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
    this.#peer.began()
    return batch
  }

  readonly #seal = (): void => {
    const batch = this.#open
    if (!batch) return
    this.#open = undefined
    this.#parts.broker.queues.whenStored((isStored) => {
      if (!isStored) batch.refusal = this.#doubtOf(batch)
      batch.isDone = true
      this.#send()
    }, syncNeedOf(batch.outcome))
  }

  /** Consumers must be able to work while a slave is missing. */
  #doubtOf({ outcome }: Batch<Token>): Refusal | undefined {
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
        // a client with failover repeats what has no answer
        for (const later of this.#batches) later.refusal = batch.refusal
        peer.fail(batch.refusal)
      } else if (!peer.isClosed) peer.answer(batch.tokens, batch.refusal)
      peer.ended()
    }
  }
}
