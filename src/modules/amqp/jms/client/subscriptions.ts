import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import { subjectOf } from '../../model/access/host-permit.ts'
import { destinationAt, isTemporary } from '../../model/jms-message/destination.ts'
import type { Binding } from '../../model/types/definitions.ts'
import { JMS_ARGUMENT, NO_LOCAL_ARGUMENT, SELECTOR_ARGUMENT } from '../../model/types/jms-format.ts'
import { isList, isTable, NO_FIELDS, textOf } from '../../model/types/table.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { Interest, SubscriptionName } from '../model/requests.ts'
import { bindingOf, type Destinations } from './destinations.ts'

const NAME_BYTES_MAX = 240

/** The queue argument with `[[[exchange, key], ...], arguments of the bindings]`. Operators can remove the bindings themselves. */
const INTEREST_ARGUMENT = 'x-jms-interest'

/** A subscription is a queue whose bindings have its topics and its selector. */
export class Subscriptions {
  readonly #session: Session
  readonly #destinations: Destinations

  constructor(session: Session, destinations: Destinations) {
    this.#session = session
    this.#destinations = destinations
  }

  /** Undefined if it does not exist. */
  interestOf(
    named: Omit<SubscriptionName, 'isShared'>,
  ): (Interest & { readonly isShared: boolean }) | undefined {
    const queue = this.#find(named)
    if (!queue) return undefined
    const bindings = this.#bindingsTo(queue)
    const { [SELECTOR_ARGUMENT]: selector, [NO_LOCAL_ARGUMENT]: origin } = bindings[0]?.arguments ?? {}
    return {
      destinations: bindings.map(({ key, source }) => destinationAt({ exchange: source, key })),
      selector: selector?.toString(),
      isNoLocal: origin !== undefined,
      isShared: this.#isShared(queue),
    }
  }

  delete(named: Omit<SubscriptionName, 'isShared'>): void {
    if (this.#isQueueName(named)) {
      this.#destinations.delete({ kind: 'queue', name: named.name })
      return
    }
    const queue = this.#find(named)
    if (!queue) throw new Refusal('destination', `the subscription ${named.name} does not exist`)
    this.#delete(queue, named.name)
  }

