import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import type { Mesh } from '../../replication/raft/links/mesh.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { RemoteLeader } from '../client-ports.ts'
import type { ProcessParts } from '../process-parts.ts'
import type { GroupView } from './group-view.ts'

interface LeaderRouteParts extends Pick<ProcessParts, 'config' | 'host' | 'leaders' | 'ports'> {
  readonly mesh: Mesh
  readonly view: GroupView
  /** Called when another member has begun to lead. */
  readonly onSuccessor: () => void
}

interface Remote extends RemoteLeader {
  readonly peer: Peer
  readonly term: number
  sinceMs: number
}

/** Routes the clients of a member to the present leader, and records each leader change. */
export class LeaderRoute {
  readonly #parts: LeaderRouteParts
  /** The current remote leader. It is one object per leader and term, because the ports compare leaders by identity. */
  #remote: Remote | undefined

  constructor(parts: LeaderRouteParts) {
    this.#parts = parts
  }

  /** Called when the report of any member has changed. */
  update(own: MemberReport): void {
    const { host, onSuccessor, ports, view } = this.#parts
    const isNew = view.update(own)
    const peer = own.isServing ? undefined : view.leader
    const term = peer?.report?.term ?? 0
    this.#remote = peer && this.#updatedRemote(peer, term)
    if (isNew) this.#recordLeaderChange(own, peer)
    if (isNew && peer) {
      host.log.info({ leader: peer.name, term }, 'another member is the leader')
      onSuccessor()
    }
    ports.route(own.isServing ? 'self' : this.#remote)
  }

  /** Records a leader change. @param peer the new leader; undefined if it is this member */
  #recordLeaderChange(own: MemberReport, peer: Peer | undefined): void {
    const { config, host, leaders } = this.#parts
    const { address, term } = peer?.report ?? own
    const atMs = host.clock.nowMs() - (peer?.report?.servedMs ?? 0)
    leaders.add({ atMs, term, leader: peer?.name ?? config.values.dLegerSelfId, address })
  }

  #updatedRemote(peer: Peer, term: number): Remote {
    const known = this.#remote
    const remote = known?.peer === peer && known.term === term ? known : this.#remoteOf(peer, term)
    // Keep the earliest estimate of when the leader began to serve, because a report can arrive late.
    remote.sinceMs = Math.min(remote.sinceMs, this.#parts.host.clock.monoMs() - (peer.report?.servedMs ?? 0))
    return remote
  }

  #remoteOf(peer: Peer, term: number): Remote {
    const first = peer.report
    return {
      peer,
      term,
      sinceMs: Number.POSITIVE_INFINITY,
      get isHeard() {
        return peer.isHeard
      },
      get ports() {
        return (peer.report ?? first)?.ports ?? {}
      },
      drainsProxied: peer.report?.needsDrain !== undefined,
      connect: (client, done, isWanted) => this.#parts.mesh.connectFor(client, peer, done, isWanted),
    }
  }
}
