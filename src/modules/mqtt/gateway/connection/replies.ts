import { syncNeedOf } from '../../../amqp/model/types/outcome.ts'
import type { Reply } from '../codec/acks.ts'
import type { MqttPeer } from './parts.ts'
import { NOT_STORED } from './refusal.ts'

/** The replies of one turn. */
interface Batch {
  readonly replies: Reply[]
  /** The bits of all its messages: see `syncNeedOf`. */
  outcome: number
  /** Undefined while it waits. */
  isStored: boolean | undefined
  next: Batch | undefined
}

/** Sends the replies of a connection in order, each when its change is stored. */
export class Replies {
  readonly #peer: MqttPeer
  #first: Batch | undefined
  #last: Batch | undefined
  /** The last batch, until it waits for the store. */
  #open: Batch | undefined
  #hasFailed = false

  constructor(peer: MqttPeer) {
    this.#peer = peer
  }

  add(reply: Reply, outcome = 0): void {
    const batch = this.#open ?? this.#begin()
    batch.replies.push(reply)
    batch.outcome |= outcome
    this.#peer.began()
  }

  /** Ends the present batch before the turn does, so that it waits for no later change. */
  seal(): void {
    const batch = this.#open
    if (!batch) return
    this.#open = undefined
    this.#peer.parts.broker.queues.whenStored((isStored) => {
      batch.isStored = isStored
      this.#send()
    }, syncNeedOf(batch.outcome))
  }

  #begin(): Batch {
    const batch = { replies: [], outcome: 0, isStored: undefined, next: undefined }
    if (this.#last) this.#last.next = batch
    this.#first ??= batch
    this.#last = batch
    this.#open = batch
    this.#peer.parts.turn.addWork(() => this.seal())
    return batch
  }

  /** A client repeats what was not acknowledged only after a reconnect. So a failure closes the connection. */
  #send(): void {
    const peer = this.#peer
    for (let batch = this.#first; batch?.isStored !== undefined; batch = this.#first) {
      this.#first = batch.next
      this.#hasFailed ||= !batch.isStored
      for (const reply of batch.replies) {
        if (!this.#hasFailed) peer.send(reply)
        peer.ended()
      }
    }
    if (!this.#first) this.#last = undefined
    if (this.#hasFailed) peer.close(NOT_STORED)
  }
}
