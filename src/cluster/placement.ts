import { parseOrderTopicConf, type TopicRouteData } from '../protocol/body/topic-route-data.ts'
import { MASTER_ID } from '../protocol/model/master-id.ts'
import { isWritable } from '../protocol/model/permission.ts'
import { routedQueues } from '../protocol/model/queue-mapping.ts'

/** A broker group with the addresses of its brokers. */
export interface PlacedGroup {
  readonly brokerName: string
  /** `host:port` by broker id. The master or leader has `MASTER_ID`. */
  readonly brokerAddrs: ReadonlyMap<number, string>
}

/** A topic's queues on one broker group. */
interface PlacedQueues {
  readonly brokerName: string
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
}

/** Where the queues of a topic are, according to one response of a NameServer. */
export class Placement {
  readonly groups: readonly PlacedGroup[]
  readonly queues: readonly PlacedQueues[]
  /** For each group that has no leader or is down, its number of writable queues. */
  readonly leaderless: ReadonlyMap<string, number>
  readonly #topic: string
  readonly #mappings: TopicRouteData['topicQueueMappingByBroker']

  constructor(topic: string, route: TopicRouteData) {
    this.groups = route.brokerDatas
    this.queues = route.queueDatas
    this.leaderless = new Map(
      parseOrderTopicConf(route).filter(([name]) => !this.#addressesOf(name)?.has(MASTER_ID)),
    )
    this.#topic = topic
    this.#mappings = route.topicQueueMappingByBroker
  }

  /** Returns the address of a group's master, or of a slave while there is no master. */
  addressOf(brokerName: string): string | undefined {
    const addresses = this.#addressesOf(brokerName)
    return addresses?.get(MASTER_ID) ?? addresses?.values().next().value
  }

  /** Returns the name of the broker that leads a queue of a static topic. */
  leaderOf(id: number): string | undefined {
    return routedQueues(this.#topic, this.#mappings)[id]?.leader
  }

  /** Whether two placements have the same queues. Ignores the broker order, which differs between NameServers. */
  hasSameQueues({ queues }: Placement): boolean {
    const isKnown = ({ brokerName, perm, readQueueNums }: PlacedQueues): boolean =>
      this.queues.some(
        (own) => own.brokerName === brokerName && own.perm === perm && own.readQueueNums === readQueueNums,
      )
    return queues.length === this.queues.length && queues.every(isKnown)
  }

  /** Whether an operator has wiped a master's write permission at the NameServers. The master does not know that. */
  isWiped(brokerName: string): boolean {
    const queues = this.queues.find((each) => each.brokerName === brokerName)
    const hasMaster = this.#addressesOf(brokerName)?.has(MASTER_ID) === true
    return hasMaster && queues !== undefined && !isWritable(queues.perm)
  }

  #addressesOf(brokerName: string): PlacedGroup['brokerAddrs'] | undefined {
    return this.groups.find((each) => each.brokerName === brokerName)?.brokerAddrs
  }
}
