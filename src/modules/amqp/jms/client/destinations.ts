import { forEachInSteps } from '../../../../base/steps.ts'
import type { Queue, QueueShape } from '../../../../broker/queues/model/queue.ts'
import { topicOfKey } from '../../../../protocol/model/topic-spellings.ts'
import { subjectOf, VhostDenial } from '../../model/access/vhost-permit.ts'
import { isDirectReplyKey } from '../../model/direct-replies.ts'
import {
  bindingSourceOf,
  type Destination,
  destinationAt,
  type ExchangeAndKey,
  exchangeOf,
  hasWildcard,
  isTemporary,
  keyOf,
  virtualTopicOf,
} from '../../model/jms-message/destination.ts'
import { withQueueType } from '../../model/rules/queue-arguments.ts'
import { isSettingOf } from '../../model/rules/settings.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import type { Binding, QueueDefinition } from '../../model/types/definitions.ts'
import { JMS_ARGUMENT, JMS_INTERNAL_QUEUE } from '../../model/types/jms-format.ts'
import { NO_FIELDS, type Table } from '../../model/types/table.ts'
import { isScheduler } from '../model/delay.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { QueueOptions } from '../model/requests.ts'

/** An unused transient queue is deleted after this time. A leader change can leave one without consumers. */
const ORPHAN_MS_MAX = 60_000

/** The prefix of the names that the broker gives to temporary destinations, in ActiveMQ's `ID:host` style. */
const OWN_PREFIX = 'ID:ternmq~'

/** Finds and creates a client's queues, and checks its permissions, except for temporary destinations. */
export class Destinations {
  readonly #session: Session
  /** The name of the last temporary destination whose name the client has chosen. */
  #reservedName: string | undefined

  constructor(session: Session) {
    this.#session = session
  }

  /** Checks a send's destination, and creates a missing queue. A gateway can also call it to refuse a producer. */
  admitSend(destination: Destination, terms?: QueueOptions): void {
    const { kind, name } = destination
    if (kind === 'queue' && isDirectReplyKey(name)) return
    this.admitWriting(destination)
    if (kind === 'queue') {
      if (!isScheduler(destination)) this.queueOf(name, terms)
    } else if (!isTemporary(destination)) this.#session.host.exchanges.get(exchangeOf(destination))
  }

  admitWriting(destination: Destination): void {
    const { permit } = this.#session
    const { kind, name } = destination
    if (kind === 'queue') permit.checkSend(name)
    else if (isTemporary(destination)) this.#requireTemporaryQueue(destination)
    else {
      checkName('the name of a topic', name)
      permit.checkPublish(exchangeOf(destination), name)
    }
  }

  /**
   * If the first word of an `amq.topic` key names a RocketMQ or Kafka topic, checks the permission for that topic.
   * @param isApart whether the subscription or message has no contact with the topic
   */
  admitTopicOf({ exchange, key }: ExchangeAndKey, action: 'Pub' | 'Sub', isApart: boolean): void {
    const { host, parts, permit } = this.#session
    const topic = topicOfKey(key)
    const { extension } = parts.amqp.vhosts
    if (exchange !== 'amq.topic' || host.name !== '/' || !extension?.hasTopic(topic)) return
    if (!isApart || !extension.bypassesTopic(permit.login, topic, action)) permit.checkTopic(topic, action)
  }

  isDeletedTemporary(destination: Destination): boolean {
    return isTemporary(destination) && !this.#session.host.queues.find(keyOf(destination))
  }

