import { MqError } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'
import type { SpaceReserves } from '../../../store/append/append-priority.ts'
import type { Engine } from '../engine/engine.ts'
import type { Peer } from '../links/peer.ts'
import type { RaftLog } from '../log/raft-log.ts'
import { encodeRoster, type Roster, votersOf } from '../log/roster.ts'
import type { Timing } from '../timing.ts'
import { type ConnectedMember, nextRosterChange, type RosterChange, removalChange } from './membership.ts'

/** A member has caught up if it has the entries that the leader had this long ago. */
const CAUGHT_UP_MS = 250

/** A snapshot is sent again if its receiver has not been copying it for this long. */
const SNAPSHOT_RESEND_MS = 2000

interface LeadershipParts {
  readonly engine: Engine
  readonly log: RaftLog
  readonly logger: Logger
  readonly timing: Timing
  /** The `host:port` at which other members reach this one. */
  readonly address: string
  readonly roster: () => Roster
  /** The running members of this group that this one is connected to. */
  readonly peers: () => readonly Peer[]
}

/** The leader's duties during one term: membership changes, follower progress and the choice of a successor. */
export class Leadership {
  readonly #parts: LeadershipParts
  /** The log's last index at each recent tick, oldest first. */
  readonly #recentLastIndexes: number[] = []
  /** By node id, the number of ticks for which a follower has not been copying the snapshot sent to it. */
  readonly #snapshotTicks = new Map<number, number>()

  constructor(parts: LeadershipParts) {
    this.#parts = parts
  }

