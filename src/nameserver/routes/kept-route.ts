import type { BrokerData, QueueData, TopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { groupOfTopic, isSystemTopic } from '../../protocol/model/names.ts'
import { isWritable, Permission } from '../../protocol/model/permission.ts'
import type { KeptGroups } from './kept-groups.ts'

/**
 * Its port is invalid, so a client fails at once, before it connects. After a refused connection, the Java client 5.5.0
 * would drop a one-way send without an error. Cut to 16 bits, the port is 0.
 */
export const NO_ADDRESS = '0.0.0.0:131072'

/** Whether producers may choose the queues of a topic by keys. */
export function hasKeys(topic: string): boolean {
  return !isSystemTopic(topic) && groupOfTopic(topic) === undefined
}

/** Adds the groups without a leader to a route, so that producers hash their keys over the same queues as before. */
export class KeptRoute {
  readonly #route: TopicRouteData
  readonly #groups: KeptGroups
  /** With those of groups that are down, which only producers use. */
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
    ].sort(byName)
    this.#masters = new Map(
      route.brokerDatas.map((each) => [each.brokerName, each.brokerAddrs.get(MASTER_ID)]),
    )
  }

  /**
   * The route with true addresses. If a group lacks its master, `orderTopicConf` lists the writable queues.
   * A master that hangs is left out, because one-way sends to it would be lost.
   */
  listed(nowMs: number): TopicRouteData {
    const hung = new Set(
      this.#route.brokerDatas.flatMap(({ brokerName }) =>
        this.#groups.hangs(brokerName, nowMs) ? brokerName : [],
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
   * The route with a master for each group. The Go client ignores `orderTopicConf`, and the Java client repeats an
   * asynchronous send at another broker only after a failed connection.
   */
  withMasters(nowMs: number): TopicRouteData {
    const groups = this.#groups
    const registered = (name: string): string | undefined => this.#masters.get(name)
    const heard = (name: string): string | undefined =>
      groups.all.has(name) ? groups.leadOf(name, nowMs) : registered(name)
    const hasQueue = (masterOf: typeof heard): boolean =>
      this.#route.queueDatas.some((each) => isWritable(each.perm) && masterOf(each.brokerName))
    // a master that is silent to the only NameServer may still serve clients
    const leadOf = groups.isOnlyNamesrv && !hasQueue(heard) ? registered : heard
    // without any queue no key can move, and clients ask for a new route at each send
    const isUsable = hasQueue(leadOf)
    const listed = new Map(this.#route.brokerDatas.map((broker) => [broker.brokerName, broker]))
    const brokerDatas = this.#queues.flatMap(({ brokerName, perm }): BrokerData | [] => {
      const [broker, group] = [listed.get(brokerName), groups.all.get(brokerName)]
      if (!group || !isWritable(perm)) return broker ?? []
      const master = leadOf(brokerName) ?? (isUsable ? NO_ADDRESS : undefined)
      const others = [...(broker?.brokerAddrs ?? [])].filter(([id, at]) => id !== MASTER_ID && at !== master)
      const brokerAddrs = new Map(master === undefined ? others : [[MASTER_ID, master], ...others])
      if (brokerAddrs.size === 0) return []
      return { cluster: group.cluster, brokerName, enableActingMaster: false, ...broker, brokerAddrs }
    })
    return { ...this.#route, brokerDatas, queueDatas: this.#queues }
  }
}

/** The Go client hashes over the queues in the order of the route, so all NameServers must agree on it. */
function byName(one: QueueData, other: QueueData): number {
  return one.brokerName < other.brokerName ? -1 : 1
}
