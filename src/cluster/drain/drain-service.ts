import { MqError } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import { handlerOf } from '../../protocol/catalogue/calls.ts'
import {
  ADD_READERS,
  type CopyProgress,
  type DrainCall,
  type DrainObstacles,
  GET_CONSUMER_GROUPS,
  GET_COPY_PROGRESS,
  GET_OBSTACLES,
  GET_REMAINING_DATA,
  type RemainsQuery,
  type TopicReaders,
  VACATE_VHOSTS,
} from '../../protocol/catalogue/drain-calls.ts'
import { CLOSED_GROUPS } from '../../protocol/catalogue/drains.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { HandlersByCode } from '../../protocol/frame/request.ts'
import { isLiteParent } from '../../protocol/model/lite-attributes.ts'
import { isOrdinaryTopic } from '../../protocol/model/names.ts'
import type { DrainFeature } from './drain-feature.ts'
import { GroupClosure } from './group-closure.ts'
import { consumerGroupsOf, LeftoverMessageSearch } from './remains.ts'
import { listSentence } from './sentences.ts'

const APPLY_MS = 5000

/** Handles the drain requests at a broker group, both for its own drain and for another group's. */
export class DrainService {
  readonly #broker: Broker
  readonly #features: readonly DrainFeature[]
  #closure: GroupClosure | undefined

  constructor(broker: Broker) {
    this.#broker = broker
    this.#features = broker.features
    broker.catalogue.listen(() => this.#updateClosure())
    this.#updateClosure()
  }

  handlers(): HandlersByCode {
    const broker = this.#broker
    return {
      ...this.#handlerAfterRevision(GET_OBSTACLES, () => this.#obstacles()),
      ...this.#handlerAfterRevision(GET_CONSUMER_GROUPS, ({ topics }) => ({
        readers: topics.map((topic) => ({ topic, groups: consumerGroupsOf(broker, topic) })),
      })),
      ...this.#handlerAfterRevision(ADD_READERS, (readers) => this.#addReaders(readers)),
      ...this.#handlerAfterRevision(GET_COPY_PROGRESS, ({ group }) => this.#copyProgress(group)),
      ...this.#handlerAfterRevision(GET_REMAINING_DATA, async (query) => ({
        remains: await this.#findLeftovers(query),
      })),
      ...this.#handlerAfterRevision(VACATE_VHOSTS, async () => {
        if (broker.catalogue.get(GROUPS, broker.catalogue.group)?.state === 'drained')
          for (const feature of this.#features) if (feature.vacate) await feature.vacate()
        return {}
      }),
    }
  }

  #handlerAfterRevision<Call, Result>(
    kind: DrainCall<Call, Result>,
    handle: (call: Call) => Result | Promise<Result>,
  ): HandlersByCode {
    const { catalogue, queues } = this.#broker
    return handlerOf(kind, async (call) => {
      if (!(await catalogue.until(() => catalogue.applied >= call.revision, APPLY_MS)))
        throw new MqError(
          'busy',
          `${catalogue.group} has not applied revision ${call.revision} of the catalogue`,
        )
      queues.checkServing()
      return handle(call)
    })
  }

  #updateClosure(): void {
    const { catalogue, role, topics } = this.#broker
    const isClosed = catalogue.get(CLOSED_GROUPS, catalogue.group) !== undefined
    if (!catalogue.table.log.isConsistent || isClosed === (this.#closure !== undefined)) return
    this.#closure = isClosed ? new GroupClosure(this.#broker) : undefined
    topics.closure = this.#closure
    if (!role.isSlave) topics.notifyPermissionChanged()
  }

  async #obstacles(): Promise<DrainObstacles> {
    const { definitions, topics } = this.#broker
    const ordered = topics.all().filter((topic) => isOrdinaryTopic(topic) && this.#isOrdered(topic))
    return {
      hosts: this.#features.flatMap((feature) => feature.blockingVhosts?.() ?? []),
      pinned: await definitions.pinnedTopics(),
      ordered: ordered.map(({ name }) => name),
    }
  }

  /** Whether a topic is ordered, judging by its settings or by what its clients do. */
  #isOrdered({ config, name, typedPuts }: Topic): boolean {
    return (
      config.order ||
      this.#broker.policies.of(name).isCompacted ||
      config.attributes.get('message.type') === 'FIFO' ||
      isLiteParent(config) ||
      typedPuts?.has('fifo') ||
      this.#features.some((feature) => feature.isOrdered?.(name))
    )
  }

  /** Commits start offsets for consumer groups. Without an offset, a consumer may begin at the end of a queue. */
  #addReaders({ readers }: TopicReaders): object {
    const { groups: table, offsets, queries, topics } = this.#broker
    for (const { groups, topic } of readers)
      for (const group of groups) {
        if (table.mayCreate(group)) table.getOrCreate(group)
        for (let queueId = 0; queueId < (topics.get(topic)?.readQueueNums ?? 0); queueId++) {
          const state = offsets.of(group, topic)
          if (state.get(queueId) === undefined) state.commit(queueId, queries.min({ topic, queueId }))
        }
      }
    return {}
  }

  async #copyProgress(group: string): Promise<CopyProgress> {
    const copies = this.#features.find(({ copiesWith }) => copiesWith)?.copiesWith?.(group)
    await this.#broker.queues.stored(true)
    return copies ?? { feeds: [], outboxed: 0 }
  }

  async #findLeftovers({ feeds, quietMs }: RemainsQuery): Promise<string[]> {
    const sent = quietMs > 0 ? this.#closure?.sentWithin(quietMs) : []
    const time = `${quietMs / 1000} s`
    return [
      ...(sent
        ? listSentence(
            `sends in the last ${time}`,
            sent,
            'If they continue, change the producers that choose this broker group, or the order setting of the topic at the NameServers',
          )
        : [`producers get ${time} to renew their routes`]),
      ...(await new LeftoverMessageSearch(this.#broker, feeds).find()),
    ]
  }
}
