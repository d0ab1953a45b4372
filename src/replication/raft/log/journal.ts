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
  /** Whether its name is durable. */
  isNamed: boolean
  /** Whether the journals before it are deleted. */
  isAlone: boolean
}

/**
 * Writes the Raft log of a member. All methods throw the disk's error. After one, nothing is known about
 * the file, so the member must start again and begin a new one.
 */
export class Journal {
  /** Whether records were added since the last sync began. */
  isDirty = false
  /** The last record that the kernel has, and the last durable one. */
  written = NO_END
  synced = NO_END
  readonly #disk: Disk
  readonly #folder: RaftFolder
  #open: OpenFile | undefined
  /** The file of the sync under way. It is closed only after that. */
  #syncing: OpenFile | undefined
  #unwritten: Buffer[] = []
  /** What the file of `prepare` has, and its size. */
  #prepared: { readonly snapshot: Snapshot; readonly entryCount: number; readonly end: number } | undefined
  /** Number of the `prepare` that owns that file. */
  #preparations = 0

  constructor(disk: Disk, folder: RaftFolder) {
    this.#disk = disk
    this.#folder = folder
  }

  /**
   * Writes a snapshot into a file of its own, with which `begin` can continue. A later call ends this one.
   * @param entries the first of those that `begin` will get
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

  /** Syncs the file of `prepare` outside the event loop, so that `syncNow` is quick after `begin`. */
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
    this.#open = { file, path, number, end: prepared?.end ?? 0, syncedEnd: 0, isNamed: false, isAlone: false }
    this.#unwritten = prepared
      ? beginningRecords(state, undefined, entries.slice(prepared.entryCount))
      : beginningRecords(state, snapshot, entries)
    this.isDirty = true
  }

  /** Adds a record that tells a later start what was durable. See `Journaled`. */
  mark(durable: number, applied: number): void {
    this.add(markRecord(durable, applied, this.#open?.syncedEnd ?? 0))
  }

  add(record: Buffer): void {
    this.#unwritten.push(record)
    this.isDirty = true
  }

  /** Passes the added records to the kernel. */
  write(): void {
    const open = this.#open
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
    const open = this.#open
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
      // `syncNow` may have got further meanwhile
      if (this.synced === synced) this.synced = written
      if (open === this.#open) this.#deleteOlder(open)
    } finally {
      this.#syncing = undefined
      if (open !== this.#open) open.file.closeSync()
    }
  }

  /** Like `sync`, but blocking: for votes and other rare records. */
  syncNow(): void {
    const open = this.#open
    if (!open) return
    this.write()
    open.file.datasyncSync()
    open.syncedEnd = open.end
    if (!open.isNamed) this.#disk.syncDirSync(this.#folder.dir)
    open.isNamed = true
    this.synced = this.written
    if (!this.#syncing) this.#deleteOlder(open)
  }

  /** Drops records that are not written. */
  close(): void {
    if (this.#open !== this.#syncing) this.#open?.file.closeSync()
    this.#open = undefined
    this.#unwritten = []
  }

  #deleteOlder(open: OpenFile): void {
    if (open.isAlone) return
    open.isAlone = true
    this.#folder.deleteBefore(open.path)
  }
}
