import type { Clock, Endpoint, Logger } from '../../../base/host.ts'
import { endpointOf } from '../../../base/written/address.ts'
import type { RaftStatus } from '../../../protocol/body/replication-status.ts'
import type { KafkaNode } from '../../../protocol/model/kafka-nodes.ts'
import type { Peer } from '../../../replication/raft/links/peer.ts'
import { followerIdOf } from '../../../server/config/raft-config.ts'
import type { NodeList, NodeSource } from './node-source.ts'

/**
 * A broker stays listed for this long after its last sign. librdkafka 2.16 can wait for ever in a transaction if the
 * last coordinator of its group leaves the list before it has found the next one.
 */
export const LISTED_MS = 30_000

interface Parts {
  readonly clock: Pick<Clock, 'monoMs'>
  /** Time of the last contact with each other member. The map outlasts a gateway. */
  readonly heardMs: Map<string, number>
  readonly log: Logger
  /** The address of this member for Kafka clients. */
  readonly own: Endpoint
  readonly isLeader: boolean
  readonly peers: ReadonlyMap<string, Pick<Peer, 'isHeard' | 'lastReport'>>
  readonly status: () => Pick<RaftStatus, 'leader' | 'members' | 'name'> | undefined
}

/** The members of a Raft group for Kafka clients. Each reports its address to the others. Member n2 is node 2. */
export class MemberNodes implements NodeSource {
  readonly isLeader: boolean
  readonly #parts: Parts
  /** The last leader that had no Kafka port. */
  #warnedOf = ''

  constructor(parts: Parts) {
    this.#parts = parts
    this.isLeader = parts.isLeader
  }

  get leaderAddress(): string {
    const { leader, members = [] } = this.#parts.status() ?? {}
    return members.find(({ name }) => name === leader)?.address ?? ''
  }

  /**
   * Admin clients call each node, so those that stay down are left out. But a member without a leader may be the one
   * that is cut off, and its clients must not forget the others.
   */
  list(): NodeList {
    const { own, peers, status } = this.#parts
    const { leader = '', members = [], name: ownName = '' } = status() ?? {}
    const nodes = members.flatMap((member): KafkaNode[] => {
      const { isInSync, name } = member
      const id = nodeIdOf(name)
      if (name === ownName) return [{ ...own, id, isInSync }]
      const peer = peers.get(name)
      const address = peer?.lastReport?.kafkaAddress
      const isListed = leader === '' || name === leader || (member.role !== 'REMOVED' && this.#wasHeard(name))
      return address && isListed ? [{ ...endpointOf(address), id, isInSync }] : []
    })
    const hasLeader = leader !== '' && nodes.some(({ id }) => id === nodeIdOf(leader))
    const downIds = members
      .filter(({ name, role }) => hasLeader && name !== ownName && name !== leader && role !== 'REMOVED')
      .filter(({ name }) => !peers.get(name)?.isHeard)
      .map(({ name }) => nodeIdOf(name))
    return { nodes, downIds, ownId: nodeIdOf(ownName), leaderId: hasLeader ? nodeIdOf(leader) : -1 }
  }

  #wasHeard(name: string): boolean {
    const { clock, heardMs, peers } = this.#parts
    if (peers.get(name)?.isHeard) heardMs.set(name, clock.monoMs())
    return clock.monoMs() - (heardMs.get(name) ?? Number.NEGATIVE_INFINITY) < LISTED_MS
  }

  tick(): void {
    const { log, peers, status } = this.#parts
    for (const name of peers.keys()) this.#wasHeard(name)
    const leader = status()?.leader ?? ''
    if (peers.get(leader)?.lastReport?.kafkaAddress !== '' || leader === this.#warnedOf) return
    this.#warnedOf = leader
    log.warn(
      { leader },
      'the leader has no port for Kafka clients, so they must wait: set its kafkaListenPort',
    )
  }
}

function nodeIdOf(name: string): number {
  return followerIdOf(name) - 1
}
