import { messageOf } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { MessageLookup } from '../../../../broker/queues/journal/message-lookup.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Retained } from '../state/retained-table.ts'
import type { ClientChannel, Session, Subscription } from '../state/session.ts'
import { identifierOf, packDeliveryFlags, qosOf } from '../types/options.ts'
import { type DeliveryParts, RETRY_MS } from './delivery-parts.ts'

/** The work limit for one batch of retained messages. A step costs about as much as delivering a small message. */
const STEPS_PER_BATCH = 64
const BYTES_PER_STEP = 4096

/** No retained messages are added while the session's backlog has this many messages. */
const READY_MAX = 512

export interface FeedParts extends DeliveryParts {
  /** Returns the message reader that all retained feeds share. */
  reader(): MessageLookup
  /** Called when a session's retained feed has served its last subscription. */
  finished(session: Session): void
}

/** One subscription's iteration over the retained messages that match it. */
interface RetainedScan {
  readonly subscription: Subscription
  readonly entries: Iterator<Retained | undefined, undefined>
  next: Retained | undefined
}

/** What a retained feed must wait for before it continues. */
type WaitReason = 'client' | 'disk' | 'commit' | 'retry'

/** Sends retained messages to one session's new subscriptions, at its client's pace. */
export class RetainedFeed {
  readonly #parts: FeedParts
  readonly #session: Session
  readonly #scans = new Map<Subscription, RetainedScan>()
  #isRunning = false
  #maySendBatchNow = false
  #stepsLeft = 0
  #lastId = -1

  constructor(parts: FeedParts, session: Session) {
    this.#parts = parts
    this.#session = session
  }

  add(subscription: Subscription): void {
    const entries = this.#parts.retained.tree.matching(subscription.name)
    this.#scans.set(subscription, { subscription, entries, next: undefined })
    this.#maySendBatchNow = true
  }

  remove(subscription: Subscription): void {
    if (this.#scans.delete(subscription) && this.#scans.size === 0) this.#parts.finished(this.#session)
  }

  /** Sends one batch at once, so that a newer message does not overtake a few retained messages. */
  sendBatchNow(): void {
    if (this.#maySendBatchNow && this.#session.outlet) this.#sendBatch(this.#session.outlet)
    this.#maySendBatchNow = false
  }

  /** Sends batches until all are sent or the client disconnects. */
  async run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const slices = new WorkSlices(this.#parts.clock, 16 * STEPS_PER_BATCH)
    const session = this.#session
    // Wait until the subscription is stored, so that SUBACK is sent before the retained messages.
    await this.#wait('commit')
    await slices.pause()
    while (session.outlet && this.#scans.size > 0 && this.#parts.engine.isServing) {
      const obstacle = this.#sendBatch(session.outlet)
      if (obstacle) await this.#wait(obstacle)
      if (slices.isDue(STEPS_PER_BATCH)) await slices.pause()
    }
    this.#isRunning = false
  }

  async #wait(obstacle: WaitReason): Promise<void> {
    const { engine, reader, scope } = this.#parts
    const { outlet } = this.#session
    if (obstacle === 'client' && outlet)
      await new Promise<void>((resolve) => outlet.whenCapacityFreed(resolve))
    else if (obstacle === 'disk')
      await reader()
        .load()
        .catch((error) => this.#wait(this.#logFailure(error)))
    else if (obstacle !== 'commit' || !(await new Promise((resolve) => engine.whenStored(resolve))))
      await scope.sleep(RETRY_MS)
  }

  #sendBatch(outlet: ClientChannel): WaitReason | undefined {
    this.#stepsLeft = STEPS_PER_BATCH
    this.#lastId = -1
    try {
      for (const walk of this.#scans.values()) {
        const obstacle = this.#continueScan(walk, outlet)
        if (obstacle || this.#stepsLeft <= 0) return obstacle
      }
      return undefined
    } catch (error) {
      return this.#logFailure(error)
    }
  }

  #continueScan(walk: RetainedScan, outlet: ClientChannel): WaitReason | undefined {
    const { entries, subscription } = walk
    for (; this.#stepsLeft > 0; this.#stepsLeft -= 1 / 8) {
      const obstacle =
        walk.next && this.#shouldSend(walk, walk.next) && this.#send(walk.next, subscription, outlet)
      if (obstacle) return obstacle
      const { done, value } = entries.next()
      walk.next = value
      if (!done) continue
      this.#parts.table.endRetainedScan(subscription)
      this.remove(subscription)
      break
    }
    return undefined
  }

  /** Whether a retained message must still be sent. Newer ones have reached the subscription as live messages. */
  #shouldSend({ subscription }: RetainedScan, entry: Retained): boolean {
    if (entry.expiry && entry.expiry.atMs <= this.#parts.engine.nowMs) return false
    return entry.bytes > 0 && subscription.awaitsRetained(entry.id)
  }

  #send(entry: Retained, { grant, owner }: Subscription, outlet: ClientChannel): WaitReason | undefined {
    const { backlogs, engine } = this.#parts
    const note = packDeliveryFlags(Math.min(entry.qos, qosOf(grant)), true, identifierOf(grant))
    if (!outlet.canSendNow(note, 0)) {
      if (outlet.credit === 0 || backlogs.readyCount(owner) >= READY_MAX || backlogs.refusal(owner, note))
        return 'client'
    }
    if (entry.id >= engine.readableEnd) return 'commit'
    const message = this.#read(entry)
    if (message === 'cold') return 'disk'
    this.#stepsLeft -= 1 + entry.bytes / BYTES_PER_STEP
    if (message === 'lost' || message.key !== entry.name) this.#dropDamaged(entry)
    else if (!outlet.permit.mayReceive(entry.name, message)) backlogs.countDrop(owner, 'denied')
    else if (backlogs.sendOrEnqueue(owner, message, note)) this.#lastId = -1
    return undefined
  }

  /** Reads a retained message from the store. Consecutive ids are read ahead while nothing else uses the store. */
  #read({ id, name }: Retained): QueueMessage | 'lost' | 'cold' {
    if (id < 0) return this.#parts.retained.announced.get(name)?.copy() ?? 'lost'
    const reader = this.#parts.reader()
    const isNext = id === this.#lastId + 1
    if (this.#lastId < 0) reader.forget()
    this.#lastId = id
    return reader.read(id, isNext ? Math.ceil(this.#stepsLeft) : 1)
  }

  #dropDamaged({ id, name }: Retained): void {
    const { engine, log, retained } = this.#parts
    engine.totals.lost++
    log.error({ topic: name, id }, 'a retained message is lost: its record is damaged')
    retained.delete(name)
  }

  #logFailure(error: unknown): WaitReason {
    const { engine, log } = this.#parts
    const fields = { clientId: this.#session.name, error: messageOf(error) }
    if (engine.isServing) log.warn(fields, 'could not send a retained message; retrying')
    return 'retry'
  }
}
