import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { highestOf, lowestOf } from '../../base/lists.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type ReplicaCalls, supportsReplicaCalls } from '../calls/replica-calls.ts'
import { localLog, remoteLog } from '../compare/compared-log.ts'
import { COMPARE_INTERVAL_MS, LogComparison } from '../compare/log-comparison.ts'
import { KnownCommits } from './known-commits.ts'
import type { Envelope } from './links/envelope.ts'
import type { Peer } from './links/peer.ts'
import type { EntryEnd } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { type Roster, votersOf } from './log/roster.ts'
import type { NodeEndReason } from './node-end-reason.ts'
import { QueueEndsCheck } from './queue-ends-check.ts'
import { type Timing, ticksOf } from './timing.ts'

const RETRY_TICKS = ticksOf(200)

interface DivergenceCheckParts {
  readonly log: RaftLog
  readonly store: MessageStore
  readonly logger: Logger
  readonly calls: ReplicaCalls
  readonly isLazy: boolean
  readonly timing: Timing
  readonly peers: ReadonlyMap<string, Peer>
  readonly roster: () => Roster
  readonly end: (ending: NodeEndReason) => void
}

/** The log comparison with one member. It lasts until that member's connection or store is closed. */
interface PeerComparison {
  readonly peer: Peer
  readonly comparison: LogComparison
  /** Whether the two members have committed different Raft entries. Their messages can still be the same. */
  readonly hasOtherEntries: boolean
  isRunning: boolean
  pauseTicks: number
}

/**
 * Checks that all members have committed the same log. Raft assumes this, but restoring an old disk copy breaks it.
 * Members that differ ignore each other, and a member that differs from a majority has diverged. Members of earlier
 * releases cannot be compared and are trusted.
 */
export class DivergenceCheck {
  readonly commits: KnownCommits
  readonly #parts: DivergenceCheckParts
  readonly #queueEnds: QueueEndsCheck
  readonly #comparisons = new Map<Peer, PeerComparison>()

