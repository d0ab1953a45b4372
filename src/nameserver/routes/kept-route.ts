import type { BrokerData, QueueData, TopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { groupOfTopic, isSystemTopic } from '../../protocol/model/names.ts'
import { isWritable, Permission } from '../../protocol/model/permission.ts'
import type { KeptGroups } from './kept-groups.ts'

/**
 * Placeholder for a missing master. Its port is invalid (0 if cut to 16 bits), so clients fail before they connect.
 * After a refused connection, the Java client 5.5.0 would silently drop a one-way send.
 */
export const UNREACHABLE_ADDRESS = '0.0.0.0:131072'

/** Whether producers may choose this topic's queues by hashing message keys. */
export function mayRouteByKey(topic: string): boolean {
  return !isSystemTopic(topic) && groupOfTopic(topic) === undefined
}

/** Adds the groups without a leader to a route, so that producers hash their keys over the same queues as before. */
export class KeptRoute {
  readonly #route: TopicRouteData
  readonly #groups: KeptGroups
  /** The route's queues, plus write-only queues of the groups that are down. */
  readonly #queues: QueueData[]
  readonly #masters: ReadonlyMap<string, string | undefined>

  /** @param kept the queues of groups that are down */
  constructor(route: TopicRouteData, kept: readonly QueueData[], groups: KeptGroups) {
    this.#route = route
    this.#groups = groups
    const writable = kept.filter(({ perm }) => isWritable(perm))
    this.#queues = [
      ...route.queueDatas,
      ...writable.map((queues) => ({ ...queues, readQueueNums: 0, perm: Permission.WRITE })),
    ].sort(byBrokerName)
    this.#masters = new Map(
      route.brokerDatas.map((each) => [each.brokerName, each.brokerAddrs.get(MASTER_ID)]),
    )
  }

  /**
   * Returns the route with real addresses. If a group has no master, `orderTopicConf` lists the writable queues. The
   * master of a leaderless group is left out, because one-way sends to it would be lost.
   */
  withRealAddresses(nowMs: number): TopicRouteData {
    const hung = new Set(
      this.#route.brokerDatas.flatMap(({ brokerName }) =>
        this.#groups.isLeaderless(brokerName, nowMs) ? brokerName : [],
      ),
    )
    const lacks = ({ brokerName }: QueueData): boolean =>
      hung.has(brokerName) || this.#masters.get(brokerName) === undefined
    const writable = this.#queues.filter(
      (queues) => isWritable(queues.perm) && (!lacks(queues) || this.#groups.all.has(queues.brokerName)),
    )
    if (!writable.some(lacks)) return this.#route
    const entries = writable.map(({ brokerName, writeQueueNums }) => `${brokerName}:${writeQueueNums}`)
    const brokerDatas = this.#route.brokerDatas.map((broker) =>
      hung.has(broker.brokerName)
        ? { ...broker, brokerAddrs: new Map([...broker.brokerAddrs].filter(([id]) => id !== MASTER_ID)) }
        : broker,
    )
    return { ...this.#route, brokerDatas, orderTopicConf: entries.join(';') }
  }

  /**
   * Returns the route with a real or placeholder master for each group. The Go client ignores `orderTopicConf`, and the
   * Java client retries an asynchronous send at another broker only after a failed connection.
   */
  withPlaceholderMasters(nowMs: number): TopicRouteData {
    const groups = this.#groups
    const registered = (name: string): string | undefined => this.#masters.get(name)
    const heard = (name: string): string | undefined =>
      groups.all.has(name) ? groups.sendAddressOf(name, nowMs) : registered(name)
    const hasQueue = (masterOf: typeof heard): boolean =>
      this.#route.queueDatas.some((each) => isWritable(each.perm) && masterOf(each.brokerName))
    // Fall back to the registered masters: one that cannot reach the only NameServer may still serve clients.
    const leadOf = groups.isOnlyNamesrv && !hasQueue(heard) ? registered : heard
    // Add no placeholder master if no queue is usable: no key can change queues then, and clients refetch the route.
    const isUsable = hasQueue(leadOf)
    const listed = new Map(this.#route.brokerDatas.map((broker) => [broker.brokerName, broker]))
    const brokerDatas = this.#queues.flatMap(({ brokerName, perm }): BrokerData | [] => {
      const [broker, group] = [listed.get(brokerName), groups.all.get(brokerName)]
      if (!group || !isWritable(perm)) return broker ?? []
      const master = leadOf(brokerName) ?? (isUsable ? UNREACHABLE_ADDRESS : undefined)
      const others = [...(broker?.brokerAddrs ?? [])].filter(([id, at]) => id !== MASTER_ID && at !== master)
      const brokerAddrs = new Map(master === undefined ? others : [[MASTER_ID, master], ...others])
      if (brokerAddrs.size === 0) return []
      return { cluster: group.cluster, brokerName, enableActingMaster: false, ...broker, brokerAddrs }
    })
    return { ...this.#route, brokerDatas, queueDatas: this.#queues }
  }
}

/** Sorts queues. The Go client hashes keys over the route's order, so all NameServers must use the same one. */
function byBrokerName(one: QueueData, other: QueueData): number {
  return one.brokerName < other.brokerName ? -1 : 1
}
