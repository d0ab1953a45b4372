import { readFile } from '../../../base/atomic-file.ts'
import type { Disk } from '../../../base/host.ts'
import { replaceAloneSync } from '../../../base/lone-file.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import type { SummedRange } from '../../../store/checksums/summed-range.ts'
import { RAFT_FOLDER, SEAL_FILE } from '../../replica-folder.ts'
import { crcOf, withRange } from './entry.ts'
import {
  beginningRecords,
  decodeJournal,
  type Journaled,
  type NodeState,
  piecesOf,
} from './journal-format.ts'
import { readSeal, type Seal } from './seal.ts'
import { NO_SNAPSHOT, type Snapshot } from './snapshot.ts'

const NAME_DIGITS = 20

/** The text of `markDiverged`. Earlier releases take it for damage, and copy the whole log again. */
const DIVERGED =
  /^its log has diverged from that of its group at offset (\d{1,15})(?:, and is saved in (.+))?$/s

/** Where the commit log of a member begins to differ from that of its group. */
export interface Divergence {
  readonly logOffset: number
  /** Path of the copy of its messages from there on. */
  readonly savedTo?: string | undefined
}

/** What a member finds in its folder. */
export type Found =
  /** `seal`: the store was that of a member before its folder was deleted. */
  | { readonly kind: 'nothing'; readonly seal?: Seal | undefined }
  | {
      readonly kind: 'damaged'
      readonly reason: string
      readonly seal?: Seal | undefined
      readonly divergence?: Divergence | undefined
    }
  /** `committedEnd`: the commit log is committed and durable up to there. */
  | { readonly kind: 'journal'; readonly journaled: Journaled; readonly committedEnd: number }

/** `ternmq/raft` in the store of a member: its journals, of which the newest complete one counts. */
export class RaftFolder {
  readonly dir: string
  readonly sealPath: string
  readonly #disk: Disk
  readonly #rootDir: string

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#rootDir = rootDir
    this.dir = RAFT_FOLDER.pathIn(rootDir)
    this.sealPath = SEAL_FILE.pathIn(rootDir)
  }

  /** Whether the store is that of a member. */
  get isUsed(): boolean {
    return this.#journals().length > 0
  }

  /**
   * @param bootId see `RaftLogParts`. Default: the machine may have rebooted
   * @throws the disk's error
   */
  *read(bootId?: string): Steps<Found> {
    // the seal is read first, because the member may run
    const seal = readSeal(this.#disk, this.sealPath)
    const mark = readFile(this.#disk, this.#damagePath)?.toString().trim()
    const paths = this.#journals()
    const damaged = (reason: string, committedEnd = seal?.committedEnd ?? 0): Found => {
      // an earlier release writes journals, but no seal
      const isCurrent = seal !== undefined && seal.end.journal >= journalNumberOf(paths.at(-1))
      const current = isCurrent ? { ...seal, committedEnd } : undefined
      return { kind: 'damaged', reason, seal: current, divergence: divergenceIn(reason) }
    }
    // a rebuild cuts the commit log, so only its checkpoint counts
    if (mark !== undefined) return damaged(mark, 0)
    const sealed = (seal?.unsyncedBoot ?? bootId) === bootId ? seal : undefined
    for (const path of paths.toReversed()) {
      const journaled = yield* this.#readJournal(path, sealed)
      if (journaled?.hasLost) return damaged(`${path} lacks records that this member has confirmed`)
      if (journaled) return { kind: 'journal', journaled, committedEnd: committedEndOf(journaled) }
    }
    if (paths.length > 0) return damaged(`${paths.at(-1)} has invalid records`)
    // an operator deletes the whole folder to leave the group
    return seal && this.#disk.statSync(this.dir)
      ? damaged(`${this.dir} has lost its journal`)
      : { kind: 'nothing', seal }
  }

  /**
   * Makes the store that of a member, durably.
   * @throws the disk's error
   */
  create(state: NodeState, snapshot: Snapshot): void {
    if (!this.#disk.statSync(this.dir)) this.#deleteSeal()
    this.#disk.mkdirSync(this.dir)
    for (const dir of [`${this.#rootDir}/ternmq`, this.#rootDir]) this.#disk.syncDirSync(dir)
    const path = this.nextPath()
    replaceAloneSync(this.#disk, path, Buffer.concat(beginningRecords(state, snapshot, [])))
    this.deleteBefore(path)
    this.#deleteMark()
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
    const sealed = readSeal(this.#disk, this.sealPath)?.end.journal ?? 0
    const last = Math.max(journalNumberOf(this.#journals().at(-1)), sealed)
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

  /** Keeps the member out of its group until an operator rebuilds it. */
  markDiverged({ logOffset, savedTo }: Divergence): void {
    const saved = savedTo === undefined ? '' : `, and is saved in ${savedTo}`
    this.markDamaged(`its log has diverged from that of its group at offset ${logOffset}${saved}`)
  }

  /** Forgets the group. The mark goes last, so that an interrupted call is repeated. */
  clear(): void {
    const disk = this.#disk
    this.#deleteSeal()
    for (const path of this.#journals()) disk.unlinkSync(path)
    disk.syncDirSync(this.dir)
    this.#deleteMark()
  }

  #deleteMark(): void {
    if (!this.#disk.statSync(this.#damagePath)) return
    this.#disk.unlinkSync(this.#damagePath)
    this.#disk.syncDirSync(this.dir)
  }

  #deleteSeal(): void {
    if (!this.#disk.statSync(this.sealPath)) return
    this.#disk.unlinkSync(this.sealPath)
    this.#disk.syncDirSync(`${this.#rootDir}/ternmq`)
  }

  /** @returns undefined if its beginning is incomplete */
  *#readJournal(path: string, seal: Seal | undefined): Steps<Journaled | undefined> {
    const content = yield* this.#contentOf(path)
    if (!seal || seal.end.journal < journalNumberOf(path)) return yield* decodeJournal(content)
    const journaled = yield* decodeJournal(content, seal)
    // the store has joined again under an earlier release, which began the numbers anew
    if (journaled && journaled.state.node !== seal.node) return yield* decodeJournal(content)
    return journaled && seal.end.journal > journalNumberOf(path) ? { ...journaled, hasLost: true } : journaled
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

/** How far a start may recover the commit log. A checkpoint can be later. */
export function recoverableEnd(found: Found): number | undefined {
  if (found.kind === 'nothing') return undefined
  return found.kind === 'journal' ? found.committedEnd : (found.seal?.committedEnd ?? 0)
}

/** The ranges of the applied entries after the snapshot. */
export function committedRangesOf({ applied, entries, snapshot }: Journaled): SummedRange[] {
  const ranges: SummedRange[] = []
  for (const each of entries.slice(0, applied - snapshot.index)) {
    const entry = withRange(each, ranges.at(-1)?.end ?? snapshot.logEnd)
    if (entry.logEnd > entry.logFrom)
      ranges.push({ from: entry.logFrom, end: entry.logEnd, crc: crcOf(entry) })
  }
  return ranges
}

function divergenceIn(reason: string): Divergence | undefined {
  const [, digits, savedTo] = DIVERGED.exec(reason) ?? []
  return digits === undefined ? undefined : { logOffset: Number(digits), savedTo }
}

/** 0 without a journal. */
export function journalNumberOf(path: string | undefined): number {
  return Number(path?.slice(-NAME_DIGITS) ?? 0)
}

function committedEndOf(journaled: Journaled): number {
  return committedRangesOf(journaled).at(-1)?.end ?? journaled.snapshot.logEnd
}
