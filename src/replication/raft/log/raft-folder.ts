import { readFile } from '../../../base/atomic-file.ts'
import type { Disk } from '../../../base/host.ts'
import { replaceWithoutBackupSync } from '../../../base/lone-file.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import type { ChecksummedRange } from '../../../store/checksums/checksummed-range.ts'
import { RAFT_FOLDER, SEAL_FILE } from '../../replica-folder.ts'
import { crcOf, withRange } from './entry.ts'
import {
  beginningRecords,
  decodeJournal,
  type JournalContent,
  type NodeState,
  piecesOf,
} from './journal-format.ts'
import { readSeal, type Seal } from './seal.ts'
import { NO_SNAPSHOT, type Snapshot } from './snapshot.ts'

const NAME_DIGITS = 20

/** Matches the marker text of a diverged log. Earlier releases treat it as damage and copy the whole log again. */
const DIVERGED_PATTERN =
  /^its log has diverged from that of its group at offset (\d{1,15})(?:, and is saved in (.+))?$/s

/** Where the commit log of a member begins to differ from that of its group. */
export interface Divergence {
  readonly logOffset: number
  /** Path of the saved copy of the member's messages from `logOffset` on. */
  readonly savedTo?: string | undefined
}

/** The result of reading a member's Raft folder. */
export type RaftFolderContent =
  /** No Raft state was found. `seal` is set if the store was a member's before its Raft folder was deleted. */
  | { readonly kind: 'nothing'; readonly seal?: Seal | undefined }
  | {
      readonly kind: 'damaged'
      readonly reason: string
      readonly seal?: Seal | undefined
      readonly divergence?: Divergence | undefined
    }
  /** A valid journal. The commit log is committed and durable up to `committedEnd`. */
  | { readonly kind: 'journal'; readonly journaled: JournalContent; readonly committedEnd: number }

