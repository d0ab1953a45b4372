import { MqError } from '../../../base/errors.ts'
import {
  lastMappingItem,
  type MappingItem,
  type QueueMapping,
  queuesLedByBroker,
} from '../../../protocol/model/queue-mapping.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** A static topic's logical queue whose newest segment is on this broker. A mapping change replaces the object. */
export interface LedQueue {
  readonly topic: string
  readonly id: number
  readonly mapping: QueueMapping
  /** The segment that gets new messages. It is on this broker. */
  readonly newest: MappingItem
  /** The physical queue that stores the newest segment. */
  readonly physical: TopicQueue
  /** The segments that have logical offsets, oldest first. The newest one has none yet while the queue moves. */
  readonly readable: readonly MappingItem[]
  /** Whether logical and physical offsets are the same, because the queue has never moved. */
  readonly isUnmoved: boolean
}

/** A static topic on this broker. */
export class StaticTopic {
  readonly mapping: QueueMapping
  readonly led: readonly LedQueue[]
  readonly #byId: ReadonlyMap<number, LedQueue>
  #roundRobinIndex = 0

  constructor(mapping: QueueMapping) {
    const { hostedQueues, topic } = mapping
    this.mapping = mapping
    this.led = Array.from(queuesLedByBroker(mapping), ([id, newest]) => {
      const segments = hostedQueues.get(id) ?? []
      const readable = segments.filter(({ logicOffset }) => logicOffset >= 0)
      const isUnmoved = segments.length === 1 && newest.logicOffset === 0 && newest.startOffset === 0
      return { topic, id, mapping, newest, physical: { topic, queueId: newest.queueId }, readable, isUnmoved }
    })
    this.#byId = new Map(this.led.map((queue) => [queue.id, queue]))
  }

  find(id: number): LedQueue | undefined {
    return this.#byId.get(id)
  }

  /** Returns a logical queue that this broker leads. @throws MqError notLeader if it does not */
  require(id: number): LedQueue {
    const queue = this.#byId.get(id)
    if (queue) return queue
    const { bname, hostedQueues, topic } = this.mapping
    if (id < 0) throw new MqError('notLeader', `static topic ${topic} has no queue on ${bname} now`)
    const segments = hostedQueues.get(id)
    const where = segments
      ? `has moved from ${bname} to ${lastMappingItem(segments).bname}`
      : `is not on ${bname}`
    throw new MqError('notLeader', `queue ${id} of static topic ${topic} ${where}: load the route again`)
  }

  /**
   * Returns the logical queue for a send.
   * @param id if negative, the queues that this broker leads are used round-robin
   * @throws MqError notLeader
   */
  forSend(id: number): LedQueue {
    return (id < 0 ? this.led[this.#roundRobinIndex++ % this.led.length] : undefined) ?? this.require(id)
  }
}

/** Returns the segment that has a logical offset, or the oldest one if the offset is before it. */
export function segmentAt({ readable }: LedQueue, offset: number): MappingItem {
  return readable.findLast(({ logicOffset }) => logicOffset <= offset) ?? (readable[0] as MappingItem)
}
