import type { Caller } from '../../../../access/caller.ts'
import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { ITEMS_PER_STEP, type Steps } from '../../../../base/steps.ts'
import type { ListedClient } from '../../../../protocol/model/listed-client.ts'
import { SendWindow } from '../../../contract/send-window.ts'
import { VhostDenial, VhostPermit } from '../../model/access/vhost-permit.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { JMS_FEATURE } from '../../model/jms/jms-state.ts'
import { type Destination, exchangeOf, keyOf } from '../../model/jms-message/destination.ts'
import { clientNameOf, usesOf } from '../../model/listing.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import type { ChannelFacts, ConnectionFacts, VhostConnection } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { ClientPeer, JmsParts } from '../model/parts.ts'
import { Refusal, refusalOf } from '../model/refusal.ts'
import type { DeliveryInfo, HandshakeInfo } from '../model/requests.ts'
import { Destinations } from './destinations.ts'
import type { ConsumerOwner, JmsConsumer } from './jms-consumer.ts'
import { Subscriptions } from './subscriptions.ts'
import type { Transaction } from './transaction.ts'
import { UnackedLimit } from './unacked-messages.ts'

/** Client-supplied texts are cut to this length, because the list of all clients must fit into one frame. */
const SHOWN_LENGTH = 255

/** The request name for the audit log, by the permission that was missing. */
const AUDIT_NAME_BY_ACTION = { configure: 'queue.declare', write: 'send', read: 'consume' } as const

/** A JMS connection's state in its virtual host: consumers, transactions, and what the admin tools show. */
export class VhostSession<Token> implements ConsumerOwner, VhostConnection {
  readonly parts: JmsParts
  readonly peer: ClientPeer<Token>
  readonly greeting: HandshakeInfo
  readonly host: VirtualHost
  readonly permit: VhostPermit
  readonly origin: string
  readonly window: SendWindow = new SendWindow(this)
  readonly destinations: Destinations = new Destinations(this)
  readonly subscriptions: Subscriptions = new Subscriptions(this, this.destinations)
  readonly consumers = new Set<JmsConsumer>()
  readonly heldLimit: UnackedLimit = new UnackedLimit(this.window, () =>
    this.parts.turn.addWork(() => this.resumeConsumers()),
  )
  readonly transactions = new Set<Transaction>()
  readonly dispatch: DeliveryInfo = {
    tag: 0,
    redeliveries: 0,
    expiresMs: 0,
    destination: { kind: 'queue', name: '' },
    original: undefined,
  }
  isEnded = false
  /** Set if `end` needs several turns. Resolves when the cleanup is complete. */
  ending: Promise<void> | undefined
  /** Where the client has last sent to. Undefined before its first message. */
  protected lastSentTo: readonly Destination[] | undefined
  readonly #connectedMs: number
  /** The keys under which this connection has claimed its client id and connection id in `JmsState.holders`. */
  readonly #claims: readonly string[]

  /**
   * Closes an earlier connection with the same connection id. Call it before the constructor.
   * @returns a promise while a connection with the same ids is still closing. Call it again afterwards
   */
  static closeDuplicate(
    { broker }: JmsParts,
    login: VhostLogin,
    greeting: HandshakeInfo & { readonly host: string },
  ): Promise<void> | undefined {
    const { holders } = broker.feature(amqpModel).jms
    const [ofConnection, ofClient] = claimsOf(login, greeting)
    holders.get(ofConnection)?.forceClose('the client has connected again')
    return holders.get(ofConnection)?.ending ?? holders.get(ofClient)?.ending
  }

