import { allowMissingTopic, type BrokerAddress, type Cluster } from '../../../../admin/cluster/cluster.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import {
  decodeMappedTopic,
  encodeQueueMapping,
  GLOBAL_SCOPE,
  logicalOffset,
  type MappedTopic,
  routedQueues,
} from '../../../../protocol/model/queue-mapping.ts'
import { StaticTopicLayout } from './static-layout.ts'

/** Minimum increase of a mapping's epoch per change, as in RocketMQ's mqadmin. */
const EPOCH_STEP = 1000

/** Reads a static topic's queue mapping from the brokers, and writes changes back. */
export class StaticTopicChange {
  readonly layout: StaticTopicLayout
  /** Whether the brokers must accept mappings that contradict their current ones. */
  isForced = false
  readonly #context: VerbContext
  readonly #masters: readonly BrokerAddress[]
  #epoch: number

  private constructor(context: VerbContext, masters: readonly BrokerAddress[], layout: StaticTopicLayout) {
    this.#context = context
    this.#masters = masters
    this.layout = layout
    this.#epoch = layout.newest?.epoch ?? 0
  }

  /**
   * @param given mappings that replace the current ones, by broker name
   * @throws MqError if the topic is not static, or one of its brokers has no master
   */
  static async open(
    context: VerbContext,
    topic: string,
    given: ReadonlyMap<string, MappedTopic> = new Map(),
  ): Promise<StaticTopicChange> {
    const { layout, masters, missing } = await StaticTopicChange.read(context, topic, given)
    const change = new StaticTopicChange(context, masters, layout)
    // Fail if one of the topic's brokers is missing, or a queue could end up on two brokers.
    for (const name of missing) change.#addressOf(name)
    return change
  }

  /** Reads a static topic's mapping. Brokers without a master are returned as `missing`, instead of failing. */
  static async read(
    { cluster }: VerbContext,
    topic: string,
    given: ReadonlyMap<string, MappedTopic> = new Map(),
  ): Promise<{ layout: StaticTopicLayout; masters: BrokerAddress[]; missing: string[] }> {
    const masters = await cluster.masters()
    const known = new Map<string, MappedTopic>()
    for (const { address, brokerName } of masters) {
      const fields = { topic, lo: true }
      const response = await cluster
        .broker(address, RequestCode.GET_TOPIC_CONFIG, fields)
        .catch(allowMissingTopic)
      if (response) known.set(brokerName, decodeMappedTopic(response.body))
    }
    const layout = new StaticTopicLayout(topic, new Map([...known, ...given]))
    const inSegments = [...layout.queues.values()].flat().map(({ bname }) => bname)
    const needed = new Set([...inSegments, ...(await leadersInRoute(cluster, topic))])
    for (const { brokerName } of masters) needed.delete(brokerName)
    return { layout, masters, missing: [...needed] }
  }

  /**
   * Writes the layout to its brokers, and completes pending queue moves. Brokers without queues in the same clusters
   * get the topic too, so that consumers know them before a queue moves there.
   */
  async write(): Promise<void> {
    const { layout } = this
    const { moving } = layout
    this.#epoch = Math.max(this.#epoch + EPOCH_STEP, this.#context.clock.nowMs())
    // Update the new broker first, so that it accepts messages before the old one refuses them.
    for (const name of new Set(moving.map(({ to }) => to.bname))) await this.#put(name)
    for (const name of new Set(moving.map(({ from }) => from.bname))) await this.#put(name)
    for (const { from, id } of moving) {
      const fields = { topic: layout.topic, queueId: from.queueId, lo: false }
      const address = this.#addressOf(from.bname)
      const { extFields } = await this.#context.cluster.broker(address, RequestCode.GET_MAX_OFFSET, fields)
      layout.setSegmentStart(id, logicalOffset(from, Number(extFields.offset)))
    }
    const own = this.#masters.filter(({ brokerName }) => layout.brokers.includes(brokerName))
    const clusters = new Set(own.map(({ cluster }) => cluster))
    for (const { brokerName, cluster } of this.#masters)
      if (clusters.has(cluster)) await this.#put(brokerName)
  }

  async #put(bname: string): Promise<void> {
    const { newest, queues, topic } = this.layout
    const { config, hostedQueues } = this.layout.partOf(bname)
    const { order, perm, readQueueNums, topicFilterType, topicSysFlag, writeQueueNums } = config
    const fields = {
      ...{ topic, defaultTopic: SystemTopic.AUTO_CREATE, force: this.isForced },
      ...{ order, perm, readQueueNums, topicFilterType, topicSysFlag, writeQueueNums },
    }
    const body = encodeQueueMapping({
      topic,
      scope: newest?.scope ?? GLOBAL_SCOPE,
      totalQueues: Math.max(queues.size, newest?.totalQueues ?? 0),
      bname,
      epoch: this.#epoch,
      dirty: false,
      hostedQueues,
    })
    const code = RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC
    await this.#context.cluster.broker(this.#addressOf(bname), code, fields, body)
  }

  #addressOf(name: string): string {
    const master = this.#masters.find(({ brokerName }) => brokerName === name)
    if (master) return master.address
    throw new ClientError(
      'notFound',
      `${name} has a part of static topic ${this.layout.topic}, but no running master. Start it, and run this command again`,
    )
  }
}

/** Returns the brokers that lead the topic's queues in the NameServers' route, including stopped brokers. */
async function leadersInRoute(cluster: Cluster, topic: string): Promise<string[]> {
  const route = await cluster.client.admin.route(topic).catch(allowMissingTopic)
  return routedQueues(topic, route?.topicQueueMappingByBroker).flatMap(({ leader }) => leader ?? [])
}
