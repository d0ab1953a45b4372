import type { AccessControl } from '../../../../../access/access-control.ts'
import type { VhostLogin } from '../../../../../access/vhost-login.ts'
import { topicAccess } from '../../../../../auth/accesses.ts'
import type { HttpRequest } from '../../../../../base/http-server.ts'
import { sizeText } from '../../../../../base/written/amounts.ts'
import { rabbitNodeNameOf } from '../../../../../broker/admin/reports/node-figures.ts'
import type { Broker } from '../../../../../broker/broker.ts'
import { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import type { HttpConnection } from '../../../../../transport/http-connection.ts'
import type { Management } from '../../../../contract/management.ts'
import { VhostPermit } from '../../../model/access/vhost-permit.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { Actor } from '../../../model/types/clients.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { readJson, type WatchedFields } from '../items/json-input.ts'
import type { ManagementTarget } from '../items/target.ts'
import { UserEditor } from '../items/user-editor.ts'
import { ApiError, foundOr404 } from './responses.ts'

/** The user tags that grant each role. */
const ROLES = {
  management: ['management', 'policymaker', 'monitoring', 'administrator'],
  policymaker: ['policymaker', 'administrator'],
  monitor: ['monitoring', 'administrator'],
  administrator: ['administrator'],
} as const

export type Role = keyof typeof ROLES

/** The request body fields that may appear in the audit log. */
const AUDITED_FIELDS = [
  'tags',
  'users',
  'exchange',
  'configure',
  'write',
  'read',
  'pattern',
  'definition',
  'value',
  'ackmode',
]

/** The query parameters that are supported or harmless. Any other parameter is logged as ignored. */
const KNOWN_QUERY_PARAMETERS =
  /^(page|page_size|pagination|name|use_regex|sort|sort_reverse|columns|if-empty|if-unused|report|disable_stats|enable_queue_totals)$/

export interface ApiParts extends ManagementTarget {
  readonly access: AccessControl
  readonly server: Management
}

interface ApiRequestInput {
  readonly login: VhostLogin
  readonly request: HttpRequest
  readonly connection: HttpConnection
  readonly names: ReadonlyMap<string, string>
  readonly query: URLSearchParams
  readonly route: { readonly name: string }
}

/** A management API request of an authenticated user. */
export class ApiRequest implements Actor {
  readonly parts: ApiParts
  readonly broker: Broker
  readonly login: VhostLogin
  readonly request: HttpRequest
  readonly connection: HttpConnection
  readonly names: ApiRequestInput['names']
  readonly query: URLSearchParams
  readonly users: UserEditor
  body: Buffer = Buffer.alloc(0)
  /** The details of this request for the audit log. */
  details = ''
  readonly #routeName: string
  #fields: WatchedFields | undefined

  constructor(parts: ApiParts, given: ApiRequestInput) {
    this.parts = parts
    this.broker = parts.broker
    this.login = given.login
    this.request = given.request
    this.connection = given.connection
    this.names = given.names
    this.query = given.query
    this.#routeName = given.route.name
    this.users = new UserEditor(parts, given.login)
  }

  /** The RabbitMQ-style node name. A Raft group appears as one node. */
  get node(): string {
    return rabbitNodeNameOf(this.broker.settings.brokerName)
  }

  /** The virtual host name in the path. Throws unless a group has that virtual host and the user may see it. */
  get vhostName(): string {
    const name = this.name('vhost')
    foundOr404(this.broker.feature(amqpModel).vhostDirectory.has(name))
    if (!this.sees({ name })) throw this.login.caller.deny('User not authorised to access virtual host')
    return name
  }

  /** The virtual host that the URL path names. */
  get host(): VirtualHost {
    return foundOr404(this.broker.feature(amqpModel).vhosts.find(this.vhostName))
  }

  /** The virtual host in the path, or else all virtual hosts of this group that the user may see. */
  get vhosts(): VirtualHost[] {
    return this.names.has('vhost')
      ? [this.host]
      : this.broker
          .feature(amqpModel)
          .vhosts.all()
          .filter((host) => this.sees(host))
  }

  /** The virtual host in the path, or else all that the user may see. A `monitoring` user sees all. */
  get monitoredVhosts(): VirtualHost[] {
    return this.hasRole('monitor') && !this.names.has('vhost')
      ? this.broker.feature(amqpModel).vhosts.all()
      : this.vhosts
  }

  get permit(): VhostPermit {
    return new VhostPermit(this.login, this.host)
  }

  /** Returns the value of a placeholder in the route's path. */
  name(placeholder: string): string {
    return foundOr404(this.names.get(placeholder))
  }

  exchangeName(placeholder = 'exchange'): string {
    return this.name(placeholder).replace(/^amq\.default$/, '')
  }

  flag(parameter: string): boolean {
    return this.query.get(parameter) === 'true'
  }

  mayMonitor(name: string): boolean {
    return this.hasRole('monitor') || this.sees({ name })
  }

  sees({ name }: Pick<VirtualHost, 'name'>): boolean {
    return this.hasRole('administrator') || this.login.mayEnter(name)
  }

  hasRole(role: Role): boolean {
    return ROLES[role].some((tag) => this.login.hasTag(tag))
  }

  requireRole(role: Role): void {
    if (!this.hasRole(role)) throw this.login.caller.deny(`Not ${role} user`)
  }

  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    this.login.caller.require([topicAccess(topic, [action])])
  }

  async readBody(bytesMax: number): Promise<void> {
    const body = await this.connection.bodyOf(this.request, bytesMax)
    if (!body)
      throw new ApiError(413, 'payload_too_large', `the body of this request may have ${sizeText(bytesMax)}`)
    this.body = body
  }

  /** Parses the JSON body. An empty body has no fields. */
  fields(): JsonFields {
    if (this.body.length === 0) return new JsonFields({}, 'body')
    const fields = readJson({ path: 'body', content: this.body, kind: 'invalidParameter' })
    const shown = AUDITED_FIELDS.filter((name) => name in fields.whole)
    this.details = shown
      .map((name) => `${name}=${JSON.stringify(fields.whole[name]).slice(0, 200)}`)
      .join(' ')
    this.#fields = fields
    return fields
  }

  /** Logs a part of the request that has no effect. @param what such as `the field node` */
  logIgnored(what: string): void {
    this.parts.ignored.logOnce(`${what} of ${this.#routeName}`, { user: this.login.name })
  }

  /** Logs the body fields and query parameters that had no effect. Called after a success. */
  logUnused(): void {
    for (const name of this.#fields?.unreadFields() ?? []) this.logIgnored(`the field ${name}`)
    for (const [name, value] of this.query)
      if (value !== 'false' && !KNOWN_QUERY_PARAMETERS.test(name))
        this.parts.ignored.logOnce(`the parameter ${name} of the management API`)
  }
}
