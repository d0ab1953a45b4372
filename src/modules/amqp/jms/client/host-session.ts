import type { Caller } from '../../../../access/caller.ts'
import type { HostLogin } from '../../../../access/host-login.ts'
import type { Principal } from '../../../../auth/authority.ts'
import { ITEMS_PER_STEP, type Steps } from '../../../../base/steps.ts'
import type { ListedClient } from '../../../../protocol/model/listed-client.ts'
import { SendWindow } from '../../../contract/send-window.ts'
import { HostDenial, HostPermit } from '../../model/access/host-permit.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { JMS } from '../../model/jms/jms-state.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import type { ChannelFacts, ConnectionFacts, HostConnection } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { ClientPeer, JmsParts } from '../model/parts.ts'
import { Refusal, refusalOf } from '../model/refusal.ts'
import type { Dispatch, Greeting } from '../model/requests.ts'
import { Destinations } from './destinations.ts'
import { HeldLimit } from './held-messages.ts'
import type { ConsumerOwner, JmsConsumer } from './jms-consumer.ts'
import { Subscriptions } from './subscriptions.ts'
import type { Transaction } from './transaction.ts'

/** The list of all clients must fit into one frame. */
const SHOWN_LENGTH = 255

/** What the audit log calls a request that lacks this permission. */
const REQUESTS = { configure: 'queue.declare', write: 'send', read: 'consume' } as const

/** What a connection holds in its virtual host, and how the tools see it. */
export class HostSession<Token> implements ConsumerOwner, HostConnection {
  readonly parts: JmsParts
  readonly peer: ClientPeer<Token>
  readonly greeting: Greeting
  readonly host: VirtualHost
  readonly permit: HostPermit
  readonly origin: string
  readonly window: SendWindow = new SendWindow(this)
  readonly destinations: Destinations = new Destinations(this)
  readonly subscriptions: Subscriptions = new Subscriptions(this, this.destinations)
  readonly consumers = new Set<JmsConsumer>()
  readonly heldLimit: HeldLimit = new HeldLimit(this.window, () =>
    this.parts.turn.addWork(() => this.resumeConsumers()),
  )
  readonly transactions = new Set<Transaction>()
  readonly dispatch: Dispatch = {
    tag: 0,
    redeliveries: 0,
    expiresMs: 0,
    destination: { kind: 'queue', name: '' },
    original: undefined,
  }
  isEnded = false
  /** Set if `end` needs several turns. */
  ending: Promise<void> | undefined
  protected hasSent = false
  readonly #connectedMs: number
  /** Its keys in `JmsState.holders`. */
  readonly #claims: readonly string[]
  /** As it was when the permissions of the consumers were last checked. */
  #user: Principal | undefined

  /**
   * Precedes the constructor, and closes an earlier connection with the same connection id.
   * @returns a promise while one with an id of this greeting is ending. Call it again then
   */
  static displace(
    { broker }: JmsParts,
    login: HostLogin,
    greeting: Greeting & { readonly host: string },
  ): Promise<void> | undefined {
    const { holders } = broker.feature(amqpModel).jms
    const [ofConnection, ofClient] = claimsOf(login, greeting)
    holders.get(ofConnection)?.force('the client has connected again')
    return holders.get(ofConnection)?.ending ?? holders.get(ofClient)?.ending
  }

