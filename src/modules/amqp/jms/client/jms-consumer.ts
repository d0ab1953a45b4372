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
import { OWN_QUEUE } from '../../model/types/jms-format.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { ConsumerOrder, Dispatch, Seen, Sink } from '../model/requests.ts'
import { bindingOf, type Destinations } from './destinations.ts'
import { type HeldLimit, HeldMessages } from './held-messages.ts'
import { QueueReader, type ReaderOwner } from './queue-reader.ts'
import type { Subscriptions } from './subscriptions.ts'

/** An estimate for the memory budget. */
const READER_BYTES = 1024

export interface ConsumerOwner extends Session {
  readonly destinations: Destinations
  readonly subscriptions: Subscriptions
  readonly consumers: Set<JmsConsumer>
  readonly dispatch: Dispatch
  readonly heldLimit: HeldLimit
  /** Ends the connection. */
  force(reason: string): void
}

/** A consumer or browser of any destinations. */
export class JmsConsumer implements ReaderOwner {
  readonly session: ConsumerOwner
  readonly order: ConsumerOrder
  readonly selector: Selector | undefined
  readonly held: HeldMessages
  readonly readers = new Map<Queue, QueueReader>()
  readonly #sink: Sink
  readonly #topics: readonly Destination[]
  #hasFailed = false
  #stopWatching: (() => void) | undefined
  /** Set while it searches the present queues in slices. */
  #search: Promise<void> | undefined
  /** Tells the last `whenDry` that a queue has nothing more. */
  #dried: ((queue: Queue) => void) | undefined

  constructor(session: ConsumerOwner, order: ConsumerOrder, sink: Sink) {
    this.session = session
    this.order = order
    this.selector = selectorOf(order)
    this.held = new HeldMessages(session.heldLimit)
    this.#sink = sink
    this.#topics = order.destinations.filter((each) => exchangeOf(each) !== '')
    session.peer.chargeOf('consumers').take(this.#ownBytes)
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
    // otherwise the first queue could take all credit each time
    const [first] = readers.size > 1 ? readers : []
    if (first && readers.delete(first[0])) readers.set(...first)
  }

  /**
   * Calls back once, and not within this call, when its queues have nothing more for it. That ends a browse, a pull or a drain.
   * It may not happen while the sink has no credit. A later call replaces this one.
   */
  whenDry(callback: () => void): void {
    if (this.#search) {
      void this.#search.then(() => this.whenDry(callback))
      return
    }
    const left = new Set<Queue | 'turn'>(this.readers.keys()).add('turn')
    const dried = (awaited: Queue | 'turn'): void => {
      const isLast = left.delete(awaited) && left.size === 0
      if (isLast && this.#dried === dried && this.session.consumers.has(this)) callback()
    }
    this.#dried = dried
    for (const { queue, subscription } of this.readers.values()) subscription.whenDry?.(() => dried(queue))
    this.session.parts.turn.addWork(() => dried('turn'))
  }

  /** See `HeldMessages.closing`. */
  close(seen?: Seen, returned?: (tag: number) => void): void {
    if (this.session.consumers.delete(this)) runToEnd(this.closing(seen, returned))
  }

  /** The work of `close`, for a consumer that has left `ConsumerOwner.consumers`. */
  *closing(seen?: Seen, returned?: (tag: number) => void): Steps {
    this.session.peer.chargeOf('consumers').count(-this.#ownBytes)
    this.#stopWatching?.()
    void this.session.parts.broker.queues.inSlices(this.held.closing(seen, returned), this.readers.keys())
    yield* forEachInSteps(this.readers.values(), (reader) => this.#remove(reader))
  }

  /** Called when the user has changed. */
  checkPermissions(): void {
    this.#orEnd(() => {
      for (const { destination } of this.readers.values())
        for (const each of destination ? [destination] : this.#topics)
          this.session.destinations.admitReading(each)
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

  lost(reader: QueueReader): void {
    this.#remove(reader)
    const isOwn = this.order.destinations.some((each) => isPattern(each) && each.name === reader.queue.name)
    if (this.#stopWatching && !isOwn) this.session.parts.turn.addWork(() => this.#dried?.(reader.queue))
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
    if (advisory) session.ignore(`a subscription to ${advisory.name.split('.', 3).join('.')}`)
    // as in ActiveMQ, a pattern of a virtual topic has a queue of its own too
    for (const queue of queues) if (!isPattern(queue) || virtualTopicOf(queue.name)) this.#openQueue(queue)
    if (queues.some(isPattern)) this.#watch(queues.filter(isPattern))
    if (topics.length > 0)
      this.#add(session.subscriptions.open({ ...order, destinations: topics }, order.subscription), undefined)
    // the empty queue of a temporary topic counts its consumers, and ends them when it is deleted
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
    // an operator may have declared it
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

  /** Reads the present and future queues that match, as far as the user may. */
  #watch(patterns: readonly Destination[]): void {
    const { consumers, host, parts, permit } = this.session
    const offer = (queue: Queue): void => {
      const { isDeleted, name, shape } = queue
      if (isDeleted || shape.space !== host.name || shape.lifetime === 'connection' || !consumers.has(this))
        return
      if (OWN_QUEUE.test(name) || !patterns.some((each) => reads(each.name, name))) return
      if (permit.login.may('read', host.name, name) && host.queues.typeOf(queue) !== 'stream')
        this.#add(queue, { kind: 'queue', name })
    }
    const offerLate = (queue: Queue): void => this.#orEnd(() => offer(queue))
    this.#stopWatching = parts.broker.queues.listen({
      created: (queue) => parts.turn.addWork(() => offerLate(queue)),
    })
    // an error in the first slice refuses the request
    const steps = forEachInSteps(host.queues.all(), (queue) => (this.#search ? offerLate : offer)(queue))
    this.#search = parts.broker.queues.inSlices(steps)?.then(() => {
      this.#search = undefined
    })
  }

  #add(queue: Queue, destination: Destination | undefined): void {
    if (this.readers.has(queue)) return
    const charge = this.session.peer.chargeOf('consumers')
    // the queue of a topic was created for this reader, and ends only with it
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
    // the queues may have been loaded again meanwhile
    if (queues.find(queue.shape.space, queue.name) === queue) queues.delete(queue)
  }

  /** One message must not end the process. Its frame may be incomplete, so the connection ends. */
  #fail(error: unknown): void {
    const { parts, peer } = this.session
    parts.log.error({ err: error, peer: peer.address }, 'could not deliver a message')
    this.#hasFailed = true
    parts.turn.addWork(() => this.session.force('could not deliver a message; see the log of the broker'))
  }

  #orEnd(work: () => void): void {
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

/** The queues of other patterns of virtual topics would only add copies. */
function reads(pattern: string, queue: string): boolean {
  return matchesWildcards(pattern, queue) && !(virtualTopicOf(pattern) && hasWildcard(queue))
}

function selectorOf({ isNoLocal, ownIdPrefix, selector }: ConsumerOrder): Selector | undefined {
  const given = selector?.trim() ? compileSelector(selector) : undefined
  if (!isNoLocal || !ownIdPrefix) return given
  return (head) => !head.messageId?.startsWith(ownIdPrefix) && (given?.(head) ?? true)
}
