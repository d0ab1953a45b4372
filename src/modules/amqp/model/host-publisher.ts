import { MqError } from '../../../base/errors.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { HostExchanges } from './host-exchanges.ts'
import type { HostState } from './host-state.ts'
import { type BindingFilter, RouteFinder, type Sender } from './route-finder.ts'
import { type Actor, OPERATOR } from './types/clients.ts'
import type { ExchangeDefinition } from './types/definitions.ts'
import { HostError, titleOf } from './types/host-error.ts'
import { recordBytesMax } from './types/host-extension.ts'
import { DEFAULT_FORMAT } from './types/message-format.ts'
import { REFUSED } from './types/outcome.ts'

/** The engine stores a transaction at once, and takes this much and one more message. */
export const TRANSACTION_BYTES_MAX = 16 * 1024 * 1024

/** Routes and stores messages. The results have the bits of `model/outcome.ts`. The engine's errors pass. */
export class HostPublisher {
  readonly #state: HostState
  readonly #exchanges: HostExchanges
  /** A publish can cause another one before it returns, so one finder is not enough. */
  readonly #idleFinders: RouteFinder[] = []

  constructor(state: HostState, exchanges: HostExchanges) {
    this.#state = state
    this.#exchanges = exchanges
  }

  /** @throws HostError notFound, accessRefused if clients cannot publish to this exchange */
  #exchangeFor(name: string): ExchangeDefinition {
    this.#state.checkExists()
    const exchange = this.#exchanges.get(name)
    if (!exchange.isInternal) return exchange
    throw new HostError(
      'accessRefused',
      `cannot publish to internal ${titleOf('exchange', name, this.#state.name)}`,
    )
  }

  publish(message: QueueMessage, actor: Actor): number {
    return this.#publish(this.#exchangeFor(message.exchange), message, actor, 'publisher')
  }

  /** Like `publish`, but all destinations get the message or none, also if a queue is full or the broker crashes. */
  publishWhole(message: QueueMessage, actor: Actor): number {
    return this.#publish(this.#exchangeFor(message.exchange), message, actor, 'publisher', undefined, true)
  }

  /**
   * Routes a message of the extension, which is not asked at this exchange.
   * @param accepts chooses among the bindings of this exchange, whose alternate exchange is not used then
   */
  forward(exchangeName: string, message: QueueMessage, accepts?: BindingFilter): number {
    const exchange = this.#exchanges.find(exchangeName)
    return exchange ? this.#publish(exchange, message, OPERATOR, 'extension', accepts) : 0
  }

  /** Finds the destinations of a message for `storeAll`. As in RabbitMQ, later changes of bindings do not apply. */
  route(message: QueueMessage): RouteFinder {
    const route = new RouteFinder(this.#state).find(this.#exchangeFor(message.exchange), message, 'publisher')
    route.isAtomic = true
    return route
  }

  /** Like `route`, for `store` after the `delayMs` of a message. Undefined if its exchange was deleted. */
  routeDue(message: QueueMessage, wasPermitted: boolean): RouteFinder | undefined {
    const exchange = this.#exchanges.find(message.exchange)
    return (
      exchange && new RouteFinder(this.#state).find(exchange, message, wasPermitted ? 'permitted' : 'queue')
    )
  }

  /** Stores all messages or, if it throws, none. If a queue refuses a message, all results have `REFUSED`. */
  storeAll(routes: readonly RouteFinder[], actor: Actor): number[] {
    const { engine, extension, traffic } = this.#state.parts
    this.#state.checkExists()
    for (const route of routes) route.dropDeleted()
    const extended = routes.filter((route) => route.needsExtension)
    const bytesMax = this.#checkAll(routes, actor)
    const queued = routes.filter((route) => route.queues.length > 0)
    const store = (): boolean => {
      const isTaken = this.#orNothing(() => {
        for (const route of extended) {
          extension()?.store(route)
          route.shareBodies()
          route.forgetDecoded()
        }
        return queued.length === 0 || engine.publishAll(queued)
      })
      for (const route of extended) {
        extension()?.deliver(route)
        route.forgetDecoded()
      }
      return isTaken
    }
    const isTaken = extended.length > 0 ? engine.together(bytesMax, store) : store()
    for (const route of routes) traffic.published(this.#exchanges.find(route.message.exchange), route)
    return routes.map(({ outcome }) => (isTaken ? outcome : outcome | REFUSED))
  }

  /** @param queues those of the route that get the message */
  store(route: RouteFinder, actor: Actor, queues = route.queues): number {
    return this.storeChecked(this.#checked(route, actor), queues)
  }

  /** The first half of `forward`, which changes nothing. `storeChecked` must follow in the same stretch. */
  checkForward(exchangeName: string, message: QueueMessage, accepts: BindingFilter): RouteFinder {
    const exchange = this.#exchanges.get(exchangeName)
    return this.#checked(new RouteFinder(this.#state).find(exchange, message, 'extension', accepts), OPERATOR)
  }

  /** Only the first record of a message can be refused: see `QueueEngine.shareBody`. */
  storeChecked(route: RouteFinder, queues = route.queues): number {
    const mayHaveTwoBodies = route.needsExtension && route.message.format !== DEFAULT_FORMAT
    return mayHaveTwoBodies ? this.#storeTogether(route, queues) : this.#storeEach(route, queues)
  }

  #storeTogether(route: RouteFinder, queues: readonly Queue[]): number {
    return this.#state.parts.engine.together(recordBytesMax(route.message), () =>
      this.#storeEach(route, queues),
    )
  }

  #storeEach(route: RouteFinder, queues: readonly Queue[]): number {
    const { parts } = this.#state
    const extension = route.needsExtension ? parts.extension() : undefined
    const isTaken = extension && route.isAtomic ? this.#putOrNothing(route, queues) : this.#put(route, queues)
    extension?.deliver(route)
    return isTaken ? route.outcome : route.outcome | REFUSED
  }

  #put(route: RouteFinder, queues: readonly Queue[]): boolean {
    const { engine, extension } = this.#state.parts
    if (route.needsExtension) extension()?.store(route)
    route.shareBodies()
    const isTaken = queues.length === 0 || engine.publish(route.message, queues)
    route.shareBodies()
    return isTaken
  }

  #putOrNothing(route: RouteFinder, queues: readonly Queue[]): boolean {
    return this.#orNothing(() => this.#put(route, queues))
  }

  /** If it throws, topics, streams and timers do not keep what it has given them. */
  #orNothing(store: () => boolean): boolean {
    const extension = this.#state.parts.extension()
    const mark = extension?.mark
    try {
      return store()
    } catch (error) {
      if (mark) extension?.takeBack(mark)
      throw error
    }
  }

  /** A gateway limits the bytes that it has received, but the extension stores inflated bodies. @returns those of the largest record */
  #checkAll(routes: readonly RouteFinder[], actor: Actor): number {
    let [bytes, bytesMax, isInflated] = [0, 0, false]
    for (const route of routes) {
      if (isInflated && bytes > TRANSACTION_BYTES_MAX)
        throw new MqError(
          'messageIllegal',
          `without compression, the transaction is larger than ${TRANSACTION_BYTES_MAX} bytes; commit more often`,
        )
      const { isDelayed, message, needsExtension } = this.#checked(route, actor)
      const stored = needsExtension && !isDelayed ? route.plain : message
      isInflated ||= stored.bodyBytes > message.bodyBytes
      bytes += Math.max(stored.bodyBytes, message.bodyBytes)
      bytesMax = Math.max(bytesMax, recordBytesMax(stored), recordBytesMax(message))
      route.forgetDecoded()
    }
    return bytesMax
  }

  #storeWhole(route: RouteFinder): number {
    const { engine } = this.#state.parts
    const { message, queues } = route
    route.isAtomic = true
    if (queues.length > 1 || route.needsExtension)
      // the full queue alone gets the attempt, to count it and to apply its overflow rule
      for (const queue of queues)
        if (engine.refuses(queue, message) && !engine.publish(message, [queue]))
          return route.outcome | REFUSED
    return this.storeChecked(route)
  }

  #checked(route: RouteFinder, actor: Actor): RouteFinder {
    if (route.needsExtension) this.#state.parts.extension()?.check(route, actor)
    return route
  }

  #publish(
    exchange: ExchangeDefinition,
    message: QueueMessage,
    actor: Actor,
    sender: Sender,
    accepts?: BindingFilter,
    isWhole = false,
  ): number {
    const finder = this.#idleFinders.pop() ?? new RouteFinder(this.#state)
    try {
      this.#checked(finder.find(exchange, message, sender, accepts), actor)
      const outcome = isWhole ? this.#storeWhole(finder) : this.storeChecked(finder)
      if (sender === 'publisher') this.#state.parts.traffic.published(exchange, finder)
      return outcome
    } finally {
      finder.clear()
      this.#idleFinders.push(finder)
    }
  }
}
