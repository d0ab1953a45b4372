import type { Disk, File } from '../../../base/host.ts'
import type { Steps } from '../../../base/steps.ts'
import { writeAll } from '../../../store/files/file-sequence.ts'
import type { EngineEntry } from '../engine/engine.ts'
import {
  beginningRecords,
  crcOfRecord,
  ENTRIES_PER_STEP,
  entryRecord,
  type JournalEnd,
  markRecord,
  type NodeState,
  snapshotRecord,
} from './journal-format.ts'
import { journalNumberOf, type RaftFolder } from './raft-folder.ts'
import type { Snapshot } from './snapshot.ts'

const NO_END: JournalEnd = { journal: 0, at: 0, crc: 0 }

interface OpenFile {
  readonly file: File
  readonly path: string
  readonly number: number
  end: number
  syncedEnd: number
  /** Whether the file's directory entry is synced. */
  isNamed: boolean
  /** Whether the older journal files have been deleted. */
  isAlone: boolean
}

/**
 * Writes a member's Raft log to its journal file. All methods throw the disk's error. The file's state is then unknown,
 * so the member must restart and begin a new file.
 */
export class Journal {
  /** Whether records were added since the last sync began. */
  isDirty = false
  /** The end of the last journal record passed to the kernel. `synced` is the end of the last durable one. */
  written = NO_END
  synced = NO_END
  readonly #disk: Disk
  readonly #folder: RaftFolder
  #currentFile: OpenFile | undefined
  /** The file that is being synced. It is closed only after the sync. */
  #syncing: OpenFile | undefined
  #unwritten: Buffer[] = []
  /** The content and size of the file that `prepare` has written. */
  #prepared: { readonly snapshot: Snapshot; readonly entryCount: number; readonly end: number } | undefined
  /** Counts the `prepare` calls, so that an older call notices that it was superseded. */
  #preparations = 0

  constructor(disk: Disk, folder: RaftFolder) {
    this.#disk = disk
    this.#folder = folder
  }

  /**
   * Writes a snapshot into a temporary file, which `begin` can continue. A later call cancels this one.
   * @param entries a prefix of the entries that `begin` will get
   */
  *prepare(snapshot: Snapshot, entries: readonly EngineEntry[] = []): Steps {
    const pieces = yield* snapshotRecord(snapshot)
    for (let at = 0; at < entries.length; at += ENTRIES_PER_STEP) {
      pieces.push(Buffer.concat(entries.slice(at, at + ENTRIES_PER_STEP).map(entryRecord)))
      yield
    }
    const number = ++this.#preparations
    this.#prepared = undefined
    const file = this.#disk.openSync(this.#folder.preparedPath, 'create')
    try {
      file.truncateSync(0)
      let end = 0
      for (const piece of pieces) {
        writeAll(file, piece, end)
        end += piece.length
        yield
        if (number !== this.#preparations) return
      }
      this.#prepared = { snapshot, entryCount: entries.length, end }
    } finally {
      file.closeSync()
    }
  }

  /** Syncs the prepared journal file in the background, so that the blocking sync after switching to it is quick. */
  async syncPrepared(): Promise<void> {
    const file = this.#disk.openSync(this.#folder.preparedPath, 'create')
    try {
      await file.datasync(true)
    } finally {
      file.closeSync()
    }
  }

  /** Begins a new file. The next sync deletes the older ones. */
  begin(state: NodeState, snapshot: Snapshot, entries: readonly EngineEntry[]): void {
    this.write()
    const path = this.#folder.nextPath()
    const prepared = this.#prepared?.snapshot === snapshot ? this.#prepared : undefined
    this.#prepared = undefined
    if (prepared) this.#disk.renameSync(this.#folder.preparedPath, path)
    const file = this.#disk.openSync(path, 'create')
    this.close()
    const number = journalNumberOf(path)
    this.#currentFile = {
      file,
      path,
      number,
      end: prepared?.end ?? 0,
      syncedEnd: 0,
      isNamed: false,
      isAlone: false,
    }
    this.#unwritten = prepared
      ? beginningRecords(state, undefined, entries.slice(prepared.entryCount))
      : beginningRecords(state, snapshot, entries)
    this.isDirty = true
  }

  /** Adds a MARK record with the durable and applied entry indexes, for the next start. */
  mark(durable: number, applied: number): void {
    this.add(markRecord(durable, applied, this.#currentFile?.syncedEnd ?? 0))
  }

  add(record: Buffer): void {
    this.#unwritten.push(record)
    this.isDirty = true
  }

  /** Passes the added records to the kernel. */
  write(): void {
    const open = this.#currentFile
    const last = this.#unwritten.at(-1)
    if (!open || !last) return
    const bytes = Buffer.concat(this.#unwritten)
    this.#unwritten = []
    writeAll(open.file, bytes, open.end)
    open.end += bytes.length
    this.written = { journal: open.number, at: open.end - last.length, crc: crcOfRecord(last) }
  }

  /** Makes the added records durable. Only one call may be under way. */
  async sync(): Promise<void> {
    const open = this.#currentFile
    if (!open) return
    this.write()
    this.isDirty = false
    this.#syncing = open
    const { end } = open
    const { synced, written } = this
    try {
      await open.file.datasync(true)
      open.syncedEnd = Math.max(open.syncedEnd, end)
      if (!open.isNamed) await this.#disk.syncDir(this.#folder.dir)
      open.isNamed = true
      // Update only if unchanged, because `syncNow` may have synced later records meanwhile.
      if (this.synced === synced) this.synced = written
      if (open === this.#currentFile) this.#deleteOlder(open)
    } finally {
      this.#syncing = undefined
      if (open !== this.#currentFile) open.file.closeSync()
    }
  }

  /** Makes the added records durable with a blocking sync, for votes and other rare records. */
  syncNow(): void {
    const open = this.#currentFile
    if (!open) return
    this.write()
    open.file.datasyncSync()
    open.syncedEnd = open.end
    if (!open.isNamed) this.#disk.syncDirSync(this.#folder.dir)
    open.isNamed = true
    this.synced = this.written
    if (!this.#syncing) this.#deleteOlder(open)
  }

  /** Closes the file, and drops the records that are not written yet. */
  close(): void {
    if (this.#currentFile !== this.#syncing) this.#currentFile?.file.closeSync()
    this.#currentFile = undefined
    this.#unwritten = []
  }

  #deleteOlder(open: OpenFile): void {
    if (open.isAlone) return
    open.isAlone = true
    this.#folder.deleteBefore(open.path)
  }
}
