import { forEachInSteps, runToEnd, type Steps } from '../../../../base/steps.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { type Delivery, redeliveriesOf } from '../../../../broker/queues/model/receiver.ts'
import {
  type Destination,
  destinationAt,
  exchangeOf,
  hasWildcard,
  keyOf,
  matchesWildcards,
  virtualTopicOf,
} from '../../model/jms-message/destination.ts'
import { compileSelector, type Selector } from '../../model/jms-message/selector.ts'
import { JMS_INTERNAL_QUEUE } from '../../model/types/jms-format.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { ConsumeRequest, ConsumerSink, DeliveryInfo, LastSeenDelivery } from '../model/requests.ts'
import { bindingOf, type Destinations } from './destinations.ts'
import { QueueReader, type ReaderOwner } from './queue-reader.ts'
import type { Subscriptions } from './subscriptions.ts'
import { type UnackedLimit, UnackedMessages } from './unacked-messages.ts'

/** The estimated size of a `QueueReader`, for the memory budget. */
const READER_BYTES = 1024

export interface ConsumerOwner extends Session {
  readonly destinations: Destinations
  readonly subscriptions: Subscriptions
  readonly consumers: Set<JmsConsumer>
  readonly dispatch: DeliveryInfo
  readonly heldLimit: UnackedLimit
  /** Closes the connection from the broker's side. */
  forceClose(reason: string): void
}

/** A JMS consumer or queue browser, which can read from several destinations. */
export class JmsConsumer implements ReaderOwner {
  readonly session: ConsumerOwner
  readonly order: ConsumeRequest
  readonly selector: Selector | undefined
  readonly held: UnackedMessages
  readonly readers = new Map<Queue, QueueReader>()
  readonly #sink: ConsumerSink
  readonly #topics: readonly Destination[]
  #hasFailed = false
  #stopWatching: (() => void) | undefined
  /** Set while the existing queues are matched against a wildcard, which can take several turns. */
  #search: Promise<void> | undefined
  /** Reports to the latest `whenDrained` call that a queue has no more messages. */
  #onQueueDrained: ((queue: Queue) => void) | undefined

