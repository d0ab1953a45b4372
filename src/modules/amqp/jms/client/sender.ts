import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { CLIENT_QUOTA_ONLY } from '../../../contract/send-window.ts'
import { checkBodySize } from '../../model/access/vhost-publish.ts'
import { isDirectReplyKey } from '../../model/direct-replies.ts'
import type { Address } from '../../model/jms-message/address.ts'
import { type Destination, exchangeOf, keyOf } from '../../model/jms-message/destination.ts'
import { NEEDS_SYNC, REFUSED, ROUTED } from '../../model/types/outcome.ts'
import type { Session } from '../model/parts.ts'
import { Refusal, UNROUTED } from '../model/refusal.ts'
import type { SendRequest } from '../model/requests.ts'
import type { Destinations } from './destinations.ts'
import { checkTransactionSize, type Transaction } from './transaction.ts'

export const DESTINATIONS_MAX = 64

/** Stores a client's messages, and returns their outcome flags. A call can be retried after `busy`. */
export class Sender {
  readonly #session: Session
  readonly #destinations: Destinations

  constructor(session: Session, destinations: Destinations) {
    this.#session = session
    this.#destinations = destinations
  }

  get quotaWaitMs(): number {
    return this.#session.permit.login.caller.quotaWaitMs('send', CLIENT_QUOTA_ONLY)
  }

