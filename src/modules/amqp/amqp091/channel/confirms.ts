import type { SyncNeed } from '../../../../broker/queues/model/sync-need.ts'
import { REFUSED, syncNeedOf } from '../../model/types/outcome.ts'
import type { ChannelOutput } from './channel-output.ts'

/** The messages published in one turn, which share one confirm. */
interface ConfirmBatch {
  count: number
  lastTag: number
  /** The bitwise OR of the publish outcome flags of all its messages. */
  outcome: number
  /** Whether the messages were stored. Undefined until the store responds. */
  isStored: boolean | undefined
}

/** Sends the publisher confirms of a channel, with one frame for all messages of a turn. */
export class Confirms {
  readonly #output: ChannelOutput
  readonly #batches: ConfirmBatch[] = []
  #openBatch: ConfirmBatch | undefined
  #lastTag = 0

  constructor(output: ChannelOutput) {
    this.#output = output
  }

  get waitingCount(): number {
    return this.#batches.reduce((sum, { count }) => sum + count, 0)
  }

  get syncNeed(): SyncNeed {
    return syncNeedOf(this.#batches.reduce((all, { outcome }) => all | outcome, 0))
  }

  /** Registers the channel's next published message. @param outcome its publish outcome flags */
  add(outcome: number): void {
    const tag = ++this.#lastTag
    this.#output.session.parts.amqp.vhosts.traffic.confirmsAsked++
    if (outcome & REFUSED) this.#output.frames().confirm(false, tag, false)
    else {
      const batch = this.#openBatch ?? this.#beginBatch()
      batch.count++
      batch.lastTag = tag
      batch.outcome |= outcome
    }
  }

  /** Closes the current batch, so that its confirm precedes the replies to later commands. */
  readonly seal = (): void => {
    const batch = this.#openBatch
    if (!batch || !this.#output.isOpen) return
    this.#openBatch = undefined
    this.#output.session.parts.broker.queues.whenStored((isStored) => {
      batch.isStored = isStored
      this.#send()
    }, syncNeedOf(batch.outcome))
  }

  #beginBatch(): ConfirmBatch {
    this.#openBatch = { count: 0, lastTag: 0, outcome: 0, isStored: undefined }
    this.#batches.push(this.#openBatch)
    this.#output.session.parts.turn.addWork(this.seal)
    return this.#openBatch
  }

  /** Sends the confirms in publish order, because an ack with `multiple` also covers all earlier messages. */
  #send(): void {
    const batches = this.#batches
    for (let batch = batches[0]; batch?.isStored !== undefined && this.#output.isOpen; batch = batches[0]) {
      batches.shift()
      if (batch.isStored) this.#output.session.parts.amqp.vhosts.traffic.confirmed += batch.count
      this.#output.frames().confirm(batch.isStored, batch.lastTag, batch.count > 1)
    }
  }
}