  constructor(session: ConsumerOwner, order: ConsumeRequest, sink: ConsumerSink) {
    this.session = session
    this.order = order
    this.selector = selectorOf(order)
    this.held = new UnackedMessages(session.heldLimit)
    this.#sink = sink
    this.#topics = order.destinations.filter((each) => exchangeOf(each) !== '')
    session.peer.chargeOf('consumers').reserve(this.#ownBytes)
    session.consumers.add(this)
    try {
      this.#open()
    } catch (error) {
      this.close()
      throw error
    }
  }

  get credit(): number {
    const credit = Math.min(this.#sink.credit, this.session.heldLimit.room)
    return credit > 0 && !this.#hasFailed && this.session.window.isOpen ? credit : 0
  }

  resume(): void {
    const { readers } = this
    for (const { subscription } of readers.values()) subscription.resume()
    // Rotate the queues, or the first one could take all credit each time.
    const [first] = readers.size > 1 ? readers : []
    if (first && readers.delete(first[0])) readers.set(...first)
  }

  /**
   * Calls back once, asynchronously, when the queues have no more messages for this consumer. That ends a browse, pull
   * or drain. It may not fire while the sink has no credit. A later call replaces this one.
   */
  whenDrained(callback: () => void): void {
    if (this.#search) {
      void this.#search.then(() => this.whenDrained(callback))
      return
    }
    const left = new Set<Queue | 'turn'>(this.readers.keys()).add('turn')
    const dried = (awaited: Queue | 'turn'): void => {
      const isLast = left.delete(awaited) && left.size === 0
      if (isLast && this.#onQueueDrained === dried && this.session.consumers.has(this)) callback()
    }
    this.#onQueueDrained = dried
    for (const { queue, subscription } of this.readers.values())
      subscription.whenDrained?.(() => dried(queue))
    this.session.parts.turn.addWork(() => dried('turn'))
  }

  /** Closes the consumer, and requeues its messages. @param seen the last delivery that the application saw */
  close(seen?: LastSeenDelivery, returned?: (tag: number) => void): void {
    if (this.session.consumers.delete(this)) runToEnd(this.closing(seen, returned))
  }

  /** The steps of `close`, for a consumer that is already removed from `ConsumerOwner.consumers`. */
  *closing(seen?: LastSeenDelivery, returned?: (tag: number) => void): Steps {
    this.session.peer.chargeOf('consumers').count(-this.#ownBytes)
    this.#stopWatching?.()
    void this.session.parts.broker.queues.runInSlices(this.held.closing(seen, returned), this.readers.keys())
    yield* forEachInSteps(this.readers.values(), (reader) => this.#remove(reader))
  }

  /** Closes the consumer if it may no longer read. Called when the user has changed. */
  checkPermissions(): void {
    this.#runOrClose(() => {
      for (const { destination } of this.readers.values())
        for (const each of destination ? [destination] : this.#topics)
          this.session.destinations.admitReading(each)
      for (const { subscription } of this.readers.values()) subscription.rescan?.()
      const { subscription } = this.order
      if (subscription && this.#topics.length > 0) this.session.subscriptions.admitQueue(subscription)
    })
  }

  deliver(message: QueueMessage, delivery: Delivery, destination: Destination): void {
    const { dispatch, parts, window } = this.session
    const { storedMs, ttlMs } = message
    const isSettled = this.order.isPresettled || this.order.isBrowser
    dispatch.tag++
    dispatch.redeliveries = redeliveriesOf(delivery.returnCount, delivery.isRedelivered)
    dispatch.expiresMs = ttlMs < 0 ? 0 : storedMs + ttlMs + parts.broker.queues.state.shiftMs
    dispatch.destination = destination
    dispatch.original =
      destination.kind === 'queue' && message.exchange === 'amq.topic' && virtualTopicOf(destination.name)
        ? destinationAt(message)
        : undefined
    if (!isSettled) this.held.add(dispatch.tag, delivery)
    try {
      window.count(this.#sink.deliver(message, dispatch))
      if (isSettled) delivery.ack()
    } catch (error) {
      this.#fail(error)
      if (isSettled) delivery.release(true)
    }
  }

  onQueueDeleted(reader: QueueReader): void {
    this.#remove(reader)
    const isOwn = this.order.destinations.some((each) => isPattern(each) && each.name === reader.queue.name)
    if (this.#stopWatching && !isOwn)
      this.session.parts.turn.addWork(() => this.#onQueueDrained?.(reader.queue))
    else this.#end(new Refusal('destination', `the queue ${reader.queue.name} is deleted`))
  }

  get #ownBytes(): number {
    const { destinations, selector = '', tag } = this.order
    return READER_BYTES * destinations.length + 32 * selector.length + tag.length
  }

  #open(): void {
    const { order, session } = this
    const queues = order.destinations.filter((each) => exchangeOf(each) === '')
    const topics = this.#topics
    if (order.destinations.length === 0) throw new Refusal('destination', 'a consumer needs a destination')
    if (order.isBrowser && topics.length > 0) throw new Refusal('destination', 'only queues can be browsed')
    for (const topic of topics) session.destinations.admitReading(topic)
    const advisory = topics.find(({ name }) => name.startsWith('ActiveMQ.Advisory.'))
    if (advisory) session.logIgnored(`a subscription to ${advisory.name.split('.', 3).join('.')}`)
    // As in ActiveMQ, a wildcard pattern for a virtual topic also gets a queue of its own.
    for (const queue of queues) if (!isPattern(queue) || virtualTopicOf(queue.name)) this.#openQueue(queue)
    if (queues.some(isPattern)) this.#watch(queues.filter(isPattern))
    if (topics.length > 0)
      this.#add(session.subscriptions.open({ ...order, destinations: topics }, order.subscription), undefined)
    // Also read a temporary topic's empty queue, which counts the consumers and cancels them on deletion.
    for (const topic of topics)
      if (topic.kind === 'tempTopic') this.#add(session.host.queues.get(keyOf(topic), session), topic)
  }

  #openQueue(given: Destination): void {
    const { session } = this
    const { destinations, host } = session
    const name = keyOf(given)
    const destination: Destination = given.kind === 'exchange' ? { kind: 'queue', name } : given
    destinations.admitReading(destination)
    destinations.queueOf(name, given.kind === 'queue' ? this.order.terms : undefined)
    const [queue, topic] = [host.queues.get(name, session), virtualTopicOf(name)]
    // Add the binding if it is missing, because an operator may have declared the queue without it.
    if (
      topic &&
      ![...host.bindings.to('queue', name)].some(
        ({ key, source }) => source === exchangeOf(topic) && key === bindingOf(topic, name).key,
      )
    ) {
      destinations.admitReading(topic)
      host.bindings.add(bindingOf(topic, name), session)
    }
    this.#add(queue, destination)
  }

  /** Consumes from all current and future queues that match a pattern and that the user may read. */
  #watch(patterns: readonly Destination[]): void {
    const { consumers, host, parts, permit } = this.session
    const offer = (queue: Queue): void => {
      const { isDeleted, name, shape } = queue
      if (isDeleted || shape.space !== host.name || shape.lifetime === 'connection' || !consumers.has(this))
        return
      if (JMS_INTERNAL_QUEUE.test(name) || !patterns.some((each) => patternReadsQueue(each.name, name)))
        return
      if (permit.may('read', 'queue', name) && host.queues.typeOf(queue) !== 'stream')
        this.#add(queue, { kind: 'queue', name })
    }
    const offerLate = (queue: Queue): void => this.#runOrClose(() => offer(queue))
    this.#stopWatching = parts.broker.queues.listen({
      created: (queue) => parts.turn.addWork(() => offerLate(queue)),
    })
    // An error in the synchronous first part refuses the request. Later errors close the consumer.
    const steps = forEachInSteps(host.queues.all(), (queue) => (this.#search ? offerLate : offer)(queue))
    this.#search = parts.broker.queues.runInSlices(steps)?.then(() => {
      this.#search = undefined
    })
  }

  #add(queue: Queue, destination: Destination | undefined): void {
    if (this.readers.has(queue)) return
    const charge = this.session.peer.chargeOf('consumers')
    // Skip the memory check for a subscription, because a refusal would leave its new queue behind.
    if (destination) charge.check(READER_BYTES)
    this.readers.set(queue, new QueueReader(this, queue, destination))
    charge.count(READER_BYTES)
  }

  #remove({ destination, queue, subscription }: QueueReader): void {
    const { queues } = this.session.parts.broker
    this.readers.delete(queue)
    this.session.peer.chargeOf('consumers').count(-READER_BYTES)
    subscription.cancel()
    if (destination || this.order.subscription || !queues.isServing) return
    // Delete the queue only if it is still the same object, because the queues may have been reloaded.
    if (queues.find(queue.shape.space, queue.name) === queue) queues.delete(queue)
  }