  send(sending: SendRequest, transaction: Transaction | undefined, isAwaited: boolean): number {
    const { parts, permit } = this.#session
    const { destinations, message } = sending
    const { caller } = permit.login
    if (this.quotaWaitMs > 0) throw new MqError('busy', 'the client has exceeded its quota')
    if (destinations.length === 0 || destinations.length > DESTINATIONS_MAX)
      throw new Refusal('destination', `a message needs 1 to ${DESTINATIONS_MAX} destinations`)
    checkBodySize(parts.broker, message)
    checkTransactionSize(sending)
    if (!isAwaited && !transaction && this.#dropsLateReply(destinations)) return 0
    for (const destination of destinations) this.#admit(destination, message)
    let outcome = 0
    if (transaction) transaction.add(sending, parts.broker.queues.nowMs)
    else outcome = this.#storeUntransacted(sending)
    if (caller.hasQuota('send'))
      caller.chargeSend(CLIENT_QUOTA_ONLY[0], destinations.length, destinations.length * message.bodyBytes)
    return outcome
  }

  /** Stores all messages or, if it throws, none. */
  storeAll(sendings: readonly SendRequest[]): number {
    const { host, parts } = this.#session
    const { queues } = parts.broker
    const fresh = this.#withoutRepeated(sendings)
    const routes = fresh.flatMap(({ destinations, message }) =>
      destinations.map((destination, at) => {
        // Check again, because the queue may have been deleted since the send.
        if (lacksQueue(this.#session, destination)) throw UNROUTED
        if (destination.kind === 'queue' && !isDirectReplyKey(destination.name))
          this.#destinations.queueOf(destination.name)
        return host.publisher.route(
          this.#addressed(at === 0 ? message : message.copy(), destination),
          this.#session,
        )
      }),
    )
    for (const route of routes)
      if (route.queues.some((queue) => queues.refuses(queue, route.message)))
        throw fullQueueRefusal(route.message)
    const outcomes =
      routes.length > 0 ? queues.ignoringLimits(() => host.publisher.storeAll(routes, this.#session)) : []
    for (const { message } of routes) this.#replyDirectly(message)
    for (const sending of fresh) this.#recordSequence(sending)
    return [...outcomes, ...sendings.map((each) => this.#syncFlagsOf(each))].reduce(
      (all, each) => all | each,
      0,
    )
  }

  #admit(address: Address, { moreKeys }: QueueMessage): void {
    if (lacksQueue(this.#session, address)) throw UNROUTED
    this.#destinations.admitSend(address)
    for (const key of moreKeys) this.#session.permit.checkPublish(exchangeOf(address), key)
  }

  /** Whether to drop a send to only deleted temporary destinations. Refusing it would disconnect the sender. */
  #dropsLateReply(destinations: readonly Destination[]): boolean {
    const { parts, peer } = this.#session
    for (const destination of destinations)
      if (!this.#destinations.isDeletedTemporary(destination)) return false
    parts.log.warn(
      { peer: peer.address, destination: destinations[0]?.name.slice(0, 255) },
      'dropped a message for a temporary destination that does not exist',
    )
    return true
  }

  /** Stores a send outside a transaction. A repeat of a send that was refused before a failover is refused again. */
  #storeUntransacted(sending: SendRequest): number {
    const { destinations, producer, sequence } = sending
    const { marks } = this.#session.parts.amqp.jms
    // Use 0 for an unknown producer, because sequence numbers begin at 1.
    const last = producer === undefined ? 0 : Math.max(marks.lastOf(producer), 0)
    if (producer !== undefined && sequence < last && marks.hasSkipped(producer, sequence))
      throw new Refusal('resource', 'the message was refused before the failover; send it again')
    const outcome = destinations.length === 1 ? this.#store(sending) : this.storeAll([sending])
    if (producer !== undefined && sequence > last + 1) marks.skip(producer, last, sequence)
    return outcome
  }

  #store(sending: SendRequest): number {
    if (this.#isRepeated(sending)) return this.#syncFlagsOf(sending)
    const session = this.#session
    const { publisher } = session.host
    const address = sending.destinations[0] as Address
    const message = this.#addressed(sending.message, address)
    // As in RabbitMQ, one full queue does not keep the message from the other queues.
    const outcome = address.isRabbitAddress
      ? publisher.publish(message, session)
      : publisher.publishAtomically(message, session)
    if (outcome & REFUSED) throw fullQueueRefusal(message)
    if (!this.#replyDirectly(message) && address.isRabbitAddress && !(outcome & ROUTED)) throw UNROUTED
    this.#recordSequence(sending)
    return outcome | this.#syncFlagsOf(sending)
  }

  #replyDirectly(message: QueueMessage): boolean {
    const { host, parts } = this.#session
    return message.delayMs <= 0 && parts.amqp.vhosts.replies.route(host.name, message)
  }

  /** Drops duplicates. After a failover, a client replays its transaction, and also repeats the send in flight. */
  #withoutRepeated(sendings: readonly SendRequest[]): SendRequest[] {
    const last = new Map<string, number>()
    return sendings.filter((sending) => {
      const { producer, sequence } = sending
      if (producer === undefined) return true
      if (this.#isRepeated(sending) || sequence <= (last.get(producer) ?? -1)) return false
      last.set(producer, sequence)
      return true
    })
  }

  #isRepeated({ producer, sequence }: SendRequest): boolean {
    return producer !== undefined && this.#session.parts.amqp.jms.marks.isDuplicate(producer, sequence)
  }

  #recordSequence({ producer, sequence }: SendRequest): void {
    if (producer !== undefined) this.#session.parts.amqp.jms.marks.set(producer, sequence)
  }

  #syncFlagsOf({ isPersistent }: SendRequest): number {
    return isPersistent && this.#session.parts.settings.jmsSyncSends ? ROUTED | NEEDS_SYNC : ROUTED
  }

  #addressed(message: QueueMessage, destination: Destination): QueueMessage {
    message.exchange = exchangeOf(destination)
    message.key = keyOf(destination)
    message.origin = this.#session.origin
    return message
  }
}

/** Whether a RabbitMQ address names a queue that does not exist. */
export function lacksQueue({ host }: Session, address: Address): boolean {
  if (!address.isRabbitAddress || exchangeOf(address) !== '') return false
  return !host.queues.find(keyOf(address)) && !isDirectReplyKey(address.name)
}

function fullQueueRefusal({ key }: QueueMessage): Refusal {
  return new Refusal('resource', `a full queue has refused the message for ${key}`)
}
