import { crc32 } from 'node:zlib'
import { messageOf } from '../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import { endpointText } from '../../../../base/written/address.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import { PeerRefusal } from '../../../../cluster/peer-calls.ts'
import {
  type KafkaAddress,
  type KafkaNode,
  type KafkaNodes,
  NO_KAFKA_NODES,
} from '../../../../protocol/model/kafka-nodes.ts'
import { KAFKA_NODES } from '../../../../protocol/peer/kafka-calls.ts'
import { LISTED_MS } from './member-nodes.ts'
import type { NodeList, NodeSource } from './node-source.ts'

const REQUEST_MS_MAX = 2000

/**
 * The highest node id. Its first byte must be zero: librdkafka 2.3 to 2.10 reads the cluster id up to a zero byte, and
 * in Metadata the controller id follows the cluster id.
 */
const ID_MAX = 2 ** 24 - 1

interface ReplicaNodesParts {
  readonly clock: Pick<Clock, 'monoMs'>
  /** The other brokers by id, with the time when each was last listed. The map survives a change of gateway. */
  readonly former: Map<number, { readonly node: KafkaNode; readonly atMs: number }>
  readonly log: Logger
  readonly history: { readonly epoch: number }
  /** The address of this broker for Kafka clients. */
  readonly own: KafkaAddress
  readonly cluster: Pick<Cluster, 'calls' | 'leaderAddress' | 'nodes' | 'role' | 'slavesAtStart'>
}

/**
 * Lists a master and its slaves as Kafka nodes. The master asks its slaves for their addresses, and they ask it for the
 * whole list.
 *
 * Clients keep their connection to a node id even when its address changes. So the id is derived from the address, not
 * from `brokerId`, which changes at a promotion. This also applies to a single broker: it may get a slave, and
 * librdkafka does not retry requests to an id that is gone.
 */
export class ReplicaNodes implements NodeSource {
  readonly #parts: ReplicaNodesParts
  #otherNodes: readonly KafkaNode[] = []
  /** The node id of this slave's master; -1 while the master does not respond. */
  #masterId = -1
  #isRequestingNodes = false
  /** The addresses from `slavesAtStart` that have not been asked for their Kafka address yet. */
  #unaskedSlaves: readonly string[]
  /** Addresses of brokers that refused this broker's requests. Each refusal is logged once. */
  readonly #refusing = new Set<string>()

  constructor(parts: ReplicaNodesParts) {
    this.#parts = parts
    this.#unaskedSlaves = parts.cluster.slavesAtStart
  }

  get #isLeader(): boolean {
    return this.#parts.cluster.role === 'leader'
  }

  get isIncomplete(): boolean {
    return this.#unaskedSlaves.length > 0 && this.#isLeader
  }

  list(): NodeList {
    const { own } = this.#parts
    const ownId = 1 + (crc32(endpointText(own)) % ID_MAX)
    const isLeader = this.#isLeader
    const isInSync = isLeader || this.#otherNodes.some(({ id, isInSync }) => id === ownId && isInSync)
    const nodes = [{ ...own, id: ownId, isInSync }, ...this.#otherNodes.filter(({ id }) => id !== ownId)]
    const runningCount = nodes.length
    for (const { node } of this.#parts.former.values())
      if (!nodes.some(({ host, port }) => host === node.host && port === node.port)) nodes.push(node)
    const downIds = isLeader ? nodes.slice(runningCount).map(({ id }) => id) : []
    return { nodes, downIds, ownId, leaderId: isLeader ? ownId : this.#masterId }
  }

  tick(): void {
    if (this.#isRequestingNodes) return
    this.#isRequestingNodes = true
    void (this.#isLeader ? this.#askSlaves() : this.#askMaster()).catch(this.#failed).then(() => {
      this.#isRequestingNodes = false
      this.#rememberListedNodes()
    })
  }

  /** Handles a failure to list the nodes, such as a disk error. The previous node list stays in use. */
  readonly #failed = (error: unknown): void => {
    this.#parts.log.debug({ error: messageOf(error) }, 'could not read the replication status')
  }

  #rememberListedNodes(): void {
    const { clock, former } = this.#parts
    const atMs = clock.monoMs()
    for (const node of this.#otherNodes) former.set(node.id, { node: { ...node, isInSync: false }, atMs })
    for (const [id, each] of former) if (atMs - each.atMs >= LISTED_MS) former.delete(id)
  }

  async #askSlaves(): Promise<void> {
    if (this.#unaskedSlaves.length > 0) {
      const found = await Promise.all(this.#unaskedSlaves.map((address) => this.#askSlave(address, false)))
      this.#otherNodes = found.flat()
      this.#unaskedSlaves = []
      this.#rememberListedNodes()
    }
    const asked = this.#parts.cluster
      .nodes()
      .filter(({ isSelf }) => !isSelf)
      .map(({ address, isInSync }) => this.#askSlave(address, isInSync))
    this.#otherNodes = (await Promise.all(asked)).flat()
  }

  async #askSlave(address: string, isInSync: boolean): Promise<KafkaNode[]> {
    const { nodes, ownId } = await this.#requestNodes(address)
    return nodes.filter(({ id }) => id === ownId).map((node) => ({ ...node, isInSync }))
  }

  /** Asks the master for the node list. Without a master, the old list stays, so clients can find its successor. */
  async #askMaster(): Promise<void> {
    const address = this.#parts.cluster.leaderAddress
    const { leaderId, nodes, ownId } = address ? await this.#requestNodes(address) : NO_KAFKA_NODES
    this.#masterId = leaderId === ownId ? leaderId : -1
    this.#otherNodes =
      this.#masterId < 0 ? this.#otherNodes.map((node) => ({ ...node, isInSync: false })) : nodes
  }

  /** Returns no nodes for a broker that has no Kafka port, or does not respond. */
  async #requestNodes(address: string): Promise<KafkaNodes> {
    const { cluster, log } = this.#parts
    try {
      return await cluster.calls.forward(address, KAFKA_NODES, this.#parts.history.epoch, REQUEST_MS_MAX)
    } catch (error) {
      const isDenied = error instanceof PeerRefusal && error.isDenied
      if (isDenied && this.#refusing.size < this.#refusing.add(address).size)
        log.warn(
          { address, error: error.reason },
          'another broker of this name refuses this one, so Kafka clients do not learn of it. Give both the same innerClientAuthenticationCredentials',
        )
      log.debug(
        { address, error: messageOf(error) },
        'a broker does not return its address for Kafka clients',
      )
      return NO_KAFKA_NODES
    }
  }
}
