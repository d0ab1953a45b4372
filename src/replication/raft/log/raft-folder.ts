import { readFile } from '../../../base/atomic-file.ts'
import type { Disk } from '../../../base/host.ts'
import { replaceAloneSync } from '../../../base/lone-file.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import { RAFT_FOLDER } from '../../replica-folder.ts'
import { withRange } from './entry.ts'
import {
  beginningRecords,
  decodeJournal,
  type Journaled,
  type NodeState,
  piecesOf,
} from './journal-format.ts'
import { NO_SNAPSHOT, type Snapshot } from './snapshot.ts'

const NAME_DIGITS = 20

/** What a member finds in its folder. */
export type Found =
  | { readonly kind: 'nothing' }
  | { readonly kind: 'damaged'; readonly reason: string }
  /** `committedEnd`: the commit log is committed and durable up to there. */
  | { readonly kind: 'journal'; readonly journaled: Journaled; readonly committedEnd: number }

/** `ternmq/raft` in the store of a member: its journals, of which the newest complete one counts. */
export class RaftFolder {
  readonly dir: string
  readonly #disk: Disk
  readonly #rootDir: string

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#rootDir = rootDir
    this.dir = RAFT_FOLDER.pathIn(rootDir)
  }

  /** Whether the store is that of a member. */
  get isUsed(): boolean {
    return this.#journals().length > 0
  }

  /** @throws the disk's error */
  *read(): Steps<Found> {
    const reason = readFile(this.#disk, this.#damagePath)?.toString().trim()
    if (reason !== undefined) return { kind: 'damaged', reason }
    const paths = this.#journals()
    for (const path of paths.toReversed()) {
      const journaled = yield* decodeJournal(yield* this.#contentOf(path))
      // the member may have lost a term or a vote, so it must not use its node id again
      if (journaled?.hasLost) return { kind: 'damaged', reason: `${path} has invalid records` }
      if (journaled) return { kind: 'journal', journaled, committedEnd: committedEndOf(journaled) }
    }
    return paths.length === 0
      ? { kind: 'nothing' }
      : { kind: 'damaged', reason: `${paths.at(-1)} has invalid records` }
  }

  /**
   * Makes the store that of a member, durably.
   * @throws the disk's error
   */
  create(state: NodeState, snapshot: Snapshot): void {
    this.#disk.mkdirSync(this.dir)
    for (const dir of [`${this.#rootDir}/ternmq`, this.#rootDir]) this.#disk.syncDirSync(dir)
    const path = this.nextPath()
    replaceAloneSync(this.#disk, path, Buffer.concat(beginningRecords(state, snapshot, [])))
    this.deleteBefore(path)
  }

  /**
   * Forgets the snapshot and all entries. The node stays, with its term, vote and `positionMin`.
   * @throws the disk's error
   */
  forgetEntries(): void {
    const found = runToEnd(this.read())
    if (found.kind === 'journal') this.create(found.journaled.state, NO_SNAPSHOT)
  }

  /** File for the beginning of the next journal. Nothing reads it under this name. */
  get preparedPath(): string {
    return `${this.dir}/next.tmp`
  }

  /** Path for a journal that follows all others. */
  nextPath(): string {
    const last = Number(this.#journals().at(-1)?.slice(-NAME_DIGITS) ?? 0)
    return `${this.dir}/${String(last + 1).padStart(NAME_DIGITS, '0')}`
  }

  /** Deletes the journals before one that is durable. */
  deleteBefore(path: string): void {
    for (const older of this.#journals()) if (older < path) this.#disk.unlinkSync(older)
  }

  /** Remembers that the commit log lacks committed messages. A later start might not see that again. */
  markDamaged(reason: string): void {
    replaceAloneSync(this.#disk, this.#damagePath, Buffer.from(`${reason}\n`))
  }

  /** Forgets the group. The mark goes last, so that an interrupted call is repeated. */
  clear(): void {
    const disk = this.#disk
    for (const path of this.#journals()) disk.unlinkSync(path)
    disk.syncDirSync(this.dir)
    if (disk.statSync(this.#damagePath)) disk.unlinkSync(this.#damagePath)
    disk.syncDirSync(this.dir)
  }

  get #damagePath(): string {
    return `${this.dir}/damaged`
  }

  *#contentOf(path: string): Steps<Buffer> {
    const file = this.#disk.openSync(path, 'read')
    try {
      const content = Buffer.alloc(file.sizeSync())
      let end = 0
      for (const piece of piecesOf(content)) {
        const count = file.readSync(piece, end)
        end += count
        if (count < piece.length) break
        yield
      }
      return content.subarray(0, end)
    } finally {
      file.closeSync()
    }
  }

  #journals(): string[] {
    const names = this.#disk.listSync(this.dir).filter((name) => /^\d{20}$/.test(name))
    return names.map((name) => `${this.dir}/${name}`)
  }
}

function committedEndOf({ applied, entries, snapshot }: Journaled): number {
  return entries
    .slice(0, applied - snapshot.index)
    .reduce((end, entry) => withRange(entry, end).logEnd, snapshot.logEnd)
}
