import type { Host } from '../../base/host.ts'
import { firstStep } from '../../replication/raft/founding.ts'
import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { RaftFolder } from '../../replication/raft/log/raft-folder.ts'
import { ticksOf } from '../../replication/raft/timing.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import { LogTruncation } from '../../store/copy/log-truncation.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { MemberBroker } from './member-broker.ts'

/** A reason to wait is logged after this time: the others need a moment to start and to connect. */
const QUIET_TICKS = ticksOf(3000)

/** Time before a member begins a group of its own. Members that its dLegerPeers lacks may have one, and call it. */
const ALONE_TICKS = ticksOf(500)

interface Parts {
  readonly host: Host
  readonly config: ClusterSettings
  readonly folder: RaftFolder
  readonly peers: ReadonlyMap<string, Peer>
}

/** Brings a store into a group: as its first one, or empty. */
export class Bootstrap {
  /** Why the store is in no group yet. Empty if it is in one. */
  problem = ''
  readonly #parts: Parts
  #problemTicks = 0
  #aloneTicks = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Called while the store is in no group.
   * @returns whether it is in one now
   * @throws the disk's error
   */
  tick(member: MemberBroker, own: MemberReport): boolean {
    const { config, host, peers } = this.#parts
    const others = [...peers.values()].flatMap(({ name, report }) =>
      report ? [[name, report] as const] : [],
    )
    const step = firstStep(config.dLegerSelfId, own, new Map(others))
    if (step.kind === 'wait') {
      const refused = [...peers.values()].find(({ refusal }) => refusal !== '')
      this.#wait(refused ? `it cannot work with ${refused.name}: ${refused.refusal}` : step.problem)
      return false
    }
    if (step.kind === 'found' && own.peers.length === 1 && ++this.#aloneTicks < ALONE_TICKS) return false
    this.problem = ''
    if (step.kind === 'found') member.found()
    else member.join(step.leader)
    const text = step.kind === 'found' ? 'this member has begun a new group' : 'this member joins the group'
    host.log.info({ group: config.dLegerGroup }, text)
    return true
  }

  /**
   * Empties the closed store. A damaged one joins the group as a new one. Any other keeps its seat, because
   * the group may need it for a majority.
   * @throws the disk's error
   */
  empty(isDamaged: boolean): void {
    const { config, folder, host } = this.#parts
    const rootDir = config.storePathRootDir
    if (!isDamaged) folder.forgetEntries()
    new LogTruncation(host.disk, rootDir).plan({ endsAt: 0, isKept: isDamaged, completeAt: 0 })
    if (isDamaged) folder.clear()
    const why = isDamaged
      ? `its store is damaged. The old log is kept in ${CUT_FOLDER.pathIn(rootDir)}: delete it when this member is in sync`
      : 'the messages after its own have expired at the leader'
    host.log.warn({}, `this member copies all messages of the group again, because ${why}`)
  }

  #wait(problem: string): void {
    this.#problemTicks = problem === this.problem ? this.#problemTicks + 1 : 0
    this.problem = problem
    if (this.#problemTicks === QUIET_TICKS) this.#parts.host.log.warn({}, `this member waits: ${problem}`)
  }
}
