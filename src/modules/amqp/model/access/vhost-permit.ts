import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { topicAccess } from '../../../../auth/accesses.ts'
import type { VhostAction } from '../../../../auth/vhost-grants.ts'
import { VHOST_OPERATIONS, type VhostOperation, type VhostResource } from '../../../../auth/vhost-policies.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import { NOTHING } from '../../../../broker/queues/model/receiver.ts'
import { destinationAt, isTemporary } from '../jms-message/destination.ts'
import { topicKeyIn } from '../jms-message/reply-address.ts'
import { DEAD_LETTER_QUEUE_ARGUMENT, deadLetterQueueOf } from '../rules/jms-rules.ts'
import { type Binding, type DestinationKind, TOPIC_EXCHANGE } from '../types/definitions.ts'
import type { Table } from '../types/table.ts'
import { HostError, invalidRequest, titleOf } from '../types/vhost-error.ts'
import { DEFAULT_EXCHANGE } from '../types/vhost-reports.ts'
import type { VirtualHost } from '../virtual-host.ts'
import type { MessageTest, ReadFilter } from './read-filter.ts'

const OPERATIONS = Object.keys(VHOST_OPERATIONS) as VhostOperation[]

/** The argument by which a queue or an exchange forwards messages to another exchange. */
const FORWARDING_ARGUMENTS = { queue: 'x-dead-letter-exchange', exchange: 'alternate-exchange' } as const

/** The error for a missing permission in a virtual host. */
export class VhostDenial extends HostError {
  /** The queue, exchange or topic that was denied, for the audit log. */
  readonly subject: string
  readonly action: VhostAction

  constructor(reason: string, subject: string, action: VhostAction) {
    super('accessRefused', reason)
    this.subject = subject
    this.action = action
  }
}

export function subjectOf(kind: DestinationKind, name: string): string {
  return `${kind === 'queue' ? 'Queue' : 'Exchange'}:${name}`
}

/** Checks a user's permissions in a virtual host, as RabbitMQ does. A refusal is logged and throws `VhostDenial`. */
export class VhostPermit {
  /** Replaced when the client renews its secret. */
  login: VhostLogin
  /** False in a dry run, which attempts nothing. */
  logsRefusals = true
  readonly host: VirtualHost
  readonly #filter: ReadFilter
  #checked: readonly unknown[] = []
  /** Reused, because each publish is checked. */
  readonly #resource: { -readonly [Name in keyof VhostResource]: VhostResource[Name] }

  constructor(login: VhostLogin, host: VirtualHost) {
    this.login = login
    this.host = host
    this.#filter = host.newReadFilter()
    this.#resource = { kind: 'queue', vhost: host.name, name: '' }
  }

  /** Whether the user has any permission for a queue or an exchange. */
  sees(kind: DestinationKind, name: string): boolean {
    return OPERATIONS.some((operation) => this.may(operation, kind, name))
  }