  admitReading(destination: Destination): void {
    const { host, permit } = this.#session
    if (isTemporary(destination)) {
      if (host.queues.ownerOf(this.#requireTemporaryQueue(destination)) !== this.#session)
        throw new Refusal(
          'destination',
          `the temporary destination ${destination.name} belongs to another connection`,
        )
    } else if (destination.kind === 'queue') permit.require('read', 'queue', destination.name)
    else permit.checkSubscribe(bindingSourceOf(destination))
  }

  /** Returns a queue. Creates a missing one so that an AMQP declaration with the same options matches it. */
  queueOf(name: string, terms?: QueueOptions, isDurable = true): Queue {
    const { host, permit } = this.#session
    const known = host.queues.find(name)
    if (known) return terms ? this.checkArguments(known, terms.arguments) : known
    const topic = virtualTopicOf(name)
    if (JMS_INTERNAL_QUEUE.test(name) || name.startsWith('amq.'))
      throw new Refusal('destination', `the queue ${name} does not exist, and its prefix is reserved`)
    if (name === '' || (!topic && hasWildcard(name)))
      throw new Refusal('destination', `'${name}' is not the name of one queue`)
    const { arguments: own = NO_FIELDS, isAutoDelete = false } = terms ?? {}
    permit.checkDeclare('queue', name, own)
    if (topic) this.admitReading(topic)
    const given = { name, isDurable, isAutoDelete, isExclusive: false, arguments: own }
    const { type } = withQueueType(given, host.queues.jmsType)
    const isJms = isSettingOf(type, 'jms') && Object.keys(own).length === 0
    return this.#create(
      isJms ? { ...given, arguments: { [JMS_ARGUMENT]: 'queue', 'x-queue-type': type } } : given,
      topic ? [bindingOf(topic, name)] : [],
    )
  }

  /** Refuses arguments that conflict with an existing queue. For a JMS queue, most conflicts are only logged. */
  checkArguments(queue: Queue, given: Table): Queue {
    const own = this.#session.host.queues.definitionOf(queue).arguments
    for (const [name, value] of Object.entries(given)) {
      if (own[name] === value) continue
      if (own[JMS_ARGUMENT] === undefined || name.startsWith('x-dead-letter-'))
        throw new Refusal('invalid', `the queue ${queue.name} exists, and its ${name} is not '${value}'`)
      this.#session.logIgnored(`the STOMP header ${name} for an existing queue`)
    }
    return queue
  }

  /** Creates a destination that the client has named. A topic needs no creation. */
  create(destination: Destination): void {
    const { host, parts, permit } = this.#session
    const { kind, name } = destination
    if (kind === 'queue') this.queueOf(name)
    if (!isTemporary(destination)) return
    if (
      name.startsWith(OWN_PREFIX) ||
      !parts.amqp.jms.temporaryNames.isFreeFor(permit.login.name, host.name, name)
    ) {
      const reason = `the name of the temporary destination ${name} is reserved for another client`
      permit.login.caller.logRefusal(reason)
      throw new VhostDenial(reason, subjectOf('queue', keyOf(destination)), 'configure')
    }
    this.declare(keyOf(destination), 'connection', 'temporary')
    if (!parts.accounts.hasOnlyGuest) this.#reservedName = name
    this.renewReservation()
  }

  /** Creates a temporary destination that ends with this connection. No client can reuse its name. */
  createTemporary(kind: 'tempQueue' | 'tempTopic'): Destination {
    // Use the form `connectionId:number`, because ActiveMQ's client parses temporary names that way.
    const destination = {
      kind,
      name: `${OWN_PREFIX}${this.#session.parts.random.bytes(16).toString('hex')}:1`,
    }
    this.declare(keyOf(destination), 'connection', 'temporary')
    return destination
  }

  /** Renews this user's claim to the last temporary destination name, because the oldest claims are evicted. */
  renewReservation(): void {
    const { host, parts, permit } = this.#session
    if (this.#reservedName !== undefined && parts.broker.queues.isServing)
      parts.amqp.jms.temporaryNames.reserve(permit.login.name, host.name, this.#reservedName)
  }

  /** Deletes a destination. @param endsConsumers if false, a destination with consumers is refused */
  delete(destination: Destination, endsConsumers = false): void {
    const { host, permit } = this.#session
    const name = keyOf(destination)
    if (destination.kind === 'queue') this.#admitDeletion(name)
    else if (!isTemporary(destination)) return
    host.queues.delete(name, this.#session, { ifUnused: !endsConsumers })
    if (destination.kind === 'queue') permit.audit('queue.delete', subjectOf('queue', name))
  }

  /**
   * Reports the virtual host's temporary destinations, and then each change.
   * @param hasQueues whether to also report the queues for which the user has any permission
   * @returns a function that stops the reports
   */
  watch(hasQueues: boolean, changed: (destination: Destination, exists: boolean) => void): () => void {
    const { host, parts, permit } = this.#session
    const { queues } = parts.broker
    let isWatching = true
    const report = ({ isDeleted, name, shape }: Queue): void => {
      const destination = destinationAt({ exchange: '', key: name })
      if (!isWatching || shape.space !== host.name) return
      if (
        isTemporary(destination) ||
        (hasQueues && !JMS_INTERNAL_QUEUE.test(name) && permit.sees('queue', name))
      )
        changed(destination, !isDeleted)
    }
    if (hasQueues) void queues.runInSlices(forEachInSteps(host.queues.all(), report))
    else for (const queue of queues.state.temporary) report(queue)
    const stop = queues.listen({ created: report, deleted: report })
    return () => {
      isWatching = false
      stop()
    }
  }

  /**
   * Declares an internal queue without checking permissions. @param kind the `x-jms` value @param more extra arguments
   */
  declare(
    name: string,
    lifetime: QueueShape['lifetime'],
    kind: string,
    bindings: readonly Binding[] = [],
    more: Table = NO_FIELDS,
  ): Queue {
    const flags = {
      isDurable: lifetime === 'durable',
      isExclusive: lifetime === 'connection',
      isAutoDelete: lifetime === 'transient',
    }
    const table = {
      [JMS_ARGUMENT]: kind,
      ...(flags.isAutoDelete && { 'x-expires': ORPHAN_MS_MAX }),
      ...more,
      'x-queue-type': 'classic',
    }
    return this.#create({ name, ...flags, arguments: table }, bindings)
  }

  #create(definition: QueueDefinition, bindings: readonly Binding[]): Queue {
    const session = this.#session
    const { host, permit } = session
    const { isDurable, name } = definition
    this.checkQueueLimit(name)
    const queue = host.queues.declare(definition, session)
    try {
      for (const binding of bindings) host.bindings.add(binding, session)
    } catch (error) {
      host.queues.delete(name, session)
      throw error
    }
    if (isDurable) permit.audit('queue.declare', subjectOf('queue', name))
    return queue
  }

  /** Checks the limit on the number of queues. @param replaced how many queues are deleted first */
  checkQueueLimit(name: string, replaced = 0): void {
    const { host, parts } = this.#session
    const limit = Math.min(parts.settings.jmsQueuesMax, host.state.limitOf('max-queues'))
    if (host.queues.count - replaced >= limit)
      throw new Refusal(
        'resource',
        `cannot create ${name}: the virtual host has reached jmsQueuesMax or max-queues (${limit})`,
      )
  }

  /** Checks the permission to delete a queue, and audits a refusal as `queue.delete`. */
  #admitDeletion(name: string): void {
    const { permit } = this.#session
    try {
      permit.require('delete', 'queue', name)
    } catch (error) {
      if (!(error instanceof VhostDenial)) throw error
      permit.audit('queue.delete', error.subject, '', 'refused')
      throw new Refusal('security', error.message)
    }
  }

  #requireTemporaryQueue(destination: Destination): Queue {
    const queue = this.#session.host.queues.find(keyOf(destination))
    if (!queue)
      throw new Refusal('destination', `the temporary destination ${destination.name} does not exist`)
    return queue
  }
}

export function bindingOf(topic: Destination, queue: string, table: Table = NO_FIELDS): Binding {
  const { exchange, key } = bindingSourceOf(topic)
  return { source: exchange, kind: 'queue', destination: queue, key, arguments: table }
}
