import { DeadlineTimer } from '../../../base/deadline-timer.ts'
import type { Clock } from '../../../base/host.ts'
import { crc32OfAll } from '../../../protocol/bytes/crc32.ts'
import type { CommitLog } from '../../../store/commit-log/commit-log.ts'
import type { LogFollower } from '../../../store/copy/log-follower.ts'
import { encodeEntry, type TableChange } from '../log/entry.ts'
import type { RaftLog } from '../log/raft-log.ts'

/**
 * Messages of several turns that wait for one write or sync share an entry, up to this size. A member gets no
 * heartbeat while it receives an entry.
 */
const SHARED_BYTES_MAX = 1024 * 1024

/**
 * Messages wait for the leader's sync of the last entry until it has this age. The followers can commit without a
 * leader whose disk is slow.
 */
export const SHARE_MS = 2

/** A future entry. */
interface Proposal {
  readonly changes: readonly TableChange[]
  /** The entry covers all messages before this offset. */
  readonly logEnd: number
  readonly waiters: readonly (() => void)[]
}

interface Parts {
  readonly clock: Clock
  readonly log: Pick<RaftLog, 'last'>
  readonly commitLog: Pick<CommitLog, 'end' | 'writtenEnd'>
  readonly follower: Pick<LogFollower, 'read'>
  /** Adds an entry to `log`. Returns false if the engine takes none now. */
  readonly propose: (data: Buffer) => boolean
  /** Whether entries wait for this member's disk. `release` must follow. */
  readonly isSyncing: () => boolean
  /** Causes a `flush` at the end of this turn. */
  readonly schedule: () => void
}

/**
 * Turns what the broker of a leader does into entries: one for the messages and changes of a turn, so that
 * the group commits them together or not at all. Turns that have only messages can share one.
 */
export class Proposals {
  readonly #parts: Parts
  readonly #timer: DeadlineTimer
  #holdEndMs = 0
  /** End of the written messages of finished turns. Those without an entry wait for a sync. */
  #heldEnd = 0
  #changes: TableChange[] = []
  #waiters: (() => void)[] = []
  /** Proposals that wait until their messages are written, or until the engine accepts them. */
  readonly #waiting: Proposal[] = []
  readonly #proposed: { readonly index: number; readonly waiters: readonly (() => void)[] }[] = []

  constructor(parts: Parts) {
    this.#parts = parts
    this.#timer = new DeadlineTimer(parts.clock, () => void parts.schedule())
  }

  /** @param isBorder whether later messages must be in a later entry */
  add(change: TableChange, isBorder: boolean): void {
    this.#changes.push(change)
    if (isBorder) this.#close()
  }

  /**
   * Calls back when all that the broker has done until the end of this turn is committed. That takes a new
   * entry, which also proves that this member was still the leader.
   */
  whenCommitted(waiter: () => void): void {
    this.#waiters.push(waiter)
  }

  /** Called at the end of a turn. */
  flush(): void {
    const { clock, commitLog, isSyncing, log } = this.#parts
    this.#close()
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

  /** Proposes the messages that wait for a sync. It may be called within a turn, of which it takes nothing. */
  release(): void {
    if (this.#heldEnd > this.#parts.log.last.logEnd)
      this.#propose({ changes: [], logEnd: this.#heldEnd, waiters: [] })
  }

  applied(index: number): void {
    while (this.#proposed[0]?.index === index)
      for (const waiter of this.#proposed.shift()?.waiters ?? []) waiter()
  }

  #close(): void {
    const { commitLog, log } = this.#parts
    const bytes = commitLog.end - (this.#waiting.at(-1) ?? log.last).logEnd
    if (this.#changes.length === 0 && this.#waiters.length === 0 && bytes <= SHARED_BYTES_MAX) return
    this.#waiting.push({ changes: this.#changes, logEnd: commitLog.end, waiters: this.#waiters })
    this.#changes = []
    this.#waiters = []
  }

  #propose({ changes, logEnd, waiters }: Proposal): boolean {
    const { clock, follower, log, propose } = this.#parts
    this.#timer.cancel()
    this.#holdEndMs = clock.monoMs() + SHARE_MS
    const { index, logEnd: from } = log.last
    const crc = crc32OfAll(follower.read(from, logEnd))
    if (waiters.length > 0) this.#proposed.push({ index: index + 1, waiters })
    if (propose(encodeEntry({ from, end: logEnd, crc }, changes))) return true
    if (waiters.length > 0) this.#proposed.pop()
    return false
  }
}
