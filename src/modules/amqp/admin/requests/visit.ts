import { HostLogin } from '../../../../access/host-login.ts'
import { topicAccess } from '../../../../auth/accesses.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { DEFAULT_HOST } from '../../../../protocol/catalogue/hosts.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { hasDataOf } from '../../../../protocol/model/port-facts.ts'
import type { AdminParts, VisibleQueues } from '../../../contract/management.ts'
import { HostPermit } from '../../model/access/host-permit.ts'
import { type AmqpModel, amqpModel } from '../../model/amqp-model.ts'
import { type Actor, OPERATOR } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'

/** Returns the body of the response. */
export type HostOperation = (request: Request, visit: Visit) => object | Promise<object>

export type HostOperations<Name extends string> = Readonly<Record<Name, HostOperation>>

/** The sender of one request, with the rights that it would have over AMQP. */
export class Visit implements Actor, VisibleQueues {
  readonly broker: Broker
  readonly amqp: AmqpModel
  readonly #parts: AdminParts
  readonly #request: Request
  /** Undefined for a sender who would bypass the users of the virtual hosts. */
  readonly #login: HostLogin | undefined

  constructor(parts: AdminParts, request: Request) {
    const { access, broker, management, senders } = parts
    const { config, hostAccounts: accounts } = management
    this.broker = broker
    this.amqp = broker.feature(amqpModel)
    this.#parts = parts
    this.#request = request
    if (!accounts.isEnforced || config.mayChange(request.peer))
      this.#login = HostLogin.of({ access, accounts }, senders.callerOf(request))
  }

  /** @throws MqError noPermission; busy while the queues are loading */
  get login(): HostLogin {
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

  /** Only an administrator may use the exclusive queue of a connection. */
  get queueUser(): Actor {
    return this.isAdministrator ? OPERATOR : this
  }

  /** Opens the virtual host of the request. A refusal does not reveal whether it exists. */
  enter(): { readonly host: VirtualHost; readonly permit: HostPermit } {
    const { login } = this
    const name = this.#request.text('vhost')
    if (!login.mayEnter(name))
      throw login.caller.deny(`access to vhost '${name}' refused for user '${login.name}'`)
    requireHere(this.broker, name)
    const host = this.amqp.hosts.get(name)
    return { host, permit: new HostPermit(login, host) }
  }

  /** See `HostDirectory.elsewhere`. Any user learns the group of the sessions. */
  elsewhere(vhost: string): string | undefined {
    const isSeen =
      vhost === DEFAULT_HOST || this.#login?.mayEnter(vhost) || this.#login?.hasTag('administrator')
    return isSeen ? this.amqp.hostDirectory.elsewhere(vhost) : undefined
  }

  sees(vhost: string, name: string): boolean {
    const host = this.amqp.hosts.find(vhost)
    return host !== undefined && this.#login !== undefined && new HostPermit(this.#login, host).sees(name)
  }

  /** Like `sees`, for a name that may be gone with its virtual host. */
  seesPast(vhost: string, name: string): boolean {
    return this.amqp.hosts.find(vhost)
      ? this.sees(vhost, name)
      : this.#login?.hasTag('administrator') === true
  }

  requirePort(): void {
    requirePort(this.#parts, 'amqp', 5672)
  }

  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    this.login.caller.require([topicAccess(topic, [action])])
  }
}

/** Called before something is added. No client could use it, and the store would get a newer format. */
export function requirePort({ broker, management }: AdminParts, protocol: string, usualPort: number): void {
  if (broker.catalogue.isJoined || management.protocols().some((each) => hasDataOf(each, protocol))) return
  throw new MqError(
    'invalidParameter',
    `${broker.settings.brokerName} does not serve ${protocol.toUpperCase()}: start it with --${protocol}-listen-port ${usualPort}`,
  )
}

export function requireHere(broker: Broker, vhost: string = DEFAULT_HOST): void {
  const group = broker.feature(amqpModel).hostDirectory.elsewhere(vhost)
  if (group !== undefined)
    throw new MqError('invalidParameter', `vhost ${vhost} is on broker group ${group}: use --broker ${group}`)
}

export function requireLoaded({ queues: { isLoaded, problem } }: Broker): void {
  if (!isLoaded) throw new MqError('busy', problem ?? 'the broker is still loading its queues')
}
