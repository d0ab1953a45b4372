import { MqError } from '../../../base/errors.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { NO_KEYS, QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { replyKeysOf } from './jms-message/reply-address.ts'
import { type BindingFilter, RouteFinder, type Sender } from './route-finder.ts'
import { type Actor, OPERATOR } from './types/clients.ts'
import { type ExchangeDefinition, TOPIC_EXCHANGE } from './types/definitions.ts'
import { DEFAULT_FORMAT } from './types/message-format.ts'
import { REFUSED } from './types/outcome.ts'
import { HostError, invalidRequest, titleOf } from './types/vhost-error.ts'
import { recordBytesMax } from './types/vhost-extension.ts'
import type { VhostExchanges } from './vhost-exchanges.ts'
import type { VhostState } from './vhost-state.ts'

/** The size limit of a transaction, which the queue engine stores at once. The last message may exceed it. */
export const TRANSACTION_BYTES_MAX = 16 * 1024 * 1024

/** The most reply addresses of one message. Each gets a copy of its own, and all are stored in one turn. */
const REPLIES_MAX = 16

/** Routes and stores published messages. Methods return publish outcome flags, and throw the queue engine's errors. */
export class VhostPublisher {
  readonly #state: VhostState
  readonly #exchanges: VhostExchanges
  /** A pool of route finders, because a publish can trigger a nested publish. */
  readonly #idleFinders: RouteFinder[] = []

