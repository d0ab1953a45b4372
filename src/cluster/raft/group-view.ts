import type { Host } from '../../base/host.ts'
import { lowestOf } from '../../base/lists.ts'
import { RELEASE, type Release } from '../../base/release.ts'
import {
  COMPARE_GROUPS_ADVICE,
  type MemberStatus,
  NO_MASTER,
  NO_REPLICA,
  type ReplicationStatus,
} from '../../protocol/body/replication-status.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import {
  groupOf,
  isOfOtherGroup,
  type MemberLinks,
  type MemberReport,
} from '../../replication/raft/links/member-report.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { type Roster, votersOf } from '../../replication/raft/log/roster.ts'
import { SortLimit } from '../../replication/segments/sort-limit.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { ClusterNode } from '../cluster-node.ts'
import { LagReader } from '../replicas/lag-reader.ts'
import { type BrokenLink, brokenLinksIn, cutOffEnd, linkText } from './broken-links.ts'
import type { NameGuard } from './identity/name-guard.ts'
import { LeaderExpiry } from './leader-expiry.ts'
import type { MemberBroker } from './member-broker.ts'
import { isRemovedStore } from './member-problem.ts'
import { followerIdOf, raftPeersOf } from './raft-peers.ts'
import { storeStandingOf } from './store-standing.ts'

/** A member that lacks messages older than this is not in sync. */
const LAG_MS_MAX = 2000

/** How long a connection must be lost to count as a broken link. Until then, the member may simply have stopped. */
const LOST_MS = 2000

const RECENT_ELECTION_MS = 600_000
const ELECTIONS_MAX = 100

interface GroupViewParts {
  readonly host: Pick<Host, 'clock' | 'log' | 'release'>
  readonly config: ClusterSettings
  readonly guard: Pick<NameGuard, 'fence' | 'groupId' | 'lineage'>
  readonly peers: ReadonlyMap<string, Peer>
  readonly member: () => MemberBroker | undefined
  /** Returns the report of this member. */
  readonly report: () => MemberReport
}

/** What a Raft member knows about its group, from its own node and the other members' reports. */
export class GroupView {
  readonly #parts: GroupViewParts
  readonly #lags: LagReader
  readonly #sortLimit: SortLimit
  readonly #leaderExpiry = new LeaderExpiry()
  /** The highest term that this member has had. It survives a restart of the member's broker. */
  #term = 0
  #lastLeaderTerm = 0
  #electionCount = 0
  #electionsMs: number[] = []
  /** When the connection to each unreachable member was lost, by name. */
  #lostMs = new Map<string, number>()

  constructor(parts: GroupViewParts) {
    this.#parts = parts
    this.#sortLimit = new SortLimit(parts.host.clock)
    this.#lags = new LagReader(parts.host, LAG_MS_MAX)
  }

  get term(): number {
    return this.#term
  }

  /** How long ago each recent election took place, for this member's report. */
  get electionAgesMs(): number[] {
    return this.#recentElections.map((atMs) => Math.round(this.#parts.host.clock.monoMs() - atMs))
  }

  /** The leader that serves clients, if that is another member. */
  get leader(): Peer | undefined {
    if (this.#parts.guard.fence !== '') return undefined
    const serving = this.#connectedPeers.filter(
      ({ report }) => report?.isServing && report.term >= this.#term,
    )
    return serving.sort((one, other) => (other.report?.term ?? 0) - (one.report?.term ?? 0))[0]
  }

