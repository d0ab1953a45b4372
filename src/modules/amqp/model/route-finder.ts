import type { VhostLogin } from '../../../access/vhost-login.ts'
import { clearList } from '../../../base/clear-list.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { shareStoredBody } from './formats/converted-message.ts'
import type { JmsHead } from './jms-message/content.ts'
import { isTempTopicKey } from './jms-message/destination.ts'
import { bindingOf, type Link } from './routing/binding-graph.ts'
import type { RoutingPass } from './routing/exchange-type.ts'
import { routingOf } from './routing/exchange-types.ts'
import type { SmallSet } from './routing/small-set.ts'
import { declarationOf } from './rules/queue-arguments.ts'
import type { Binding, ExchangeDefinition } from './types/definitions.ts'
import type { MessageFormat } from './types/message-format.ts'
import { NEEDS_SYNC, ROUTED } from './types/outcome.ts'
import type { Table } from './types/table.ts'
import type { Route } from './types/vhost-extension.ts'
import type { VhostState } from './vhost-state.ts'

const NO_MESSAGE = new QueueMessage()
const NO_ROUTES: readonly RouteFinder[] = []

/** The last routing pass that reached each exchange, so that a message passes an exchange only once. */
const lastPassByExchange = new WeakMap<ExchangeDefinition, number>()

/** Who routes a message. `extension`: the `VhostExtension`. `permitted`: a due send that may write to its topic. */
export type Sender = 'publisher' | 'queue' | 'extension' | 'permitted'

export type BindingFilter = (binding: Binding) => boolean

/** Finds a message's destinations, each only once. It can be reused after `clear`. */
export class RouteFinder implements Route, RoutingPass {
  static #passCount = 0
  readonly host: string
  readonly queues: Queue[] = []
  readonly streams: Queue[] = []
  readonly claims: ExchangeDefinition[] = []
  /** The routes of the message's copies for reply addresses (`VhostPublisher.routeWithReplies`). */
  replies = NO_ROUTES
  message = NO_MESSAGE
  hasPublisher = false
  login: VhostLogin | undefined
  wasPermitted = false
  bypassesTopic = false
  isDelayed = false
  isAtomic = false
  outcome = 0
  readonly #state: VhostState
  readonly #pendingExchanges: ExchangeDefinition[] = []
  #firstExchange: ExchangeDefinition | undefined
  #accepts: BindingFilter | undefined
  #passNumber = 0
  #matchCount = 0
  #headers: Table | undefined
  #jmsHead: JmsHead | undefined
  #plain: QueueMessage | undefined

  constructor(state: VhostState) {
    this.host = state.name
    this.#state = state
  }

  get format(): MessageFormat {
    return this.#state.parts.formats.of(this.message.format)
  }

  get headers(): Table {
    this.#headers ??= this.format.headersOf(this.message)
    return this.#headers
  }

  get jmsHead(): JmsHead {
    this.#jmsHead ??= this.#state.parts.formats.jms(this.message.format).headOf(this.message)
    return this.#jmsHead
  }

  get plain(): QueueMessage {
    this.#plain ??= this.#state.parts.formats.toDefaultFormat(this.message)
    return this.#plain
  }

  get needsExtension(): boolean {
    return this.streams.length + this.claims.length > 0 || this.isDelayed
  }

