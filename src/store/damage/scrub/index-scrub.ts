import { int32At, int64At } from '../../../protocol/bytes/big-endian.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { isSystemTopic } from '../../../protocol/model/names.ts'
import type { CommitLog } from '../../commit-log/commit-log.ts'
import { LogWalk } from '../../commit-log/log-walk.ts'
import { endOfValidRecordBefore } from '../../commit-log/whole-records.ts'
import type { Redispatch } from '../../dispatch/redispatch.ts'
import { type ConsecutiveEntries, type EntryChecksums, GROUP_ENTRIES } from '../../files/entry-checksums.ts'
import { flippedOffsets } from '../../files/flipped-offsets.ts'
import type { IndexFile } from '../../index/index-file.ts'
import { ENTRY_BYTES, LOG_OFFSET_AT, lastEntryBefore } from '../../index/index-search.ts'
import type { IndexService } from '../../index/index-service.ts'
import type { AsyncLookup } from '../../read/async-lookup.ts'
import { storedMsIn } from '../../read/record-lookup.ts'
import { type ScrubCheck, type ScrubStep, SEEK_COST_BYTES } from './scrubber.ts'

const GROUP_BYTES = GROUP_ENTRIES * ENTRY_BYTES
const READ_ENTRIES = 64 * GROUP_ENTRIES

/** Log bytes after an index file's last entry that are searched for keyed messages that the index lacks. */
const GAP_SEARCH_BYTES = 256 * 1024

/** A check that yields its progress, and finally returns a description of the damage, if any. */
type IndexCheckSteps = AsyncGenerator<ScrubStep, string | undefined>

export interface IndexScrubParts {
  readonly log: CommitLog
  readonly entryChecksums: EntryChecksums
  readonly redispatch: Redispatch
  readonly search: AsyncLookup
}

/** Checks the files of the key index. The first damaged one and all later ones are built again from the log. */
export class IndexScrub implements ScrubCheck {
  readonly name = 'key index'
  readonly #index: IndexService
  readonly #parts: IndexScrubParts
  readonly #record = new RecordScan()
  #lastRecordHashes: { readonly at: number; readonly hashes: ReadonlySet<number> } | undefined

  constructor(index: IndexService, parts: IndexScrubParts) {
    this.#index = index
    this.#parts = parts
  }

  /** Checks all index files. `position` is the path of the file at which an interrupted pass resumes. */
  async *check(position = ''): AsyncGenerator<ScrubStep> {
    const files = [...this.#index.files]
    for (const [at, file] of files.entries()) {
      if (file.path < position) continue
      yield { bytes: SEEK_COST_BYTES, position: file.path }
      try {
        yield* this.#checkFile(file, files[at - 1])
      } catch (error) {
        // Ignore the error if the file was closed because it has expired or is being rebuilt.
        if (!file.isClosed) throw error
      }
    }
  }

  async *#checkFile(file: IndexFile, before: IndexFile | undefined): AsyncGenerator<ScrubStep> {
    const index = this.#index
    const inHeader = await this.#checkHeader(file)
    if (inHeader !== undefined || !this.#followsGap(file, before)) {
      const damage =
        inHeader ?? (await this.#checkLastExpiredEntry(file)) ?? (yield* this.#checkContent(file))
      if (damage !== undefined) await index.rebuildFrom(file, damage)
    } else if (before && !before.isClosed) {
      // Rebuild from the previous file on, because that one may be outdated or zeroed and still pass its checks.
      await index.rebuildFrom(before, 'the messages after it are missing')
    } else await index.rebuildFrom(file, 'the messages before it are missing')
  }

  async #checkHeader(file: IndexFile): Promise<string | undefined> {
    const { beginMs, beginOffset, endMs, endOffset, nextEntry } = file
    if (nextEntry === 1) return undefined
    const fits = async (number: number, offset: number, storedMs: number): Promise<boolean> => {
      if (int64At(await file.entries(number, 1), LOG_OFFSET_AT) !== offset) return false
      const record = await this.#parts.search.storedAt(offset)
      return !record || storedMsIn(record) === storedMs
    }
    const isRight = (await fits(1, beginOffset, beginMs)) && (await fits(nextEntry - 1, endOffset, endMs))
    return isRight ? undefined : 'its header does not match its entries'
  }

