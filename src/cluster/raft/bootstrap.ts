import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { replaceWithoutBackupSync } from '../../base/lone-file.ts'
import { RESTORED_FILE } from '../../broker/topics/replication/log-takeover.ts'
import type { RecoverGroupRequest } from '../../protocol/body/recover-group-request.ts'
import { holderText } from '../../protocol/model/group-lineage.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { nextBootstrapStep } from '../../replication/raft/founding.ts'
import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { RaftFolder } from '../../replication/raft/log/raft-folder.ts'
import { NO_SNAPSHOT } from '../../replication/raft/log/snapshot.ts'
import { ticksOf } from '../../replication/raft/timing.ts'
import { LogTruncation } from '../../store/copy/log-truncation.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { NameGuard } from './identity/name-guard.ts'
import type { MemberBroker } from './member-broker.ts'
import { rejoinedState } from './rejoin.ts'
import { storeStandingOf } from './store-standing.ts'

/** Delay before a reason for waiting is logged, because the other members need a moment to start and connect. */
const QUIET_TICKS = ticksOf(3000)

/** Wait before a lone member founds a group, so that a group missing from its dLegerPeers can contact it first. */
const ALONE_TICKS = ticksOf(500)

/**
 * Terms to skip in a recovery. NameServers without group ids prefer the higher term, and old members may have held more
 * elections.
 */
const RECOVERY_TERMS = 1000

interface RaftBootstrapParts {
  readonly guard: NameGuard
  readonly host: Host
  readonly config: ClusterSettings
  readonly folder: RaftFolder
  readonly peers: ReadonlyMap<string, Peer>
}

/** Brings a store into a Raft group: as the founding member, or as an empty new one. */
export class RaftBootstrap {
  /** Why the store is in no group yet. Empty if it is in one. */
  problem = ''
  readonly #parts: RaftBootstrapParts
  #problemTicks = 0
  #aloneTicks = 0
  /** A recovery that an operator has ordered, until the new group begins. After a crash, the operator repeats it. */
  #recovery: { readonly givenUp: readonly string[]; readonly formerTerm: number } | undefined

  constructor(parts: RaftBootstrapParts) {
    this.#parts = parts
  }

  /**
   * Founds or joins a group if possible. Called while the store is in none.
   * @returns whether it is in one now
   * @throws the disk's error
   */
  tick(member: MemberBroker, own: MemberReport): boolean {
    const { config, guard, host, peers } = this.#parts
    if (this.#recovery) {
      this.#foundGroup(member, 0)
      return true
    }
    const others = [...peers.values()].flatMap(({ name, report }) =>
      report && (own.peers.includes(name) || !report.lineage?.replacedBy) ? [[name, report] as const] : [],
    )
    const step = nextBootstrapStep(config.dLegerSelfId, own, new Map(others))
    if (step.kind === 'wait') {
      const refused = [...peers.values()].find(({ refusal }) => refusal !== '')
      this.#wait(refused ? `it cannot work with ${refused.name}: ${refused.refusal}` : step.problem)
      return false
    }
    if (step.kind === 'found' && own.peers.length === 1 && ++this.#aloneTicks < ALONE_TICKS) return false
    if (step.kind === 'join') {
      this.problem = ''
      member.join(step.leader)
      host.log.info({ group: config.dLegerGroup }, 'this member joins the group')
      return true
    }
    const problem = guard.foundingProblem()
    if (problem === undefined)
      this.#foundGroup(member, own.peers.length > 1 ? majorityOf(own.peers.length) : 0)
    else this.#wait(problem)
    return problem === undefined
  }

  get isRecovering(): boolean {
    return this.#recovery !== undefined
  }

  /**
   * Accepts an operator's order to recover the group from this store.
   * @throws MqError refused
   */
  recover(
    member: MemberBroker,
    own: MemberReport,
    { givenUp, groupId, keepsGroup }: RecoverGroupRequest,
  ): void {
    const { guard, peers } = this.#parts
    const reports = [own, ...[...peers.values()].flatMap(({ report }) => report ?? [])]
    const { servingRival } = guard
    const leader = reports.find(({ isServing }) => isServing)?.address
    if (leader !== undefined)
      throw new MqError('refused', `the member at ${leader} leads a group of this name`)
    if (servingRival)
      throw new MqError(
        'refused',
        `${holderText(servingRival)} is in service. To give it up, stop its members first`,
      )
    if (groupId !== storeStandingOf(member).groupId)
      throw new MqError('refused', 'this store is in another group by now. Compare the stores again')
    const formerTerm = Math.max(member.seal?.term ?? 0, highestOf(reports.map(({ term }) => term)))
    if (keepsGroup) guard.replaceOtherGroups(givenUp)
    else this.#recovery = { givenUp: [...givenUp, groupId], formerTerm }
  }

  /**
   * Checks whether a member that has lost its Raft log can rejoin its group now.
   * @returns what to do with the closed store; undefined if it cannot rejoin yet
   */
  rejoinAction({ loss }: MemberBroker): (() => void) | undefined {
    const { config, folder, host, peers } = this.#parts
    const reports = [...peers.values()].map(({ report }) => report)
    const state = loss && rejoinedState(loss, { name: config.dLegerSelfId, random: host.random, reports })
    if (!state || this.#recovery) return undefined
    this.problem = ''
    return () => {
      folder.create(state, NO_SNAPSHOT)
      host.log.warn({}, 'this member gets its Raft log from the group again, and keeps its messages')
    }
  }

  /**
   * Empties the closed store. The member stays in the group, which may need it for a majority.
   * @throws the disk's error
   */
  empty({ broker }: MemberBroker): void {
    const { config, folder, host } = this.#parts
    folder.forgetEntries()
    const cut = new LogTruncation(host.disk, config.storePathRootDir)
    if (usesSegments(broker.store)) cut.planStartOver(0)
    else cut.plan({ endsAt: 0, isKept: false, completeAt: 0 })
    host.log.warn(
      {},
      'this member copies all messages of the group again, because the messages after its own have left the log of the leader',
    )
  }

  #foundGroup(member: MemberBroker, votersAwaited: number): void {
    const { config, guard, host } = this.#parts
    const formerTerm = this.#recovery?.formerTerm ?? member.seal?.term ?? 0
    // Mark the store as restored, because consumers may have read beyond the end of its log.
    if (formerTerm > 0)
      replaceWithoutBackupSync(host.disk, RESTORED_FILE.pathIn(config.storePathRootDir), Buffer.alloc(0))
    const { id, replaces } = guard.begin(this.#recovery?.givenUp)
    member.broker.history.founding()
    member.foundGroup({ groupId: id, term: formerTerm > 0 ? formerTerm + RECOVERY_TERMS : 1, votersAwaited })
    this.#recovery = undefined
    this.problem = ''
    host.log.info(
      { group: config.dLegerGroup, id, replaces: replaces.join() },
      'this member has begun a new group',
    )
  }

  #wait(problem: string): void {
    this.#problemTicks = problem === this.problem ? this.#problemTicks + 1 : 0
    this.problem = problem
    if (this.#problemTicks === QUIET_TICKS) this.#parts.host.log.warn({}, `this member waits: ${problem}`)
  }
}
