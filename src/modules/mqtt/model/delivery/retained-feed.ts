import { messageOf } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { MessageLookup } from '../../../../broker/queues/journal/message-lookup.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Retained } from '../state/retained-table.ts'
import type { Outlet, Session, Subscription } from '../state/session.ts'
import { identifierOf, noteOf, qosOf } from '../types/options.ts'
import { type DeliveryParts, RETRY_MS } from './delivery-parts.ts'

/** A step is about the delivery of a small message. */
const STEPS_PER_BATCH = 64
const BYTES_PER_STEP = 4096

/** A feed adds nothing to a longer backlog. */
const READY_MAX = 512

export interface FeedParts extends DeliveryParts {
  /** All feeds share it. */
  reader(): MessageLookup
  /** Called when a feed has no subscription left. */
  finished(session: Session): void
}

/** The walk of one subscription through the retained messages. */
interface Walk {
  readonly subscription: Subscription
  readonly entries: Iterator<Retained | undefined, undefined>
  next: Retained | undefined
}

/** What a feed must wait for. */
type Obstacle = 'client' | 'disk' | 'commit' | 'retry'

/** Sends retained messages to the new subscriptions of one session, at its client's pace. */
export class RetainedFeed {
  readonly #parts: FeedParts
  readonly #session: Session
  readonly #walks = new Map<Subscription, Walk>()
  #isRunning = false
  #mayHurry = false
  #stepsLeft = 0
  #lastId = -1

  constructor(parts: FeedParts, session: Session) {
    this.#parts = parts
    this.#session = session
  }

  add(subscription: Subscription): void {
    const entries = this.#parts.retained.tree.matching(subscription.name)
    this.#walks.set(subscription, { subscription, entries, next: undefined })
    this.#mayHurry = true
  }

  remove(subscription: Subscription): void {
    if (this.#walks.delete(subscription) && this.#walks.size === 0) this.#parts.finished(this.#session)
  }

  /** Sends one batch at once, so that a newer message does not overtake a short feed. */
  hurry(): void {
    if (this.#mayHurry && this.#session.outlet) this.#sendBatch(this.#session.outlet)
    this.#mayHurry = false
  }

  /** Continues until the client leaves. */
  async run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const slices = new WorkSlices(this.#parts.clock, 16 * STEPS_PER_BATCH)
    const session = this.#session
    // SUBACK comes first
    await this.#wait('commit')
    await slices.pause()
    while (session.outlet && this.#walks.size > 0 && this.#parts.engine.isServing) {
      const obstacle = this.#sendBatch(session.outlet)
      if (obstacle) await this.#wait(obstacle)
      if (slices.isDue(STEPS_PER_BATCH)) await slices.pause()
    }
    this.#isRunning = false
  }

  async #wait(obstacle: Obstacle): Promise<void> {
    const { engine, reader, scope } = this.#parts
    const { outlet } = this.#session
    if (obstacle === 'client' && outlet) await new Promise<void>((resolve) => outlet.whenFreed(resolve))
    else if (obstacle === 'disk')
      await reader()
        .load()
        .catch((error) => this.#wait(this.#failed(error)))
    else if (obstacle !== 'commit' || !(await new Promise((resolve) => engine.whenStored(resolve))))
      await scope.sleep(RETRY_MS)
  }

  #sendBatch(outlet: Outlet): Obstacle | undefined {
    this.#stepsLeft = STEPS_PER_BATCH
    this.#lastId = -1
    try {
      for (const walk of this.#walks.values()) {
        const obstacle = this.#continue(walk, outlet)
        if (obstacle || this.#stepsLeft <= 0) return obstacle
      }
      return undefined
    } catch (error) {
      return this.#failed(error)
    }
  }

  #continue(walk: Walk, outlet: Outlet): Obstacle | undefined {
    const { entries, subscription } = walk
    for (; this.#stepsLeft > 0; this.#stepsLeft -= 1 / 8) {
      const obstacle =
        walk.next && this.#isDue(walk, walk.next) && this.#send(walk.next, subscription, outlet)
      if (obstacle) return obstacle
      const { done, value } = entries.next()
      walk.next = value
      if (!done) continue
      this.#parts.table.endWalk(subscription)
      this.remove(subscription)
      break
    }
    return undefined
  }

  /** The subscription has got newer entries as live messages. */
  #isDue({ subscription }: Walk, entry: Retained): boolean {
    if (entry.expiry && entry.expiry.atMs <= this.#parts.engine.nowMs) return false
    return entry.bytes > 0 && subscription.awaitsRetained(entry.id)
  }

  #send(entry: Retained, { grant, owner }: Subscription, outlet: Outlet): Obstacle | undefined {
    const { backlogs, engine } = this.#parts
    const note = noteOf(Math.min(entry.qos, qosOf(grant)), true, identifierOf(grant))
    if (!outlet.takesNow(note, 0)) {
      if (outlet.credit === 0 || backlogs.readyCount(owner) >= READY_MAX || backlogs.refusal(owner, note))
        return 'client'
    }
    if (entry.id >= engine.readableEnd) return 'commit'
    const message = this.#read(entry)
    if (message === 'cold') return 'disk'
    this.#stepsLeft -= 1 + entry.bytes / BYTES_PER_STEP
    if (message === 'lost' || message.key !== entry.name) this.#lose(entry)
    else if (!outlet.permit.mayReceive(entry.name, message)) backlogs.drop(owner, 'denied')
    else if (backlogs.assign(owner, message, note)) this.#lastId = -1
    return undefined
  }

  /** Reads ahead while the ids are consecutive, and nothing else uses the store. */
  #read({ id, name }: Retained): QueueMessage | 'lost' | 'cold' {
    if (id < 0) return this.#parts.retained.announced.get(name)?.copy() ?? 'lost'
    const reader = this.#parts.reader()
    const isNext = id === this.#lastId + 1
    if (this.#lastId < 0) reader.forget()
    this.#lastId = id
    return reader.read(id, isNext ? Math.ceil(this.#stepsLeft) : 1)
  }

  #lose({ id, name }: Retained): void {
    const { engine, log, retained } = this.#parts
    engine.totals.lost++
    log.error({ topic: name, id }, 'a retained message is lost: its record is damaged')
    retained.delete(name)
  }

  #failed(error: unknown): Obstacle {
    const { engine, log } = this.#parts
    const fields = { clientId: this.#session.name, error: messageOf(error) }
    if (engine.isServing) log.warn(fields, 'could not send a retained message; retrying')
    return 'retry'
  }
}
