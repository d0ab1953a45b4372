import type { Logger } from '../../base/host.ts'
import { IF_MAJORITY_LOST } from '../../protocol/body/replication-status.ts'
import type { LogPosition } from './engine/engine.ts'
import { BARRED, type Fitness, isUnhealthy } from './fitness.ts'
import type { Peer } from './links/peer.ts'
import { isBefore, laterOf } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { isReplaced, type Roster, votersOf } from './log/roster.ts'
import type { Timing } from './timing.ts'

/** When the leader is known to be gone, the engine gets this many ticks for each one, for a while. */
const HURRY_FACTOR = 3
const HURRY_MS = 1000

/** A member that is not fit leaves the leadership to the others for this long. */
const UNFIT_MS = 3000

interface Parts {
  readonly log: Pick<RaftLog, 'state' | 'last' | 'change'>
  readonly logger: Logger
  readonly roster: () => Roster
  readonly peers: () => readonly Peer[]
  /** Whether all members of the roster and of dLegerPeers are connected, and have opened their stores. */
  readonly reachesAll: () => boolean
  readonly fitness: Pick<Fitness, 'weight'>
  readonly timing: Timing
}

/**
 * Adds rules to the elections of the engine. Raft assumes that a member keeps each entry that it has
 * confirmed. One that may have lost some compares candidates with `NodeState.positionMin` too.
 */
export class Elections {
  readonly #parts: Parts
  #leaderlessTicks = 0
  #hurryTicks = 0
  /** Ticks for which this member may stand, because the leader has handed over to it. */
  #invitedTicks = 0
  /** Names of the voters that keep this member in doubt, although all members run. */
  #lostVoters: readonly string[] = []

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** See `Fitness.weight`. A member that may lack entries is barred too. */
  get weight(): number {
    const { fitness, log } = this.#parts
    return this.mayVoteFor(log.last) ? fitness.weight : BARRED
  }

  /** Why waiting for the other members does not end the doubt, and what to do; undefined if it does. */
  get problem(): string | undefined {
    if (this.#lostVoters.length === 0) return undefined
    return `it may have lost messages that it had confirmed, and their other copy is missing: the previous store of ${this.#lostVoters.join(' and of ')}. Put that back if it exists. ${IF_MAJORITY_LOST}`
  }

  /** Whether this member may ask for votes. */
  get mayStand(): boolean {
    const { weight } = this
    const isNeeded = this.#invitedTicks > 0 || this.#leaderlessTicks > this.#parts.timing.ticks(UNFIT_MS)
    if (isUnhealthy(weight)) return weight < BARRED && isNeeded
    return weight === 0 || isNeeded || !this.#hasFitCandidate
  }

  /** Called when a leader of this weight hands over. @returns whether this member takes over */
  invited(leaderWeight: number): boolean {
    if (this.weight < leaderWeight) this.#invitedTicks = this.#parts.timing.electionTicks.min
    return this.mayStand
  }

  /** Whether this member would win without asking anybody, and may. */
  get mayLeadAlone(): boolean {
    return this.#isOnlyVoter(this.#parts.roster()) && this.weight < BARRED
  }

  /** @param last the last entry of the candidate */
  mayVoteFor(last: LogPosition): boolean {
    const { positionMin, isInDoubt } = this.#parts.log.state
    return !isInDoubt && !isBefore(last, positionMin)
  }

  /** Called when the leader has closed its connection, or has said that it leads no more. */
  leaderGone(): void {
    if (this.#hurryTicks === 0) this.#hurryTicks = this.#parts.timing.ticks(HURRY_MS)
  }

  /** Called when a leader is known again. */
  leaderFound(): void {
    this.#hurryTicks = 0
  }

  /** @returns the number of ticks for the engine */
  tick(hasLeader: boolean): number {
    this.#leaderlessTicks = hasLeader ? 0 : this.#leaderlessTicks + 1
    if (this.#invitedTicks > 0) this.#invitedTicks--
    if (this.#parts.log.state.isInDoubt) this.#findPositionMin()
    // such an election has no messages that `mayStand` could hold back
    if (this.#isOnlyVoter(this.#parts.roster()) && !this.mayLeadAlone) return 0
    if (this.#hurryTicks === 0) return 1
    this.#hurryTicks--
    return HURRY_FACTOR
  }

  /** Whether another voter is fit, and would get the vote of this member. A lost leader may still count as heard. */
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
   * A leader has all committed entries. Without one, each is in the log of some other voter. A store that is
   * being replaced has none of its own: the others have synced all entries when its successor joined.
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
