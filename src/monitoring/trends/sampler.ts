import { messageOf } from '../../base/errors.ts'
import { STEPS_PER_READING } from '../../base/work-slices.ts'
import { ReportSlices } from '../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import type { GroupTopicState } from '../../broker/topics/offsets/consumer-offsets.ts'
import { hasLag, isSubscribed, lagIn } from '../../broker/topics/offsets/unread.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'
import { logSpaceOf } from '../../store/retention/retention-plan.ts'
import type { MetricsFeature } from '../metrics-feature.ts'
import { type Figures, keyOf, type SampleFacts, type TrendBook } from './trend-book.ts'

/** A size may need reads of the disk, so a sample measures the topics of about this many queues, in rotation. */
const SIZED_QUEUES_MAX = 1000

interface Sum {
  inCount: number
  outCount: number
  lag: number
  readonly bytes: undefined
}

/** Reads the figures of one broker into a book, in slices. */
export class Sampler {
  readonly broker: Broker
  readonly #book: TrendBook
  readonly #slices: ReportSlices
  /** The counters at the previous sample, by their owners. Those at 0 have no entry. */
  readonly #ins = new WeakMap<object, number>()
  readonly #outs = new WeakMap<object, number>()
  /** The index of the topic whose size is measured next. */
  #sizedFrom = 0
  #work = 0

  constructor(broker: Broker, book: TrendBook) {
    this.broker = broker
    this.#book = book
    this.#slices = new ReportSlices(broker)
  }

  /** @throws MqError busy if the broker stops meanwhile; the disk's error */
  async sample(): Promise<Omit<SampleFacts, 'spanMs'>> {
    const { counters, host, queues, role, store } = this.broker
    this.#work = 0
    const isLeading = !role.isSlave
    const inCount = growthOf(this.#ins, counters, counters.userPut)
    const outCount = growthOf(this.#outs, counters, counters.userFetched)
    const lag = await this.#noteGroups(await this.#noteTopics())
    const { epoch, isServing } = queues
    const queued = isServing ? await this.#noteQueues() : noSum()
    const hasQueues = isServing && queues.isServing && queues.epoch === epoch
    const logBytes = store.confirmedEnd - store.log.minOffset
    const bytes = store.segments.local.reduce((sum, { layout }) => sum + layout.recordBytes, logBytes)
    this.#book.note(keyOf({ kind: 'broker' }), {
      inCount: inCount + queued.inCount,
      outCount: outCount + queued.outCount,
      lag: lag + queued.lag,
      bytes,
    })
    const { freeBytes, totalBytes } = logSpaceOf(host.disk, store.settings)
    return {
      isLeading,
      hasQueues,
      diskUsedBytes: totalBytes - freeBytes,
      diskBytes: totalBytes,
      work: this.#work,
    }
  }

