import { pushAll } from '../../base/lists.ts'
import { copiedString } from '../../base/own-memory.ts'
import type { BrokerMemberGroup, ClusterInfo } from '../../protocol/body/cluster-info.ts'
import type { TopicList } from '../../protocol/body/topic-list.ts'
import type { BrokerData, QueueData, TopicRouteData } from '../../protocol/body/topic-route-data.ts'
import type { GroupState } from '../../protocol/frame/group-state.ts'
import { TopicSysFlag } from '../../protocol/message/sys-flag.ts'
import { type DataVersion, isSameVersion } from '../../protocol/model/data-version.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { isWritable, Permission } from '../../protocol/model/permission.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import {
  BROKER_LIMITS,
  BROKER_TIMEOUT_MS,
  type Broker,
  type BrokerLimits,
  type BrokerMember,
  BrokerTable,
  hasAllTopics,
} from './broker-table.ts'
import { type KeptGroup, KeptGroups } from './kept-groups.ts'
import { RefusedBrokers } from './refused-brokers.ts'
import { checkRegistration, type RegisteredBroker, type RegisterOutcome } from './registered-broker.ts'
import { TOPIC_LIMITS, type TopicLimits, type TopicNames, TopicRoutes } from './topic-routes.ts'

/** Identifies a broker process. */
export interface BrokerAddress {
  readonly brokerName: string
  readonly address: string
}

/** Settings for routes. */
export interface RouteRules {
  /** Whether a slave may be shown as master while there is none. */
  readonly supportActingMaster: boolean
  /** Whether topics that are missing in a registration are deleted. Only for brokers that always send all topics. */
  readonly deleteTopicWithBrokerRegistration: boolean
}

/** RocketMQ's defaults (NamesrvConfig). */
export const ROUTE_RULES: RouteRules = {
  supportActingMaster: false,
  deleteTopicWithBrokerRegistration: false,
}

/** Limits of all data that brokers can add to a NameServer. */
export type RouteLimits = BrokerLimits & TopicLimits

/**
 * Topics whose routes list the members of a broker group. For these, no slave is shown as master
 * (RocketMQ TopicValidator).
 */
const MEMBER_GROUP_TOPIC_PREFIX = 'rmq_sys_SYNC_BROKER_MEMBER_'

/**
 * Registered brokers and their topics: the state of a NameServer, without network, clock or files.
 * The rules are those of RouteInfoManager in RocketMQ 5.x. All times are milliseconds of one
 * monotonic clock.
 */
export class RouteTable {
  /** Called when route entries of removed brokers may need to be freed by `sweep`. */
  onSweepNeeded: () => void = () => undefined
  /** Called when any topic's queues change, or the set of groups whose queues are kept while they are down. */
  onChange: () => void = () => undefined
  readonly kept: KeptGroups
  readonly #rules: RouteRules
  readonly #brokers: BrokerTable
  readonly #topics: TopicRoutes
  readonly #refusedBrokers = new RefusedBrokers()