  /** Routes a message from an exchange. @param accepts filters the bindings of that first exchange */
  find(exchange: ExchangeDefinition, message: QueueMessage, sender: Sender, accepts?: BindingFilter): this {
    this.message = message
    this.hasPublisher = sender === 'publisher'
    this.wasPermitted = sender === 'permitted'
    this.isDelayed = this.hasPublisher && message.delayMs > 0
    this.isAtomic = !this.hasPublisher
    if (exchange.name !== '') {
      this.#passNumber = ++RouteFinder.#passCount
      this.#firstExchange = exchange
      this.#accepts = accepts
      this.#routeAtExchange(exchange, sender !== 'extension')
      this.#accepts = undefined
      for (let next = this.#pendingExchanges.pop(); next; next = this.#pendingExchanges.pop())
        this.#routeAtExchange(next, true)
    } else if (message.moreKeys.length === 0 && !isTempTopicKey(message.key)) this.#addQueue(message.key)
    else this.#addQueuesByName(new Set(message.moreKeys).add(message.key))
    if (this.isDelayed) {
      clearList(this.queues)
      this.outcome |= ROUTED
    }
    this.forgetDecoded()
    return this
  }

  follow(links: SmallSet<Link>): void {
    if (links instanceof Set) for (const link of links) this.#followBinding(link)
    else if (links) this.#followBinding(links)
  }

  /** Removes the destinations that were deleted after `find`. */
  dropDeleted(): void {
    const { exchanges, parts } = this.#state
    for (const list of [this.queues, this.streams])
      for (const queue of list.splice(0)) if (!queue.isDeleted) list.push(queue)
    for (const exchange of this.claims.splice(0))
      if (exchanges.get(exchange.name) === exchange && parts.extension()?.claim(this, exchange))
        this.claims.push(exchange)
    if (this.queues.length === 0 && !this.needsExtension) this.outcome = 0
    this.forgetDecoded()
  }

  /** Lets the message and its converted copy share one stored body. Called after either is stored. */
  shareBodies(): void {
    if (!this.#plain) return
    shareStoredBody(this.#plain, this.message)
    shareStoredBody(this.message, this.#plain)
  }

  /** Frees the decoded headers and body, which are large, because a transaction keeps this route until its commit. */
  forgetDecoded(): void {
    this.#headers = undefined
    this.#jmsHead = undefined
    this.#plain = undefined
  }

  clear(): void {
    clearList(this.queues)
    clearList(this.streams)
    clearList(this.claims)
    clearList(this.#pendingExchanges)
    this.message = NO_MESSAGE
    this.login = undefined
    this.bypassesTopic = false
    this.outcome = 0
    this.forgetDecoded()
  }

  /** Routes at the default exchange, where each key names a queue or a JMS temporary topic. */
  #addQueuesByName(names: Set<string>): void {
    for (const name of names) {
      if (!isTempTopicKey(name)) this.#addQueue(name)
      else
        for (const { destination, filter } of this.#state.graph.withKey('amq.direct', name))
          if (destination.kind === 'queue' && filter?.(this) !== false) names.add(destination.name)
    }
  }

  #routeAtExchange(exchange: ExchangeDefinition, mayClaim: boolean): void {
    const { graph, parts, rules } = this.#state
    const claim = mayClaim && parts.extension()?.claim(this, exchange)
    if (claim) {
      this.claims.push(exchange)
      this.outcome |= ROUTED
      if (claim === 'instead') return
    }
    const source = graph.source(exchange.name)
    this.#matchCount = 0
    if (source) routingOf(exchange).route(source, this, exchange.arguments)
    if (claim || this.#accepts || this.#matchCount > 0) return
    const alternate =
      exchange.arguments['alternate-exchange'] ?? rules.policiesOf(exchange).definition['alternate-exchange']
    if (typeof alternate === 'string' && alternate !== '') this.#addExchange(alternate)
  }

  #followBinding(link: Link): void {
    const { destination } = link
    if (destination.isDeleted || this.#accepts?.(bindingOf(link)) === false || link.filter?.(this) === false)
      return
    this.#matchCount++
    if (destination.visit === this.#passNumber) return
    destination.visit = this.#passNumber
    if (destination.kind === 'queue') this.#addQueue(destination.name)
    else this.#addExchange(destination.name)
  }

  #addExchange(name: string): void {
    const exchange = this.#state.exchanges.get(name)
    if (
      !exchange ||
      exchange === this.#firstExchange ||
      lastPassByExchange.get(exchange) === this.#passNumber
    )
      return
    lastPassByExchange.set(exchange, this.#passNumber)
    this.#pendingExchanges.push(exchange)
  }

  #addQueue(name: string): void {
    const queue = this.#state.parts.engine.find(this.host, name)
    if (!queue) return
    const { type } = declarationOf(queue.shape)
    if (type === 'stream') this.streams.push(queue)
    else this.queues.push(queue)
    this.outcome |= type === 'quorum' ? ROUTED | NEEDS_SYNC : ROUTED
    this.#state.parts.rates.watch(queue)
  }
}
