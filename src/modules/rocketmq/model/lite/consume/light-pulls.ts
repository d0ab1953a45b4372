import { MqError } from '../../../../../base/errors.ts'
import { noOffsetError } from '../../../../../broker/topics/offsets/offset-queries.ts'
import type { TopicQueue } from '../../../../../protocol/model/topic-queue.ts'
import type { TimeBoundary } from '../../../../../store/read/async-lookup.ts'
import type { MessageFilter, ReadStatus } from '../../../../../store/read/read-request.ts'
import type { PullRequest } from '../../pull/message-puller.ts'
import type { PullWaiter } from '../../pull/pulls.ts'
import type { LocatedQueue } from '../index/light-index.ts'
import type { ConsumeParts } from './consume-parts.ts'
import { offsetsFrom, RESPONSE_LIMITS } from './light-reader.ts'

export interface LightPullResult {
  readonly status: ReadStatus
  readonly next: number
  readonly queue: { readonly first: number; readonly end: number }
  readonly records?: readonly Buffer[]
}

export interface LightPullWaiter extends Omit<PullWaiter, 'pulled'> {
  pulled(result: LightPullResult): void
}

/** Serves pulls and offset queries for light queues. Methods throw the errors of `LightIndex.locate`. */
export class LightPulls {
  readonly #parts: ConsumeParts

  constructor(parts: ConsumeParts) {
    this.#parts = parts
  }

  pull(request: PullRequest, waitMs: number, waiter: LightPullWaiter): void {
    const { commitOffset, group, queueOffset, subscription, topic } = request
    const { queue } = this.#locateQueue(request)
    if (!Number.isSafeInteger(queueOffset))
      throw new MqError('invalidParameter', `queueOffset must be an integer, got ${queueOffset}`)
    if (commitOffset >= 0 && commitOffset <= queue.end) this.commit(group, request, commitOffset)
    this.#parts.polls.add({
      ...{ peer: waiter.peer, key: topic, waitMs, expression: subscription },
      attempt: async () => {
        const result = await this.#read(request, waiter)
        if (result) waiter.pulled(result)
        return result !== undefined
      },
      missed: () => waiter.pulled({ status: 'OFFSET_OVERFLOW_ONE', next: queueOffset, queue }),
      failed: (error) => waiter.failed(error),
    })
  }

  min(named: TopicQueue): number {
    return this.#locateQueue(named).queue.first
  }

  max(named: TopicQueue): number {
    return this.#locateQueue(named).queue.end
  }

  async byTime(named: TopicQueue, timeMs: number, boundary: TimeBoundary): Promise<number> {
    const { reader } = this.#parts
    const { queue } = this.#locateQueue(named)
    return boundary === 'LOWER'
      ? reader.offsetAt(queue, timeMs)
      : Math.max((await reader.offsetAt(queue, timeMs + 1)) - 1, 0)
  }

  earliestStoredMs(named: TopicQueue): Promise<number> {
    const { queue } = this.#locateQueue(named)
    return this.#parts.reader.storedMsAt(queue, queue.first)
  }

  /** @throws MqError notFound */
  consumerOffset(group: string, named: TopicQueue, isZeroAllowed: boolean): number {
    const { family, queue } = this.#locateQueue(named)
    const offset = family.offsetOf(group, queue.name)
    if (offset === undefined && (!isZeroAllowed || queue.first > 0)) throw noOffsetError(group, named)
    return offset ?? 0
  }

  /** @throws MqError invalidParameter, notWritable, and as `LightReader.admit` */
  commit(group: string, named: TopicQueue, offset: number): void {
    const { flights, index, reader } = this.#parts
    const place = this.#locateQueue(named)
    const { family, queue, topic } = place
    reader.admit({ group, topic })
    if (!Number.isSafeInteger(offset) || offset < 0 || offset > queue.end)
      throw new MqError(
        'invalidParameter',
        `the offset must be from 0 to ${queue.end} in ${topic}, got ${offset}`,
      )
    if (!family.offsets.has(group)) {
      index.families.measure()
      index.families.checkRoom()
    }
    if (offset !== (family.offsetOf(group, queue.name) ?? 0)) flights.reset(group, place, offset)
    else family.commit(group, queue.name, offset)
  }

  /** @returns undefined if there is no message yet, so that the pull can wait */
  async #read(request: PullRequest, { permit }: LightPullWaiter): Promise<LightPullResult | undefined> {
    const { reader } = this.#parts
    const { group, queueOffset } = request
    reader.admit(request, permit)
    const place = this.#locateQueue(request)
    const { isBehind, queue } = place
    if (queueOffset < queue.first) return { status: 'OFFSET_TOO_SMALL', next: queue.first, queue }
    // The offset is past the end: the queue has expired and started over, or has lost its last entries.
    if (queueOffset > queue.end && !isBehind)
      return { status: 'OFFSET_OVERFLOW_BADLY', next: place.family.nextOf(group, queue), queue }
    if (queueOffset >= queue.end) return undefined
    const { next, records } = await reader.read(place, offsetsFrom(queueOffset, queue), {
      ...{ group, permit, filter: this.#filterOf(request) },
      countMax: Math.min(request.countMax, RESPONSE_LIMITS.countMax),
      bytesMax: Math.min(request.bytesMax, RESPONSE_LIMITS.bytesMax),
    })
    return {
      status: records.size > 0 ? 'FOUND' : 'NO_MATCHED_MESSAGE',
      next,
      queue,
      records: [...records.values()],
    }
  }

  #filterOf({
    expressionType,
    group,
    hasSubscription,
    subscription,
    topic,
  }: PullRequest): MessageFilter | undefined {
    const { clients, filters } = this.#parts
    if (hasSubscription) return filters.ofRequest(expressionType, subscription)
    const declared = clients.consumerGroup(group)?.subscription(topic)
    if (declared) return filters.ofRequest(declared.expressionType, declared.subString)
    throw new MqError('subscriptionNotExist', `group ${group} does not subscribe to ${topic}`)
  }

  #locateQueue({ queueId, topic }: TopicQueue): LocatedQueue {
    if (queueId !== 0)
      throw new MqError('invalidParameter', `a lite topic or LMQ has only queue 0, got ${queueId}`)
    return this.#parts.index.locate(topic)
  }
}
