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
 * The first of an id's four bytes must be zero. librdkafka 2.3 to 2.10 reads the cluster id up to a zero byte, and in
 * Metadata the id of the controller follows it.
 */
const ID_MAX = 2 ** 24 - 1

interface Parts {
  readonly clock: Pick<Clock, 'monoMs'>
  /** The other brokers by id, with the time when they were last listed. The map outlasts a gateway. */
  readonly former: Map<number, { readonly node: KafkaNode; readonly atMs: number }>
  readonly log: Logger
  readonly history: { readonly epoch: number }
  /** The address of this broker for Kafka clients. */
  readonly own: KafkaAddress
  readonly cluster: Pick<Cluster, 'calls' | 'leaderAddress' | 'nodes' | 'role' | 'slavesAtStart'>
}

/**
 * A master and its slaves for Kafka clients. The master asks its slaves for their addresses, and they ask it for all.
 *
 * Clients keep their connection to an id, also when the id gets another address. So an id follows from the address,
 * and not from `brokerId`, which changes at a promotion. That holds for a single broker too: it may get a slave, and
 * librdkafka does not repeat its requests to an id that has gone.
 */
export class ReplicaNodes implements NodeSource {
  readonly #parts: Parts
  #others: readonly KafkaNode[] = []
  /** The id of the master of this slave, while it responds. */
  #masterId = -1
  #isAsking = false
  /** `slavesAtStart`, until they have been asked. */
  #unasked: readonly string[]
  /** Brokers whose refusal has been logged. */
  readonly #refusing = new Set<string>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#unasked = parts.cluster.slavesAtStart
  }

  get #isLeader(): boolean {
    return this.#parts.cluster.role === 'leader'
  }

  get isIncomplete(): boolean {
    return this.#unasked.length > 0 && this.#isLeader
  }

  list(): NodeList {
    const { own } = this.#parts
    const ownId = 1 + (crc32(endpointText(own)) % ID_MAX)
    const isLeader = this.#isLeader
    const isInSync = isLeader || this.#others.some(({ id, isInSync }) => id === ownId && isInSync)
    const nodes = [{ ...own, id: ownId, isInSync }, ...this.#others.filter(({ id }) => id !== ownId)]
    const runningCount = nodes.length
    for (const { node } of this.#parts.former.values())
      if (!nodes.some(({ host, port }) => host === node.host && port === node.port)) nodes.push(node)
    const downIds = isLeader ? nodes.slice(runningCount).map(({ id }) => id) : []
    return { nodes, downIds, ownId, leaderId: isLeader ? ownId : this.#masterId }
  }

  tick(): void {
    if (this.#isAsking) return
    this.#isAsking = true
    void (this.#isLeader ? this.#askSlaves() : this.#askMaster()).catch(this.#failed).then(() => {
      this.#isAsking = false
      this.#noteOthers()
    })
  }

  /** `nodes()` can fail with a disk error. Keep the previous node list. */
  readonly #failed = (error: unknown): void => {
    this.#parts.log.debug({ error: messageOf(error) }, 'could not read the replication status')
  }

  #noteOthers(): void {
    const { clock, former } = this.#parts
    const atMs = clock.monoMs()
    for (const node of this.#others) former.set(node.id, { node: { ...node, isInSync: false }, atMs })
    for (const [id, each] of former) if (atMs - each.atMs >= LISTED_MS) former.delete(id)
  }

  async #askSlaves(): Promise<void> {
    if (this.#unasked.length > 0) {
      const found = await Promise.all(this.#unasked.map((address) => this.#askSlave(address, false)))
      this.#others = found.flat()
      this.#unasked = []
      this.#noteOthers()
    }
    const asked = this.#parts.cluster
      .nodes()
      .filter(({ isSelf }) => !isSelf)
      .map(({ address, isInSync }) => this.#askSlave(address, isInSync))
    this.#others = (await Promise.all(asked)).flat()
  }

  async #askSlave(address: string, isInSync: boolean): Promise<KafkaNode[]> {
    const { nodes, ownId } = await this.#ask(address)
    return nodes.filter(({ id }) => id === ownId).map((node) => ({ ...node, isInSync }))
  }

  /** Keeps the previous node list while there is no master, so that clients can find its successor. */
  async #askMaster(): Promise<void> {
    const address = this.#parts.cluster.leaderAddress
    const { leaderId, nodes, ownId } = address ? await this.#ask(address) : NO_KAFKA_NODES
    this.#masterId = leaderId === ownId ? leaderId : -1
    this.#others = this.#masterId < 0 ? this.#others.map((node) => ({ ...node, isInSync: false })) : nodes
  }

  /** Returns no nodes for a broker that has no Kafka port, or does not respond. */
  async #ask(address: string): Promise<KafkaNodes> {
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