  #followsGap(file: IndexFile, before: IndexFile | undefined): boolean {
    const { log, redispatch } = this.#parts
    const indexedAt = before?.endOffset ?? -1
    const from = Math.max(indexedAt, log.minOffset)
    const walk = new LogWalk(log.files, from, undefined, GAP_SEARCH_BYTES)
    while (walk.end < from + GAP_SEARCH_BYTES || walk.recordCount < 2) {
      if (!walk.next() || walk.record.physicalOffset >= file.beginOffset) break
      // Skip system topics: the broker's own records, such as those for pops, have tags that are not indexed.
      if (walk.record.physicalOffset <= indexedAt || isSystemTopic(walk.record.topic)) continue
      if (redispatch.keysOf(walk.record).count > 0) return true
    }
    return false
  }

  /** Checks the last expired entry: a flipped bit can make the first live entry look expired and still in order. */
  async #checkLastExpiredEntry(file: IndexFile): Promise<string | undefined> {
    const { log, search } = this.#parts
    const { minOffset } = log
    if (file.nextEntry === 1 || file.beginOffset >= minOffset) return undefined
    const number = await lastEntryBefore(file, minOffset)
    // The file's last entry needs no check here, because the header check has verified its log offset.
    if (number + 1 >= file.nextEntry) return undefined
    const pair = await file.entries(number, 2)
    const live = { from: minOffset, end: Math.min(int64At(pair, ENTRY_BYTES + LOG_OFFSET_AT) + 1, log.end) }
    for (const offset of flippedOffsets(int64At(pair, LOG_OFFSET_AT), live)) {
      const record = await search.storedAt(offset)
      if (record && this.#isEntryOf(record, pair, { number, beginMs: file.beginMs }))
        return `entry ${number} points before the log, which has its record`
    }
    return undefined
  }

  /**
   * Checks entries and hash chains. Slots change too often for a checksum, but exactly one slot or entry links to each
   * entry, so all links must add up to the sum of the entry numbers.
   */
  async *#checkContent(file: IndexFile): IndexCheckSteps {
    const { nextEntry } = file
    let sum = yield* file.sumOfSlots()
    let lastOffset = 0
    for (let from = 1; from < nextEntry; from += READ_ENTRIES) {
      const read = await file.entries(from, Math.min(READ_ENTRIES, nextEntry - from))
      yield { bytes: read.length }
      for (let at = 0, number = from; at < read.length; at += ENTRY_BYTES, number++)
        sum = (sum + int32At(read, at + 16) - number) | 0
      for (let at = 0; at < read.length; at += GROUP_BYTES) {
        const entries = read.subarray(at, at + GROUP_BYTES)
        const group = { entries, first: from - 1 + at / ENTRY_BYTES, offsetAt: LOG_OFFSET_AT }
        const damage = this.#parts.entryChecksums.has(group)
          ? undefined
          : yield* this.#compareWithLog(file, group, lastOffset)
        if (damage !== undefined) return damage
        lastOffset = int64At(entries, entries.length - ENTRY_BYTES + LOG_OFFSET_AT)
      }
    }
    return sum === 0 ? undefined : 'a slot or a link is wrong'
  }

  /** Compares a group of entries with the log. `offsetBefore` is the log offset in the entry before the group. */
  async *#compareWithLog(file: IndexFile, group: ConsecutiveEntries, offsetBefore: number): IndexCheckSteps {
    const { entryChecksums, log, search } = this.#parts
    let [lastOffset, recordAt, isComplete] = [offsetBefore, -1, true]
    let record: Buffer | undefined
    for (let at = 0; at < group.entries.length; at += ENTRY_BYTES) {
      const number = group.first + 1 + at / ENTRY_BYTES
      const offset = int64At(group.entries, at + LOG_OFFSET_AT)
      if (offset < lastOffset || offset >= log.end) return `entry ${number} is out of order`
      if (offset >= log.minOffset && offset !== recordAt) {
        recordAt = offset
        record = await search.storedAt(offset)
        yield { bytes: Math.max(record?.length ?? 0, SEEK_COST_BYTES) }
      }
      lastOffset = offset
      if (offset < log.minOffset) continue
      const isRight = this.#isEntryOf(record, group.entries.subarray(at), { number, beginMs: file.beginMs })
      if (!isRight) return `entry ${number} does not match the log`
      isComplete &&= record !== undefined
    }
    if (isComplete) entryChecksums.add(group)
    return undefined
  }

  /** The key hashes of a record. Cached, so that a batch with many index entries is unpacked only once. */
  #hashesOf(record: RecordScan): ReadonlySet<number> {
    if (this.#lastRecordHashes?.at !== record.physicalOffset) {
      const { count, hashes } = this.#parts.redispatch.keysOf(record)
      this.#lastRecordHashes = { at: record.physicalOffset, hashes: new Set(hashes.subarray(0, count)) }
    }
    return this.#lastRecordHashes.hashes
  }

  /** Whether an index entry matches its record. The time in a file's first entry is unused, and so not compared. */
  #isEntryOf(
    bytes: Buffer | undefined,
    entry: Buffer,
    { beginMs, number }: { beginMs: number; number: number },
  ): boolean {
    const offset = int64At(entry, LOG_OFFSET_AT)
    // An entry may point to a damaged record, but not into the middle of a valid one.
    if (!bytes) return endOfValidRecordBefore(this.#parts.log.files, offset) <= offset
    const record = this.#record
    record.readChecked(bytes, 0)
    if (!this.#hashesOf(record).has(int32At(entry, 0))) return false
    return (
      number === 1 ||
      int32At(entry, 12) === Math.max(Math.floor((record.storeTimestampMs - beginMs) / 1000), 0)
    )
  }
}
