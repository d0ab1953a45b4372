import type { Clock, Logger } from '../../../../base/host.ts'
import { endpointOf } from '../../../../base/written/address.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import type { ClusterNode } from '../../../../cluster/cluster-node.ts'
import { followerIdOf } from '../../../../cluster/raft/raft-peers.ts'
import type { KafkaAddress, KafkaNode } from '../../../../protocol/model/kafka-nodes.ts'
import type { NodeList, NodeSource } from './node-source.ts'

/**
 * A broker stays listed this long after the last contact. librdkafka 2.16 can hang in a transaction if its last group
 * coordinator leaves the broker list before the client has found the next one.
 */
export const LISTED_MS = 30_000

/** Kafka node ids reserved per broker group. Member n2 of group number 3 is node 3002. */
const IDS_PER_GROUP = 1000

interface MemberNodesParts {
  readonly peers: { readonly number: number }
  readonly clock: Pick<Clock, 'monoMs'>
  /** Time of the last contact with each other Raft member. The map survives a change of gateway. */
  readonly heardMs: Map<string, number>
  readonly log: Logger
  /** The address of this member for Kafka clients. */
  readonly own: KafkaAddress
  readonly cluster: Pick<Cluster, 'nodes'>
}

/** Lists the members of a Raft group as Kafka nodes. Each member reports its address to the others. */
export class MemberNodes implements NodeSource {
  readonly #parts: MemberNodesParts
  /** The last leader for which the warning about a missing Kafka port was logged. */
  #warnedLeader = ''

  constructor(parts: MemberNodesParts) {
    this.#parts = parts
  }

  /**
   * Omits members that stay down, because admin clients call every node. Without a leader, all are listed: this member
   * may be the one that is cut off, and its clients must not forget the others.
   */
  list(): NodeList {
    const members = this.#parts.cluster.nodes()
    const idOf = (member: ClusterNode | undefined): number =>
      member ? this.#parts.peers.number * IDS_PER_GROUP + followerIdOf(member.name) - 1 : -1
    const leader = members.find(({ isLeader }) => isLeader)
    const nodes = members.flatMap((member): KafkaNode[] => {
      const { isInSync, isLeader, isRemoved, isSelf, ports } = member
      const id = idOf(member)
      if (isSelf) return [{ ...this.#parts.own, id, isInSync }]
      const { address, directAddress } = ports?.kafka ?? {}
      const isListed = !leader || isLeader || (!isRemoved && this.#hadRecentContact(member))
      if (!address || !isListed) return []
      return [
        { ...endpointOf(address), ...(directAddress && { direct: endpointOf(directAddress) }), id, isInSync },
      ]
    })
    const leaderId = nodes.find(({ id }) => id === idOf(leader))?.id ?? -1
    const downIds = members
      .filter(({ isHeard, isLeader, isRemoved }) => leaderId >= 0 && !isHeard && !isLeader && !isRemoved)
      .map(idOf)
    return { nodes, downIds, ownId: idOf(members.find(({ isSelf }) => isSelf)), leaderId }
  }

  #hadRecentContact({ isHeard, name }: ClusterNode): boolean {
    const { clock, heardMs } = this.#parts
    if (isHeard) heardMs.set(name, clock.monoMs())
    return clock.monoMs() - (heardMs.get(name) ?? Number.NEGATIVE_INFINITY) < LISTED_MS
  }

  tick(): void {
    const { cluster, log } = this.#parts
    const others = cluster.nodes().filter(({ isSelf }) => !isSelf)
    for (const member of others) this.#hadRecentContact(member)
    const leader = others.find(({ isLeader }) => isLeader)
    if (!leader?.ports || leader.ports.kafka?.address || leader.name === this.#warnedLeader) return
    this.#warnedLeader = leader.name
    log.warn(
      { leader: leader.name },
      'the leader has no port for Kafka clients, so they must wait: set its kafkaListenPort',
    )
  }
}