  constructor(parts: DivergenceCheckParts) {
    this.#parts = parts
    this.commits = new KnownCommits({ ...parts, peers: () => this.#agreeingPeers })
    const compared = (): Peer[] =>
      this.#agreeingPeers.filter((peer) => this.#comparisons.get(peer)?.comparison.isTailSame)
    this.#queueEnds = new QueueEndsCheck({ ...parts, peers: compared }, parts.peers.values())
  }

  /** Whether this member must fetch the end offsets of fully expired queues from another member before it appends. */
  get awaitsQueueEnds(): boolean {
    return this.#queueEnds.isAwaited(this.#agreeingPeers.filter((peer) => this.#comparisons.has(peer)))
  }

  /** Why diverged logs keep this member from following a leader, and what to do. Undefined if they do not. */
  get problem(): string | undefined {
    if (this.#agreeingPeers.some(({ report }) => report?.isLeader)) return undefined
    const names = [...this.#comparisons.values()].filter(differs).map(({ peer }) => peer.name)
    if (names.length === 0) return this.commits.problem
    return `its committed log differs from that of ${names.sort().join(' and ')}, and no majority shows which one has diverged. Start or upgrade the other members`
  }

  /** Called when a report of a member has arrived, or its connection is lost. */
  peerChanged(peer: Peer): void {
    const { log } = this.#parts
    const { name, report } = peer
    if (report?.isDiverged) this.commits.forget(name)
    if (!report?.committed || !supportsReplicaCalls(peer.release) || report.groupId !== log.state.groupId) {
      this.#comparisons.delete(peer)
      return
    }
    const { committed } = report
    if (
      contradicts(log.committed, committed) ||
      contradicts(log.endAt(Math.min(committed.index, log.applied)), committed)
    )
      this.#onConflictingEntries(peer)
    else if (!differs(this.#comparisons.get(peer) ?? this.#beginComparison(peer, false)))
      this.commits.reported(name, committed)
  }

  /** Whether a member's message may be passed to the Raft engine. */
  admits(peer: Peer, { kind, position, term }: Envelope): boolean {
    const { log, store } = this.#parts
    // Process the member's last report now, because it may have arrived before this Raft node was created.
    if (!this.#comparisons.has(peer)) this.peerChanged(peer)
    const pair = this.#comparisons.get(peer)
    if (pair && differs(pair)) return false
    if (kind === 'vote') return this.commits.admits(position)
    if (!pair || (kind !== 'append' && kind !== 'snapshot') || term < log.state.term) return true
    // Detect a committed entry with another term here, because the leader would ignore the engine's rejection.
    const own = position.index <= log.applied ? log.endAt(position.index) : undefined
    if (own && own.term !== position.term) {
      this.#onConflictingEntries(peer)
      return false
    }
    return pair.comparison.isTailSame || store.log.files.isEmpty
  }

  /** Whether the messages of the leader's snapshot may be appended to this log. False until the logs are compared. */
  mayCopy(peer: Peer, { logEnd }: EntryEnd): boolean {
    const { confirmedEnd, log } = this.#parts.store
    const pair = this.#comparisons.get(peer)
    if (!pair || log.files.isEmpty || pair.comparison.comparedEnd >= Math.min(confirmedEnd, logEnd))
      return true
    // If the leader's log begins after this one ends, there is nothing to compare.
    if ((peer.report?.logStart ?? 0) >= confirmedEnd) return true
    void this.#compare(pair)
    return false
  }

  tick(): void {
    this.commits.tick()
    this.#queueEnds.tick()
    for (const pair of this.#comparisons.values()) {
      if (--pair.pauseTicks <= 0) void this.#compare(pair)
      if (differs(pair)) this.#endIfDiverged()
    }
  }

  /** The running members of this group whose logs are not known to differ. */
  get #agreeingPeers(): Peer[] {
    const { log, peers } = this.#parts
    return [...peers.values()].filter((peer) => {
      const pair = this.#comparisons.get(peer)
      return peer.report?.groupId === log.state.groupId && !(pair && differs(pair))
    })
  }

  #beginComparison(peer: Peer, hasOtherEntries: boolean): PeerComparison {
    const { calls, store } = this.#parts
    const comparison = new LogComparison({ own: localLog(store), other: remoteLog(calls, peer.name) })
    const pair = { peer, comparison, hasOtherEntries, isRunning: false, pauseTicks: 0 }
    this.#comparisons.set(peer, pair)
    void this.#compare(pair)
    return pair
  }

  /** Records that a member has committed other entries, and starts a new comparison to find the common messages. */
  #onConflictingEntries(peer: Peer): void {
    if (this.#comparisons.get(peer)?.hasOtherEntries) return
    this.#parts.logger.error(
      { member: peer.name },
      'another member has committed other entries than this one',
    )
    this.commits.forget(peer.name)
    this.#beginComparison(peer, true)
  }

  async #compare(pair: PeerComparison): Promise<void> {
    const { logger, store } = this.#parts
    const { comparison, peer } = pair
    if (pair.isRunning) return
    pair.pauseTicks = ticksOf(COMPARE_INTERVAL_MS)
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
    if (logOffset === undefined || this.#comparisons.get(peer) !== pair) return
    logger.error({ member: peer.name, logOffset }, 'another member has other messages at the same log offset')
    this.commits.forget(peer.name)
  }

  /** Ends this Raft node if its log differs from a majority's, or its committed entries from a serving leader's. */
  #endIfDiverged(): void {
    const { end, log, roster } = this.#parts
    const differing = [...this.#comparisons.values()].filter(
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

function differs({ comparison, hasOtherEntries }: PeerComparison): boolean {
  return hasOtherEntries || comparison.divergedAt !== undefined
}

/** Whether two committed entries contradict each other, given that terms and offsets never decrease in a log. */
function contradicts(one: EntryEnd | undefined, other: EntryEnd): boolean {
  const falls = (first: EntryEnd, second: EntryEnd): boolean =>
    first.index <= second.index && (first.term > second.term || first.logEnd > second.logEnd)
  return one !== undefined && (falls(one, other) || falls(other, one))
}