  get links(): MemberLinks {
    const lost = [...this.#parts.peers.values()].filter(({ isLinked, refusal }) => !isLinked && !refusal)
    const nowMs = this.#parts.host.clock.monoMs()
    this.#lostMs = new Map(lost.map(({ name }) => [name, this.#lostMs.get(name) ?? nowMs]))
    return {
      heard: this.#connectedPeers.flatMap(({ isHeard, name }) => (isHeard ? name : [])),
      lost: [...this.#lostMs].flatMap(([name, sinceMs]) => (nowMs - sinceMs >= LOST_MS ? name : [])),
      leader: this.leader?.name ?? '',
    }
  }

  /** Updates the view after a member's report has changed. @returns whether there is a new leader */
  update(own: MemberReport): boolean {
    if (own.standing === 'running') this.#term = own.term
    else if (own.standing !== 'paused') this.#term = 0
    const term = own.isServing ? own.term : (this.leader?.report?.term ?? 0)
    if (term <= this.#lastLeaderTerm) return false
    if (this.#lastLeaderTerm > 0) {
      this.#electionCount++
      this.#electionsMs = [...this.#recentElections, this.#parts.host.clock.monoMs()].slice(-ELECTIONS_MAX)
    } else {
      const lists = this.#otherReports.map(({ electionAgesMs }) => electionAgesMs)
      const [longest = []] = lists.sort((one, other) => other.length - one.length)
      this.#electionsMs = longest.map((ageMs) => this.#parts.host.clock.monoMs() - ageMs)
    }
    this.#lastLeaderTerm = term
    return true
  }

  /** The members to connect to: those of the settings, and others that the group has added. */
  get addresses(): ReadonlyMap<string, string> {
    const { config, member } = this.#parts
    const seats = member()?.node?.roster.seats ?? []
    return new Map([...seats.map(({ address, name }) => [name, address] as const), ...raftPeersOf(config)])
  }

  /** The number of voting members. One that is being replaced counts once. */
  get replicaCount(): number {
    const { config, member } = this.#parts
    const voters = member()?.node?.roster.seats.filter(({ isVoter }) => isVoter) ?? []
    return new Set(voters.map(({ name }) => name)).size || raftPeersOf(config).size
  }

  /** The log offset from which replicating members still need the log. */
  get neededFrom(): number {
    const seats = this.#parts.member()?.node?.roster.seats ?? []
    const copying = this.#otherReports.filter(
      ({ isFull, node }) => !isFull && seats.some((member) => member.node === node),
    )
    return lowestOf(copying.map(({ logEnd }) => logEnd))
  }

  /**
   * The offset up to which this member may delete messages for space. It keeps what the leader has unless a majority
   * needs space: as a later leader, it would hide the deleted messages from consumers.
   */
  get forcibleEnd(): number {
    const own = this.#parts.report()
    const voters = votersOf(own.roster)
    const reports = [own, ...this.#otherReports]
    const count = reports.filter(({ needsSpace, node }) => needsSpace && voters.includes(node)).length
    return count >= majorityOf(voters.length) ? Number.POSITIVE_INFINITY : this.leaderExpiredEnd
  }

  /** The offset up to which the leader's messages have expired, as far as this follower may rely on it. */
  get leaderExpiredEnd(): number {
    return this.#leaderExpiry.endFor(this.leader?.report, this.#parts.report().committed?.index ?? 0)
  }

  /** Returns the offset up to which the log may be sorted into segments. Followers also wait for lagging members. */
  sortableEnd(isUrgent: boolean): number {
    const node = this.#parts.member()?.node
    if (!node) return 0
    const { seats } = node.roster
    const copying = this.#otherReports.filter(
      (report) => !report.isFull && seats.some((membership) => membership.node === report.node),
    )
    // Use the others' committed log ends, as they can lose the rest. Messages copied with a snapshot are safe too.
    const ends = copying.map(({ committed, isCopying, logEnd }) =>
      isCopying ? logEnd : (committed?.logEnd ?? 0),
    )
    const end = this.#sortLimit.endFor(ends, new Set(seats.map(({ name }) => name)).size - 1)
    return isUrgent ? node.snapshotEnd : Math.min(end, node.snapshotEnd)
  }

  /** Whether the leader has removed this member's store from the group for good. */
  isRemoved(own: Pick<MemberReport, 'last' | 'node' | 'roster'>): boolean {
    return isRemovedStore(own, this.leader?.report)
  }

  /** Why there is no leader, and what to do. */
  get leaderProblem(): string {
    const own = this.#parts.report()
    const group = `group ${this.#parts.config.dLegerGroup}`
    if (this.#parts.guard.fence !== '') return `this member is fenced: ${own.problem}`
    if (own.standing === 'new') return `${group} has no leader yet: ${own.problem}`
    if (own.standing === 'damaged')
      return `${group} has no leader, and this member cannot help: ${own.problem}`
    const disagreement = this.#parts.member()?.node?.disagreement
    if (disagreement !== undefined) return `${group} has no leader for this member: ${disagreement}`
    if (own.roster.votersAwaited > 0)
      return `${group} is new, and accepts messages when a majority has copied its first store`
    const link = this.#linkToLeader
    if (link) return `${group} has the leader ${link.leader}, but ${linkText(link)}`
    const { reachableCount, voterCount } = this.#voterCounts(own, own.roster)
    if (own.standing !== 'running' || reachableCount >= majorityOf(voterCount))
      return `${group} is electing a leader. Try again`
    const counts = `${group} has no majority: ${reachableCount} of ${voterCount} voters can be reached`
    const other = [...this.#parts.peers.values()].find(({ refusal, report }) => refusal || report?.problem)
    if (other) return `${counts}. ${other.name} has a problem: ${other.refusal || other.report?.problem}`
    return `${counts}. Start the others, or repair the network`
  }

  status(): ReplicationStatus {
    const { config, guard } = this.#parts
    const member = this.#parts.member()
    const own = this.#parts.report()
    const { leader } = this
    const { roster, term } = leader?.report ?? this.#bestInformedReport(own)
    const members = this.#namesOf(roster).map((name) => this.#statusOf(name, own, roster))
    const self = members.find(({ name }) => name === config.dLegerSelfId) as MemberStatus
    const counts = this.#voterCounts(own, roster)
    return {
      ...NO_MASTER,
      role: own.isServing ? 'SYNC_MASTER' : 'SLAVE',
      self,
      masterAddress: own.isServing ? '' : (leader?.report?.address ?? ''),
      slaves: own.isServing ? members.filter((each) => each !== self) : [],
      copiesNeeded: majorityOf(counts.voterCount),
      replicaCount: this.replicaCount,
      raft: {
        ...counts,
        group: config.dLegerGroup,
        name: self.name,
        term: this.#term || term,
        leader: own.isServing ? self.name : (leader?.name ?? ''),
        unreachedLeader: own.isServing || leader ? undefined : this.#linkToLeader?.leader,
        electionCount: this.#electionCount,
        recentElectionCount: this.#recentElections.length,
        members,
        lineage: guard.lineage,
        isFenced: guard.fence !== '',
        store: member && storeStandingOf(member),
      },
    }
  }

  nodes(): ClusterNode[] {
    const { config, member, peers } = this.#parts
    const own = this.#parts.report()
    const { leader } = this
    const { roster } = leader?.report ?? this.#bestInformedReport(own)
    const seats = member()?.node?.roster.seats ?? []
    const statusOf = (name: string): MemberStatus => this.#statusOf(name, own, roster)
    return this.#namesOf(roster).map((name) => {
      const [isSelf, peer] = [name === config.dLegerSelfId, peers.get(name)]
      const report = isSelf ? own : peer?.report
      // Check the member's group, because clients must not be sent to a member of another one.
      const last = isSelf ? own : peer?.lastReport
      const isForeign = isOfOtherGroup(last, this.#parts.guard.groupId)
      return {
        name,
        address: (report ?? peer?.lastReport)?.address ?? '',
        peerAddress: seats.findLast((member) => member.name === name)?.address,
        isSelf,
        isLeader: own.isServing ? isSelf : name === leader?.name,
        get isInSync() {
          return statusOf(name).isInSync
        },
        isHeard: isSelf || (peer?.isHeard === true && !isForeign),
        hasFallenSilent: peer?.hasFallenSilent === true,
        isSlow: peer?.lastReport?.isSlow === true,
        isInRoster: seats.some((member) => member.name === name),
        isRemoved: isForeign || (report !== undefined && this.#roleOf(report, own, roster) === 'REMOVED'),
        ports: isForeign ? undefined : last?.ports,
      }
    })
  }

  #namesOf(roster: Roster): string[] {
    const { config } = this.#parts
    const seated =
      roster.seats.length > 0 ? roster.seats.map(({ name }) => name) : [...raftPeersOf(config).keys()]
    const linked = [...this.#parts.peers.values()].filter(({ isLinked }) => isLinked).map(({ name }) => name)
    return [...new Set([config.dLegerSelfId, ...seated, ...linked])].sort(
      (one, other) => followerIdOf(one) - followerIdOf(other),
    )
  }

  /** The members that are connected, and belong to no other group. */
  get #connectedPeers(): Peer[] {
    return [...this.#parts.peers.values()].filter(({ report }) => report && !this.#isForeign(report))
  }

  get #brokenLinks(): BrokenLink[] {
    const known = new Map([[this.#parts.config.dLegerSelfId, this.links]])
    for (const { isHeard, name, report } of this.#connectedPeers)
      if (isHeard && report?.links) known.set(name, report.links)
    return brokenLinksIn(known)
  }

  /** The broken link, if this member is cut off from a leader that other members follow. */
  get #linkToLeader(): BrokenLink | undefined {
    const own = this.#parts.config.dLegerSelfId
    return this.#brokenLinks.find((link) => link.ends.includes(link.leader) && cutOffEnd(link) === own)
  }

  get #otherReports(): MemberReport[] {
    return this.#connectedPeers.flatMap(({ report }) => report ?? [])
  }

  get #recentElections(): number[] {
    return this.#electionsMs.filter((atMs) => this.#parts.host.clock.monoMs() - atMs < RECENT_ELECTION_MS)
  }

  /** Whether a member is a voter in a group that has a leader. */
  #isVoterWithLeader(role: MemberStatus['role'], own: MemberReport): boolean {
    return role === 'LEADER' || (role === 'FOLLOWER' && (own.isServing || this.leader !== undefined))
  }

  /** Returns the report with the best view of the group. A member outside the group knows it only from the others. */
  #bestInformedReport(own: MemberReport): MemberReport {
    const others = own.roster.seats.length > 0 ? [] : this.#otherReports
    return others.reduce((best, each) => (each.term > best.term ? each : best), own)
  }

  #isForeign(report: MemberReport): boolean {
    return isOfOtherGroup(report, this.#parts.guard.groupId)
  }

  #voterCounts(own: MemberReport, { seats }: Roster): { voterCount: number; reachableCount: number } {
    const running = [
      own,
      ...this.#connectedPeers.flatMap(({ isHeard, report }) => (isHeard && report) || []),
    ].map(({ node }) => node)
    const voters = seats.filter(({ isVoter }) => isVoter)
    if (voters.length === 0) return { voterCount: raftPeersOf(this.#parts.config).size, reachableCount: 0 }
    return {
      voterCount: voters.length,
      reachableCount: voters.filter(({ node }) => running.includes(node)).length,
    }
  }

  #statusOf(name: string, own: MemberReport, roster: Roster): MemberStatus {
    const peer = this.#parts.peers.get(name)
    const report = name === this.#parts.config.dLegerSelfId ? own : peer?.report
    const known = report ?? peer?.lastReport
    const role = report ? this.#roleOf(report, own, roster) : absentRoleOf(peer)
    const confirmedEnd = report && this.#parts.member()?.node?.leadership?.logEndOf(report.node)
    const logEnd = confirmedEnd ?? known?.logEnd ?? 0
    const leaderEnd = own.isServing ? own.logEnd : (this.leader?.report?.logEnd ?? own.logEnd)
    const lagBytes = role === 'LEADER' ? 0 : Math.max(leaderEnd - logEnd, 0)
    const { isInSync, lagMs } = this.#lags.of(name, () => (lagBytes > 0 ? this.#ageAt(logEnd) : 0))
    return {
      ...NO_REPLICA,
      name,
      role,
      raftAddress: peer?.address ?? this.addresses.get(name) ?? '',
      address: known?.address ?? '',
      brokerId: role === 'LEADER' ? MASTER_ID : followerIdOf(name),
      processId: report?.processId ?? 0,
      release: this.#releaseOf(name),
      features: report?.features,
      term: report?.term ?? 0,
      ...this.#otherGroupOf(report),
      logEnd,
      lagBytes,
      lagMs,
      isDiverged: report?.isDiverged === true,
      isInSync: this.#isVoterWithLeader(role, own) && isInSync && !report?.isCopying && !report?.lacksData,
      ...diskOf(report),
      ...(this.#cutOffOf(name, report) ?? { problem: this.#problemOf(report, peer) }),
    }
  }

  #cutOffOf(name: string, report?: MemberReport): Pick<MemberStatus, 'isCutOff' | 'problem'> | undefined {
    const link = report?.problem ? undefined : this.#brokenLinks.find((each) => cutOffEnd(each) === name)
    return link && { isCutOff: true, problem: linkText(link) }
  }

  #otherGroupOf(report: MemberReport | undefined): Pick<MemberStatus, 'otherGroup'> {
    return report && this.#isForeign(report) ? { otherGroup: groupOf(report) } : {}
  }

  #releaseOf(name: string): Release | undefined {
    const { config, host, peers } = this.#parts
    return name === config.dLegerSelfId ? (host.release ?? RELEASE) : peers.get(name)?.release
  }