  constructor(
    parts: JmsParts,
    peer: ClientPeer<Token>,
    login: VhostLogin,
    greeting: HandshakeInfo & { readonly host: string },
  ) {
    const { broker, random } = parts
    const { clientId, connectionId, host } = greeting
    const { holders } = broker.feature(amqpModel).jms
    checkName('the client id', clientId ?? '')
    checkName('the connection id', connectionId ?? '')
    broker.store.features.use(JMS_FEATURE)
    broker.queues.checkServing(true)
    const [ofConnection, ofClient] = claimsOf(login, greeting)
    if (holders.has(ofClient))
      throw new Refusal('clientId', `the client id ${clientId} is in use by another connection`)
    this.parts = parts
    this.peer = peer
    this.greeting = greeting
    this.origin = clientId || random.bytes(12).toString('base64url')
    this.host = broker.feature(amqpModel).vhosts.connect(host, this)
    this.permit = new VhostPermit(login, this.host)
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

  /** Rolls back the transactions, and requeues the unacknowledged messages. Pending replies are still sent. */
  end(): void {
    if (this.isEnded) return
    this.isEnded = true
    this.window.close()
    for (const transaction of this.transactions) transaction.end(false)
    this.transactions.clear()
    const consumers = [...this.consumers]
    const paused = consumers.flatMap(({ held, readers }) => (held.count > 0 ? [...readers.keys()] : []))
    this.consumers.clear()
    this.ending = this.parts.broker.queues.runInSlices(this.#cleaningUp(consumers), paused)
  }

  *#cleaningUp(consumers: readonly JmsConsumer[]): Steps {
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
    if (!login.mayEnter(this.host.name)) this.forceClose(login.reasonForLeaving(this.host.name))
    else if (this.permit.takeChange()) for (const consumer of this.consumers) consumer.checkPermissions()
  }

  refusalOf(error: unknown): Refusal {
    if (error instanceof VhostDenial)
      this.permit.audit(AUDIT_NAME_BY_ACTION[error.action], error.subject, '', 'refused')
    return refusalOf(error, this.parts.log)
  }

  logIgnored(request: string): void {
    this.parts.ignored.logOnce(request, { peer: this.peer.address, vhost: this.host.name })
  }

  /** Resumes the consumers round-robin, so that the first one cannot fill the window each time. */
  resumeConsumers(): void {
    const [first] = this.consumers
    for (const consumer of this.consumers) consumer.resume()
    if (first && this.consumers.delete(first)) this.consumers.add(first)
  }

  forceClose(reason: string): void {
    this.peer.fail(new Refusal('unavailable', reason))
  }

  get login(): VhostLogin {
    return this.permit.login
  }

  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    this.permit.checkTopic(topic, action)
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

  /** Reports all JMS sessions of the connection as one channel. */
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

  /** Lists the connection for the admin tools. An unused connection counts as a producer. */
  *listed(): Iterable<ListedClient> {
    const { address, lastActiveMs } = this.peer
    const { language, product, version } = this.greeting
    const { clock } = this.parts.broker.host
    // A STOMP client names no library, and its version is that of the protocol.
    const library = product.slice(0, SHOWN_LENGTH) || (version && this.parts.access.protocol.toUpperCase())
    const row = {
      ...{ address, language, group: '', version: version.slice(0, SHOWN_LENGTH) },
      client: clientNameOf(this.facts()),
      user: this.permit.login.name,
      library,
      protocol: this.parts.access.protocol,
      heartbeatMs: Math.round(clock.nowMs() - clock.monoMs() + lastActiveMs),
    }
    const targets = (this.lastSentTo ?? []).map((each) => [exchangeOf(each), keyOf(each)] as const)
    const queues = [...this.consumers]
      .flatMap(({ readers }) => [...readers.values()])
      .map(({ queue }) => ['', queue.name] as const)
    if (this.consumers.size === 0 || this.lastSentTo)
      yield { ...row, kind: 'producer', uses: usesOf(this.host.name, targets) }
    if (this.consumers.size > 0) yield { ...row, kind: 'consumer', uses: usesOf(this.host.name, queues) }
  }
}

/** Returns the connection's keys for `JmsState.holders`. A key is empty if the client does not claim that id. */
function claimsOf(
  login: VhostLogin,
  { clientId, connectionId, host, sharesClientId }: HandshakeInfo,
): [ofConnection: string, ofClient: string] {
  return [
    connectionId ? JSON.stringify([host, login.name, connectionId]) : '',
    clientId && !sharesClientId ? JSON.stringify([host, clientId]) : '',
  ]
}