  /** @param rules read at every use, so that settings can change at run time */
  constructor(rules: RouteRules = ROUTE_RULES, limits: RouteLimits = { ...BROKER_LIMITS, ...TOPIC_LIMITS }) {
    this.#rules = rules
    this.#brokers = new BrokerTable(limits)
    this.#topics = new TopicRoutes(limits)
    this.kept = new KeptGroups(this.#brokers, this.#topics)
    this.#topics.onChange = () => this.kept.all.size > 0 && this.onChange()
    this.kept.onChange = () => {
      this.onChange()
      this.onSweepNeeded()
    }
  }

  /**
   * Registers a broker. Its topics are merged: topics that are missing in the registration stay
   * unchanged.
   * @throws MqError invalidParameter for an invalid name or address, busy if a limit is reached;
   *   known topics are kept then
   */
  register(registration: RegisteredBroker, nowMs: number): RegisterOutcome {
    checkRegistration(registration)
    const { brokerName, brokerId, brokerAddr, topics } = registration
    const broker = this.#brokers.get(brokerName)
    const holder = broker?.members.get(brokerId)
    const isStale = holder !== undefined && holder.dataVersion.stateVersion > topics.dataVersion.stateVersion
    const isIgnored = isStale && holder.address !== brokerAddr
    const isRefused = holder === undefined && topics.topicConfigTable.size === 1
    // An address has only one id. When it registers with another one, the previous id is removed,
    // even if the new one is refused.
    const former = broker?.memberAt(brokerAddr)
    const hasOtherId = former !== undefined && former.brokerId !== brokerId
    if (isIgnored || isRefused) {
      if (hasOtherId) this.unregister([{ brokerName, address: brokerAddr }])
      return isIgnored ? { status: 'ignored', keptAddress: holder.address } : { status: 'refused' }
    }
    if (hasOtherId) broker?.members.delete(former.brokerId)
    if (brokerId === MASTER_ID)
      for (const topic of registration.deletedTopics ?? [])
        this.#topics.deleteFromBrokers(topic, [brokerName])
    return this.#acceptRegistration(registration, nowMs, former)
  }

  /**
   * Returns the broker at another address that has the name and id of a registration, if the
   * conflict must be resolved. There is no conflict if a controller has decided (it increases the
   * state version), or if the new broker is a replica that becomes master.
   */
  conflictOf({
    brokerAddr,
    brokerId,
    brokerName,
    peerId,
    topics,
  }: RegisteredBroker): BrokerMember | undefined {
    const broker = this.#brokers.get(brokerName)
    const holder = broker?.members.get(brokerId)
    if (!broker || !holder || holder.address === brokerAddr || holder.peerId === peerId) return undefined
    const isDecided = topics.dataVersion.stateVersion > 0 || holder.dataVersion.stateVersion > 0
    return isDecided || broker.memberAt(brokerAddr) ? undefined : holder
  }

  /**
   * Records that a registration was refused because the broker at `holder` has the name.
   * @returns whether this refusal is new
   */
  addRefusal(registration: RegisteredBroker, holder: string): boolean {
    return this.#refusedBrokers.add(registration, holder)
  }

  /**
   * Returns the address of the broker that had the name when this one was refused; undefined if
   * this one may have the name, because the other one has become a slave or a controller has
   * decided.
   */
  holderThatBlocks(registration: RegisteredBroker): string | undefined {
    const { brokerAddr, brokerId, brokerName, formerHolder, topics } = registration
    const broker = this.#brokers.get(brokerName)
    const holder = this.#refusedBrokers.holderFor(registration)
    if (holder === undefined || topics.dataVersion.stateVersion > 0) return undefined
    const idOfHolder = broker?.memberAt(holder)?.brokerId
    const hasGivenUp = holder === formerHolder || (idOfHolder !== undefined && idOfHolder !== brokerId)
    return broker?.memberAt(brokerAddr) || hasGivenUp ? undefined : holder
  }

  /** Removes brokers, and the topics of broker names without members. Unknown brokers are ignored. */
  unregister(addresses: Iterable<BrokerAddress>): void {
    const reduced = new Set<Broker>()
    for (const { brokerName, address } of addresses) {
      const broker = this.#brokers.get(brokerName)
      const member = broker?.memberAt(address)
      if (!broker || !member) continue
      broker.members.delete(member.brokerId)
      reduced.add(broker)
    }
    this.#updateAfterRemoval(reduced)
  }

  /**
   * Records a heartbeat. It has no effect for an unknown broker.
   * @returns whether the broker is known
   */
  heartbeat({ brokerName, address }: BrokerAddress, nowMs: number, state?: GroupState): boolean {
    const broker = this.#brokers.get(brokerName)
    const member = broker?.memberAt(address)
    if (member) member.seenMs = nowMs
    if (broker && member && state) this.kept.recordGroupState(broker, member, state, false)
    return member !== undefined
  }

  /** Returns the version of a broker's topic table as last stored; undefined for an unknown broker. */
  dataVersionOf({ brokerName, address }: BrokerAddress): DataVersion | undefined {
    return this.#brokers.get(brokerName)?.memberAt(address)?.dataVersion
  }

  /**
   * Removes brokers without a heartbeat within their timeout.
   * @returns the removed brokers
   */
  expire(nowMs: number): BrokerAddress[] {
    return this.#unregisterWhere(({ seenMs, timeoutMs }) => seenMs + timeoutMs < nowMs)
  }

  /**
   * Removes the brokers whose last registration used this connection.
   * @returns the removed brokers
   */
  connectionClosed(peerId: number): BrokerAddress[] {
    this.#refusedBrokers.connectionClosed(peerId)
    return this.#unregisterWhere((member) => member.peerId === peerId)
  }

  /** Frees some of the route entries of removed brokers. Returns whether none is left. */
  sweep(): boolean {
    return this.#topics.sweep()
  }

  /** Returns the route of a topic; undefined if no broker has queues of it. */
  routeOf(topic: string): TopicRouteData | undefined {
    const queueDatas = this.#topics.queuesOf(topic)
    if (!queueDatas) return undefined
    const brokerDatas: BrokerData[] = []
    for (const queues of queueDatas) {
      const broker = this.#brokers.get(queues.brokerName)
      if (broker) brokerDatas.push(this.#brokerDataFor(topic, broker, queues))
    }
    if (brokerDatas.length === 0) return undefined
    const topicQueueMappingByBroker = this.#topics.mappingsOf(topic)
    return {
      brokerDatas,
      queueDatas,
      filterServerTable: new Map(),
      ...(topicQueueMappingByBroker === undefined ? {} : { topicQueueMappingByBroker }),
    }
  }

  /** Returns a topic's queues at broker groups that are down, which stay in producers' routes. */
  keptQueuesOf(topic: string): QueueData[] {
    return this.#topics.keptQueuesOf(topic)
  }

  /** Iterates over the queues of all topics, including those of broker groups that are down. */
  allQueues(): Iterable<[topic: string, queues: QueueData[]]> {
    return this.#topics.all()
  }

  /** Adds a saved broker group with its queues, as a group that is down. */
  restoreKeptGroup(name: string, group: KeptGroup, topics: Iterable<readonly [string, QueueData]>): void {
    this.kept.add(name, group)
    for (const [topic, queues] of topics) this.#topics.put(topic, queues)
    this.#topics.markKept(name)
  }

  clusterInfo(): ClusterInfo {
    const brokerAddrTable = new Map<string, BrokerData>()
    for (const broker of this.#brokers.all()) brokerAddrTable.set(broker.name, broker.toBrokerData())
    const clusters = Array.from(this.#brokers.clusters(), ([name, names]) => [name, [...names]] as const)
    return { brokerAddrTable, clusterAddrTable: new Map(clusters) }
  }

  /** Returns the members of a broker name, none if it is unknown. `cluster` is returned as given. */
  memberGroup(cluster: string, brokerName: string): BrokerMemberGroup {
    return { cluster, brokerName, brokerAddrs: this.#brokers.get(brokerName)?.addresses() ?? new Map() }
  }

  membersOf(brokerName: string): Iterable<BrokerMember> {
    return this.#brokers.get(brokerName)?.members.values() ?? []
  }

  topics(): TopicNames {
    return this.#topics.names()
  }

  /** Returns the topics of the brokers in a cluster; none for an unknown cluster. */
  topicsOfCluster(clusterName: string): TopicNames {
    const brokerNames = this.#brokers.clusters().get(clusterName)
    return brokerNames ? this.#topics.namesOf(brokerNames) : []
  }

  /** Returns the names of clusters and brokers, which are also topics, and the address of one broker. */
  systemTopics(): TopicList {
    const topics: string[] = []
    for (const [clusterName, brokerNames] of this.#brokers.clusters())
      pushAll(topics, [clusterName, ...brokerNames])
    const [first] = this.#brokers.all()
    const [brokerAddr] = first?.addresses().values() ?? []
    return { topics: [...new Set(topics)], ...(brokerAddr === undefined ? {} : { brokerAddr }) }
  }

  /** Returns the topics with RocketMQ's UNIT flag (unit mode). */
  unitTopics(): TopicNames {
    return this.#topics.namesByFlag(isUnit)
  }

  /** Returns the topics with RocketMQ's UNIT_SUB flag, which unit-mode consumers subscribe to. */
  unitSubTopics(): TopicNames {
    return this.#topics.namesByFlag(isUnitSub)
  }

  /** Returns the topics with RocketMQ's UNIT_SUB flag, but without its UNIT flag. */
  unitSubUnUnitTopics(): TopicNames {
    return this.#topics.namesByFlag((flag) => isUnitSub(flag) && !isUnit(flag))
  }

  /**
   * Removes the write permission from all topics of a broker. They stay read-only until they change
   * or `addWritePerm` is called. A group that is down leaves the routes.
   * @returns the number of its topics
   */
  wipeWritePerm(brokerName: string): number {
    const count = this.#topics.wipeWritePerm(brokerName)
    if (!this.#brokers.get(brokerName)) this.kept.forget(brokerName)
    return count
  }

  /**
   * Undoes `wipeWritePerm`. Unlike in RocketMQ, the default topic TBW102 keeps its inherit permission.
   * @returns the number of the broker's topics
   */
  addWritePerm(brokerName: string): number {
    return this.#topics.addWritePerm(brokerName)
  }

  /**
   * Adds queues of a topic to those already known.
   * @returns false if one of the brokers is unknown; nothing changes then
   * @throws MqError as `register`
   */
  registerTopic(topic: string, queueDatas: readonly QueueData[]): boolean {
    if (queueDatas.some(({ brokerName }) => this.#brokers.get(brokerName) === undefined)) return false
    for (const queues of queueDatas) this.#topics.checkLimits(queues.brokerName, [topic])
    for (const queues of queueDatas) {
      const brokerName = this.#brokers.get(queues.brokerName)?.name ?? queues.brokerName
      this.#topics.put(topic, { ...queues, brokerName })
    }
    return true
  }

  /** Deletes a topic until a broker registers it again. */
  deleteTopic(topic: string): void {
    this.#topics.delete(topic)
  }

  /** Deletes a topic for the brokers of one cluster. */
  deleteTopicOfCluster(topic: string, clusterName: string): void {
    const kept = [...this.kept.all].flatMap(([name, { cluster }]) => (cluster === clusterName ? name : []))
    this.#topics.deleteFromBrokers(topic, [...(this.#brokers.clusters().get(clusterName) ?? []), ...kept])
  }

  #acceptRegistration(
    registration: RegisteredBroker,
    nowMs: number,
    former: BrokerMember | undefined,
  ): RegisterOutcome {
    const { brokerId, brokerAddr, enableActingMaster, topics } = registration
    const broker = this.#brokers.getOrCreate(
      copiedString(registration.brokerName),
      copiedString(registration.clusterName),
    )
    const before = broker.members.get(brokerId)
    const isSame = before?.address === brokerAddr
    this.#brokers.moveTo(broker, copiedString(registration.clusterName))
    broker.enableActingMaster = enableActingMaster ?? false
    broker.zoneName = registration.zoneName === undefined ? undefined : copiedString(registration.zoneName)
    const member: BrokerMember = {
      brokerId,
      address: copiedString(brokerAddr),
      haServerAddr: copiedString(registration.haServerAddr),
      ...optionalMemberFieldsOf(registration),
      // Keep the previous data version until the topics are stored, so that the broker resends refused topics.
      dataVersion: isSame ? before.dataVersion : NO_VERSION,
      lacksMessages: registration.lacksMessages ?? false,
      peerId: registration.peerId,
      timeoutMs: registration.timeoutMs ?? BROKER_TIMEOUT_MS,
      seenMs: nowMs,
      ledMs: former?.ledMs,
    }
    this.#brokers.putMember(broker, member)
    this.kept.recordGroupState(broker, member, registration.state, former === undefined)
    const isChanged = !isSame || !isSameVersion(before.dataVersion, topics.dataVersion)
    const isSlave = brokerId !== MASTER_ID
    const isFirst = brokerId === broker.brokerIdMin
    // Without a master, take topics from other slaves too, because the slave with the lowest id may lack some.
    const hasMore = !isFirst && !broker.hasMaster && !member.lacksMessages
    if (!isSlave || (enableActingMaster !== undefined && (isFirst || hasMore)))
      this.#storeTopics(broker, registration, { isChanged: isChanged && isFirst, isFirst, isSlave })
    if (registration.slice?.isLast !== false)
      this.#completeRegistration(broker, { ...member, dataVersion: topics.dataVersion })
    return {
      status: 'registered',
      isFirst: before === undefined,
      replaced: isSame ? undefined : before?.address,
      master: brokerId === MASTER_ID ? undefined : broker.members.get(MASTER_ID),
    }
  }

  #completeRegistration(broker: Broker, member: BrokerMember): void {
    this.#brokers.putMember(broker, member)
    if (hasAllTopics(member) && this.#topics.dropKept(broker.name)) this.onSweepNeeded()
  }

  #storeTopics(
    broker: Broker,
    { slice, topics: table }: RegisteredBroker,
    how: { isChanged: boolean; isFirst: boolean; isSlave: boolean },
  ): void {
    const brokerName = broker.name
    const configs = slice?.configs ?? [...table.topicConfigTable.values()]
    const taken = configs.filter(({ topicName }) => how.isChanged || !this.#topics.has(topicName, brokerName))
    this.#topics.checkLimits(
      brokerName,
      taken.map(({ topicName }) => topicName),
    )
    const isReadOnly = how.isSlave && broker.enableActingMaster
    for (const config of taken)
      this.#topics.put(config.topicName, queueDataOf(brokerName, config, isReadOnly))
    for (const { topicName } of taken) {
      const mapping = table.topicQueueMappingInfoMap.get(topicName)
      if (mapping !== undefined) this.#topics.putMapping(topicName, brokerName, mapping)
    }
    const isWhole = slice?.isLast !== false && table.topicQueueMappingInfoMap.size === 0
    if (isWhole && how.isFirst && this.#rules.deleteTopicWithBrokerRegistration)
      this.#topics.retain(brokerName, table.topicConfigTable)
  }

  #unregisterWhere(isOver: (member: BrokerMember) => boolean): BrokerAddress[] {
    const over: BrokerAddress[] = []
    for (const broker of this.#brokers.all()) {
      for (const member of broker.members.values()) {
        if (isOver(member)) over.push({ brokerName: broker.name, address: member.address })
      }
    }
    this.unregister(over)
    return over
  }

  /** Updates brokers that have lost a member. */
  #updateAfterRemoval(brokers: Iterable<Broker>): void {
    const gone = new Set<string>()
    for (const broker of brokers) {
      if (broker.members.size === 0) {
        this.#brokers.remove(broker)
        if (this.kept.all.has(broker.name)) this.#topics.markKept(broker.name)
        else gone.add(broker.name)
      } else if (broker.enableActingMaster && !broker.hasMaster) {
        // Make the topics read-only, because a slave that acts as master accepts no messages.
        this.wipeWritePerm(broker.name)
      }
    }
    if (!this.#topics.removeBrokers(gone)) this.onSweepNeeded()
  }

  /**
   * Returns the addresses of a broker. Without a master, the first slave is shown as master if that
   * is enabled and the topic is read-only.
   */
  #brokerDataFor(topic: string, broker: Broker, queues: QueueData): BrokerData {
    // List all members for the topic named after the broker, because brokers find their group through it.
    const data = broker.toBrokerData(topic === broker.name ? broker.addresses() : broker.readableAddresses())
    const brokerIdMin = broker.brokerIdMin
    if (
      !this.#rules.supportActingMaster ||
      !broker.enableActingMaster ||
      broker.hasMaster ||
      brokerIdMin === undefined ||
      isWritable(queues.perm) ||
      topic.startsWith(MEMBER_GROUP_TOPIC_PREFIX)
    ) {
      return data
    }
    const entries = Array.from(
      data.brokerAddrs,
      ([id, address]) => [id === brokerIdMin ? MASTER_ID : id, address] as const,
    )
    return { ...data, brokerAddrs: new Map(entries) }
  }
}

/** A data version that matches no broker's, so that the broker's topics count as changed. */
const NO_VERSION: DataVersion = { counter: -1, stateVersion: -1, timestamp: -1 }

function queueDataOf(brokerName: string, config: TopicConfig, isReadOnly: boolean): QueueData {
  return {
    brokerName,
    readQueueNums: config.readQueueNums,
    writeQueueNums: config.writeQueueNums,
    perm: isReadOnly ? config.perm & ~Permission.WRITE : config.perm,
    topicSysFlag: config.topicSysFlag,
  }
}

function isUnit(topicSysFlag: number): boolean {
  return (topicSysFlag & TopicSysFlag.UNIT) !== 0
}

function isUnitSub(topicSysFlag: number): boolean {
  return (topicSysFlag & TopicSysFlag.UNIT_SUB) !== 0
}

function optionalMemberFieldsOf({
  direct,
  raftGroup,
  startId,
}: RegisteredBroker): Pick<BrokerMember, 'direct' | 'raftGroup' | 'startId'> {
  return {
    ...(direct && { direct: { ...direct, address: copiedString(direct.address) } }),
    ...(raftGroup && { raftGroup: copiedString(raftGroup) }),
    ...(startId && { startId: copiedString(startId) }),
  }
}