  constructor(
    parts: JmsParts,
    peer: ClientPeer<Token>,
    login: HostLogin,
    greeting: Greeting & { readonly host: string },
  ) {
    const { broker, random } = parts
    const { clientId, connectionId, host } = greeting
    const { holders } = broker.feature(amqpModel).jms
    checkName('the client id', clientId ?? '')
    checkName('the connection id', connectionId ?? '')
    broker.store.features.use(JMS)
    broker.queues.checkServing(true)
    const [ofConnection, ofClient] = claimsOf(login, greeting)
    if (holders.has(ofClient))
      throw new Refusal('clientId', `the client id ${clientId} is in use by another connection`)
    this.parts = parts
    this.peer = peer
    this.greeting = greeting
    this.origin = clientId || random.bytes(12).toString('base64url')
    this.host = broker.feature(amqpModel).hosts.connect(host, this)
    this.permit = new HostPermit(login, this.host)
    this.#connectedMs = broker.host.clock.nowMs()
    this.#claims = [ofConnection, ofClient].filter(Boolean)
    for (const key of this.#claims) holders.set(key, this)
  }

  get user(): string {
    return this.permit.login.name
  }

  get caller(): Caller {
    return this.permit.login.caller
  }

  /** Rolls back, and returns the unacknowledged messages. Answers continue. */
  end(): void {
    if (this.isEnded) return
    this.isEnded = true
    this.window.close()
    for (const transaction of this.transactions) transaction.end(false)
    this.transactions.clear()
    const consumers = [...this.consumers]
    const paused = consumers.flatMap(({ held, readers }) => (held.count > 0 ? [...readers.keys()] : []))
    this.consumers.clear()
    this.ending = this.parts.broker.queues.inSlices(this.#leaving(consumers), paused)
  }

  *#leaving(consumers: readonly JmsConsumer[]): Steps {
    let count = 0
    for (const consumer of consumers) {
      yield* consumer.closing()
      if (++count % ITEMS_PER_STEP === 0) yield
    }
    for (const key of this.#claims) this.parts.amqp.jms.holders.delete(key)
    this.destinations.renewReservation()
    this.host.disconnect(this)
  }

  tick(): void {
    const { login } = this.permit
    const user = this.parts.accounts.principal(login.name)
    if (!login.mayEnter(this.host.name))
      this.force(
        `user '${login.name}' is deleted or changed, or has lost its access to vhost '${this.host.name}'`,
      )
    else if (user !== this.#user) for (const consumer of this.consumers) consumer.checkPermissions()
    this.#user = user
  }

  refusalOf(error: unknown): Refusal {
    if (error instanceof HostDenial) this.permit.audit(REQUESTS[error.action], error.subject, '', 'refused')
    return refusalOf(error, this.parts.log)
  }

  ignore(request: string): void {
    this.parts.ignored.note(request, { peer: this.peer.address, vhost: this.host.name })
  }

  /** Consumers take turns, or the first one could fill the window each time. */
  resumeConsumers(): void {
    const [first] = this.consumers
    for (const consumer of this.consumers) consumer.resume()
    if (first && this.consumers.delete(first)) this.consumers.add(first)
  }

  force(reason: string): void {
    this.peer.fail(new Refusal('unavailable', reason))
  }

  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    this.permit.toUseTopic(topic, action)
  }

  facts(): ConnectionFacts {
    const { address, isTls, local, remote } = this.peer
    const { clientId = '', heartbeatSeconds, mechanism, product, protocol, version } = this.greeting
    return {
      name: `${address} -> ${local.host}:${local.port}`,
      host: this.host.name,
      user: this.permit.login.name,
      ...{ protocol, mechanism, remote, local, isTls, heartbeatSeconds },
      ...{ isBlocked: false, frameBytesMax: 0, channelsMax: 1, channelCount: 1 },
      connectedMs: this.#connectedMs,
      clientProperties: {
        connection_name: clientId,
        product: product.slice(0, SHOWN_LENGTH),
        version: version.slice(0, SHOWN_LENGTH),
      },
    }
  }

  /** All its sessions appear as one channel. */
  *channels(): Iterable<ChannelFacts> {
    const consumers = [...this.consumers]
    yield {
      ...{ number: 1, prefetch: 0, globalPrefetch: 0, unconfirmed: 0 },
      mode: this.transactions.size > 0 ? 'transaction' : 'confirm',
      unacked: consumers.reduce((sum, { held }) => sum + held.count, 0),
      uncommitted: [...this.transactions].reduce((sum, { sendings }) => sum + sendings.length, 0),
      consumers: consumers.flatMap(({ readers }) => Array.from(readers.values(), (reader) => reader.facts())),
    }
  }

  /** One that has done nothing yet counts as a producer. */
  *listed(): Iterable<ListedClient> {
    const { address, lastActiveMs } = this.peer
    const { clientId, language, version } = this.greeting
    const { clock } = this.parts.broker.host
    const row = {
      ...{ address, language, group: '', version: version.slice(0, SHOWN_LENGTH) },
      client: `${clientId || this.permit.login.name}@${address}`,
      protocol: this.parts.access.protocol,
      heartbeatMs: Math.round(clock.nowMs() - clock.monoMs() + lastActiveMs),
    }
    if (this.consumers.size === 0 || this.hasSent) yield { ...row, kind: 'producer' }
    if (this.consumers.size > 0) yield { ...row, kind: 'consumer' }
  }
}

/** The keys in `JmsState.holders`; empty for an id that the client does not claim. */
function claimsOf(
  login: HostLogin,
  { clientId, connectionId, host, sharesClientId }: Greeting,
): [ofConnection: string, ofClient: string] {
  return [
    connectionId ? JSON.stringify([host, login.name, connectionId]) : '',
    clientId && !sharesClientId ? JSON.stringify([host, clientId]) : '',
  ]
}
