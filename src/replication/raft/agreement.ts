import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { highestOf, lowestOf } from '../../base/lists.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type ReplicaCalls, takesCalls } from '../calls/replica-calls.ts'
import { localLog, remoteLog } from '../compare/compared-log.ts'
import { COMPARE_MS, LogComparison } from '../compare/log-comparison.ts'
import type { Ending } from './ending.ts'
import { KnownCommits } from './known-commits.ts'
import type { Envelope } from './links/envelope.ts'
import type { Peer } from './links/peer.ts'
import type { EntryEnd } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { type Roster, votersOf } from './log/roster.ts'
import { QueueEndsCheck } from './queue-ends-check.ts'
import { type Timing, ticksOf } from './timing.ts'

const RETRY_TICKS = ticksOf(200)

interface Parts {
  readonly log: RaftLog
  readonly store: MessageStore
  readonly logger: Logger
  readonly calls: ReplicaCalls
  readonly isLazy: boolean
  readonly timing: Timing
  readonly peers: ReadonlyMap<string, Peer>
  readonly roster: () => Roster
  readonly end: (ending: Ending) => void
}

/** The comparison with one member, until its connection or its store is closed. */
interface Pair {
  readonly peer: Peer
  readonly comparison: LogComparison
  /** Whether the two have committed different entries. Their messages can still be the same. */
  readonly hasOtherEntries: boolean
  isRunning: boolean
  pauseTicks: number
}

/**
 * Checks that this member and the others have committed the same. Raft assumes that, but an old copy of a disk
 * breaks it. Members that differ ignore each other, and one that differs from a majority has diverged. Members
 * of earlier releases cannot be compared, and are trusted.
 */
