import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { CLIENT_ONLY } from '../../../contract/send-window.ts'
import { checkBodySize } from '../../model/access/host-publish.ts'
import { isDirectReplyKey } from '../../model/direct-replies.ts'
import type { Address } from '../../model/jms-message/address.ts'
import { type Destination, exchangeOf, keyOf } from '../../model/jms-message/destination.ts'
import { NEEDS_SYNC, REFUSED, ROUTED } from '../../model/types/outcome.ts'
import type { Session } from '../model/parts.ts'
import { Refusal, UNROUTED } from '../model/refusal.ts'
import type { Sending } from '../model/requests.ts'
import type { Destinations } from './destinations.ts'
import { checkRoom, type Transaction } from './transaction.ts'

export const DESTINATIONS_MAX = 64

/** Stores the messages of a client. Results have the bits of an outcome. After `busy`, a call can be repeated. */
export class Sender {
  readonly #session: Session
  readonly #destinations: Destinations

  constructor(session: Session, destinations: Destinations) {
    this.#session = session
    this.#destinations = destinations
  }

  get quotaWaitMs(): number {
    return this.#session.permit.login.caller.quotaWaitMs('send', CLIENT_ONLY)
  }

  send(sending: Sending, transaction: Transaction | undefined, isAwaited: boolean): number {
    const { parts, permit } = this.#session
    const { destinations, message } = sending
    const { caller } = permit.login
    if (this.quotaWaitMs > 0) throw new MqError('busy', 'the client has exceeded its quota')
    if (destinations.length === 0 || destinations.length > DESTINATIONS_MAX)
      throw new Refusal('destination', `a message needs 1 to ${DESTINATIONS_MAX} destinations`)
    checkBodySize(parts.broker, message)
    checkRoom(sending)
    if (!isAwaited && !transaction && this.#dropsLateReply(destinations)) return 0
    for (const destination of destinations) this.#admit(destination, message)
    let outcome = 0
    if (transaction) transaction.add(sending, parts.broker.queues.nowMs)
    else outcome = this.#storeAlone(sending)
    if (caller.isLimited('send'))
      caller.chargeSend(CLIENT_ONLY[0], destinations.length, destinations.length * message.bodyBytes)
    return outcome
  }

  /** Stores all messages or, if it throws, none. */
  storeAll(sendings: readonly Sending[]): number {
    const { host, parts } = this.#session
    const { queues } = parts.broker
    const fresh = this.#withoutRepeated(sendings)
    const routes = fresh.flatMap(({ destinations, message }) =>
      destinations.map((destination, at) => {
        // it may have been deleted since the send
        if (lacksQueue(this.#session, destination)) throw UNROUTED
        if (destination.kind === 'queue' && !isDirectReplyKey(destination.name))
          this.#destinations.queueOf(destination.name)
        return host.publisher.route(this.#addressed(at === 0 ? message : message.copy(), destination))
      }),
    )
    for (const route of routes)
      if (route.queues.some((queue) => queues.refuses(queue, route.message))) throw fullQueue(route.message)
    const outcomes =
      routes.length > 0 ? queues.beyondLimits(() => host.publisher.storeAll(routes, this.#session)) : []
    for (const { message } of routes) this.#replyDirectly(message)
    for (const sending of fresh) this.#mark(sending)
    return [...outcomes, ...sendings.map((each) => this.#needsOf(each))].reduce((all, each) => all | each, 0)
  }

  #admit(address: Address, { moreKeys }: QueueMessage): void {
    if (lacksQueue(this.#session, address)) throw UNROUTED
    this.#destinations.admitSend(address)
    for (const key of moreKeys) this.#session.permit.toPublish(exchangeOf(address), key)
  }

  /** A refusal would end the connection or the link of a responder, only because one requester has left. */
  #dropsLateReply(destinations: readonly Destination[]): boolean {
    const { parts, peer } = this.#session
    for (const destination of destinations) if (!this.#destinations.hasVanished(destination)) return false
    parts.log.warn(
      { peer: peer.address, destination: destinations[0]?.name.slice(0, 255) },
      'dropped a message for a temporary destination that does not exist',
    )
    return true
  }

  /** A client can have several sends under way, and repeats all without an answer. One of them may have been refused. */
  #storeAlone(sending: Sending): number {
    const { destinations, producer, sequence } = sending
    const { marks } = this.#session.parts.amqp.jms
    // sequence numbers begin at 1
    const last = producer === undefined ? 0 : Math.max(marks.lastOf(producer), 0)
    if (producer !== undefined && sequence < last && marks.hasSkipped(producer, sequence))
      throw new Refusal('resource', 'the message was refused before the failover; send it again')
    const outcome = destinations.length === 1 ? this.#store(sending) : this.storeAll([sending])
    if (producer !== undefined && sequence > last + 1) marks.skip(producer, last, sequence)
    return outcome
  }

  #store(sending: Sending): number {
    if (this.#isRepeated(sending)) return this.#needsOf(sending)
    const session = this.#session
    const { publisher } = session.host
    const address = sending.destinations[0] as Address
    const message = this.#addressed(sending.message, address)
    // in RabbitMQ, a full queue does not keep a message from the others
    const outcome = address.isRabbitAddress
      ? publisher.publish(message, session)
      : publisher.publishWhole(message, session)
    if (outcome & REFUSED) throw fullQueue(message)
    if (!this.#replyDirectly(message) && address.isRabbitAddress && !(outcome & ROUTED)) throw UNROUTED
    this.#mark(sending)
    return outcome | this.#needsOf(sending)
  }

  #replyDirectly(message: QueueMessage): boolean {
    const { host, parts } = this.#session
    return message.delayMs <= 0 && parts.amqp.hosts.replies.route(host.name, message)
  }

  /** After a failover, a client replays its transaction, and also repeats the send that was under way. */
  #withoutRepeated(sendings: readonly Sending[]): Sending[] {
    const last = new Map<string, number>()
    return sendings.filter((sending) => {
      const { producer, sequence } = sending
      if (producer === undefined) return true
      if (this.#isRepeated(sending) || sequence <= (last.get(producer) ?? -1)) return false
      last.set(producer, sequence)
      return true
    })
  }

  #isRepeated({ producer, sequence }: Sending): boolean {
    return producer !== undefined && this.#session.parts.amqp.jms.marks.covers(producer, sequence)
  }

  #mark({ producer, sequence }: Sending): void {
    if (producer !== undefined) this.#session.parts.amqp.jms.marks.set(producer, sequence)
  }

  #needsOf({ isPersistent }: Sending): number {
    return isPersistent && this.#session.parts.settings.jmsSyncSends ? ROUTED | NEEDS_SYNC : ROUTED
  }

  #addressed(message: QueueMessage, destination: Destination): QueueMessage {
    message.exchange = exchangeOf(destination)
    message.key = keyOf(destination)
    message.origin = this.#session.origin
    return message
  }
}

/** Whether an address in RabbitMQ's form names a missing queue. */
export function lacksQueue({ host }: Session, address: Address): boolean {
  if (!address.isRabbitAddress || exchangeOf(address) !== '') return false
  return !host.queues.find(keyOf(address)) && !isDirectReplyKey(address.name)
}

function fullQueue({ key }: QueueMessage): Refusal {
  return new Refusal('resource', `a full queue has refused the message for ${key}`)
}