  /** Closes the connection after a failed delivery, whose frame may be incomplete. The process must not crash. */
  #fail(error: unknown): void {
    const { parts, peer } = this.session
    parts.log.error({ err: error, peer: peer.address }, 'could not deliver a message')
    this.#hasFailed = true
    parts.turn.addWork(() =>
      this.session.forceClose('could not deliver a message; see the log of the broker'),
    )
  }

  #runOrClose(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#end(this.session.refusalOf(error))
    }
  }

  #end(refusal: Refusal): void {
    if (this.session.isEnded) return
    this.close()
    this.#sink.ended(refusal)
  }
}

function isPattern({ kind, name }: Destination): boolean {
  return kind === 'queue' && hasWildcard(name)
}

/** Whether a wildcard consumer reads a queue. It skips other wildcard queues of virtual topics, as duplicates. */
function patternReadsQueue(pattern: string, queue: string): boolean {
  return matchesWildcards(pattern, queue) && !(virtualTopicOf(pattern) && hasWildcard(queue))
}

function selectorOf({ isNoLocal, ownIdPrefix, selector }: ConsumeRequest): Selector | undefined {
  const given = selector?.trim() ? compileSelector(selector) : undefined
  if (!isNoLocal || !ownIdPrefix) return given
  return (head) => !head.messageId?.startsWith(ownIdPrefix) && (given?.(head) ?? true)
}
