import { MqError } from '../../../base/errors.ts'
import { hashOf } from '../../../base/split-map.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../base/work-slices.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { NO_KEYS, type QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { type Definitions, SHELF_OWNER } from '../../../broker/queues/model/queue-owner.ts'
import type { Delivery, Receiver, Subscription } from '../../../broker/queues/model/receiver.ts'
import { type DeliveryParts, RETRY_MS } from './delivery/delivery-parts.ts'
import type { Router, Routing } from './delivery/router.ts'
import { KINDS, SPACES, shapeOf } from './state/parts.ts'
import { type Route, Session } from './state/session.ts'

/** A message for more subscriptions of persistent sessions is a broadcast. */
const ROUTES_MAX = 8192
const ROUTES_PER_STEP = 1024

/** The subscribers are divided by the highest bits of `hashOf`. The journal depends on both. */
const PART_BITS = 10

const SHAPE = shapeOf(SPACES.broadcasts, true)

/** In the note of a waiting message: `Routing.isLiteral`. Its only further key is `Routing.from`. */
const LITERAL = 8

/** The parts before `partEnd` have got this message. */
type Progress = [id: number, partEnd: number]

interface Parts extends DeliveryParts {
  readonly router: Router
}

/** Routes a message with very many subscribers over several turns. It waits in a queue until all of them have it. */
export class Broadcasts implements Definitions, Receiver {
  readonly kind = KINDS.broadcast
  readonly priority = 0
  readonly #parts: Parts
  /** The id of each publisher's last message in the queue. */
  readonly #lastIds = new Map<string | undefined, number>()
  #source: { readonly queue: Queue; readonly subscription: Subscription } | undefined
  /** The publishers of the messages below this id are unknown; 0 after those messages. */
  #inheritedEnd = 0
  #progress: Progress | undefined
  #delivery: Delivery | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    parts.engine.addDefinitions(this)
    parts.engine.addOwner(SHAPE.space, SHELF_OWNER)
  }

  get credit(): number {
    return this.#delivery ? 0 : 1
  }

  /** Continues the work of an earlier leader. */
  adopt(): void {
    const { engine } = this.#parts
    if (engine.countOf(SHAPE.space) === 0) return
    this.#inheritedEnd = engine.readableEnd
    this.#open()
  }

  /** Whether a message of this publisher may be waiting. */
  holds(from: string | undefined): boolean {
    if (!this.#source || (this.#inheritedEnd === 0 && !this.#lastIds.has(from))) return false
    if (this.#source.queue.listAt(0).count > 0) return true
    this.#inheritedEnd = 0
    this.#lastIds.clear()
    return false
  }

  /** Like `Router.finish`, for all subscribers of a message. */
  route(message: QueueMessage, note: number, routing: Routing): number {
    const { engine, router, table } = this.#parts
    const firsts = table.filters.match(message.key, routing.isLiteral)
    const isWide = table.filters.count > ROUTES_MAX && hasManyStored(firsts) && !engine.refusal
    if (isWide || (firsts.length > 0 && this.holds(routing.from))) {
      this.#defer(message, note, routing)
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
    void this.#run(this.#spreading(message.copy()), delivery)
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

  *restate(): Generator<string> {
    if (this.#progress) yield JSON.stringify(this.#progress)
  }

  #open(): Queue {
    const { engine } = this.#parts
    const queue = engine.create('waiting', SHAPE)
    this.#source ??= { queue, subscription: engine.subscribe(queue, this) }
    return queue
  }

  #defer(message: QueueMessage, note: number, { from, isLiteral, shelf }: Routing): void {
    const queues = shelf ? [this.#open(), shelf] : [this.#open()]
    message.moreKeys = from === undefined ? NO_KEYS : [from]
    try {
      this.#parts.engine.publish(message, queues, [note + (isLiteral ? LITERAL : 0), note])
    } finally {
      message.moreKeys = NO_KEYS
    }
    this.#lastIds.set(from, message.id)
  }

  async #run(steps: Iterator<boolean>, delivery: Delivery): Promise<void> {
    const { clock, engine, scope } = this.#parts
    const slices = new WorkSlices(clock, 4 * STEPS_PER_READING)
    await slices.pause()
    while (this.#delivery === delivery && engine.isServing && !scope.isClosed) {
      const { done, value: isRefused } = steps.next()
      if (done) this.#delivery = undefined
      else if (isRefused) await scope.sleep(RETRY_MS)
      else if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    }
    this.#source?.subscription.resume()
  }

  /** Yields whether the store has refused the step. */
  *#spreading(message: QueueMessage): Generator<boolean> {
    const { engine } = this.#parts
    const { id, moreKeys, note } = message
    const routing = {
      from: moreKeys[0],
      shelf: undefined,
      isLiteral: (note & LITERAL) !== 0,
      isChecked: false,
    }
    message.moreKeys = NO_KEYS
    const parts = yield* this.#dividing(message.key, routing.isLiteral)
    for (let partEnd = this.#progress?.[0] === id ? this.#progress[1] : 0; partEnd < parts.length; ) {
      let routes: Route[] = []
      for (; partEnd < parts.length && routes.length < ROUTES_PER_STEP; partEnd++)
        if (parts[partEnd]) routes = routes.concat(parts[partEnd] ?? [])
      while (!this.#send(message, note & ~LITERAL, routing, routes)) yield true
      this.#progress = [id, partEnd]
      engine.define(this.kind, JSON.stringify(this.#progress))
      yield false
    }
    this.#delivery?.ack()
    if (this.#lastIds.get(routing.from) === id) this.#lastIds.delete(routing.from)
  }

  /** A route that is removed meanwhile still leads to the rest of its list. */
  *#dividing(name: string, isLiteral: boolean): Generator<boolean, (Route[] | undefined)[]> {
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
    for (const route of routes) if (isPresent(route)) router.add(route, note, routing.from)
    message.age(engine.nowMs)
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

function hasManyStored(firsts: readonly Route[]): boolean {
  let count = 0
  for (const first of firsts)
    for (let route: Route | undefined = first; route; route = route.next)
      if (route.owner instanceof Session && route.owner.isStored && ++count > ROUTES_MAX) return true
  return false
}

function isPresent(route: Route): boolean {
  const { name, owner } = route
  return owner instanceof Session ? owner.subscription(name) === route : owner.members.size > 0
}
