import { MqError } from '../../../base/errors.ts'
import { hashOf } from '../../../base/sharded-map.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { NO_KEYS, type QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { type JournaledState, STORAGE_ONLY_OWNER } from '../../../broker/queues/model/queue-owner.ts'
import type { Delivery, Receiver, Subscription } from '../../../broker/queues/model/receiver.ts'
import { type DeliveryParts, RETRY_MS } from './delivery/delivery-parts.ts'
import type { Router, Routing } from './delivery/router.ts'
import { JOURNAL_KINDS, QUEUE_NAMESPACES, shapeOf } from './state/parts.ts'
import { type Route, Session } from './state/session.ts'

/** A message for more persistent subscriptions than this is a broadcast, and is routed over several turns. */
const ROUTES_MAX = 8192
const ROUTES_PER_STEP = 1024

/** Subscribers are partitioned by this many top bits of `hashOf`. The journal format depends on both. */
const PART_BITS = 10

const BROADCAST_QUEUE = shapeOf(QUEUE_NAMESPACES.broadcasts, true)

/** The delivery flag of a queued broadcast that skips filters with a leading wildcard (`Routing.isLiteral`). */
const NO_WILDCARD_ROOT_FLAG = 8

/** A broadcast's progress: the subscriber partitions below `partEnd` have got the message with this id. */
type Progress = [id: number, partEnd: number]

interface BroadcastsParts extends DeliveryParts {
  readonly router: Router
}

/** Routes a message with very many subscribers over several turns. It waits in a queue until all of them have it. */
export class Broadcasts implements JournaledState, Receiver {
  readonly kind = JOURNAL_KINDS.broadcast
  readonly priority = 0
  readonly #parts: BroadcastsParts
  /** For each publisher, the id of its last message in the broadcast queue. */
  readonly #lastIds = new Map<string | undefined, number>()
  #source: { readonly queue: Queue; readonly subscription: Subscription } | undefined
  /** Queued broadcasts below this id are from an earlier leader, with unknown publishers. 0 once all are sent. */
  #inheritedEnd = 0
  #progress: Progress | undefined
  #delivery: Delivery | undefined

  constructor(parts: BroadcastsParts) {
    this.#parts = parts
    parts.engine.addDefinitions(this)
    parts.engine.addOwner(BROADCAST_QUEUE.space, STORAGE_ONLY_OWNER)
  }

  get credit(): number {
    return this.#delivery ? 0 : 1
  }

  /** Resumes the broadcasts that an earlier leader left unfinished. */
  onTakeover(): void {
    const { engine } = this.#parts
    if (engine.countOf(BROADCAST_QUEUE.space) === 0) return
    this.#inheritedEnd = engine.readableEnd
    this.#ensureQueue()
  }

