import type { SyncNeed } from '../../../../broker/queues/model/sync-need.ts'
import { REFUSED, syncNeedOf } from '../../model/types/outcome.ts'
import type { ChannelOutput } from './channel-output.ts'

/** The messages of one turn. */
interface Batch {
  count: number
  lastTag: number
  /** The bits of all its messages. */
  outcome: number
  /** Undefined while it waits. */
  isStored: boolean | undefined
}

/** Confirms the messages of a channel, with one frame for those of a turn. */
export class Confirms {
  readonly #output: ChannelOutput
  readonly #batches: Batch[] = []
  #open: Batch | undefined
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

  /** @param outcome of the next message of the channel */
  add(outcome: number): void {
    const tag = ++this.#lastTag
    this.#output.session.parts.amqp.hosts.traffic.confirmsAsked++
    if (outcome & REFUSED) this.#output.frames().confirm(false, tag, false)
    else {
      const batch = this.#open ?? this.#begin()
      batch.count++
      batch.lastTag = tag
      batch.outcome |= outcome
    }
  }

  /** Ends the present batch, so that it is confirmed before later waits for the store end. */
  readonly seal = (): void => {
    const batch = this.#open
    if (!batch || !this.#output.isOpen) return
    this.#open = undefined
    this.#output.session.parts.broker.queues.whenStored((isStored) => {
      batch.isStored = isStored
      this.#send()
    }, syncNeedOf(batch.outcome))
  }

  #begin(): Batch {
    this.#open = { count: 0, lastTag: 0, outcome: 0, isStored: undefined }
    this.#batches.push(this.#open)
    this.#output.session.parts.turn.addWork(this.seal)
    return this.#open
  }

  /** `multiple` covers all earlier messages, so a batch must not overtake one that waits for a sync. */
  #send(): void {
    const batches = this.#batches
    for (let batch = batches[0]; batch?.isStored !== undefined && this.#output.isOpen; batch = batches[0]) {
      batches.shift()
      if (batch.isStored) this.#output.session.parts.amqp.hosts.traffic.confirmed += batch.count
      this.#output.frames().confirm(batch.isStored, batch.lastTag, batch.count > 1)
    }
  }
}
