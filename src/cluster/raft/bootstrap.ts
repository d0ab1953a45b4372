import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { replaceAloneSync } from '../../base/lone-file.ts'
import { RESTORED_FILE } from '../../broker/topics/replication/log-takeover.ts'
import type { RecoveryOrder } from '../../protocol/body/recovery-order.ts'
import { holderText } from '../../protocol/model/group-lineage.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { firstStep } from '../../replication/raft/founding.ts'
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

/** A reason to wait is logged after this time: the others need a moment to start and to connect. */
const QUIET_TICKS = ticksOf(3000)

/** Time before a member begins a group of its own. Members that its dLegerPeers lacks may have one, and call it. */
const ALONE_TICKS = ticksOf(500)

/** NameServers that know no group ids prefer the higher term. The old members may have held further elections. */
const RECOVERY_TERMS = 1000

interface Parts {
  readonly guard: NameGuard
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
  /** Set from an operator's order until the group has begun. After a crash in between, the operator repeats it. */
  #recovery: { readonly givenUp: readonly string[]; readonly formerTerm: number } | undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Called while the store is in no group.
   * @returns whether it is in one now
   * @throws the disk's error
   */
  tick(member: MemberBroker, own: MemberReport): boolean {
    const { config, guard, host, peers } = this.#parts
    if (this.#recovery) {
      this.#found(member, 0)
      return true
    }
    const others = [...peers.values()].flatMap(({ name, report }) =>
      report && (own.peers.includes(name) || !report.lineage?.replacedBy) ? [[name, report] as const] : [],
    )
    const step = firstStep(config.dLegerSelfId, own, new Map(others))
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
    if (problem === undefined) this.#found(member, own.peers.length > 1 ? majorityOf(own.peers.length) : 0)
    else this.#wait(problem)
    return problem === undefined
  }

  get isRecovering(): boolean {
    return this.#recovery !== undefined
  }

  /**
   * Takes an operator's order to continue with this store.
   * @throws MqError refused
   */
  recover(member: MemberBroker, own: MemberReport, { givenUp, groupId, keepsGroup }: RecoveryOrder): void {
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
    if (keepsGroup) guard.prevail(givenUp)
    else this.#recovery = { givenUp: [...givenUp, groupId], formerTerm }
  }

  /**
   * Called while the member has no node. See `rejoinedState`.
   * @returns what to do with the closed store; undefined unless it can return to its group now
   */
  rejoining({ loss }: MemberBroker): (() => void) | undefined {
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
   * Empties the closed store. It keeps its seat, because the group may need it for a majority.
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

  #found(member: MemberBroker, votersAwaited: number): void {
    const { config, guard, host } = this.#parts
    const formerTerm = this.#recovery?.formerTerm ?? member.seal?.term ?? 0
    // as after a restore, consumers may have read further than this store
    if (formerTerm > 0)
      replaceAloneSync(host.disk, RESTORED_FILE.pathIn(config.storePathRootDir), Buffer.alloc(0))
    const { id, replaces } = guard.begin(this.#recovery?.givenUp)
    member.broker.history.founding()
    member.found({ groupId: id, term: formerTerm > 0 ? formerTerm + RECOVERY_TERMS : 1, votersAwaited })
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
