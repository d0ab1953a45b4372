import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { changesOf, decodeChanges, LINES, type RaftEntry } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { decodeRoster, NO_ROSTER, type Roster } from './log/roster.ts'
import type { Snapshot } from './log/snapshot.ts'
import type { RaftTables } from './raft-tables.ts'

interface Parts {
  readonly log: RaftLog
  readonly store: MessageStore
  readonly follower: LogFollower
  readonly tables: RaftTables
}

/** Applies committed entries to the queues, the tables and the roster of a member. */
export class StateMachine {
  roster: Roster = NO_ROSTER
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Sets tables and roster to their state after the last applied entry. The files of the tables do not count:
   * a leader writes changes there before they are committed.
   */
  restore(): void {
    const { applied, snapshot } = this.#parts.log
    this.roster = snapshot.roster
    this.takeTables(snapshot)
    for (let index = snapshot.index + 1; index <= applied; index++) this.#change(this.#entryAt(index), false)
  }

  takeTables(snapshot: Snapshot): void {
    for (const [name, content] of decodeChanges(snapshot.tables)) this.#parts.tables.take(name, content)
  }

  /**
   * Applies the entry after the last applied one.
   * @param isOwn whether the broker of this member has made it, and so has its changes already
   */
  applyNext(isOwn: boolean): RaftEntry {
    const { follower, log, store } = this.#parts
    const entry = this.#entryAt(log.applied + 1)
    if (!isOwn) follower.confirm(entry.logEnd)
    else if (entry.logEnd > store.confirmedEnd) store.confirm(entry.logEnd)
    this.#change(entry, isOwn)
    log.applied = entry.index
    return entry
  }

  #change(entry: RaftEntry, isOwn: boolean): void {
    const { tables } = this.#parts
    if (entry.change) this.roster = decodeRoster(entry.data)
    if (isOwn) return
    for (const [name, content] of changesOf(entry)) {
      if (name === LINES) tables.apply(content.toString())
      else tables.take(name, content)
    }
  }

  #entryAt(index: number): RaftEntry {
    return this.#parts.log.entryAt(index) as RaftEntry
  }
}