  /** Whether the broadcast queue may have a message from this publisher. */
  mayHaveQueuedFrom(from: string | undefined): boolean {
    if (!this.#source || (this.#inheritedEnd === 0 && !this.#lastIds.has(from))) return false
    if (this.#source.queue.listAt(0).count > 0) return true
    this.#inheritedEnd = 0
    this.#lastIds.clear()
    return false
  }

  /** Routes a message to all subscribers, now or as a broadcast. Returns and throws like `Router.finish`. */
  route(message: QueueMessage, note: number, routing: Routing): number {
    const { engine, router, table } = this.#parts
    const firsts = table.filters.match(message.key, routing.isLiteral)
    const isWide = table.filters.count > ROUTES_MAX && hasManyPersistent(firsts) && !engine.refusal
    if (isWide || (firsts.length > 0 && this.mayHaveQueuedFrom(routing.from))) {
      this.#enqueueBroadcast(message, note, routing)
      return isWide ? ROUTES_MAX : 1
    }
    for (const first of firsts)
      for (let route: Route | undefined = first; route; route = route.next)
        router.add(route, note, routing.from)
    return router.finish(message, note, routing)
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    this.#delivery = delivery
    if (message.id >= this.#inheritedEnd) this.#inheritedEnd = 0
    void this.#run(this.#broadcasting(message.copy()), delivery)
  }

  cancelled(): void {
    this.clear()
  }

  apply(text: string): void {
    this.#progress = JSON.parse(text)
  }

  clear(): void {
    this.#source = undefined
    this.#delivery = undefined
    this.#progress = undefined
    this.#lastIds.clear()
  }

  *checkpointItems(): Generator<string> {
    if (this.#progress) yield JSON.stringify(this.#progress)
  }

  #ensureQueue(): Queue {
    const { engine } = this.#parts
    const queue = engine.create('waiting', BROADCAST_QUEUE)
    this.#source ??= { queue, subscription: engine.subscribe(queue, this) }
    return queue
  }

  #enqueueBroadcast(message: QueueMessage, note: number, { from, isLiteral, shelf }: Routing): void {
    const queues = shelf ? [this.#ensureQueue(), shelf] : [this.#ensureQueue()]
    message.moreKeys = from === undefined ? NO_KEYS : [from]
    try {
      this.#parts.engine.publish(message, queues, [note + (isLiteral ? NO_WILDCARD_ROOT_FLAG : 0), note])
    } finally {
      message.moreKeys = NO_KEYS
    }
    this.#lastIds.set(from, message.id)
  }

  async #run(steps: Iterator<boolean>, delivery: Delivery): Promise<void> {
    const { clock, engine, scope } = this.#parts
    const slices = new WorkSlices(clock, 4 * STEPS_PER_CLOCK_READ)
    await slices.pause()
    while (this.#delivery === delivery && engine.isServing && !scope.isClosed) {
      const { done, value: isRefused } = steps.next()
      if (done) this.#delivery = undefined
      else if (isRefused) await scope.sleep(RETRY_MS)
      else if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    }
    this.#source?.subscription.resume()
  }

  /** Sends a broadcast step by step. Each step yields whether the store has refused it. */
  *#broadcasting(message: QueueMessage): Generator<boolean> {
    const { engine } = this.#parts
    const { id, moreKeys, note } = message
    const routing = {
      from: moreKeys[0],
      shelf: undefined,
      isLiteral: (note & NO_WILDCARD_ROOT_FLAG) !== 0,
      isChecked: false,
    }
    message.moreKeys = NO_KEYS
    const parts = yield* this.#partitioning(message.key, routing.isLiteral)
    for (let partEnd = this.#progress?.[0] === id ? this.#progress[1] : 0; partEnd < parts.length; ) {
      let routes: Route[] = []
      for (; partEnd < parts.length && routes.length < ROUTES_PER_STEP; partEnd++)
        if (parts[partEnd]) routes = routes.concat(parts[partEnd] ?? [])
      while (!this.#send(message, note & ~NO_WILDCARD_ROOT_FLAG, routing, routes)) yield true
      this.#progress = [id, partEnd]
      engine.define(this.kind, JSON.stringify(this.#progress))
      yield false
    }
    this.#delivery?.ack()
    if (this.#lastIds.get(routing.from) === id) this.#lastIds.delete(routing.from)
  }

  /** Splits the matching subscriptions into hash partitions, in steps. They may be removed meanwhile. */
  *#partitioning(name: string, isLiteral: boolean): Generator<boolean, (Route[] | undefined)[]> {
    const parts = new Array<Route[] | undefined>(2 ** PART_BITS)
    let count = 0
    for (const first of [...this.#parts.table.filters.match(name, isLiteral)])
      for (let route: Route | undefined = first; route; route = route.next) {
        const index = hashOf(route.owner.name) >>> (32 - PART_BITS)
        parts[index] ??= []
        parts[index].push(route)
        if (++count % ROUTES_MAX === 0) yield false
      }
    return parts
  }

  #send(message: QueueMessage, note: number, routing: Routing, routes: readonly Route[]): boolean {
    const { engine, log, router } = this.#parts
    for (const route of routes) if (isStillSubscribed(route)) router.add(route, note, routing.from)
    message.deductElapsedTtl(engine.nowMs)
    try {
      router.finish(message, note, routing)
      return true
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      if (error.kind === 'busy' || error.kind === 'notWritable') return false
      this.#parts.totals.refused.notStored++
      log.error(
        { topic: message.key, error: error.message },
        'could not store a message for some subscribers',
      )
      return true
    }
  }
}

function hasManyPersistent(firsts: readonly Route[]): boolean {
  let count = 0
  for (const first of firsts)
    for (let route: Route | undefined = first; route; route = route.next)
      if (route.owner instanceof Session && route.owner.isStored && ++count > ROUTES_MAX) return true
  return false
}

function isStillSubscribed(route: Route): boolean {
  const { name, owner } = route
  return owner instanceof Session ? owner.subscription(name) === route : owner.members.size > 0
}
