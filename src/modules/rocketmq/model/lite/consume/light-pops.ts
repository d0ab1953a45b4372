import { MqError } from '../../../../../base/errors.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import { lightNameOf, parseLightName } from '../../../../../protocol/model/lite-names.ts'
import { type PopRequest, PopResult } from '../../pop/pop-request.ts'
import type { PopWaiter } from '../../pop/pop-requests.ts'
import { boundRulesOf, type ConsumeParts } from './consume-parts.ts'
import { RESPONSE_LIMITS } from './light-reader.ts'
import { ALL_CLIENTS, type Subscriber, subscriberKeyOf } from './subscribers.ts'

export type LightPop = Pick<PopRequest, 'group' | 'topic' | 'countMax' | 'invisibleMs'> &
  Partial<Pick<PopRequest, 'expression' | 'expressionType' | 'isTagExact'>>

/** The light queues that a pop may read. */
interface PopCandidates {
  /** The key by which the waiting pop is woken (`LongPoll.key`). */
  readonly key: string
  topics(): Iterable<string>
  served?(topic: string): void
}

/** Maximum number of lite topics that one pop attempt examines. */
const TOPICS_PER_ATTEMPT_MAX = 4096

/** Pops from light queues, always in order, whatever the request says. Throws as `PopRequests.pop`. */
export class LightPops {
  readonly #parts: ConsumeParts

  constructor(parts: ConsumeParts) {
    this.#parts = parts
  }

  /** Pops from the light queue that the request names. */
  fromQueue(request: LightPop, waitMs: number, waiter: PopWaiter): void {
    this.#poll(request, waitMs, waiter, { key: request.topic, topics: () => [request.topic] })
  }

  /** Pops from the lite topics to which a client subscribes. The request names their parent topic. */
  forClient(clientId: string, request: LightPop, waitMs: number, waiter: PopWaiter): void {
    const { index, reader, subscribers } = this.#parts
    const { group, topic } = request
    const { isWildcard } = boundRulesOf(this.#parts, group, topic)
    const client = { group, clientId: isWildcard ? ALL_CLIENTS : clientId }
    index.familyOf(topic)
    reader.admit(request, waiter.permit)
    subscribers.set({ group, clientId: ALL_CLIENTS }, topic, isWildcard)
    this.#poll(request, waitMs, waiter, {
      key: subscriberKeyOf(client),
      topics: () => this.#readyTopics(subscribers.find(client), topic),
      served: (name) => subscribers.served(client, name),
    })
  }

  *#readyTopics(subscriber: Subscriber | undefined, parent: string): Generator<string> {
    const { clock, polls } = this.#parts
    if (!subscriber) return
    subscriber.seenMs = clock.monoMs()
    const hasUnseen = subscriber.clientId === ALL_CLIENTS && this.#markBacklogReady(subscriber, parent)
    let left = Math.min(subscriber.ready.size, TOPICS_PER_ATTEMPT_MAX)
    if (hasUnseen || left === TOPICS_PER_ATTEMPT_MAX) polls.wake(subscriberKeyOf(subscriber))
    for (const topic of subscriber.ready) {
      if (left-- === 0) return
      subscriber.ready.delete(topic)
      // Skip lite topics from a time when the group was bound to another parent topic.
      if (parseLightName(topic)?.parent === parent) yield topic
    }
  }

  /** Marks more lite topics with unread messages as ready for a wildcard group. @returns whether there may be more */
  #markBacklogReady(subscriber: Subscriber, parent: string): boolean {
    const family = this.#parts.index.familyOf(parent)
    subscriber.unseen ??= family.queues.values()
    for (
      let looks = 0, found = 0;
      looks < TOPICS_PER_ATTEMPT_MAX && found < RESPONSE_LIMITS.countMax;
      looks++
    ) {
      const { done, value: queue } = subscriber.unseen.next()
      if (done) return false
      if (family.nextOf(subscriber.group, queue) === queue.end) continue
      subscriber.ready.add(lightNameOf(parent, queue.name))
      found++
    }
    return true
  }

  #poll(request: LightPop, waitMs: number, waiter: PopWaiter, choice: PopCandidates): void {
    const { clock, polls } = this.#parts
    const { countMax, expression } = request
    if (countMax < 1 || countMax > RESPONSE_LIMITS.countMax)
      throw new MqError(
        'invalidParameter',
        `a pop must ask for 1 to ${RESPONSE_LIMITS.countMax} messages, got ${countMax}`,
      )
    polls.add({
      ...{ peer: waiter.peer, key: choice.key, waitMs, expression },
      attempt: () => this.#attempt(request, waiter, choice),
      missed: (isFull) => waiter.missed(new PopResult(clock.nowMs()), isFull),
      failed: (error) => waiter.failed(error),
    })
  }

  async #attempt(request: LightPop, waiter: PopWaiter, choice: PopCandidates): Promise<boolean> {
    const { clock, filters, flights, index, reader } = this.#parts
    const { expression, expressionType = '', group, invisibleMs, isTagExact } = request
    const { permit } = waiter
    reader.admit(request, permit)
    const filter = filters.ofRequest(expressionType, expression, isTagExact)
    const result = new PopResult(clock.nowMs())
    const slices = new WorkSlices(clock)
    try {
      for (const topic of choice.topics()) {
        const { bytes, count } = result
        const read = {
          group,
          filter,
          permit,
          countMax: request.countMax - count,
          bytesMax: RESPONSE_LIMITS.bytesMax - bytes,
        }
        await flights.take(index.locate(topic), read, invisibleMs, result)
        if (result.count > count) choice.served?.(topic)
        if (result.count >= request.countMax || result.bytes >= RESPONSE_LIMITS.bytesMax) break
        if (slices.isDue()) await slices.pause()
      }
    } catch (error) {
      // Return the messages found so far. The failed lite topic stays ready, so a later pop reports the error.
      if (result.count === 0) throw error
    }
    if (result.count === 0) return false
    waiter.took?.(result.bytes)
    waiter.popped(result)
    return true
  }
}