  /** @returns the sums of the groups */
  async #noteTopics(): Promise<ReadonlyMap<string, Sum>> {
    const { offsets, topics } = this.broker
    const groups = new Map<string, Sum>()
    const [all, sizedFrom] = [topics.all(), this.#sizedFrom]
    let sizedQueues = 0
    for (let index = 0; index < all.length; index++) {
      const topic = all[index] as Topic
      const sum = this.#sumWithoutGroups(topic)
      for (const state of offsets.statesOf(topic.name)) {
        this.#addReader(topic, state, sum, sumIn(groups, state.group))
        if (this.#slices.isDue(topic.readQueueNums)) await this.#slices.pause()
      }
      const key = keyOf({ kind: 'topic', name: topic.name })
      const cost = index >= sizedFrom && sizedQueues < SIZED_QUEUES_MAX ? this.#sizeCostOf(topic, key) : 0
      const bytes = cost > 0 ? await this.#bytesOf(topic) : undefined
      if (sizedQueues < SIZED_QUEUES_MAX) this.#sizedFrom = (index + 1) % all.length
      sizedQueues += cost
      if (this.#note(key, { ...sum, bytes })) await this.#slices.pause()
    }
    return groups
  }

  #sumWithoutGroups(topic: Topic): Sum {
    const inCount = growthOf(this.#ins, topic, topic.puts.count)
    const outCount = growthOf(this.#outs, topic, this.broker.stats.withoutGroup.get(topic) ?? 0)
    return { ...noSum(), inCount, outCount }
  }

  /** Undefined if it cannot be read, which must not end the history of the others. */
  async #bytesOf({ name }: Topic): Promise<number | undefined> {
    const { host, store } = this.broker
    const { sizes } = this.broker.retention
    try {
      return (await sizes.ofTopic(name)).liveBytes
    } catch (error) {
      if (!store.isOpen) throw error
      host.log.debug({ topic: name, error: messageOf(error) }, 'could not measure a topic for the history')
      return undefined
    }
  }

  /** The queues to measure. 0 for a topic that nobody uses, because measuring would open its queues. */
  #sizeCostOf({ isDeleted, queues: { queueCount } }: Topic, key: string): number {
    return isDeleted ? 0 : Math.max(queueCount, Number(this.#book.all.has(key)))
  }

  #addReader(topic: Topic, state: GroupTopicState, ofTopic: Omit<Sum, 'bytes'>, ofGroup: Sum): void {
    const outCount = growthOf(this.#outs, state, state.gets.count)
    ofTopic.outCount += outCount
    ofGroup.outCount += outCount
    const { broker } = this
    const { group } = state
    if (isSystemGroup(group) || !broker.groups.get(group) || !isSubscribed(broker, group, topic.name)) return
    ofGroup.inCount += ofTopic.inCount
    // members that broadcast keep their offsets themselves
    if (broker.clients.consumerGroup(group)?.isBroadcasting) return
    const lag = orIfUnreadable(0, () => this.#lagOf(topic, state))
    ofTopic.lag += lag
    // as in the summaries, retries are not part of a group's lag
    if (!topic.isRetry) ofGroup.lag += lag
  }

  #lagOf(topic: Topic, state: GroupTopicState): number {
    const { broker } = this
    const existing = broker.store.queues.finderOf(topic.name)
    let lag = 0
    for (let queueId = 0; queueId < topic.readQueueNums; queueId++) {
      const queue = topic.isRetry || hasLag(broker, state, queueId) ? existing(queueId) : undefined
      if (queue) lag += lagIn(broker, state, queue)
    }
    this.#work += topic.readQueueNums
    return lag
  }

  /** @returns their lag */
  async #noteGroups(groups: ReadonlyMap<string, Sum>): Promise<number> {
    let lag = 0
    for (const [name, sum] of groups) {
      lag += sum.lag
      if (this.#note(keyOf({ kind: 'group', name }), sum)) await this.#slices.pause()
    }
    return lag
  }

  /** @returns their sum */
  async #noteQueues(): Promise<Sum> {
    const { queues } = this.broker
    const features: readonly MetricsFeature[] = this.broker.features
    const owner = features.find((feature) => feature.externalStatusOf)
    const sum = noSum()
    for (const queue of queues.all()) {
      const external = owner?.externalStatusOf?.(queue)
      const { delivered, published, ready, readyBytes, unacked, unackedBytes } =
        external ?? queues.statusOf(queue)
      const figures = {
        inCount: growthOf(this.#ins, queue, published),
        outCount: growthOf(this.#outs, queue, delivered),
        lag: ready + unacked,
        bytes: readyBytes + unackedBytes,
      }
      // a stream is a topic, and keeps what was read
      if (!external) {
        sum.inCount += figures.inCount
        sum.outCount += figures.outCount
        sum.lag += figures.lag
      }
      const key = keyOf({ kind: 'queue', vhost: queue.shape.space, name: queue.name })
      if (this.#note(key, figures)) await this.#slices.pause()
    }
    return sum
  }

  /** @returns whether the slice is full */
  #note(key: string, figures: Figures): boolean {
    this.#work++
    return this.#slices.isDue(this.#book.note(key, figures) ? STEPS_PER_READING : 1)
  }
}

function noSum(): Sum {
  return { inCount: 0, outCount: 0, lag: 0, bytes: undefined }
}

function sumIn(sums: Map<string, Sum>, name: string): Sum {
  const sum = sums.get(name) ?? noSum()
  sums.set(name, sum)
  return sum
}

function growthOf(counts: WeakMap<object, number>, owner: object, count: number): number {
  if (count === 0) return 0
  const before = counts.get(owner) ?? 0
  if (count !== before) counts.set(owner, count)
  return count < before ? count : count - before
}
