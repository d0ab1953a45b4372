import { DELIVERY_BYTES } from '../../../../base/heap-budget.ts'
import { RateCounter } from '../../../../base/rate-counter.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery, Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import type { ClientChannel, Session } from '../state/session.ts'
import type { ConnectRequest, SessionLink } from '../types/client.ts'
import { matches } from '../types/names.ts'
import { ALL_IDENTIFIERS_FLAG, identifierOf, qosOf } from '../types/options.ts'
import type { SessionPermit } from '../types/permit.ts'
import type { DropReason } from '../types/reports.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { PacketWindow } from './packet-window.ts'

/** Sends a session's messages to its connected client, with flow control. */
export abstract class SessionSender<Parts extends DeliveryParts>
  extends PacketWindow<Parts>
  implements ClientChannel, Receiver
{
  readonly priority = 0
  readonly permit: SessionPermit
  /** The rate of deliveries. Undefined before the first. */
  outRate: RateCounter | undefined
  readonly #inFlightMax: number
  readonly #qos2Max: number
  #phase: 'new' | 'flowing' | 'ended' = 'new'
  #subscription: Subscription | undefined
  /** A message that waits because its packet id is still in use. All later messages wait behind it. */
  #blockedMessage: { readonly message: QueueMessage; readonly delivery: Delivery | undefined } | undefined
  #waiters: (() => void)[] | undefined

  constructor(parts: Parts, session: Session, link: SessionLink, request: ConnectRequest) {
    super(parts, session, link)
    this.permit = request.permit
    this.#inFlightMax = Math.min(request.receiveMax, parts.setup.limits.inFlightMax)
    this.#qos2Max = request.qos2Max ?? request.receiveMax
  }

  get isOpen(): boolean {
    return this.#phase !== 'ended' && this.parts.engine.isServing
  }

  get credit(): number {
    if (!this.#maySend) return 0
    const { inFlight } = this
    if (inFlight > 0 && !this.parts.memory.hasRoom('deliveries', inFlight * DELIVERY_BYTES)) return 0
    const free = this.#inFlightMax - inFlight
    // Apply the QoS 2 limit only while QoS 2 messages are in flight, because a lower credit also shrinks queue reads.
    return Math.max(this.qos2InFlight === 0 ? free : Math.min(free, this.#qos2Max - this.qos2InFlight), 0)
  }

  resume(): void {
    if (!this.isOpen) return
    if (this.#phase === 'new') {
      const { queue } = this.session
      this.#phase = 'flowing'
      this.restoreIds()
      if (queue && queue.listAt(0).count > 0 && this.isOpen) this.consume(queue)
    }
    this.proceed()
  }

  canSendNow(note: number, planned: number): boolean {
    const isPossible = qosOf(note) === 0 ? this.#maySend : !this.session.isStored && this.credit > planned
    return isPossible && this.parts.backlogs.readyCount(this.session) === 0
  }

  consume(queue: Queue): void {
    this.#subscription ??= this.parts.engine.subscribe(queue, this)
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    this.send(message, message.note, delivery)
    this.notifyCapacityFreed()
  }

  cancelled(): void {
    this.#subscription = undefined
  }

  send(message: QueueMessage, note: number, delivery?: Delivery): void {
    const qos = qosOf(note)
    const packetId = qos === 0 ? 0 : this.idFor(message.id)
    if (packetId < 0) {
      this.#blockedMessage = { message: message.copy(), delivery }
      return
    }
    const isDuplicate = this.session.isStored && delivery?.isRedelivered === true
    const failure = this.#write(message, note, packetId, isDuplicate)
    if (failure) this.parts.backlogs.countDrop(this.session, failure)
    if (qos > 0 && !failure) this.markInFlight(packetId, qos, delivery)
    else if (qos === 2 && isDuplicate) {
      // This resend was dropped, but the client may hold its packet id from an earlier connection, so send PUBREL.
      this.markInFlight(packetId, qos, delivery)
      this.received(packetId)
    } else delivery?.ack()
  }

  whenCapacityFreed(callback: () => void): void {
    this.#waiters ??= []
    this.#waiters.push(callback)
  }

  notifyCapacityFreed(): void {
    const waiters = this.#waiters
    if (!waiters) return
    this.#waiters = undefined
    for (const callback of waiters) callback()
  }

  protected proceed(): void {
    const held = this.#blockedMessage
    if (held && this.permit.isValid && this.idFor(held.message.id) > 0) {
      this.#blockedMessage = undefined
      this.send(held.message, held.message.note, held.delivery)
    }
    this.#subscription?.resume()
    this.notifyCapacityFreed()
  }

  /** Stops sending, and returns unacknowledged messages to their queues. @returns false if already stopped */
  protected stop(): boolean {
    if (this.#phase === 'ended') return false
    this.#phase = 'ended'
    this.session.outlet = undefined
    this.#subscription?.cancel()
    this.#blockedMessage?.delivery?.release(false)
    this.#blockedMessage = undefined
    this.releaseAll()
    this.notifyCapacityFreed()
    return true
  }

  get #maySend(): boolean {
    return this.#phase === 'flowing' && !this.#blockedMessage && this.link.isWritable && this.permit.isValid
  }

  #write(
    message: QueueMessage,
    note: number,
    packetId: number,
    isDuplicate: boolean,
  ): DropReason | undefined {
    const { intervals, totals } = this.parts
    // QoS 0 is at most once, so never resend it.
    if (isDuplicate && packetId === 0) return 'offline'
    if (!this.permit.mayReceive(message.key, message)) return 'denied'
    const identifiers =
      (note & ALL_IDENTIFIERS_FLAG) === 0 ? undefined : identifiersOf(this.session, message.key)
    if (!this.link.send(message, note, packetId, isDuplicate, identifiers)) return 'tooLarge'
    this.outRate ??= new RateCounter(intervals)
    this.outRate.add()
    totals.sent++
    totals.sentBytes += message.bodyBytes
    return undefined
  }
}

function identifiersOf(session: Session, topic: string): number[] {
  const identifiers: number[] = []
  for (const { grant, name } of session.subscriptions())
    if (identifierOf(grant) > 0 && matches(name, topic)) identifiers.push(identifierOf(grant))
  return identifiers
}