export class Agreement {
  readonly commits: KnownCommits
  readonly #parts: Parts
  readonly #queueEnds: QueueEndsCheck
  readonly #pairs = new Map<Peer, Pair>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.commits = new KnownCommits({ ...parts, peers: () => this.#others })
    const compared = (): Peer[] => this.#others.filter((peer) => this.#pairs.get(peer)?.comparison.isTailSame)
    this.#queueEnds = new QueueEndsCheck({ ...parts, peers: compared }, parts.peers.values())
  }

  /** See `QueueEndsCheck.isAwaited`. */
  get awaitsQueueEnds(): boolean {
    return this.#queueEnds.isAwaited(this.#others.filter((peer) => this.#pairs.has(peer)))
  }

  /** Why this member follows no leader, and what to do; undefined if the logs are not the reason. */
  get problem(): string | undefined {
    if (this.#others.some(({ report }) => report?.isLeader)) return undefined
    const names = [...this.#pairs.values()].filter(differs).map(({ peer }) => peer.name)
    if (names.length === 0) return this.commits.problem
    return `its committed log differs from that of ${names.sort().join(' and ')}, and no majority shows which one has diverged. Start or upgrade the other members`
  }

  /** Called when a report of a member has arrived, or its connection is lost. */
  peerChanged(peer: Peer): void {
    const { log } = this.#parts
    const { name, report } = peer
    if (report?.isDiverged) this.commits.forget(name)
    if (!report?.committed || !takesCalls(peer.release) || report.groupId !== log.state.groupId) {
      this.#pairs.delete(peer)
      return
    }
    const { committed } = report
    if (
      contradicts(log.committed, committed) ||
      contradicts(log.endAt(Math.min(committed.index, log.applied)), committed)
    )
      this.#contradicted(peer)
    else if (!differs(this.#pairs.get(peer) ?? this.#begin(peer, false)))
      this.commits.reported(name, committed)
  }

  /** Whether the engine may get a message. */
  admits(peer: Peer, { kind, position, term }: Envelope): boolean {
    const { log, store } = this.#parts
    // its last report can be older than this node
    if (!this.#pairs.has(peer)) this.peerChanged(peer)
    const pair = this.#pairs.get(peer)
    if (pair && differs(pair)) return false
    if (kind === 'vote') return this.commits.admits(position)
    if (!pair || (kind !== 'append' && kind !== 'snapshot') || term < log.state.term) return true
    // the engine would reject this, and the leader would drop the rejection as a late one
    const own = position.index <= log.applied ? log.endAt(position.index) : undefined
    if (own && own.term !== position.term) {
      this.#contradicted(peer)
      return false
    }
    return pair.comparison.isTailSame || store.log.files.isEmpty
  }

  /** Whether the messages of a snapshot may follow this log. If that is not known yet, the leader offers it again. */
  mayCopy(peer: Peer, { logEnd }: EntryEnd): boolean {
    const { confirmedEnd, log } = this.#parts.store
    const pair = this.#pairs.get(peer)
    if (!pair || log.files.isEmpty || pair.comparison.comparedEnd >= Math.min(confirmedEnd, logEnd))
      return true
    // a leader whose whole log has expired has nothing to compare
    if ((peer.report?.logStart ?? 0) >= confirmedEnd) return true
    void this.#compare(pair)
    return false
  }

  tick(): void {
    this.commits.tick()
    this.#queueEnds.tick()
    for (const pair of this.#pairs.values()) {
      if (--pair.pauseTicks <= 0) void this.#compare(pair)
      if (differs(pair)) this.#judge()
    }
  }

  /** The running members of this group that are not known to differ. */
  get #others(): Peer[] {
    const { log, peers } = this.#parts
    return [...peers.values()].filter((peer) => {
      const pair = this.#pairs.get(peer)
      return peer.report?.groupId === log.state.groupId && !(pair && differs(pair))
    })
  }

  #begin(peer: Peer, hasOtherEntries: boolean): Pair {
    const { calls, store } = this.#parts
    const comparison = new LogComparison({ own: localLog(store), other: remoteLog(calls, peer.name) })
    const pair = { peer, comparison, hasOtherEntries, isRunning: false, pauseTicks: 0 }
    this.#pairs.set(peer, pair)
    void this.#compare(pair)
    return pair
  }

  /** A new comparison finds the messages that both have. */
  #contradicted(peer: Peer): void {
    if (this.#pairs.get(peer)?.hasOtherEntries) return
    this.#parts.logger.error(
      { member: peer.name },
      'another member has committed other entries than this one',
    )
    this.commits.forget(peer.name)
    this.#begin(peer, true)
  }

  async #compare(pair: Pair): Promise<void> {
    const { logger, store } = this.#parts
    const { comparison, peer } = pair
    if (pair.isRunning) return
    pair.pauseTicks = ticksOf(COMPARE_MS)
    if (!comparison.isDue(store.confirmedEnd)) return
    pair.isRunning = true
    try {
      await comparison.run()
    } catch (error) {
      logger.debug({ member: peer.name, error: messageOf(error) }, 'could not compare the logs; retrying')
      pair.pauseTicks = RETRY_TICKS
    }
    pair.isRunning = false
    const logOffset = comparison.divergedAt
    if (logOffset === undefined || this.#pairs.get(peer) !== pair) return
    logger.error({ member: peer.name, logOffset }, 'another member has other messages at the same log offset')
    this.commits.forget(peer.name)
  }

  /** Ends the node if the group has another log. A leader that serves has a majority for its entries. */
  #judge(): void {
    const { end, log, roster } = this.#parts
    const differing = [...this.#pairs.values()].filter(
      (pair) => differs(pair) && pair.comparison.comparedEnd >= 0,
    )
    const leader = differing.find(
      ({ peer: { report } }) => report?.isServing && report.term >= log.state.term,
    )
    const voters = votersOf(leader?.peer.report?.roster ?? roster())
    const count = differing.filter(({ peer }) => voters.includes(peer.report?.node ?? 0)).length
    if (count < majorityOf(voters.length) && !leader?.hasOtherEntries) return
    const ends = differing.map(({ comparison }) => comparison.comparedEnd)
    const conflicts = differing.flatMap(({ comparison }) => comparison.divergedAt ?? [])
    end({ kind: 'diverged', logOffset: lowestOf([highestOf(ends), ...conflicts]) })
  }
}

function differs({ comparison, hasOtherEntries }: Pair): boolean {
  return hasOtherEntries || comparison.divergedAt !== undefined
}

/** Whether two committed entries cannot be in one log: its terms and offsets never decrease. */
function contradicts(one: EntryEnd | undefined, other: EntryEnd): boolean {
  const falls = (first: EntryEnd, second: EntryEnd): boolean =>
    first.index <= second.index && (first.term > second.term || first.logEnd > second.logEnd)
  return one !== undefined && (falls(one, other) || falls(other, one))
}