  #roleOf(report: MemberReport, own: MemberReport, { removed, seats }: Roster): MemberStatus['role'] {
    if (report.standing === 'damaged' || (report.standing === 'paused' && report.problem !== ''))
      return 'FAULTY'
    if (report === (own.isServing ? own : this.leader?.report)) return 'LEADER'
    const member = seats.find(({ node }) => node === report.node)
    if (!member) return removed.includes(report.node) ? 'REMOVED' : 'JOINING'
    // A member cannot be a candidate until its own member list shows it as a voter.
    const isKnown = report.roster.seats.some(({ isVoter, node }) => isVoter && node === report.node)
    return member.isVoter && isKnown ? 'FOLLOWER' : 'LEARNER'
  }

  #problemOf(report: MemberReport | undefined, peer: Peer | undefined): string {
    if (!report)
      return (
        peer?.refusal ||
        `${this.#parts.config.dLegerSelfId} has no connection to it. Start it, or repair the network`
      )
    if (!this.#isForeign(report)) return report.problem
    return `its store belongs to another group of the same name. ${COMPARE_GROUPS_ADVICE}`
  }

  /**
   * Age of the message at an offset of this member's log; 0 if it is unknown.
   * @throws the disk's error
   */
  #ageAt(offset: number): number {
    const store = this.#parts.member()?.broker.store
    const at = Math.max(offset, store?.log.minOffset ?? 0)
    const bytes = store?.localRecordAt(at)
    const record = new RecordScan()
    if (!store || !bytes || record.read(bytes, 0, bytes.length, at) !== 'message') return 0
    return Math.max(store.time.ageMs(record.storeTimestampMs), 0)
  }
}

function diskOf(report: MemberReport | undefined): Pick<MemberStatus, 'isSlow' | 'syncMs'> {
  return {
    ...(report?.syncMs !== undefined && { syncMs: Math.round(report.syncMs * 100) / 100 }),
    ...(report?.isSlow && { isSlow: true }),
  }
}

function absentRoleOf(peer: Peer | undefined): MemberStatus['role'] {
  return peer?.refusal ? 'FAULTY' : 'DOWN'
}
