import type { Clock, Random } from '../../../../base/host.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { Role } from '../../../../broker/role.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { Topic, TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import type { Place, Pop, PopRequest, PopResult } from './pop-request.ts'
import { FEW_QUEUES, type UnreadQueues } from './unread-queues.ts'

/** Maximum number of queues that a pop reads in one turn of the event loop. */
const PLACES_PER_TURN = 1024

/** Asks whether there are messages to pop. */
export interface PopQuery {
  readonly request: Pick<PopRequest, 'group' | 'queueId' | 'isOrdered' | 'attemptId'>
  readonly topic: Topic
}

interface Parts {
  readonly settings: BrokerSettings
  readonly role: Role
  readonly clock: Clock
  readonly random: Random
  readonly topics: TopicTable
  readonly retryOwners: RetryOwners
  readonly groups: SubscriptionGroupTable
  readonly unread: UnreadQueues
}

/** Chooses the queues that a pop reads, and their order. */
export class PopPlaces {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Puts the retry topic first in some of the pops and last in the others, so that neither topic
   * can starve the other.
   */
  ofPop(pop: Pop): Place[] {
    const { request, topic } = pop
    const { random, settings } = this.#parts
    pop.chance ??= random.u32() % 100
    const { chance } = pop
    const isByPriority = !request.isOrdered && chance < this.#priorityFactor(request.group, topic)
    const all = this.#placesIn(pop, isByPriority ? 0 : chance, true)
    const { queueIds } = request
    const places = queueIds ? all.filter(({ queueId }) => queueIds.has(queueId)) : all
    const { popFromRetryProbability, popFromRetryProbabilityForPriority, priorityOrderAsc } = settings.pop
    if (isByPriority && priorityOrderAsc) places.reverse()
    const retryPlaces = this.#retryPlaces(pop, true)
    return chance < (isByPriority ? popFromRetryProbabilityForPriority : popFromRetryProbability)
      ? retryPlaces.concat(places)
      : places.concat(retryPlaces)
  }

  ofQuery(query: PopQuery): Place[] {
    const places = this.#placesIn(query, this.#parts.random.u32(), false)
    return [...places, ...this.#retryPlaces(query, false)]
  }

  /** Returns the slices in which a request reads its other queues; undefined if they are few. */
  slicesFor({ restPlaceCount }: PopResult): WorkSlices | undefined {
    return restPlaceCount > FEW_QUEUES ? new WorkSlices(this.#parts.clock, PLACES_PER_TURN) : undefined
  }

  /** Returns the percentage of pops that read the queues in the order of their priority. */
  #priorityFactor(group: string, topic: Topic): number {
    if (topic.config.attributes.get('message.type') !== 'PRIORITY') return 0
    return Number(this.#parts.groups.get(group)?.attributes.get('priority.factor') ?? 100)
  }

  #placesIn({ request, topic }: PopQuery, first: number, isPop: boolean): Place[] {
    if (request.queueId >= 0) return [{ topic, queueId: request.queueId }]
    const { role, unread } = this.#parts
    // the queues of a slave change in other ways too
    const isWatched = topic.readQueueNums > FEW_QUEUES && !role.isSlave
    const queueIds = isWatched ? unread.of(request.group, topic, isPop) : undefined
    const length = queueIds?.length ?? topic.readQueueNums
    const places: Place[] = []
    for (let index = 0; index < length; index++) {
      const at = (first + index) % length
      places.push({ topic, queueId: queueIds?.[at] ?? at })
    }
    return places
  }

  #retryPlaces({ request, topic }: PopQuery, isPop: boolean): Place[] {
    const { retryOwners, topics } = this.#parts
    return retryOwners.namesOf(request.group, topic.name).flatMap((name) => {
      const retryTopic = topics.get(name)
      // a name that is too long for the feature level has no queue yet
      if (!retryTopic || topics.lengthProblemOf(name) !== undefined) return []
      return this.#placesIn({ request: { ...request, queueId: -1 }, topic: retryTopic }, 0, isPop)
    })
  }
}
