import type { Clock, Random } from '../../../../base/host.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { Role } from '../../../../broker/role.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { Topic, TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import type { PopRequest, PopResult, QueueToRead, ValidatedPop } from './pop-request.ts'
import { UNTRACKED_QUEUES_MAX, type UnreadQueues } from './unread-queues.ts'

/** Maximum number of queues that a pop reads in one turn of the event loop. */
const QUEUES_PER_TURN = 1024

/** A request that only asks whether there are messages to pop. */
export interface PopQuery {
  readonly request: Pick<PopRequest, 'group' | 'queueId' | 'isOrdered' | 'attemptId'>
  readonly topic: Topic
}

interface PopQueueSelectorParts {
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
export class PopQueueSelector {
  readonly #parts: PopQueueSelectorParts

  constructor(parts: PopQueueSelectorParts) {
    this.#parts = parts
  }

  /** Orders a pop's queues. The retry topic is first in some pops and last in others, so neither topic starves. */
  ofPop(pop: ValidatedPop): QueueToRead[] {
    const { request, topic } = pop
    const { random, settings } = this.#parts
    pop.chance ??= random.u32() % 100
    const { chance } = pop
    const isByPriority = !request.isOrdered && chance < this.#priorityFactor(request.group, topic)
    const all = this.#queuesIn(pop, isByPriority ? 0 : chance, true)
    const { queueIds } = request
    const places = queueIds ? all.filter(({ queueId }) => queueIds.has(queueId)) : all
    const { popFromRetryProbability, popFromRetryProbabilityForPriority, priorityOrderAsc } = settings.pop
    if (isByPriority && priorityOrderAsc) places.reverse()
    const retryPlaces = this.#retryQueues(pop, true)
    return chance < (isByPriority ? popFromRetryProbabilityForPriority : popFromRetryProbability)
      ? retryPlaces.concat(places)
      : places.concat(retryPlaces)
  }

  ofQuery(query: PopQuery): QueueToRead[] {
    const places = this.#queuesIn(query, this.#parts.random.u32(), false)
    return [...places, ...this.#retryQueues(query, false)]
  }

  /** Returns the time slices for reading a request's remaining queues. Undefined if there are only a few. */
  slicesFor({ remainingQueueCount }: PopResult): WorkSlices | undefined {
    return remainingQueueCount > UNTRACKED_QUEUES_MAX
      ? new WorkSlices(this.#parts.clock, QUEUES_PER_TURN)
      : undefined
  }

  /** Returns the percentage of pops that read the queues in the order of their priority. */
  #priorityFactor(group: string, topic: Topic): number {
    if (topic.config.attributes.get('message.type') !== 'PRIORITY') return 0
    return Number(this.#parts.groups.get(group)?.attributes.get('priority.factor') ?? 100)
  }

  #queuesIn({ request, topic }: PopQuery, first: number, isPop: boolean): QueueToRead[] {
    if (request.queueId >= 0) return [{ topic, queueId: request.queueId }]
    const { role, unread } = this.#parts
    // Only a master tracks unread queues, because replication changes a slave's queues and offsets untracked.
    const isWatched = topic.readQueueNums > UNTRACKED_QUEUES_MAX && !role.isSlave
    const queueIds = isWatched ? unread.of(request.group, topic, isPop) : undefined
    const length = queueIds?.length ?? topic.readQueueNums
    const places: QueueToRead[] = []
    for (let index = 0; index < length; index++) {
      const at = (first + index) % length
      places.push({ topic, queueId: queueIds?.[at] ?? at })
    }
    return places
  }

  #retryQueues({ request, topic }: PopQuery, isPop: boolean): QueueToRead[] {
    const { retryOwners, topics } = this.#parts
    return retryOwners.popRetryTopicsOf(request.group, topic.name).flatMap((name) => {
      const retryTopic = topics.get(name)
      // A retry topic whose name is too long for the feature level has no queue yet.
      if (!retryTopic || topics.lengthProblemOf(name) !== undefined) return []
      return this.#queuesIn({ request: { ...request, queueId: -1 }, topic: retryTopic }, 0, isPop)
    })
  }
}
