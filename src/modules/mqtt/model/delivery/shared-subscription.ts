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
import { applySubscriptionOptions, qosOf } from '../types/options.ts'
import { type DeliveryParts, RETRY_MS } from './delivery-parts.ts'

/** Distributes a shared subscription's messages among its connected members, round-robin. */
export class SharedSubscription implements Receiver, Timed {
  readonly priority = 0
  dueTick = 0
  readonly connected = new Set<Subscription>()
  readonly #parts: DeliveryParts
  readonly #share: Share
  /** The members that may have room for a message. The one that has waited longest is first. */
  readonly #readyMembers = new Set<Subscription>()
  #consumption: Consumption | undefined
  /** Whether delivery is blocked, because all members that may read the next message have no room. */
  #isStalled = false

  constructor(parts: DeliveryParts, share: Share) {
    this.#parts = parts
    this.#share = share
    const queue = parts.backlogs.find(share)
    if (queue) this.consume(queue)
  }

  get credit(): number {
    const member = this.dueTick === 0 && !this.#isStalled ? this.#nextMember() : undefined
    return member?.owner.outlet?.credit ?? 0
  }

  join(member: Subscription): void {
    if (this.connected.has(member)) return
    this.connected.add(member)
    this.#markReady(member)
  }

  leave(member: Subscription): void {
    this.connected.delete(member)
    this.#readyMembers.delete(member)
    if (this.connected.size === 0) this.#consumption?.cancel()
    else this.onDeadline()
  }

  consume(queue: Queue): void {
    this.#consumption ??= this.#parts.engine.subscribe(queue, this)
  }

  /** Chooses the member that gets a new message directly. Undefined if it must go through the shared queue. */
  choose(message: QueueMessage, note: number): Subscription | undefined {
    const member = this.#parts.backlogs.readyCount(this.#share) === 0 ? this.#nextMember(message) : undefined
    if (!member || staysInSharedQueue(member, note)) return undefined
    this.#rotate(member)
    return member
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    const { backlogs, engine, wheel } = this.#parts
    const next = this.#nextMember(message)
    if (next) this.#rotate(next)
    if (next && staysInSharedQueue(next, message.note)) {
      next.owner.outlet?.send(message, applySubscriptionOptions(message.note, next.grant), delivery)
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
        engine.asMove(() =>
          backlogs.sendOrEnqueue(member.owner, message, applySubscriptionOptions(message.note, member.grant)),
        )
      else backlogs.countDrop(this.#share, 'denied')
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

  onDeadline(): void {
    this.#isStalled = false
    this.#consumption?.resume()
  }

  #nextMember(message?: QueueMessage): Subscription | undefined {
    const { backlogs } = this.#parts
    for (const member of this.#readyMembers) {
      const { owner } = member
      const hasRoom = (owner.outlet?.credit ?? 0) > backlogs.readyCount(owner) && !backlogs.refusal(owner, 1)
      if (!hasRoom) this.#waitForRoom(member)
      else if (!message || mayReceive(member, message)) return member
    }
    return undefined
  }

  /** Finds an offline member that may read a message, so that a member without permission cannot cause its loss. */
  #offlineReader(message: QueueMessage): Subscription | undefined {
    for (const member of this.#share.members)
      if (member.owner.permit(this.#parts.setup.permitOf).mayReceive(message.key, message)) return member
    return undefined
  }

  #markReady(member: Subscription): void {
    this.#readyMembers.add(member)
    this.onDeadline()
  }

  #waitForRoom(member: Subscription): void {
    this.#readyMembers.delete(member)
    member.owner.outlet?.whenCapacityFreed(() => {
      if (this.connected.has(member)) this.#markReady(member)
    })
  }

  #rotate(member: Subscription): void {
    if (this.#readyMembers.size > 1 && this.#readyMembers.delete(member)) this.#readyMembers.add(member)
  }
}

/** Whether the message stays in the shared queue until its ack, so that it outlasts a clean session (MQTT 5.0 §4.8.2). */
function staysInSharedQueue({ grant, owner }: Subscription, note: number): boolean {
  return !owner.isStored && qosOf(applySubscriptionOptions(note, grant)) === 1
}

function mayReceive({ owner }: Subscription, message: QueueMessage): boolean {
  return owner.outlet?.permit.mayReceive(message.key, message) === true
}
