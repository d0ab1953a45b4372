import type { Clock } from '../../base/host.ts'
import { CopySlices } from '../../store/copy/copy-slices.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { replaceTableSync } from '../replica-tables.ts'
import { CHANGE_LINES, changesOf, type RaftEntry } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { decodeRoster, type Roster } from './log/roster.ts'
import type { RaftTables } from './raft-tables.ts'

/** The fixed cost of applying an entry, in equivalent message bytes, for time slicing. */
const ENTRY_BYTES = 256

interface StateMachineParts {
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
  readonly #parts: StateMachineParts
  readonly #slices: CopySlices
  #isPaused = false

  /** The tables must already be at the last applied entry (`restoreTables`). */
  constructor(parts: StateMachineParts) {
    const { applied, snapshot } = parts.log
    this.#parts = parts
    this.#slices = new CopySlices(parts.clock)
    this.roster = snapshot.roster
    for (let index = snapshot.index + 1; index <= applied; index++) this.#changeRoster(this.#entryAt(index))
  }

  /**
   * Applies the entry after the last applied one.
   * @param isOwn whether the local broker created the entry, and so already has its changes
   * @returns undefined if the entry must wait for `resume`. Some of its messages may already be in the queues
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
        if (name === CHANGE_LINES) tables.apply(content.toString())
        else replaceTableSync(tables, name, content)
      }
    log.applied = entry.index
    if (entry.change) log.syncAppliedIndex()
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
