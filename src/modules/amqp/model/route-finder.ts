import { empty } from '../../../base/empty.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { shareStoredBody } from './formats/converted-message.ts'
import type { HostState } from './host-state.ts'
import type { JmsHead } from './jms-message/content.ts'
import { isTempTopicKey } from './jms-message/destination.ts'
import { bindingOf, type Link } from './routing/binding-graph.ts'
import type { Walk } from './routing/exchange-type.ts'
import { routingOf } from './routing/exchange-types.ts'
import type { Few } from './routing/few.ts'
import { declarationOf } from './rules/queue-arguments.ts'
import type { Binding, ExchangeDefinition } from './types/definitions.ts'
import type { Route } from './types/host-extension.ts'
import type { MessageFormat } from './types/message-format.ts'
import { NEEDS_SYNC, ROUTED } from './types/outcome.ts'
import type { Table } from './types/table.ts'

const NO_MESSAGE = new QueueMessage()

/** Like `Destination.visit`. An alternate exchange has no binding that could keep it. */
const exchangeVisits = new WeakMap<ExchangeDefinition, number>()

/** The extension is not asked at the exchange from which it forwards a message. For `permitted`, see `Route.wasPermitted`. */
export type Sender = 'publisher' | 'queue' | 'extension' | 'permitted'

export type BindingFilter = (binding: Binding) => boolean

/** Finds the destinations of a message, each one once. It can be used again after `clear`. */
export class RouteFinder implements Route, Walk {
  static #visits = 0
  readonly host: string
  readonly queues: Queue[] = []
  readonly streams: Queue[] = []
  readonly claims: ExchangeDefinition[] = []
  message = NO_MESSAGE
  hasPublisher = false
  wasPermitted = false
  isDelayed = false
  isAtomic = false
  outcome = 0
  readonly #state: HostState
  readonly #pending: ExchangeDefinition[] = []
  #first: ExchangeDefinition | undefined
  #accepts: BindingFilter | undefined
  #visit = 0
  #matchCount = 0
  #headers: Table | undefined
  #jmsHead: JmsHead | undefined
  #plain: QueueMessage | undefined

  constructor(state: HostState) {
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
    this.#plain ??= this.#state.parts.formats.plain(this.message)
    return this.#plain
  }

  get needsExtension(): boolean {
    return this.streams.length + this.claims.length > 0 || this.isDelayed
  }

  /** @param accepts see `HostPublisher.forward` */
  find(exchange: ExchangeDefinition, message: QueueMessage, sender: Sender, accepts?: BindingFilter): this {
    this.message = message
    this.hasPublisher = sender === 'publisher'
    this.wasPermitted = sender === 'permitted'
    this.isDelayed = this.hasPublisher && message.delayMs > 0
    this.isAtomic = !this.hasPublisher
    if (exchange.name !== '') {
      this.#visit = ++RouteFinder.#visits
      this.#first = exchange
      this.#accepts = accepts
      this.#pass(exchange, sender !== 'extension')
      this.#accepts = undefined
      for (let next = this.#pending.pop(); next; next = this.#pending.pop()) this.#pass(next, true)
    } else if (message.moreKeys.length === 0 && !isTempTopicKey(message.key)) this.#addQueue(message.key)
    else this.#addNamed(new Set(message.moreKeys).add(message.key))
    if (this.isDelayed) {
      empty(this.queues)
      this.outcome |= ROUTED
    }
    this.forgetDecoded()
    return this
  }

  follow(links: Few<Link>): void {
    if (links instanceof Set) for (const link of links) this.#reach(link)
    else if (links) this.#reach(links)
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

  /** Called when the message or its plain form is stored, so that the other can refer to that body. */
  shareBodies(): void {
    if (!this.#plain) return
    shareStoredBody(this.#plain, this.message)
    shareStoredBody(this.message, this.#plain)
  }

  /** A transaction keeps its routes, and decoded headers and bodies are much larger than their bytes. */
  forgetDecoded(): void {
    this.#headers = undefined
    this.#jmsHead = undefined
    this.#plain = undefined
  }

  clear(): void {
    empty(this.queues)
    empty(this.streams)
    empty(this.claims)
    empty(this.#pending)
    this.message = NO_MESSAGE
    this.outcome = 0
    this.forgetDecoded()
  }

  /** AMQP 0-9-1 clients send all replies to the default exchange, also those for a temporary topic. */
  #addNamed(names: Set<string>): void {
    for (const name of names) {
      if (!isTempTopicKey(name)) this.#addQueue(name)
      else
        for (const { destination, filter } of this.#state.graph.withKey('amq.direct', name))
          if (destination.kind === 'queue' && filter?.(this) !== false) names.add(destination.name)
    }
  }

  #pass(exchange: ExchangeDefinition, mayClaim: boolean): void {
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

  #reach(link: Link): void {
    const { destination } = link
    if (destination.isDeleted || this.#accepts?.(bindingOf(link)) === false || link.filter?.(this) === false)
      return
    this.#matchCount++
    if (destination.visit === this.#visit) return
    destination.visit = this.#visit
    if (destination.kind === 'queue') this.#addQueue(destination.name)
    else this.#addExchange(destination.name)
  }

  #addExchange(name: string): void {
    const exchange = this.#state.exchanges.get(name)
    if (!exchange || exchange === this.#first || exchangeVisits.get(exchange) === this.#visit) return
    exchangeVisits.set(exchange, this.#visit)
    this.#pending.push(exchange)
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