  tick(): void {
    const { address, log, peers, roster } = this.#parts
    this.#recentLastIndexes.push(log.last.index)
    if (this.#recentLastIndexes.length > this.#parts.timing.ticks(CAUGHT_UP_MS))
      this.#recentLastIndexes.shift()
    for (const peer of peers()) this.#watchSnapshot(peer)
    const present: ConnectedMember[] = [
      { name: log.state.name, address, report: { node: log.state.node, last: log.last } },
      ...peers().flatMap(({ address, name, report }) => (report ? [{ name, address, report }] : [])),
    ]
    const change = nextRosterChange(roster(), present, (node) => this.hasCaughtUp(node))
    if (change) this.#propose(change)
  }

  /** Resets a member's progress if its report shows lost entries. Called before the member's next message. */
  reported({ name, report }: Peer): void {
    const { engine, logger } = this.#parts
    if (!report || report.isCopying) return
    const confirmed = engine.progressOf(report.node)?.matched ?? 0
    if (report.last.index >= confirmed) return
    engine.resetProgress(report.node)
    if (report.last.index > 0)
      logger.warn(
        { member: name, confirmed, last: report.last.index },
        'a member lacks entries that it had confirmed, as after a power loss or on an old copy of its disk; sending them again',
      )
  }

  /** End of the commit log that a node has confirmed; undefined if that is not known. */
  logEndOf(node: number): number | undefined {
    const { engine, log } = this.#parts
    return log.endAt(engine.progressOf(node)?.matched ?? -1)?.logEnd
  }

  /** The confirmed commit log end of each connected member. */
  get replicaEnds(): number[] {
    return this.#parts.peers().map(({ report }) => this.logEndOf(report?.node ?? 0) ?? 0)
  }

  hasCaughtUp(node: number): boolean {
    const { engine, log } = this.#parts
    return (engine.progressOf(node)?.matched ?? 0) >= (this.#recentLastIndexes[0] ?? log.last.index)
  }

  /** The other voters that are fit and caught up, and so could lead at once. The most up-to-date is first. */
  get successors(): Peer[] {
    return this.successorsBelow(0)
  }

  /** The caught-up voters whose unfitness weight is below `weight`, as candidates for a leadership transfer. */
  successorsBelow(weight: number): Peer[] {
    const voters = votersOf(this.#parts.roster())
    const matchedOf = ({ report }: Peer): number =>
      this.#parts.engine.progressOf(report?.node ?? 0)?.matched ?? 0
    return this.#parts
      .peers()
      .filter(
        ({ isHeard, report }) =>
          isHeard &&
          report &&
          (report.isFit || report.weight < weight) &&
          voters.includes(report.node) &&
          this.hasCaughtUp(report.node),
      )
      .sort((one, other) => matchedOf(other) - matchedOf(one))
  }

  /** Why a majority cannot store new messages; undefined if it can. */
  get refusal(): string | undefined {
    const voters = votersOf(this.#parts.roster())
    const others = this.#parts.peers().filter(({ report }) => report && voters.includes(report.node))
    const full = others.filter(({ report }) => report?.isFull)
    if (full.length === 0 || 1 + others.length - full.length >= majorityOf(voters.length)) return undefined
    const down = 1 + others.length < voters.length ? ', and not all members run' : ''
    return `no majority of the group can store messages: the disk of ${full.map(({ name }) => name).join(' and of ')} is full or has failed${down}`
  }

  /** Which disk space reserves a majority of the group still has, assuming that this member has them. */
  get spaceLeft(): SpaceReserves {
    return {
      hasSomeSpace: this.#majorityHas('hasSomeSpace'),
      hasSpareSpace: this.#majorityHas('hasSpareSpace'),
    }
  }

  #majorityHas(space: keyof SpaceReserves): boolean {
    const voters = votersOf(this.#parts.roster())
    const able = this.#parts
      .peers()
      .filter(({ report }) => report && voters.includes(report.node) && (!report.isFull || report[space]))
    return 1 + able.length >= majorityOf(voters.length)
  }

  /** Proposes to remove a member from the group. @throws MqError refused, busy */
  remove(name: string): void {
    const { log, peers } = this.#parts
    const roster = this.#parts.roster()
    const seats = roster.seats.filter((each) => each.name === name)
    const [member] = seats
    if (!member)
      throw new MqError('refused', `the group has no member ${name}, only ${memberNamesText(roster)}`)
    if (member.node === log.state.node)
      throw new MqError(
        'refused',
        `${name} is the leader. Let another member take over first: ternmq broker promote <address>`,
      )
    if (seats.length > 1)
      throw new MqError(
        'busy',
        `a new store of ${name} is copying the messages. Remove ${name} when that is done`,
      )
    const change = removalChange(roster, member)
    const voters = votersOf(change.roster)
    const running = 1 + peers().filter(({ report }) => report && voters.includes(report.node)).length
    if (running < majorityOf(voters.length))
      throw new MqError(
        'refused',
        `without ${name}, only ${running} of ${voters.length} voters would run. Start or remove the members that are down first`,
      )
    if (!this.#propose(change))
      throw new MqError('busy', 'another change of the members is under way. Try again')
  }

  #propose({ change, roster, text }: RosterChange): boolean {
    const { engine, log, logger } = this.#parts
    // Wait until an entry of this term is applied, so that the roster reflects the whole log.
    const isSettled = log.endAt(log.applied)?.term === log.state.term
    if (!isSettled || !engine.proposeChange(change, encodeRoster(roster))) return false
    logger.info({ members: memberNamesText(roster) }, text)
    return true
  }

  #watchSnapshot({ report }: Peer): void {
    if (!report) return
    const { engine, timing } = this.#parts
    const ticksMax = timing.ticks(SNAPSHOT_RESEND_MS)
    const isUnused = engine.progressOf(report.node)?.awaitsSnapshot === true && !report.isCopying
    const ticks = isUnused ? (this.#snapshotTicks.get(report.node) ?? 0) + 1 : 0
    this.#snapshotTicks.set(report.node, ticks % ticksMax)
    if (ticks === ticksMax) engine.snapshotFailed(report.node)
  }
}

function memberNamesText({ seats }: Roster): string {
  return [...new Set(seats.map(({ name }) => name))].sort().join(', ')
}
