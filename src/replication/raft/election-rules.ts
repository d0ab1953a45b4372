import type { Logger } from '../../base/host.ts'
import { MAJORITY_LOST_ADVICE } from '../../protocol/body/replication-status.ts'
import type { LogPosition } from './engine/engine.ts'
import { BARRED_WEIGHT, isUnhealthy, type LeaderFitness } from './leader-fitness.ts'
import type { Peer } from './links/peer.ts'
import { isBefore, laterOf } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { isReplaced, type Roster, votersOf } from './log/roster.ts'
import type { Timing } from './timing.ts'

/** For a short time after the leader is known to be gone, the election timer runs this many times faster. */
const FAST_ELECTION_FACTOR = 3
const FAST_ELECTION_MS = 1000

/** A member that is unfit to lead waits this long without a leader before it starts an election. */
const UNFIT_WAIT_MS = 3000

interface ElectionRulesParts {
  readonly log: Pick<RaftLog, 'state' | 'last' | 'change'>
  readonly logger: Logger
  readonly roster: () => Roster
  readonly peers: () => readonly Peer[]
  /** Whether all members of the roster and of dLegerPeers are connected, and have opened their stores. */
  readonly reachesAll: () => boolean
  readonly fitness: Pick<LeaderFitness, 'weight'>
  readonly timing: Timing
}

/**
 * Adds rules to the engine's elections. Raft assumes that a member keeps each entry that it has acknowledged. A member
 * that may have lost entries also compares candidates with `NodeState.positionMin`.
 */
export class ElectionRules {
  readonly #parts: ElectionRulesParts
  #leaderlessTicks = 0
  #fastElectionTicks = 0
  /** Remaining ticks in which this member may campaign because the leader has transferred leadership to it. */
  #transferTicks = 0
  /** Voters whose previous store is missing, so that this member cannot ask them which entries it has lost. */
  #lostVoters: readonly string[] = []

  constructor(parts: ElectionRulesParts) {
    this.#parts = parts
  }

  /** How unfit this member is to lead: 0 if it is fit, and `BARRED_WEIGHT` if it may lack entries. */
  get weight(): number {
    const { fitness, log } = this.#parts
    return this.mayVoteFor(log.last) ? fitness.weight : BARRED_WEIGHT
  }

  /** Tells the operator why this member cannot find out whether it has lost entries. Undefined if waiting will help. */
  get problem(): string | undefined {
    if (this.#lostVoters.length === 0) return undefined
    return `it may have lost messages that it had confirmed, and their other copy is missing: the previous store of ${this.#lostVoters.join(' and of ')}. Put that back if it exists. ${MAJORITY_LOST_ADVICE}`
  }

  /** Whether this member may ask for votes. */
  get mayCampaign(): boolean {
    const { weight } = this
    const isNeeded =
      this.#transferTicks > 0 || this.#leaderlessTicks > this.#parts.timing.ticks(UNFIT_WAIT_MS)
    if (isUnhealthy(weight)) return weight < BARRED_WEIGHT && isNeeded
    return weight === 0 || isNeeded || !this.#hasFitCandidate
  }

  /** Handles a leadership transfer from a leader with this unfitness weight. Returns whether this member campaigns. */
  acceptsTransfer(leaderWeight: number): boolean {
    if (this.weight < leaderWeight) this.#transferTicks = this.#parts.timing.electionTicks.min
    return this.mayCampaign
  }

  /** Whether this member is the only voter and is allowed to lead. */
  get mayLeadAlone(): boolean {
    return this.#isOnlyVoter(this.#parts.roster()) && this.weight < BARRED_WEIGHT
  }

  /** Whether this member may vote for a candidate whose log ends at `last`. */
  mayVoteFor(last: LogPosition): boolean {
    const { positionMin, isInDoubt } = this.#parts.log.state
    return !isInDoubt && !isBefore(last, positionMin)
  }

  /** Speeds up the next election. Called when the leader has disconnected or stepped down. */
  leaderGone(): void {
    if (this.#fastElectionTicks === 0) this.#fastElectionTicks = this.#parts.timing.ticks(FAST_ELECTION_MS)
  }

  /** Called when a leader is known again. */
  leaderFound(): void {
    this.#fastElectionTicks = 0
  }

  /** Advances one tick, and returns how many ticks the Raft engine should advance. */
  tick(hasLeader: boolean): number {
    this.#leaderlessTicks = hasLeader ? 0 : this.#leaderlessTicks + 1
    if (this.#transferTicks > 0) this.#transferTicks--
    if (this.#parts.log.state.isInDoubt) this.#findPositionMin()
    // Stop the election timer of a sole voter that may not lead, because it would win without asking for votes.
    if (this.#isOnlyVoter(this.#parts.roster()) && !this.mayLeadAlone) return 0
    if (this.#fastElectionTicks === 0) return 1
    this.#fastElectionTicks--
    return FAST_ELECTION_FACTOR
  }

  /** Whether another voter is fit to lead and would get this member's vote. Skips the leader, which may have failed. */
  get #hasFitCandidate(): boolean {
    const { log, peers, roster } = this.#parts
    const voters = votersOf(roster())
    return peers().some(
      ({ isHeard, report }) =>
        isHeard &&
        report?.isFit &&
        !report.isLeader &&
        voters.includes(report.node) &&
        !isBefore(report.last, log.last),
    )
  }

  #isOnlyVoter(roster: Roster): boolean {
    const voters = votersOf(roster)
    return voters.length === 1 && voters[0] === this.#parts.log.state.node
  }

  /**
   * After losing entries, finds how far a candidate's log must reach to get this member's vote. It asks the leader, or
   * else all other voters, except one whose store is being replaced: the others synced all entries at that time.
   */
  #findPositionMin(): void {
    const { log, logger, peers, reachesAll, roster } = this.#parts
    const { state } = log
    const reports = peers().flatMap(({ report }) => report ?? [])
    const leaders = reports.filter(({ isLeader, term }) => isLeader && term >= state.term)
    const rosters = [roster(), ...reports.map((each) => each.roster)]
    const isKnown = (node: number): boolean =>
      node === state.node ||
      reports.some((each) => each.node === node) ||
      rosters.some((each) => isReplaced(each, node))
    const wasLogged = this.#lostVoters.length > 0
    this.#lostVoters = []
    if (leaders.length === 0) {
      if (!reachesAll()) return
      const { seats } = roster()
      this.#lostVoters = seats
        .filter(({ isVoter, node }) => isVoter && !isKnown(node))
        .map(({ name }) => name)
      const { problem } = this
      if (problem && !wasLogged) logger.warn({}, `this member has a problem: ${problem}`)
      if (problem) return
    }
    const voters = rosters.flatMap(votersOf)
    const positionMin = (leaders.length > 0 ? leaders : reports.filter(({ node }) => voters.includes(node)))
      .map(({ last }) => last)
      .reduce(laterOf, state.positionMin)
    log.change({ positionMin, isInDoubt: false })
    logger.info({ ...positionMin }, 'this member knows how much it may have lost, and votes again')
  }
}