/** The folder `ternmq/raft` with a member's journal files. The newest complete journal is the valid one. */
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

  /** Whether the folder has a journal, so that the store belongs to a Raft member. */
  get isUsed(): boolean {
    return this.#journals().length > 0
  }

  /**
   * Reads the Raft state. @param bootId the machine's current boot id. If omitted, a reboot is assumed possible
   * @throws the disk's error
   */
  *read(bootId?: string): Steps<RaftFolderContent> {
    // Read the seal file before the journals, so that it is not ahead of them if a running member writes both.
    const seal = readSeal(this.#disk, this.sealPath)
    const mark = readFile(this.#disk, this.#damagePath)?.toString().trim()
    const paths = this.#journals()
    const damaged = (reason: string, committedEnd = seal?.committedEnd ?? 0): RaftFolderContent => {
      // The seal file can be outdated, because an earlier release writes journals without updating it.
      const isCurrent = seal !== undefined && seal.end.journal >= journalNumberOf(paths.at(-1))
      const current = isCurrent ? { ...seal, committedEnd } : undefined
      return { kind: 'damaged', reason, seal: current, divergence: divergenceIn(reason) }
    }
    // Report 0 as the committed end: a rebuild truncates the commit log, so only the store's checkpoint counts.
    if (mark !== undefined) return damaged(mark, 0)
    const sealed = (seal?.unsyncedBoot ?? bootId) === bootId ? seal : undefined
    for (const path of paths.toReversed()) {
      const journaled = yield* this.#readJournal(path, sealed)
      if (journaled?.hasLost) return damaged(`${path} lacks records that this member has confirmed`)
      if (journaled) return { kind: 'journal', journaled, committedEnd: committedEndOf(journaled) }
    }
    if (paths.length > 0) return damaged(`${paths.at(-1)} has invalid records`)
    // A missing folder is not damage: an operator deletes it to take the store out of the group.
    return seal && this.#disk.statSync(this.dir)
      ? damaged(`${this.dir} has lost its journal`)
      : { kind: 'nothing', seal }
  }

  /**
   * Durably writes a new journal, which makes this the store of a Raft member.
   * @throws the disk's error
   */
  create(state: NodeState, snapshot: Snapshot): void {
    if (!this.#disk.statSync(this.dir)) this.#deleteSeal()
    this.#disk.mkdirSync(this.dir)
    for (const dir of [`${this.#rootDir}/ternmq`, this.#rootDir]) this.#disk.syncDirSync(dir)
    const path = this.nextPath()
    replaceWithoutBackupSync(this.#disk, path, Buffer.concat(beginningRecords(state, snapshot, [])))
    this.deleteBefore(path)
    this.#deleteDamageMarker()
  }

  /**
   * Drops the snapshot and all entries, but keeps the node id, term, vote and the minimum log position for votes.
   * @throws the disk's error
   */
  forgetEntries(): void {
    const found = runToEnd(this.read())
    if (found.kind === 'journal') this.create(found.journaled.state, NO_SNAPSHOT)
  }

  /** The temporary file in which the next journal is prepared. Nothing reads it under this name. */
  get preparedPath(): string {
    return `${this.dir}/next.tmp`
  }

  /** Path for a journal that follows all others. */
  nextPath(): string {
    const sealed = readSeal(this.#disk, this.sealPath)?.end.journal ?? 0
    const last = Math.max(journalNumberOf(this.#journals().at(-1)), sealed)
    return `${this.dir}/${String(last + 1).padStart(NAME_DIGITS, '0')}`
  }

  /** Deletes the journals that are older than `path`, which must be durable. */
  deleteBefore(path: string): void {
    for (const older of this.#journals()) if (older < path) this.#disk.unlinkSync(older)
  }

  /** Stores that the commit log lacks committed messages, because a later start might not detect it again. */
  markDamaged(reason: string): void {
    replaceWithoutBackupSync(this.#disk, this.#damagePath, Buffer.from(`${reason}\n`))
  }

  /** Keeps the member out of its group until an operator rebuilds it. */
  markDiverged({ logOffset, savedTo }: Divergence): void {
    const saved = savedTo === undefined ? '' : `, and is saved in ${savedTo}`
    this.markDamaged(`its log has diverged from that of its group at offset ${logOffset}${saved}`)
  }

  /** Deletes the Raft state. The damage marker is deleted last, so that an interrupted call is repeated. */
  clear(): void {
    const disk = this.#disk
    this.#deleteSeal()
    for (const path of this.#journals()) disk.unlinkSync(path)
    disk.syncDirSync(this.dir)
    this.#deleteDamageMarker()
  }

  #deleteDamageMarker(): void {
    if (!this.#disk.statSync(this.#damagePath)) return
    this.#disk.unlinkSync(this.#damagePath)
    this.#disk.syncDirSync(this.dir)
  }

  #deleteSeal(): void {
    if (!this.#disk.statSync(this.sealPath)) return
    this.#disk.unlinkSync(this.sealPath)
    this.#disk.syncDirSync(`${this.#rootDir}/ternmq`)
  }

  /** Reads one journal file. Returns undefined if its initial records are incomplete. */
  *#readJournal(path: string, seal: Seal | undefined): Steps<JournalContent | undefined> {
    const content = yield* this.#contentOf(path)
    if (!seal || seal.end.journal < journalNumberOf(path)) return yield* decodeJournal(content)
    const journaled = yield* decodeJournal(content, seal)
    // Ignore a seal file of another node id: the store rejoined under an earlier release, which renumbered journals.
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

/** The offset up to which a start may recover the commit log. The store's checkpoint can be later. */
export function recoverableEnd(found: RaftFolderContent): number | undefined {
  if (found.kind === 'nothing') return undefined
  return found.kind === 'journal' ? found.committedEnd : (found.seal?.committedEnd ?? 0)
}

/** The commit log ranges of the applied entries after the snapshot. */
export function committedRangesOf({ applied, entries, snapshot }: JournalContent): ChecksummedRange[] {
  const ranges: ChecksummedRange[] = []
  for (const each of entries.slice(0, applied - snapshot.index)) {
    const entry = withRange(each, ranges.at(-1)?.end ?? snapshot.logEnd)
    if (entry.logEnd > entry.logFrom)
      ranges.push({ from: entry.logFrom, end: entry.logEnd, crc: crcOf(entry) })
  }
  return ranges
}

function divergenceIn(reason: string): Divergence | undefined {
  const [, digits, savedTo] = DIVERGED_PATTERN.exec(reason) ?? []
  return digits === undefined ? undefined : { logOffset: Number(digits), savedTo }
}

/** The number in a journal's file name; 0 if there is no journal. */
export function journalNumberOf(path: string | undefined): number {
  return Number(path?.slice(-NAME_DIGITS) ?? 0)
}

function committedEndOf(journaled: JournalContent): number {
  return committedRangesOf(journaled).at(-1)?.end ?? journaled.snapshot.logEnd
}
