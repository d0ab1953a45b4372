import { DeadlineTimer } from '../../../base/deadline-timer.ts'
import type { Clock } from '../../../base/host.ts'
import { crc32OfAll } from '../../../protocol/bytes/crc32.ts'
import type { CommitLog } from '../../../store/commit-log/commit-log.ts'
import type { LogFollower } from '../../../store/copy/log-follower.ts'
import { encodeEntry, type TableChange } from '../log/entry.ts'
import type { RaftLog } from '../log/raft-log.ts'

/**
 * Messages of several turns that wait for the same write or sync are batched into one entry, up to this size. The limit
 * is needed because a member gets no heartbeat while it receives an entry.
 */
const BATCH_BYTES_MAX = 1024 * 1024

/**
 * New messages wait at most this long after the last proposal for the leader's sync. The wait is short, so that the
 * followers can commit without a leader whose disk is slow.
 */
export const BATCH_WAIT_MS = 2

/** The content of a Raft entry that is not proposed yet. */
interface Proposal {
  readonly changes: readonly TableChange[]
  /** The entry covers all messages before this offset. */
  readonly logEnd: number
  readonly waiters: readonly (() => void)[]
}

interface ProposalsParts {
  readonly clock: Clock
  readonly log: Pick<RaftLog, 'last'>
  readonly commitLog: Pick<CommitLog, 'end' | 'writtenEnd'>
  readonly follower: Pick<LogFollower, 'read'>
  /** Adds an entry to `log`. Returns false if the engine accepts none now. */
  readonly propose: (data: Buffer) => boolean
  /** Whether the local disk is syncing entries. If so, `Proposals.release` must be called when the sync ends. */
  readonly isSyncing: () => boolean
  /** Causes a `flush` at the end of this turn. */
  readonly schedule: () => void
}

/**
 * Turns the leader's writes into Raft entries. One entry has the messages and table changes of a turn, so that they
 * commit atomically. Turns that have only messages can share an entry.
 */
export class Proposals {
  readonly #parts: ProposalsParts
  readonly #timer: DeadlineTimer
  #holdEndMs = 0
  /** The log offset after the messages written in finished turns. Those not yet proposed are waiting for a sync. */
  #heldEnd = 0
  #changes: TableChange[] = []
  #waiters: (() => void)[] = []
  /** Proposals that wait until their messages are written, or until the engine accepts them. */
  readonly #waiting: Proposal[] = []
  readonly #proposed: { readonly index: number; readonly waiters: readonly (() => void)[] }[] = []

  constructor(parts: ProposalsParts) {
    this.#parts = parts
    this.#timer = new DeadlineTimer(parts.clock, () => void parts.schedule())
  }

  /** Adds a table change to this turn's Raft entry. `isBorder` closes the entry, so later messages go into the next. */
  add(change: TableChange, isBorder: boolean): void {
    this.#changes.push(change)
    if (isBorder) this.#finishProposal()
  }

  /**
   * Calls back when all writes up to the end of this turn are committed. This always proposes a new entry, which also
   * proves that this member was still the leader.
   */
  whenCommitted(waiter: () => void): void {
    this.#waiters.push(waiter)
  }

  /** Proposes the pending messages and table changes. Called at the end of a turn. */
  flush(): void {
    const { clock, commitLog, isSyncing, log } = this.#parts
    this.#finishProposal()
    for (let next = this.#waiting[0]; next; next = this.#waiting[0]) {
      if (next.logEnd > commitLog.writtenEnd) {
        this.release()
        return
      }
      if (!this.#propose(next)) return
      this.#waiting.shift()
    }
    if (commitLog.writtenEnd <= log.last.logEnd) return
    this.#heldEnd = commitLog.writtenEnd
    if (isSyncing() && clock.monoMs() < this.#holdEndMs) this.#timer.fireBy(this.#holdEndMs)
    else this.release()
  }

  /** Proposes the messages that were waiting for a sync. Leaves out the current turn's, so it is safe at any time. */
  release(): void {
    if (this.#heldEnd > this.#parts.log.last.logEnd)
      this.#propose({ changes: [], logEnd: this.#heldEnd, waiters: [] })
  }

  applied(index: number): void {
    while (this.#proposed[0]?.index === index)
      for (const waiter of this.#proposed.shift()?.waiters ?? []) waiter()
  }

  #finishProposal(): void {
    const { commitLog, log } = this.#parts
    const bytes = commitLog.end - (this.#waiting.at(-1) ?? log.last).logEnd
    if (this.#changes.length === 0 && this.#waiters.length === 0 && bytes <= BATCH_BYTES_MAX) return
    this.#waiting.push({ changes: this.#changes, logEnd: commitLog.end, waiters: this.#waiters })
    this.#changes = []
    this.#waiters = []
  }

  #propose({ changes, logEnd, waiters }: Proposal): boolean {
    const { clock, follower, log, propose } = this.#parts
    this.#timer.cancel()
    this.#holdEndMs = clock.monoMs() + BATCH_WAIT_MS
    const { index, logEnd: from } = log.last
    const crc = crc32OfAll(follower.read(from, logEnd))
    if (waiters.length > 0) this.#proposed.push({ index: index + 1, waiters })
    if (propose(encodeEntry({ from, end: logEnd, crc }, changes))) return true
    if (waiters.length > 0) this.#proposed.pop()
    return false
  }
}
