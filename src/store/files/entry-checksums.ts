import { messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { int32At, int64At, putInt32 } from '../../protocol/bytes/big-endian.ts'
import { bulkCrc } from './bulk-crc.ts'
import type { FileSequence } from './file-sequence.ts'
import { SideFolder } from './side-folder.ts'

export const ENTRY_CHECKSUMS_FOLDER = new StoreFile('ternmq/entry-checksums/', {
  about: 'checksums of the entries of queues and key index',
  detectedBy: 'log',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
})

/** Number of entries that share one checksum. Each file begins with a new group. */
export const GROUP_ENTRIES = 200

/** Size of an entry, which is the same in consume queues and in the key index. */
const ENTRY_BYTES = 20
const CRC_BYTES = 4

/** Maximum number of checksum lists in memory. There is one list per log file. */
const CACHED_LISTS_MAX = 16

/** Consecutive entries of one file. */
export interface ConsecutiveEntries {
  readonly entries: Buffer
  /** Index of the first entry, counted from 0. */
  readonly first: number
  /** Position of the log offset in an entry. */
  readonly offsetAt: number
}

/** The running checksum of the entry group that a queue or an index file is currently writing. */
export interface RunningChecksum {
  crc: number
  /** Index of the next entry that extends this checksum. */
  next: number
}

/** Index of the first entry after the checksum group that contains `index`. */
export function groupEnd(index: number, fileEntries: number): number {
  return Math.min(groupStart(index, fileEntries) + GROUP_ENTRIES, index - (index % fileEntries) + fileEntries)
}

/** Index of the first entry of the checksum group that contains `index`. */
export function groupStart(index: number, fileEntries: number): number {
  return index - ((index % fileEntries) % GROUP_ENTRIES)
}

/**
 * The CRC-32 of each group of entries that is known to match the log. All queues and the key index share one list
 * for each file of the log: that of the group's last record. A group that is not listed must be compared with its
 * records. So a lost or damaged list only costs time, and lists need neither syncs nor a check of their own.
 */
export class EntryChecksums {
  readonly #folder: SideFolder
  readonly #files: FileSequence
  readonly #logger: Logger
  /** The checksum lists in memory, by the start offset of their log file, in the order of loading. */
  readonly #lists = new Map<number, Set<number>>()
  readonly #unwrittenChecksums = new Map<number, number[]>()

  /** @param parts `files` are the log's files */
  constructor(parts: { disk: Disk; rootDir: string; files: FileSequence; logger: Logger }) {
    this.#folder = new SideFolder(parts.disk, ENTRY_CHECKSUMS_FOLDER.pathIn(parts.rootDir))
    this.#files = parts.files
    this.#logger = parts.logger
  }

  /** Whether this group of entries has a saved checksum that matches, so that it need not be compared with the log. */
  has(group: ConsecutiveEntries): boolean {
    const start = this.#startOf(group, group.entries.length)
    return this.#files.has(start) && this.#listOf(start).has(crcOf(group))
  }

  /** Saves the checksum of a group, or of its first entries, after they were verified against the log. */
  add(group: ConsecutiveEntries): void {
    this.#add(this.#startOf(group, group.entries.length), crcOf(group))
  }

  /**
   * Extends the running checksum with newly written entries, and saves it for each group that they complete.
   * @param endsFile whether their file gets no further entries, even if it has room
   */
  extend(open: RunningChecksum, run: ConsecutiveEntries, fileEntries: number, endsFile = false): void {
    const { entries, first } = run
    const runEnd = first + entries.length / ENTRY_BYTES
    for (let from = first; from < runEnd; from = groupEnd(from, fileEntries)) {
      if (from === groupStart(from, fileEntries)) open.crc = from | 0
      else if (from !== open.next) continue
      open.next = Math.min(groupEnd(from, fileEntries), runEnd)
      const end = (open.next - first) * ENTRY_BYTES
      open.crc = bulkCrc(entries, (from - first) * ENTRY_BYTES, end, open.crc)
      if (endsFile || open.next === groupEnd(from, fileEntries)) this.#add(this.#startOf(run, end), open.crc)
    }
  }

  /** Appends the new checksums to their files. */
  write(): void {
    for (const [start, crcs] of this.#unwrittenChecksums) {
      this.#unwrittenChecksums.delete(start)
      if (!this.#files.has(start)) continue
      const content = Buffer.alloc(crcs.length * CRC_BYTES)
      for (const [index, crc] of crcs.entries()) putInt32(content, index * CRC_BYTES, crc)
      this.#runLoggingErrors(() => this.#folder.write(start, this.#sizeOf(start), content))
    }
  }

  /** Deletes the entry checksums that belong to expired log files. */
  expire(): void {
    for (const start of this.#lists.keys()) if (!this.#files.has(start)) this.#lists.delete(start)
    this.#runLoggingErrors(() => this.#folder.deleteBefore(this.#files.firstOffset))
  }

  #add(start: number, crc: number): void {
    this.#lists.get(start)?.add(crc)
    const unwritten = this.#unwrittenChecksums.get(start)
    if (unwritten) unwritten.push(crc)
    else this.#unwrittenChecksums.set(start, [crc])
  }

  #startOf({ entries, offsetAt }: ConsecutiveEntries, end: number): number {
    return this.#files.startOf(int64At(entries, end - ENTRY_BYTES + offsetAt))
  }

  #listOf(start: number): Set<number> {
    const known = this.#lists.get(start)
    if (known) return known
    const list = new Set(this.#unwrittenChecksums.get(start))
    this.#runLoggingErrors(() => {
      const content = this.#folder.read(start, 0, this.#sizeOf(start))
      for (let at = 0; at < content.length; at += CRC_BYTES) list.add(int32At(content, at))
    })
    for (const oldest of this.#lists.keys())
      if (this.#lists.size >= CACHED_LISTS_MAX) this.#lists.delete(oldest)
    this.#lists.set(start, list)
    return list
  }

  #sizeOf(start: number): number {
    return Math.floor(this.#folder.sizeOf(start) / CRC_BYTES) * CRC_BYTES
  }

  #runLoggingErrors(access: () => void): void {
    try {
      access()
    } catch (error) {
      const text = 'could not access checksums of entries; comparing these entries with the log instead'
      this.#logger.warn({ error: messageOf(error) }, text)
    }
  }
}

/** CRC of a group, seeded with its first index, so that the same entries at another position do not match. */
function crcOf({ entries, first }: ConsecutiveEntries): number {
  return bulkCrc(entries, 0, entries.length, first | 0)
}
