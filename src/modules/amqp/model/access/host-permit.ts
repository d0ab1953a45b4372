import type { HostLogin } from '../../../../access/host-login.ts'
import { topicAccess } from '../../../../auth/accesses.ts'
import { HOST_ACTIONS, type HostAction } from '../../../../auth/host-grants.ts'
import { destinationAt, isTemporary } from '../jms-message/destination.ts'
import { DEAD_LETTER_QUEUE_ARGUMENT, deadLetterQueueOf } from '../rules/jms-rules.ts'
import type { Binding, DestinationKind } from '../types/definitions.ts'
import { HostError, titleOf, unmet } from '../types/host-error.ts'
import { DEFAULT_EXCHANGE } from '../types/host-reports.ts'
import type { Table } from '../types/table.ts'
import type { VirtualHost } from '../virtual-host.ts'

/** The argument with the exchange that gets the messages of a queue or an exchange. */
const FORWARDS = { queue: 'x-dead-letter-exchange', exchange: 'alternate-exchange' } as const

/** The lack of a permission. */
export class HostDenial extends HostError {
  /** For the audit log. */
  readonly subject: string
  readonly action: HostAction

  constructor(reason: string, subject: string, action: HostAction) {
    super('accessRefused', reason)
    this.subject = subject
    this.action = action
  }
}

export function subjectOf(kind: DestinationKind, name: string): string {
  return `${kind === 'queue' ? 'Queue' : 'Exchange'}:${name}`
}

/** The permissions that operations in a virtual host need, as in RabbitMQ. A refusal is a logged `HostDenial`. */
export class HostPermit {
  readonly login: HostLogin
  readonly host: VirtualHost

  constructor(login: HostLogin, host: VirtualHost) {
    this.login = login
    this.host = host
  }

  /** Whether the user has any permission for a queue or an exchange. */
  sees(name: string): boolean {
    return HOST_ACTIONS.some((action) => this.login.may(action, this.host.name, name || DEFAULT_EXCHANGE))
  }

  /** A deletion needs `configure`. Consuming and purging need `read`. */
  require(action: HostAction, kind: DestinationKind, given: string): void {
    const name = kind === 'exchange' ? given || DEFAULT_EXCHANGE : given
    if (!this.login.may(action, this.host.name, name)) throw this.#refusal(action, kind, name)
  }

  toInspect(kind: DestinationKind, name: string): void {
    if (!this.sees(name)) this.require('configure', kind, name)
  }

  toDeclare(kind: DestinationKind, name: string, declared: Table): void {
    this.require('configure', kind, name)
    // it would get the late replies for a destination that has ended
    if (kind === 'queue' && isTemporary(destinationAt({ exchange: '', key: name })))
      throw new HostError(
        'accessRefused',
        `queue name '${name}' has the prefix of the temporary destinations of JMS`,
      )
    if (kind === 'queue') this.#toNameDeadLetterQueue(name, declared)
    const target = declared[FORWARDS[kind]]
    if (typeof target !== 'string' || this.host[`${kind}s`].find(name)) return
    this.require('read', kind, name)
    this.require('write', 'exchange', target)
  }

  /** Also to unbind. */
  toBind({ destination, key, kind, source }: Binding): void {
    this.require('write', kind, destination)
    this.toSubscribe({ exchange: source, key })
  }

  toSubscribe({ exchange, key }: { readonly exchange: string; readonly key: string }): void {
    this.require('read', 'exchange', exchange)
    this.#requireKey('read', exchange, key)
  }

  /** For a topic of the other protocols. */
  toUseTopic(topic: string, action: 'Pub' | 'Sub'): void {
    const { caller, name } = this.login
    if (!caller.mayDo(topicAccess(topic, [action])))
      throw new HostDenial(
        `${action} access to topic '${topic}' refused for user '${name}'`,
        `Topic:${topic}`,
        action === 'Pub' ? 'write' : 'read',
      )
  }

  toPublish(exchange: string, key: string): void {
    this.require('write', 'exchange', exchange)
    this.#requireKey('write', exchange, key)
  }

  /** Checks the property `user_id` of a message. */
  toSignAs(userId: string): void {
    const { login } = this
    if (userId !== login.name && !login.hasTag('impersonator'))
      throw unmet(`user_id property set to '${userId}' but authenticated user was '${login.name}'`)
  }

  audit(request: string, subject: string, details = '', outcome: 'ok' | 'refused' = 'ok'): void {
    this.login.caller.audit(
      { request, subject: `Vhost:${this.host.name} ${subject}`, details, outcome },
      'changes',
    )
  }

  /** The broker creates that queue, and sends to it, for this user. */
  #toNameDeadLetterQueue(name: string, { [DEAD_LETTER_QUEUE_ARGUMENT]: rule }: Table): void {
    if (typeof rule !== 'string' || rule === '' || this.host.queues.find(name)) return
    const target = deadLetterQueueOf(name, rule)
    this.require('read', 'queue', name)
    this.require('configure', 'queue', target)
    this.require('write', 'queue', target)
  }

  #requireKey(action: 'write' | 'read', exchange: string, key: string): void {
    const { exchanges, name } = this.host
    if (!this.login.mayRoute(action, name, exchange, key) && exchanges.find(exchange)?.type === 'topic')
      throw this.#refusal(action, 'exchange', exchange, `topic '${key}' in `)
  }

  #refusal(action: HostAction, kind: DestinationKind, name: string, part = ''): HostDenial {
    const reason = `${action} access to ${part}${titleOf(kind, name, this.host.name)} refused for user '${this.login.name}'`
    this.login.caller.logRefusal(reason)
    return new HostDenial(reason, subjectOf(kind, name), action)
  }
}
