import { MqError } from '../../../../base/errors.ts'
import type { Timed } from '../../../../base/timing-wheel.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type {
  Subscription as Consumption,
  Delivery,
  Receiver,
} from '../../../../broker/queues/model/receiver.ts'
import type { Share, Subscription } from '../state/session.ts'
import { granted, qosOf } from '../types/options.ts'
import { type DeliveryParts, RETRY_MS } from './delivery-parts.ts'

/** Divides the messages of a shared subscription among its connected members. */
export class Dealer implements Receiver, Timed {
  readonly priority = 0
  dueTick = 0
  readonly connected = new Set<Subscription>()
  readonly #parts: DeliveryParts
  readonly #share: Share
  /** The members that may have room. The one that has waited longest is the first. */
  readonly #line = new Set<Subscription>()
  #consumption: Consumption | undefined
  /** Whether only members without room may read the next message. */
  #isStalled = false

  constructor(parts: DeliveryParts, share: Share) {
    this.#parts = parts
    this.#share = share
    const queue = parts.backlogs.find(share)
    if (queue) this.consume(queue)
  }

  get credit(): number {
    const member = this.dueTick === 0 && !this.#isStalled ? this.#next() : undefined
    return member?.owner.outlet?.credit ?? 0
  }

  join(member: Subscription): void {
    if (this.connected.has(member)) return
    this.connected.add(member)
    this.#lineUp(member)
  }

  leave(member: Subscription): void {
    this.connected.delete(member)
    this.#line.delete(member)
    if (this.connected.size === 0) this.#consumption?.cancel()
    else this.due()
  }

  consume(queue: Queue): void {
    this.#consumption ??= this.#parts.engine.subscribe(queue, this)
  }

  /** Chooses the member for a new message, unless that must go through the queue. */
  choose(message: QueueMessage, note: number): Subscription | undefined {
    const member = this.#parts.backlogs.readyCount(this.#share) === 0 ? this.#next(message) : undefined
    if (!member || borrows(member, note)) return undefined
    this.#rotate(member)
    return member
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    const { backlogs, engine, wheel } = this.#parts
    const next = this.#next(message)
    if (next) this.#rotate(next)
    if (next && borrows(next, message.note)) {
      next.owner.outlet?.send(message, granted(message.note, next.grant), delivery)
      return
    }
    if (!next && [...this.connected].some((each) => mayReceive(each, message))) {
      this.#isStalled = true
      delivery.release(false)
      return
    }
    const member = next ?? this.#offlineReader(message)
    try {
      if (member)
        engine.moving(() => backlogs.assign(member.owner, message, granted(message.note, member.grant)))
      else backlogs.drop(this.#share, 'denied')
      delivery.ack()
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      delivery.release(false)
      wheel.set(this, RETRY_MS)
    }
  }

  cancelled(): void {
    this.#consumption = undefined
  }

  due(): void {
    this.#isStalled = false
    this.#consumption?.resume()
  }

  #next(message?: QueueMessage): Subscription | undefined {
    const { backlogs } = this.#parts
    for (const member of this.#line) {
      const { owner } = member
      const hasRoom = (owner.outlet?.credit ?? 0) > backlogs.readyCount(owner) && !backlogs.refusal(owner, 1)
      if (!hasRoom) this.#park(member)
      else if (!message || mayReceive(member, message)) return member
    }
    return undefined
  }

  /** Any client can join, and must not take the messages that it may not read from those that may. */
  #offlineReader(message: QueueMessage): Subscription | undefined {
    for (const member of this.#share.members)
      if (member.owner.permit(this.#parts.setup.permitOf).mayReceive(message.key, message)) return member
    return undefined
  }

  #lineUp(member: Subscription): void {
    this.#line.add(member)
    this.due()
  }

  #park(member: Subscription): void {
    this.#line.delete(member)
    member.owner.outlet?.whenFreed(() => {
      if (this.connected.has(member)) this.#lineUp(member)
    })
  }

  #rotate(member: Subscription): void {
    if (this.#line.size > 1 && this.#line.delete(member)) this.#line.add(member)
  }
}

/** Whether the message stays in the shared queue until its ack, so that it outlasts a clean session (MQTT 5.0 §4.8.2). */
function borrows({ grant, owner }: Subscription, note: number): boolean {
  return !owner.isStored && qosOf(granted(note, grant)) === 1
}

function mayReceive({ owner }: Subscription, message: QueueMessage): boolean {
  return owner.outlet?.permit.mayReceive(message.key, message) === true
}
