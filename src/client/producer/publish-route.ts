import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { isWritable } from '../../protocol/model/permission.ts'
import { brokerNameOf, type TopicRoute } from '../cluster/topic-route.ts'
import type { LatencyFaults } from './latency-faults.ts'
import { sendTargetFields } from './send-frame.ts'

/** A queue to send to, with the fields that are the same in all requests to it. */
export interface SendTarget {
  readonly queue: MessageQueue
  /** The broker that handles the queue. */
  readonly brokerName: string
  /** Address of the broker's master. */
  readonly address: string
  readonly fields: Buffer
}

/** Selects a topic's queues round-robin for one producer, and avoids slow or unreachable brokers. */
export class PublishRoute {
  readonly route: TopicRoute
  readonly targets: readonly SendTarget[]
  #index: number

  /** @param start index of the first queue, so that producers do not all start with the same one */
  constructor(route: TopicRoute, producer: { group: string; start: number }) {
    this.route = route
    const masters = new Map(
      route.data.brokerDatas.map(({ brokerName, brokerAddrs }) => [brokerName, brokerAddrs.get(0)]),
    )
    this.targets = route.writeQueues.flatMap((queue) => {
      const brokerName = brokerNameOf(route, queue)
      const address = masters.get(brokerName)
      return address === undefined || this.isReadOnly(brokerName)
        ? []
        : [{ queue, brokerName, address, fields: sendTargetFields(producer.group, { ...queue, brokerName }) }]
    })
    this.#index = this.targets.length === 0 ? 0 : producer.start % this.targets.length
  }

  /**
   * Returns the next queue.
   * @param avoided the broker that has just failed; it is used only if there is no other
   */
  next(avoided: string | undefined, faults: LatencyFaults, nowMs: number): SendTarget | undefined {
    const { length } = this.targets
    let reserve: number | undefined
    for (let step = 0; step < length; step++) {
      const index = (this.#index + step) % length
      const target = this.targets[index]
      if (!target || target.brokerName === avoided) continue
      if (faults.isAvailable(target.address, nowMs)) return this.#selectAt(index)
      reserve ??= index
    }
    return this.#selectAt(reserve ?? this.#index)
  }

  /** Whether a broker of the topic is without a master now. */
  isWithoutMaster(brokerName: string): boolean {
    const { data, writeQueues } = this.route
    const broker = data.brokerDatas.find((each) => each.brokerName === brokerName)
    return broker ? !broker.brokerAddrs.has(0) : writeQueues.some((queue) => queue.brokerName === brokerName)
  }

  /** Whether this broker of a static topic accepts no messages. Its queues stay in the route. */
  isReadOnly(brokerName: string): boolean {
    const { data, leaders } = this.route
    return (
      leaders.length > 0 &&
      data.queueDatas.some((queues) => queues.brokerName === brokerName && !isWritable(queues.perm))
    )
  }

  /** Returns the target of this queue. */
  targetOf({ topic, brokerName, queueId }: MessageQueue): SendTarget | undefined {
    return this.targets.find(
      ({ queue }) => queue.queueId === queueId && queue.brokerName === brokerName && queue.topic === topic,
    )
  }

  /** Returns the queue at this index, and continues the round-robin after it. */
  #selectAt(index: number): SendTarget | undefined {
    this.#index = index + 1 >= this.targets.length ? 0 : index + 1
    return this.targets[index]
  }
}
