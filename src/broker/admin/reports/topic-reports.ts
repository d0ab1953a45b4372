import type { TopicReport } from '../../../protocol/body/reports.ts'
import { groupOfTopic } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { Broker } from '../../broker.ts'
import { shownRetention } from '../../retention/retention-rule.ts'
import type { Topic } from '../../tables/metadata/topic-table.ts'
import type { VisibleNames } from '../../tables/metadata/visible-names.ts'
import { type ReportPage, type ReportSlices, reportPage, roundedRate } from './report-page.ts'
import { StoreTimeCache } from './stored-times.ts'

interface TopicsRequest {
  /** The topic to report on. Undefined: all topics. */
  readonly topic: string | undefined
  /** Whether a report on all topics includes system, retry and dead-letter topics. */
  readonly withSystem: boolean
  /** Index of the first topic of the page. */
  readonly seq: number
  /** The topic names that the caller may see. Default: all. */
  readonly visible?: VisibleNames | undefined
}

/** Reports on the topics of a broker (docs/protocol/requests.md#administration). */
export class TopicReports {
  readonly #broker: Broker
  readonly #times: StoreTimeCache<Topic>

  constructor(broker: Broker) {
    this.#broker = broker
    this.#times = new StoreTimeCache(broker)
  }

  page({ seq, topic, visible, withSystem }: TopicsRequest): Promise<ReportPage> {
    const { topics } = this.#broker
    const items = topic === undefined ? topics.all() : [topics.get(topic)]
    const isWanted = ({ isSystem, name }: Topic): boolean =>
      withSystem || topic !== undefined || (!isSystem && groupOfTopic(name) === undefined)
    return reportPage(this.#broker, { items, seq }, async (each, slices) =>
      each && !each.isDeleted && isWanted(each) && (!visible || visible.hasTopic(each.name))
        ? this.#reportOf(each, slices)
        : undefined,
    )
  }

  async #reportOf(topic: Topic, slices: ReportSlices): Promise<TopicReport> {
    const { host, mappings, policies, store, topicRetention, views } = this.#broker
    const { sizes } = this.#broker.retention
    const { config, isSystem, name, puts, readQueueNums } = topic
    const existing = store.queues.finderOf(name)
    let [messages, keptOffsets, sizeBytes, remoteBytes, deadBytes] = [0, 0, 0, 0, 0]
    let newest: ConsumeQueue | undefined
    for (let queueId = 0; queueId < Math.max(readQueueNums, config.writeQueueNums); queueId++) {
      if (slices.isDue()) await slices.pause()
      const queue = existing(queueId)
      if (!queue) continue
      const { start } = views.of(queue)
      keptOffsets += start - views.of(queue, 'all').start
      const size = await sizes.ofQueue(queue)
      sizeBytes += size.liveBytes
      remoteBytes += size.remoteBytes
      deadBytes += size.deadBytes
      if (queue.maxOffset <= start) continue
      messages += queue.maxOffset - start
      if (!newest || queue.lastRecordAt > newest.lastRecordAt) newest = queue
    }
    return {
      topic: name,
      type: config.attributes.get('message.type'),
      isSystem,
      isOrdered: config.order,
      perm: config.perm,
      readQueues: config.readQueueNums,
      writeQueues: config.writeQueueNums,
      staticQueues: mappings.get(name)?.mapping.totalQueues,
      messages,
      keptOffsets: keptOffsets || undefined,
      sizeBytes,
      remoteBytes: store.tier && remoteBytes,
      deadBytes,
      retention: shownRetention(policies.of(name), store.keptMs),
      unadopted: topicRetention.unadoptedOf(name).join(' ') || undefined,
      inPerSecond: roundedRate(puts.tps(host.clock.monoMs())),
      lastStoredMs: newest && (await this.#lastStoredMs(topic, newest)),
    }
  }

  async #lastStoredMs(topic: Topic, queue: ConsumeQueue): Promise<number | undefined> {
    const last = queue.maxOffset - 1
    return this.#times.cached(topic, queue, last) ?? this.#times.read(topic, queue, last)
  }
}
