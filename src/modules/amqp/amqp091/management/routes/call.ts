import type { AccessControl } from '../../../../../access/access-control.ts'
import type { HostLogin } from '../../../../../access/host-login.ts'
import { topicAccess } from '../../../../../auth/accesses.ts'
import type { HttpRequest } from '../../../../../base/http-server.ts'
import { sizeText } from '../../../../../base/written/amounts.ts'
import { nodeOf } from '../../../../../broker/admin/reports/node-figures.ts'
import type { Broker } from '../../../../../broker/broker.ts'
import { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import type { HttpConnection } from '../../../../../transport/http-connection.ts'
import type { Management } from '../../../../contract/management.ts'
import { HostPermit } from '../../../model/access/host-permit.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { Actor } from '../../../model/types/clients.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { readJson, type WatchedFields } from '../items/json-input.ts'
import type { Target } from '../items/target.ts'
import { UserEditor } from '../items/user-editor.ts'
import { ApiError, found } from './responses.ts'

/** The tags that give each role. */
const ROLES = {
  management: ['management', 'policymaker', 'monitoring', 'administrator'],
  policymaker: ['policymaker', 'administrator'],
  monitor: ['monitoring', 'administrator'],
  administrator: ['administrator'],
} as const

export type Role = keyof typeof ROLES

/** The fields of a body that the audit log may have. */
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

/** The parameters that have an effect, and those that ask for what each response has anyway. */
const QUERY_NAMES =
  /^(page|page_size|pagination|name|use_regex|sort|sort_reverse|columns|if-empty|if-unused|report|disable_stats|enable_queue_totals)$/

export interface ApiParts extends Target {
  readonly access: AccessControl
  readonly server: Management
}

interface Given {
  readonly login: HostLogin
  readonly request: HttpRequest
  readonly connection: HttpConnection
  readonly names: ReadonlyMap<string, string>
  readonly query: URLSearchParams
  readonly route: { readonly name: string }
}

/** A request of a user who has logged in. */
export class Call implements Actor {
  readonly parts: ApiParts
  readonly broker: Broker
  readonly login: HostLogin
  readonly request: HttpRequest
  readonly connection: HttpConnection
  readonly names: Given['names']
  readonly query: URLSearchParams
  readonly users: UserEditor
  body: Buffer = Buffer.alloc(0)
  /** For the audit log. */
  details = ''
  readonly #routeName: string
  #fields: WatchedFields | undefined

  constructor(parts: ApiParts, given: Given) {
    this.parts = parts
    this.broker = parts.broker
    this.login = given.login
    this.request = given.request
    this.connection = given.connection
    this.names = given.names
    this.query = given.query
    this.#routeName = given.route.name
    this.users = new UserEditor(parts, given.login.name)
  }

  /** A Raft group appears as one node. */
  get node(): string {
    return nodeOf(this.broker.settings.brokerName)
  }

  /** The name in the path, if any group has such a virtual host. */
  get hostName(): string {
    const name = this.name('vhost')
    found(this.broker.feature(amqpModel).hostDirectory.has(name))
    if (!this.sees({ name })) throw this.login.caller.deny('User not authorised to access virtual host')
    return name
  }

  /** The virtual host of the path. */
  get host(): VirtualHost {
    return found(this.broker.feature(amqpModel).hosts.find(this.hostName))
  }

  /** The virtual host of the path, or else all of this group that the user sees. */
  get hosts(): VirtualHost[] {
    return this.names.has('vhost')
      ? [this.host]
      : this.broker
          .feature(amqpModel)
          .hosts.all()
          .filter((host) => this.sees(host))
  }

  /** Like `hosts`, but a monitoring user gets all. */
  get monitoredHosts(): VirtualHost[] {
    return this.hasRole('monitor') && !this.names.has('vhost')
      ? this.broker.feature(amqpModel).hosts.all()
      : this.hosts
  }

  get permit(): HostPermit {
    return new HostPermit(this.login, this.host)
  }

  /** The value of a placeholder. */
  name(placeholder: string): string {
    return found(this.names.get(placeholder))
  }

  exchangeName(placeholder = 'exchange'): string {
    return this.name(placeholder).replace(/^amq\.default$/, '')
  }

  flag(parameter: string): boolean {
    return this.query.get(parameter) === 'true'
  }

  monitors(name: string): boolean {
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

  /** Parses the body. An empty one has no fields. */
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

  /** @param what such as `the field node` */
  ignore(what: string): void {
    this.parts.ignored.note(`${what} of ${this.#routeName}`, { user: this.login.name })
  }

  /** Called after a success. */
  logUnused(): void {
    for (const name of this.#fields?.unasked() ?? []) this.ignore(`the field ${name}`)
    for (const [name, value] of this.query)
      if (value !== 'false' && !QUERY_NAMES.test(name))
        this.parts.ignored.note(`the parameter ${name} of the management API`)
  }
}
