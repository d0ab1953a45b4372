import type { Clock } from '../../base/host.ts'
import { CopySlices } from '../../store/copy/copy-slices.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { takeTableSync } from '../replica-tables.ts'
import { changesOf, LINES, type RaftEntry } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { decodeRoster, type Roster } from './log/roster.ts'
import type { RaftTables } from './raft-tables.ts'

/** An entry costs as much as this many bytes of messages, besides its content. */
const ENTRY_BYTES = 256

interface Parts {
  readonly clock: Clock
  readonly log: RaftLog
  readonly store: MessageStore
  readonly follower: LogFollower
  readonly tables: RaftTables
  /** Called in a later turn after `applyNext` has paused. */
  readonly resume: () => void
}

/** Applies committed entries to the queues, the tables and the roster of a member. */
export class StateMachine {
  roster: Roster
  readonly #parts: Parts
  readonly #slices: CopySlices
  #isPaused = false

  /** The tables must be those after the last applied entry: see `restoreTables`. */
  constructor(parts: Parts) {
    const { applied, snapshot } = parts.log
    this.#parts = parts
    this.#slices = new CopySlices(parts.clock)
    this.roster = snapshot.roster
    for (let index = snapshot.index + 1; index <= applied; index++) this.#changeRoster(this.#entryAt(index))
  }

  /**
   * Applies the entry after the last applied one.
   * @param isOwn whether the broker of this member has made it, and so has its changes already
   * @returns undefined if the entry must wait for `resume`. The queues can have some of its messages then
   */
  applyNext(isOwn: boolean): RaftEntry | undefined {
    const { follower, log, store, tables } = this.#parts
    const entry = this.#entryAt(log.applied + 1)
    if (isOwn) {
      if (entry.logEnd > store.confirmedEnd) store.confirm(entry.logEnd)
    } else if (this.#isPaused || !follower.confirm(entry.logEnd, this.#slices)) {
      this.#pause()
      return undefined
    }
    this.#changeRoster(entry)
    if (!isOwn)
      for (const [name, content] of changesOf(entry)) {
        if (name === LINES) tables.apply(content.toString())
        else takeTableSync(tables, name, content)
      }
    log.applied = entry.index
    if (entry.change) log.noteApplied()
    if (!isOwn && this.#slices.isDue(ENTRY_BYTES + entry.data.length)) this.#pause()
    return entry
  }

  #pause(): void {
    if (this.#isPaused) return
    this.#isPaused = true
    void this.#slices.pause().then(() => {
      this.#isPaused = false
      this.#parts.resume()
    })
  }

  #changeRoster({ change, data }: RaftEntry): void {
    if (change) this.roster = decodeRoster(data)
  }

  #entryAt(index: number): RaftEntry {
    return this.#parts.log.entryAt(index) as RaftEntry
  }
}
