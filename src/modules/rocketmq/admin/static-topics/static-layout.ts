import { MqError } from '../../../../base/errors.ts'
import {
  lastMappingItem,
  type MappedTopic,
  type MappingItem,
  type QueueMapping,
  UNDECIDED,
} from '../../../../protocol/model/queue-mapping.ts'
import { type TopicConfig, topicConfig } from '../../../../protocol/model/topic-config.ts'

/** A new segment's first logical offset is a multiple of this, as in RocketMQ's mqadmin. */
const BLOCK_OFFSETS = 10_000

/** The queue layout of a static topic across all brokers, while a command changes it. */
export class StaticTopicLayout {
  readonly topic: string
  /** Segments by logical queue. */
  readonly queues = new Map<number, readonly MappingItem[]>()
  /** The newest mapping; undefined for a new topic. */
  readonly newest: QueueMapping | undefined
  readonly #configs = new Map<string, TopicConfig>()

  /**
   * @param known the topic on each broker, by broker name; these may differ after an interrupted command
   * @throws MqError invalidParameter if the topic is not static on one of them
   */
  constructor(topic: string, known: ReadonlyMap<string, MappedTopic>) {
    this.topic = topic
    for (const [name, { config, mapping }] of known) {
      if (!mapping)
        throw new MqError(
          'invalidParameter',
          `topic ${topic} on ${name} is not static, and an existing topic cannot become static. Use another name, or delete it first`,
        )
      this.#configs.set(name, config)
      if (mapping.epoch >= (this.newest?.epoch ?? mapping.epoch)) this.newest = mapping
      this.#mergeNewer(mapping)
    }
  }

  /** Takes the queues for which this mapping is newer. On a tie the queue's leader wins: it has the start offset. */
  #mergeNewer(mapping: QueueMapping): void {
    for (const [id, segments] of mapping.hostedQueues) {
      const other = this.queues.get(id)
      const { bname, gen } = lastMappingItem(segments)
      const ahead = other ? gen - lastMappingItem(other).gen : 1
      if (ahead > 0 || (ahead === 0 && bname === mapping.bname)) this.queues.set(id, segments)
    }
  }

  /** Names of the brokers that have the topic. */
  get brokers(): string[] {
    return [...this.#configs.keys()]
  }

  /** The queues being moved: their new segment (`to`) has no start offset yet. */
  get moving(): { readonly id: number; readonly from: MappingItem; readonly to: MappingItem }[] {
    return [...this.queues].flatMap(([id, segments]) => {
      const [from, to] = [segments.at(-2), lastMappingItem(segments)]
      return from && to.logicOffset < 0 ? [{ id, from, to }] : []
    })
  }

  /** Adds the missing queues up to this number, each on the broker that has the fewest. */
  grow(count: number, brokers: readonly string[]): void {
    const counts = this.#queueCountsByLeader(brokers)
    for (let id = 0; id < count; id++) {
      if (this.queues.has(id)) continue
      const [name, led] = [...counts].reduce((least, each) => (each[1] < least[1] ? each : least))
      counts.set(name, led + 1)
      this.queues.set(id, [this.#newSegment(name, 0, 0)])
    }
  }

  /** Starts moving as few queues as possible, so that all queues are spread evenly over these brokers. */
  spread(brokers: readonly string[]): void {
    const fullestFirst = [...this.#queueCountsByLeader(brokers)].sort((a, b) => b[1] - a[1])
    const { size } = this.queues
    const share = Math.floor(size / fullestFirst.length)
    const room = new Map(
      fullestFirst.map(([name], index) => [name, share + (index < size % fullestFirst.length ? 1 : 0)]),
    )
    const leaving: (readonly [number, readonly MappingItem[]])[] = []
    for (const [id, segments] of [...this.queues].sort((a, b) => a[0] - b[0])) {
      const { bname } = lastMappingItem(segments)
      const left = room.get(bname) ?? 0
      if (left > 0) room.set(bname, left - 1)
      else leaving.push([id, segments])
    }
    for (const [name, left] of room)
      for (const [id, segments] of leaving.splice(0, left))
        this.queues.set(id, [
          ...segments,
          this.#newSegment(name, lastMappingItem(segments).gen + 1, UNDECIDED),
        ])
  }

  /** Sets the first logical offset of a moving queue's new segment, at least `BLOCK_OFFSETS` / 2 after `end`. */
  setSegmentStart(id: number, end: number): void {
    const segments = this.queues.get(id) ?? []
    const logicOffset = (Math.round(end / BLOCK_OFFSETS) + 1) * BLOCK_OFFSETS
    this.queues.set(id, segments.with(-1, { ...lastMappingItem(segments), logicOffset }))
  }

  /** Returns the settings of the topic on a broker, and the queues that have a segment there. */
  partOf(name: string): {
    readonly config: TopicConfig
    readonly hostedQueues: QueueMapping['hostedQueues']
  } {
    const hosted = [...this.queues].filter(([, segments]) => segments.some(({ bname }) => bname === name))
    return { config: this.#configOf(name), hostedQueues: new Map(hosted) }
  }

  #queueCountsByLeader(brokers: readonly string[]): Map<string, number> {
    const leaders = [...this.queues.values()].map((segments) => lastMappingItem(segments).bname)
    return new Map(brokers.map((name) => [name, leaders.filter((leader) => leader === name).length]))
  }

  /** Creates a segment of a logical queue, on a physical queue that was never used before. */
  #newSegment(bname: string, gen: number, logicOffset: number): MappingItem {
    const config = this.#configOf(bname)
    const queueId = Math.max(config.readQueueNums, config.writeQueueNums)
    this.#configs.set(bname, { ...config, readQueueNums: queueId + 1, writeQueueNums: queueId + 1 })
    const reserved = { endOffset: UNDECIDED, timeOfStart: UNDECIDED, timeOfEnd: UNDECIDED }
    return { gen, bname, queueId, logicOffset, startOffset: 0, ...reserved }
  }

  #configOf(name: string): TopicConfig {
    return this.#configs.get(name) ?? topicConfig(this.topic, { readQueueNums: 0, writeQueueNums: 0 })
  }
}