  may(operation: VhostOperation, kind: DestinationKind, name: string): boolean {
    return this.login.may(operation, this.#resourceOf(kind, name))
  }

  /** Throws unless the user has a permission. Consuming and purging need `read`. */
  require(operation: VhostOperation, kind: DestinationKind, name: string): void {
    if (!this.may(operation, kind, name))
      throw this.#refusal(operation, kind, this.#resourceOf(kind, name).name)
  }

  /** Tests whether the user may get a message of a queue that it may read. Undefined if it may get all. */
  get readable(): MessageTest | undefined {
    return this.#filter.testFor(this.login)
  }

  /** Whether the user's rights have changed since the last call, so that open consumers need a check. */
  takeChange(): boolean {
    const { user } = this.login
    const [before, now] = [this.#checked, [user, user?.policies, this.readable]]
    this.#checked = now
    return now.some((each, at) => each !== before[at])
  }

  checkReadable(message: QueueMessage): void {
    if (this.readable?.(message) === false)
      throw this.#refusal('read', 'exchange', message.exchange, `topic '${message.key}' in `)
  }

  /**
   * Returns the selector that leaves a consumer's withheld messages to the other consumers of a queue. A consumer that
   * has lost its permission gets nothing from now on, and is closed at the next tick.
   * @param needsRead false for the queue of a JMS subscription, which needs no permission of its own
   */
  selectorFor({ name, shape }: Queue, needsRead = true): MessageTest | undefined {
    if (needsRead && !this.may('read', 'queue', name)) return NOTHING
    return shape.lifetime === 'connection' ? undefined : this.readable
  }

  /** Removes a withheld message from a queue that nobody else can read. @returns whether it has */
  discards({ shape }: Queue, message: QueueMessage, delivery: Delivery): boolean {
    if (shape.lifetime !== 'connection' || this.readable?.(message) !== false) return false
    delivery.ack()
    return true
  }

  checkInspect(kind: DestinationKind, name: string): void {
    if (!this.sees(kind, name)) this.require('declare', kind, name)
  }

  checkDeclare(kind: DestinationKind, name: string, declared: Table): void {
    this.require('declare', kind, name)
    // Refuse the names of JMS temporary queues, or this queue could receive another client's late replies.
    if (kind === 'queue' && isTemporary(destinationAt({ exchange: '', key: name })))
      throw new HostError(
        'accessRefused',
        `queue name '${name}' has the prefix of the temporary destinations of JMS`,
      )
    if (kind === 'queue') this.#checkDeadLetterQueue(name, declared)
    const target = declared[FORWARDING_ARGUMENTS[kind]]
    if (typeof target !== 'string' || this.host[`${kind}s`].find(name)) return
    this.require('read', kind, name)
    this.require('write', 'exchange', target)
  }

  /** Checks the permissions to bind or unbind. */
  checkBind({ destination, key, kind, source }: Binding): void {
    this.require('bind', kind, destination)
    this.checkSubscribe({ exchange: source, key })
  }

  checkSubscribe({ exchange, key }: { readonly exchange: string; readonly key: string }): void {
    this.require('read', 'exchange', exchange)
    this.#requireKey('read', exchange, key)
  }

  /** Checks the permission for a RocketMQ or Kafka topic. */
  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    const { caller, name } = this.login
    if (!caller.mayDo(topicAccess(topic, [action])))
      throw new VhostDenial(
        `${action} access to topic '${topic}' refused for user '${name}'`,
        `Topic:${topic}`,
        action === 'Pub' ? 'write' : 'read',
      )
  }

  checkPublish(exchange: string, key: string): void {
    if (exchange === '' && this.#isSendAllowedByPolicy(key)) return
    this.require('write', 'exchange', exchange)
    this.#requireKey('write', exchange, key)
  }

  /** Checks all keys of an AMQP 0-9-1 publish. A topic's reply address needs the permissions of that topic. */
  checkKeys({ exchange, key, moreKeys }: QueueMessage): void {
    for (let at = -1; at < moreKeys.length; at++) {
      const each = at < 0 ? key : (moreKeys[at] as string)
      const topicKey = exchange === '' ? topicKeyIn(each) : undefined
      this.checkPublish(topicKey === undefined ? exchange : TOPIC_EXCHANGE, topicKey ?? each)
    }
  }

  /** For JMS and STOMP, which send to a queue without an exchange. */
  checkSend(queue: string): void {
    if (!this.#isSendAllowedByPolicy(queue) && !this.may('write', 'exchange', ''))
      this.require('write', 'queue', queue)
  }

  /** Checks that the user may send a message with this `user_id` property. */
  checkUserId(userId: string): void {
    const { login } = this
    if (userId !== login.name && !login.hasTag('impersonator'))
      throw invalidRequest(`user_id property set to '${userId}' but authenticated user was '${login.name}'`)
  }

  audit(request: string, subject: string, details = '', outcome: 'ok' | 'refused' = 'ok'): void {
    this.login.caller.audit(
      { request, subject: `Vhost:${this.host.name} ${subject}`, details, outcome },
      'changes',
    )
  }

  /** Checks the permissions for a dead-letter queue, which the broker creates and fills on the user's behalf. */
  #checkDeadLetterQueue(name: string, { [DEAD_LETTER_QUEUE_ARGUMENT]: rule }: Table): void {
    if (typeof rule !== 'string' || rule === '' || this.host.queues.find(name)) return
    const target = deadLetterQueueOf(name, rule)
    this.require('read', 'queue', name)
    this.require('declare', 'queue', target)
    this.require('write', 'queue', target)
  }

  /** The default exchange reaches all queues, so a policy for the queue comes first. @throws VhostDenial for a Deny */
  #isSendAllowedByPolicy(queue: string): boolean {
    const isAllowed = this.login.byPolicy('write', this.#resourceOf('queue', queue))
    if (isAllowed === false) throw this.#refusal('write', 'queue', queue)
    return isAllowed === true
  }

  #resourceOf(kind: DestinationKind, name: string): VhostResource {
    const resource = this.#resource
    resource.kind = kind
    resource.name = kind === 'exchange' ? name || DEFAULT_EXCHANGE : name
    return resource
  }

  #requireKey(action: 'write' | 'read', exchange: string, key: string): void {
    const { exchanges, name } = this.host
    if (!this.login.mayRoute(action, name, exchange, key) && exchanges.find(exchange)?.type === 'topic')
      throw this.#refusal(action, 'exchange', exchange, `topic '${key}' in `)
  }

  #refusal(operation: VhostOperation, kind: DestinationKind, name: string, part = ''): VhostDenial {
    const action = VHOST_OPERATIONS[operation].permission
    const reason = `${action} access to ${part}${titleOf(kind, name, this.host.name)} refused for user '${this.login.name}'`
    if (this.logsRefusals) this.login.caller.logRefusal(reason)
    return new VhostDenial(reason, subjectOf(kind, name), action)
  }
}