  /** Another interest replaces a subscription, with its messages. */
  open(interest: Interest, named: SubscriptionName | undefined): Queue {
    const { host, parts, permit } = this.#session
    if (named && interest.destinations.some(isTemporary))
      throw new Refusal('destination', 'a temporary topic cannot have a durable or shared subscription')
    if (interest.isNoLocal && named?.isGlobal)
      throw new Refusal(
        'invalid',
        'only a subscription that belongs to a client id can leave out local messages',
      )
    if (named && this.#isQueueName(named)) return this.#openQueue(interest, named)
    const name = named
      ? this.#nameOf(named)
      : `jms.subscriber.${parts.random.bytes(16).toString('base64url')}`
    const bindings = this.#bindingsFor(interest, name)
    const given = interest.terms?.arguments ?? NO_FIELDS
    const { 'x-dead-letter-exchange': target } = given
    if (typeof target === 'string' && !host.queues.find(name)) permit.require('write', 'exchange', target)
    const stored = [bindings.map(({ key, source }) => [source, key]), bindings[0]?.arguments ?? {}]
    const queue = named
      ? this.#resume(named, bindings, () =>
          this.#destinations.declare(
            name,
            named.isDurable ? 'durable' : 'transient',
            named.isShared ? 'shared' : 'subscription',
            bindings,
            { ...given, [INTEREST_ARGUMENT]: stored },
          ),
        )
      : this.#destinations.declare(name, 'connection', 'subscription', bindings, given)
    return this.#destinations.checkArguments(queue, given)
  }

  /** A subscription in an ordinary queue needs the permission for that queue too. */
  admitQueue(named: SubscriptionName): void {
    if (this.#isQueueName(named)) this.#session.permit.require('read', 'queue', named.name)
  }

  /** As in RabbitMQ, each subscriber adds its bindings. */
  #openQueue(interest: Interest, named: SubscriptionName): Queue {
    const { host, permit } = this.#session
    const { arguments: given = NO_FIELDS, isAutoDelete = true } = interest.terms ?? {}
    const bindings = this.#bindingsFor(interest, named.name, false)
    this.admitQueue(named)
    for (const binding of bindings) {
      permit.toBind(binding)
      host.bindings.check(binding, this.#session)
    }
    const terms = { isAutoDelete, arguments: given }
    const queue = this.#destinations.queueOf(named.name, terms, named.queue?.isDurable)
    for (const binding of bindings) host.bindings.add(binding, this.#session)
    return queue
  }

  /** 0.12.0 gave such a subscription a name of the broker. It stays in use, because it can have messages. */
  #isQueueName(named: Omit<SubscriptionName, 'isShared'>): boolean {
    return named.queue !== undefined && !this.#session.host.queues.find(this.#nameOf(named))
  }

  #delete(queue: Queue, name: string): void {
    this.#refuseActive(queue, name)
    this.#session.host.queues.delete(queue.name, this.#session)
    this.#session.permit.audit('queue.delete', subjectOf('queue', queue.name))
  }

  /** @param declare creates the subscription, if it is missing or has another interest */
  #resume(named: SubscriptionName, bindings: readonly Binding[], declare: () => Queue): Queue {
    const queue = this.#find(named)
    if (!queue) return declare()
    if (this.#isShared(queue) !== named.isShared)
      throw new Refusal(
        'locked',
        `the subscription ${named.name} exists, and is ${named.isShared ? 'not ' : ''}shared`,
      )
    if (!named.isShared) this.#refuseActive(queue, named.name)
    const known = this.#bindingsTo(queue)
    if (known.length === 0 || summaryOf(known) === summaryOf(bindings)) {
      // the deletion of an exchange removes its bindings
      for (const binding of bindings) this.#session.host.bindings.add(binding, this.#session)
      return queue
    }
    for (const binding of bindings) this.#session.host.bindings.check(binding, this.#session)
    this.#destinations.checkRoom(queue.name, 1)
    const { parts, user } = this.#session
    return parts.broker.memory.granting('bindings', 4 * summaryOf(bindings).length, { user }, () => {
      this.#delete(queue, named.name)
      return declare()
    })
  }

  /** Any user can state any client id, so only the permission for its topics protects a subscription. */
  #find(named: Omit<SubscriptionName, 'isShared'>): Queue | undefined {
    const { host, permit } = this.#session
    const queue = host.queues.find(this.#nameOf(named))
    if (!queue) return undefined
    const own = this.#bindingsTo(queue)
    if (own.length === 0) permit.require('read', 'queue', queue.name)
    for (const { key, source } of [...own, ...host.bindings.to('queue', queue.name)]) {
      permit.toSubscribe({ exchange: source, key })
      this.#destinations.admitTopicOf({ exchange: source, key }, 'Sub')
    }
    return queue
  }

  #nameOf({ isDurable, isGlobal, name }: Omit<SubscriptionName, 'isShared'>): string {
    const { clientId } = this.#session.greeting
    if (!isGlobal && !clientId) throw new Refusal('invalid', `the subscription ${name} needs a client id`)
    const owner = isGlobal ? '' : clientId?.replaceAll('%', '%25').replaceAll('.', '%2E')
    const text = `${owner}.${name}`
    return `jms.${isDurable ? 'durable' : 'shared'}.${Buffer.byteLength(text) > NAME_BYTES_MAX ? idFrom(text) : text}`
  }

  #bindingsFor({ destinations, isNoLocal, selector }: Interest, queue: string, isMarked = true): Binding[] {
    const table = {
      ...(isMarked && { [JMS_ARGUMENT]: true }),
      ...(selector?.trim() && { [SELECTOR_ARGUMENT]: selector }),
      ...(isNoLocal && { [NO_LOCAL_ARGUMENT]: this.#session.origin }),
    }
    return destinations.map((topic) => bindingOf(topic, queue, table))
  }

  /** Those that its client has asked for. A queue that another protocol has declared under this name has none. */
  #bindingsTo(queue: Queue): Binding[] {
    const interest = this.#session.host.queues.definitionOf(queue).arguments[INTEREST_ARGUMENT]
    const [places, table] = isList(interest) ? interest : []
    if (!isList(places) || !isTable(table)) return []
    return places.filter(isList).map(([source, key]) => ({
      source: String(source),
      key: String(key),
      arguments: table,
      kind: 'queue',
      destination: queue.name,
    }))
  }

  #isShared(queue: Queue): boolean {
    return this.#session.host.queues.definitionOf(queue).arguments[JMS_ARGUMENT] === 'shared'
  }

  #refuseActive(queue: Queue, name: string): void {
    if (this.#session.host.queues.statusOf(queue).consumers > 0)
      throw new Refusal('locked', `the subscription ${name} has a consumer`)
  }
}

function summaryOf(bindings: readonly Binding[]): string {
  return [...new Set(bindings.map((each) => textOf([each.source, each.key, each.arguments])))].sort().join()
}