  constructor(state: VhostState, exchanges: VhostExchanges) {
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

  /** Like `publish`, with the copies of `routeWithReplies`. */
  publishWithReplies(message: QueueMessage, actor: Actor): number {
    if (replyKeysOf(message).length === 0) return this.publish(message, actor)
    return this.storeAll([this.routeWithReplies(message, actor)], actor)[0] as number
  }

  /** Like `publish`, but atomic: all destinations get the message or none, even with a full queue or a crash. */
  publishAtomically(message: QueueMessage, actor: Actor): number {
    return this.#publish(this.#exchangeFor(message.exchange), message, actor, 'publisher', undefined, true)
  }

  /**
   * Routes a message from the `VhostExtension`, without offering it back to the extension at this exchange.
   * @param accepts filters this exchange's bindings. Its alternate exchange is not used then
   */
  forward(exchangeName: string, message: QueueMessage, accepts?: BindingFilter): number {
    const exchange = this.#exchanges.find(exchangeName)
    return exchange ? this.#publish(exchange, message, OPERATOR, 'extension', accepts) : 0
  }

  /** Finds a message's destinations for `storeAll`. As in RabbitMQ, later binding changes do not affect them. */
  route(message: QueueMessage, { login }: Pick<Actor, 'login'> = {}): RouteFinder {
    const route = new RouteFinder(this.#state)
    route.login = login
    route.find(this.#exchangeFor(message.exchange), message, 'publisher')
    route.isAtomic = true
    return route
  }

  /**
   * Like `route`. At the default exchange, each topic reply address among several keys gets a copy through `amq.topic`.
   * As in RabbitMQ, no queue gets the message twice. Call `VhostPermit.checkKeys` first.
   */
  routeWithReplies(message: QueueMessage, actor: Actor): RouteFinder {
    const [route, keys] = [this.route(message, actor), replyKeysOf(message)]
    if (keys.length === 0) return route
    if (keys.length > REPLIES_MAX)
      throw invalidRequest(`a message has more than ${REPLIES_MAX} reply addresses`)
    const reached = new Set([...route.queues, ...route.streams])
    route.replies = keys.map((key) => {
      const address = { exchange: TOPIC_EXCHANGE, key, moreKeys: NO_KEYS }
      const reply = this.route(Object.assign(new QueueMessage(), message, address), actor)
      for (const list of [reply.queues, reply.streams])
        for (const queue of list.splice(0)) if (reached.size < reached.add(queue).size) list.push(queue)
      return reply
    })
    return route
  }

  /** Finds the destinations of a delayed message that is now due. Undefined if its exchange was deleted. */
  routeDue(message: QueueMessage, wasPermitted: boolean): RouteFinder | undefined {
    const exchange = this.#exchanges.find(message.exchange)
    return (
      exchange && new RouteFinder(this.#state).find(exchange, message, wasPermitted ? 'permitted' : 'queue')
    )
  }

  /** Stores all messages or, if it throws, none. If a queue refuses a message, all results have `REFUSED`. */
  storeAll(published: readonly RouteFinder[], actor: Actor): number[] {
    const { engine, extension, traffic } = this.#state.parts
    const hasReplies = published.some(({ replies }) => replies.length > 0)
    const routes = hasReplies ? published.flatMap((route) => [route, ...route.replies]) : published
    this.#state.checkExists()
    for (const route of routes) route.dropDeleted()
    const extended = routes.filter((route) => route.needsExtension)
    const bytesMax = this.#checkAll(routes, actor)
    const queued = routes.filter((route) => route.queues.length > 0)
    const store = (): boolean => {
      const isTaken = this.#undoOnError(() => {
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
    const isTaken = extended.length > 0 ? engine.withSingleCheck(bytesMax, store) : store()
    for (const route of published) {
      for (const { outcome } of route.replies) route.outcome |= outcome
      traffic.countPublish(this.#exchanges.find(route.message.exchange), route)
    }
    return published.map(({ outcome }) => (isTaken ? outcome : outcome | REFUSED))
  }

  /** Stores a routed message. @param queues the subset of the route's queues that get it */
  store(route: RouteFinder, actor: Actor, queues = route.queues): number {
    return this.storeChecked(this.#checkRoute(route, actor), queues)
  }

  /** Routes and checks like `forward`, but stores nothing. `storeChecked` must follow synchronously. */
  checkForward(exchangeName: string, message: QueueMessage, accepts: BindingFilter): RouteFinder {
    const exchange = this.#exchanges.get(exchangeName)
    return this.#checkRoute(
      new RouteFinder(this.#state).find(exchange, message, 'extension', accepts),
      OPERATOR,
    )
  }

  /** Stores a message whose route has passed the checks. Only its first write can fail as busy. */
  storeChecked(route: RouteFinder, queues = route.queues): number {
    const mayHaveTwoBodies = route.needsExtension && route.message.format !== DEFAULT_FORMAT
    return mayHaveTwoBodies ? this.#storeTogether(route, queues) : this.#storeEach(route, queues)
  }

  #storeTogether(route: RouteFinder, queues: readonly Queue[]): number {
    return this.#state.parts.engine.withSingleCheck(recordBytesMax(route.message), () =>
      this.#storeEach(route, queues),
    )
  }

  #storeEach(route: RouteFinder, queues: readonly Queue[]): number {
    const { parts } = this.#state
    const extension = route.needsExtension ? parts.extension() : undefined
    const isTaken =
      extension && route.isAtomic ? this.#enqueueOrUndo(route, queues) : this.#enqueue(route, queues)
    extension?.deliver(route)
    return isTaken ? route.outcome : route.outcome | REFUSED
  }

  #enqueue(route: RouteFinder, queues: readonly Queue[]): boolean {
    const { engine, extension } = this.#state.parts
    if (route.needsExtension) extension()?.store(route)
    route.shareBodies()
    const isTaken = queues.length === 0 || engine.publish(route.message, queues)
    route.shareBodies()
    return isTaken
  }

  #enqueueOrUndo(route: RouteFinder, queues: readonly Queue[]): boolean {
    return this.#undoOnError(() => this.#enqueue(route, queues))
  }

  /** Runs `store`. If it throws, undoes its writes to topics, streams and timers. */
  #undoOnError(store: () => boolean): boolean {
    const extension = this.#state.parts.extension()
    const mark = extension?.mark
    try {
      return store()
    } catch (error) {
      if (mark) extension?.rollBackTo(mark)
      throw error
    }
  }

  /** Checks all routes, and the transaction's size after decompression. @returns the size of the largest record */
  #checkAll(routes: readonly RouteFinder[], actor: Actor): number {
    let [bytes, bytesMax, isInflated] = [0, 0, false]
    for (const route of routes) {
      if (isInflated && bytes > TRANSACTION_BYTES_MAX)
        throw new MqError(
          'messageIllegal',
          `without compression, the transaction is larger than ${TRANSACTION_BYTES_MAX} bytes; commit more often`,
        )
      const { isDelayed, message, needsExtension } = this.#checkRoute(route, actor)
      const stored = needsExtension && !isDelayed ? route.plain : message
      isInflated ||= stored.bodyBytes > message.bodyBytes
      bytes += Math.max(stored.bodyBytes, message.bodyBytes)
      bytesMax = Math.max(bytesMax, recordBytesMax(stored), recordBytesMax(message))
      route.forgetDecoded()
    }
    return bytesMax
  }

  #storeAtomically(route: RouteFinder): number {
    const { engine } = this.#state.parts
    const { message, queues } = route
    route.isAtomic = true
    if (queues.length > 1 || route.needsExtension)
      // Publish only to the full queue, so that it counts the refusal and applies its overflow rule.
      for (const queue of queues)
        if (engine.refuses(queue, message) && !engine.publish(message, [queue]))
          return route.outcome | REFUSED
    return this.storeChecked(route)
  }

  #checkRoute(route: RouteFinder, actor: Actor): RouteFinder {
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
    finder.login = actor.login
    try {
      this.#checkRoute(finder.find(exchange, message, sender, accepts), actor)
      const outcome = isWhole ? this.#storeAtomically(finder) : this.storeChecked(finder)
      if (sender === 'publisher') this.#state.parts.traffic.countPublish(exchange, finder)
      return outcome
    } finally {
      finder.clear()
      this.#idleFinders.push(finder)
    }
  }
}
