import { syncNeedOf } from '../../../amqp/model/types/outcome.ts'
import type { Reply } from '../codec/acks.ts'
import type { MqttPeer } from './parts.ts'
import { NOT_STORED_ERROR } from './refusal.ts'

/** The replies of one turn, which wait for the store together. */
interface ReplyBatch {
  readonly replies: Reply[]
  /** The combined outcome flags of the batch's publishes, which decide whether its replies wait for a disk sync. */
  outcome: number
  /** Whether the store has succeeded. Undefined while the batch still waits. */
  isStored: boolean | undefined
  next: ReplyBatch | undefined
}

/** Sends a connection's replies in order, each after the change that it confirms is stored. */
export class Replies {
  readonly #peer: MqttPeer
  #first: ReplyBatch | undefined
  #last: ReplyBatch | undefined
  /** The batch that still accepts replies, until `seal`. */
  #openBatch: ReplyBatch | undefined
  #hasFailed = false

  constructor(peer: MqttPeer) {
    this.#peer = peer
  }

  add(reply: Reply, outcome = 0): void {
    const batch = this.#openBatch
    if (batch) {
      batch.replies.push(reply)
      batch.outcome |= outcome
    } else this.#beginBatch(reply, outcome)
    this.#peer.onWaitStart()
  }

  /** Closes the current batch before the turn ends, so that it does not wait for later changes. */
  seal(): void {
    const batch = this.#openBatch
    if (!batch) return
    this.#openBatch = undefined
    this.#peer.parts.broker.queues.whenStored((isStored) => {
      batch.isStored = isStored
      this.#send()
    }, syncNeedOf(batch.outcome))
  }

  #beginBatch(reply: Reply, outcome: number): void {
    const batch = { replies: [reply], outcome, isStored: undefined, next: undefined }
    if (this.#last) this.#last.next = batch
    this.#first ??= batch
    this.#last = batch
    this.#openBatch = batch
    this.#peer.parts.turn.addWork(() => this.seal())
  }

  /** Sends stored batches. A store failure closes the connection, because clients resend only after a reconnect. */
  #send(): void {
    const peer = this.#peer
    for (let batch = this.#first; batch?.isStored !== undefined; batch = this.#first) {
      this.#first = batch.next
      this.#hasFailed ||= !batch.isStored
      for (const reply of batch.replies) {
        if (!this.#hasFailed) peer.send(reply)
        peer.onWaitEnd()
      }
    }
    if (!this.#first) this.#last = undefined
    if (this.#hasFailed) peer.close(NOT_STORED_ERROR)
  }
}
