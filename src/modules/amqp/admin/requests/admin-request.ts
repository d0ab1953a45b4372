import { VhostLogin } from '../../../../access/vhost-login.ts'
import { topicAccess } from '../../../../auth/accesses.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { DEFAULT_VHOST } from '../../../../protocol/catalogue/vhosts.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import type { DestinationName } from '../../../../protocol/model/destinations.ts'
import { hasDataOf } from '../../../../protocol/model/port-facts.ts'
import type { AdminParts, Visibility } from '../../../contract/management.ts'
import type { DefinitionEntries } from '../../amqp091/management/definitions/definition-entries.ts'
import { VhostPermit } from '../../model/access/vhost-permit.ts'
import { type AmqpModel, amqpModel } from '../../model/amqp-model.ts'
import { type Actor, OPERATOR } from '../../model/types/clients.ts'
import { DEFAULT_EXCHANGE } from '../../model/types/vhost-reports.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'

/** Handles an admin request for virtual hosts, and returns the response body. */
export type VhostOperation = (request: Request, adminRequest: AdminRequest) => object | Promise<object>

export type VhostOperations<Name extends string> = Readonly<Record<Name, VhostOperation>>

/** One admin request, with the rights that its sender would have over AMQP. */
export class AdminRequest implements Actor, Visibility {
  readonly broker: Broker
  readonly amqp: AmqpModel
  readonly #parts: AdminParts
  readonly #request: Request
  /** Undefined if virtual hosts have users, but the sender is remote and its port has no authentication. */
  readonly #login: VhostLogin | undefined

  constructor(parts: AdminParts, request: Request) {
    const { access, broker, management, senders } = parts
    const { config, hostAccounts: accounts } = management
    this.broker = broker
    this.amqp = broker.feature(amqpModel)
    this.#parts = parts
    this.#request = request
    if (!accounts.isEnforced || config.mayChange(request.peer))
      this.#login = VhostLogin.of({ access, accounts }, senders.callerOf(request))
  }

  /** The sender's login. @throws MqError noPermission; busy while the queues are loading */
  get login(): VhostLogin {
    if (!this.#login)
      throw new MqError(
        'noPermission',
        'the virtual hosts have users, but this port has none: run the command on the machine of the broker, or set authenticationEnabled',
      )
    requireLoaded(this.broker)
    return this.#login
  }

  get isAdministrator(): boolean {
    return this.login.hasTag('administrator')
  }

  requireAdministrator(action: string): void {
    const { isAdministrator, login } = this
    if (!isAdministrator)
      throw login.caller.deny(`user '${login.name}' needs the tag administrator to ${action} virtual hosts`)
  }

  async definitions(): Promise<DefinitionEntries> {
    const { DefinitionEntries } = await import('../../amqp091/management/management-code.ts')
    this.requireAdministrator('export or apply')
    const { broker, cluster, management } = this.#parts
    return new DefinitionEntries({ accounts: management.hostAccounts, broker, cluster }, this.login, this)
  }

  /** The identity for queue access. Only an administrator may use a connection's exclusive queue. */
  get queueUser(): Actor {
    return this.isAdministrator ? OPERATOR : this
  }

  /** Opens a virtual host, by default the request's. A refusal does not reveal whether the virtual host exists. */
  openVhost(name = this.#request.text('vhost')): {
    readonly host: VirtualHost
    readonly permit: VhostPermit
  } {
    const { login } = this
    if (!login.mayEnter(name))
      throw login.caller.deny(`access to vhost '${name}' refused for user '${login.name}'`)
    requireLocalVhost(this.broker, name)
    const host = this.amqp.vhosts.get(name)
    return { host, permit: new VhostPermit(login, host) }
  }

  /** Returns the other group that has a virtual host, if the user may see it. Any user may locate `/`. */
  otherGroupOf(vhost: string): string | undefined {
    const isSeen =
      vhost === DEFAULT_VHOST || this.#login?.mayEnter(vhost) || this.#login?.hasTag('administrator')
    return isSeen ? this.amqp.vhostDirectory.otherGroupOf(vhost) : undefined
  }

  sees({ kind, name, vhost = '' }: DestinationName): boolean {
    if (kind !== 'queue' && kind !== 'exchange') return false
    const host = this.amqp.vhosts.find(vhost)
    if (!host || !this.#login) return false
    return new VhostPermit(this.#login, host).sees(
      kind,
      kind === 'exchange' && name === DEFAULT_EXCHANGE ? '' : name,
    )
  }

  /** If the virtual host was deleted, only administrators may see its names. */
  seesFormer(name: DestinationName): boolean {
    if (name.vhost === undefined || this.amqp.vhosts.find(name.vhost)) return this.sees(name)
    return this.#login?.hasTag('administrator') === true
  }

  seesClientsOf(user: string): boolean {
    const login = this.#login
    if (!login) return false
    return user === login.name || login.hasTag('administrator') || login.hasTag('monitoring')
  }

  requirePort(): void {
    requirePort(this.#parts, 'amqp', 5672)
  }

  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    this.login.caller.require([topicAccess(topic, [action])])
  }
}

/** Refuses to create data while the protocol's port is off: it would be unusable, yet upgrade the store format. */
export function requirePort({ broker, management }: AdminParts, protocol: string, usualPort: number): void {
  if (broker.catalogue.isJoined || management.protocols().some((each) => hasDataOf(each, protocol))) return
  throw new MqError(
    'invalidParameter',
    `${broker.settings.brokerName} does not serve ${protocol.toUpperCase()}: start it with --${protocol}-listen-port ${usualPort}`,
  )
}

export function requireLocalVhost(broker: Broker, vhost: string = DEFAULT_VHOST): void {
  const group = broker.feature(amqpModel).vhostDirectory.otherGroupOf(vhost)
  if (group !== undefined)
    throw new MqError('invalidParameter', `vhost ${vhost} is on broker group ${group}: use --broker ${group}`)
}

export function requireLoaded({ queues: { isLoaded, problem } }: Broker): void {
  if (!isLoaded) throw new MqError('busy', problem ?? 'the broker is still loading its queues')
}
