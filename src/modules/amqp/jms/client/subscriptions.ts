import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import { subjectOf } from '../../model/access/vhost-permit.ts'
import { destinationAt, isTemporary } from '../../model/jms-message/destination.ts'
import type { Binding } from '../../model/types/definitions.ts'
import { JMS_ARGUMENT, NO_LOCAL_ARGUMENT, SELECTOR_ARGUMENT } from '../../model/types/jms-format.ts'
import { isList, isTable, NO_FIELDS, textOf } from '../../model/types/table.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { MessageSelection, SubscriptionName } from '../model/requests.ts'
import { bindingOf, type Destinations } from './destinations.ts'

const NAME_BYTES_MAX = 240

/** The queue argument with a subscription's topics and selector. It is needed because operators can remove bindings. */
const INTEREST_ARGUMENT = 'x-jms-interest'

/** Manages JMS subscriptions. Each is a queue whose bindings carry its topics and its selector. */
export class Subscriptions {
  readonly #session: Session
  readonly #destinations: Destinations

  constructor(session: Session, destinations: Destinations) {
    this.#session = session
    this.#destinations = destinations
  }

  /** Returns a subscription's topics and selector, or undefined if it does not exist. */
  selectionOf(
    named: Omit<SubscriptionName, 'isShared'>,
  ): (MessageSelection & { readonly isShared: boolean }) | undefined {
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

  /** Opens or creates a subscription. Other topics or another selector replace it, and drop its messages. */
  open(interest: MessageSelection, named: SubscriptionName | undefined): Queue {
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

  /** Checks the read permission for a subscription that uses an ordinary queue. */
  admitQueue(named: SubscriptionName): void {
    if (this.#isQueueName(named)) this.#session.permit.require('read', 'queue', named.name)
  }

  /** Opens a subscription in an ordinary queue. As in RabbitMQ, each subscriber adds its own bindings. */
  #openQueue(interest: MessageSelection, named: SubscriptionName): Queue {
    const { host, permit } = this.#session
    const { arguments: given = NO_FIELDS, isAutoDelete = true } = interest.terms ?? {}
    const bindings = this.#bindingsFor(interest, named.name, false)
    this.admitQueue(named)
    for (const binding of bindings) {
      permit.checkBind(binding)
      host.bindings.check(binding, this.#session)
    }
    const terms = { isAutoDelete, arguments: given }
    const queue = this.#destinations.queueOf(named.name, terms, named.queue?.isDurable)
    for (const binding of bindings) host.bindings.add(binding, this.#session)
    return queue
  }

  /** Whether a subscription uses an ordinary named queue. False if it still has an internal queue from 0.12.0. */
  #isQueueName(named: Omit<SubscriptionName, 'isShared'>): boolean {
    return named.queue !== undefined && !this.#session.host.queues.find(this.#nameOf(named))
  }

  #delete(queue: Queue, name: string): void {
    this.#refuseActive(queue, name)
    this.#session.host.queues.delete(queue.name, this.#session)
    this.#session.permit.audit('queue.delete', subjectOf('queue', queue.name))
  }

  /** @param declare creates the subscription if it is missing, or has other topics or another selector */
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
      // Add the bindings again, because deleting an exchange removes them.
      for (const binding of bindings) this.#session.host.bindings.add(binding, this.#session)
      return queue
    }
    for (const binding of bindings) this.#session.host.bindings.check(binding, this.#session)
    this.#destinations.checkQueueLimit(queue.name, 1)
    const { parts, user } = this.#session
    return parts.broker.memory.runAdmitted('bindings', 4 * summaryOf(bindings).length, { user }, () => {
      this.#delete(queue, named.name)
      return declare()
    })
  }

  /** Finds a subscription, and checks the permissions for its topics, because a client id alone can be faked. */
  #find(named: Omit<SubscriptionName, 'isShared'>): Queue | undefined {
    const { host, parts, permit } = this.#session
    const queue = host.queues.find(this.#nameOf(named))
    if (!queue) return undefined
    const own = this.#bindingsTo(queue)
    if (own.length === 0) permit.require('read', 'queue', queue.name)
    for (const binding of [...own, ...host.bindings.to('queue', queue.name)]) {
      const { key, source } = binding
      permit.checkSubscribe({ exchange: source, key })
      this.#destinations.admitTopicOf(
        { exchange: source, key },
        'Sub',
        parts.amqp.vhosts.extension?.isBarred(binding) === true,
      )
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

  #bindingsFor(
    { destinations, isNoLocal, selector }: MessageSelection,
    queue: string,
    isMarked = true,
  ): Binding[] {
    const table = {
      ...(isMarked && { [JMS_ARGUMENT]: true }),
      ...(selector?.trim() && { [SELECTOR_ARGUMENT]: selector }),
      ...(isNoLocal && { [NO_LOCAL_ARGUMENT]: this.#session.origin }),
    }
    return destinations.map((topic) => bindingOf(topic, queue, table))
  }

  /** Returns the bindings that the subscriber requested. A queue declared by another protocol has none. */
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
