import type { Disk } from '../../base/host.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { IndexFile, type IndexShape, SLOT_BYTES } from './index-file.ts'
import { ENTRY_BYTES, LOG_OFFSET_AT, lastEntryBefore } from './index-search.ts'

const READ_ENTRIES = 4096

interface PackingOptions {
  readonly disk: Disk
  readonly slices: WorkSlices
  /** Path at which the packed copy is written. */
  readonly path: string
  readonly shape: IndexShape
  /** Entries that point before this log offset are dead and are left out. */
  readonly minOffset: number
  readonly freedBytesMin: number
}

/**
 * Writes a durable copy of a full index file without its dead entries. The copy has no checksums, so the scrubber
 * compares it with the log.
 * @returns `skipped` if that would free too little, or the disk lacks the space
 * @throws the disk's error
 */
export async function packIndexFile(
  file: IndexFile,
  packing: PackingOptions,
): Promise<'copied' | 'skipped' | 'damaged'> {
  const { disk, freedBytesMin, minOffset, path, shape, slices } = packing
  const { nextEntry, slotCount } = file
  const bytes = nextEntry * ENTRY_BYTES + slotCount * SLOT_BYTES
  if (nextEntry === 1 || bytes - shape.slotCount * SLOT_BYTES < freedBytesMin) return 'skipped'
  const lastDead = await lastEntryBefore(file, minOffset)
  // Keep the last expired entry, so that the scrubber can check that it is not a live one that is damaged.
  const firstKept = Math.max(lastDead, 2)
  const keptBytes = (nextEntry - firstKept) * ENTRY_BYTES + shape.slotCount * SLOT_BYTES
  if (bytes - keptBytes < Math.max(freedBytesMin, keptBytes / 2)) return 'skipped'
  if (disk.space(file.path).freeBytes < 2 * keptBytes) return 'skipped'
  if (!(await isInOrder(file, lastDead + 1))) return 'damaged'
  const copy = IndexFile.create(disk, path, shape, undefined)
  try {
    // Keep the first entry, because the times of all entries are relative to it.
    putAll(copy, await file.entries(1, 1), file.beginMs)
    copy.beginMs = file.beginMs
    for (let from = firstKept; from < nextEntry; from += READ_ENTRIES)
      putAll(copy, await file.entries(from, Math.min(READ_ENTRIES, nextEntry - from)), file.beginMs)
    copy.endOffset = file.endOffset
    copy.endMs = file.endMs
    await copy.flush(slices)
    return 'copied'
  } finally {
    copy.close()
  }
}

/** Whether the entries before `end` are in log order. If not, a damaged live entry could be dropped as expired. */
async function isInOrder(file: IndexFile, end: number): Promise<boolean> {
  let last = file.beginOffset
  for (let from = 1; from < end; from += READ_ENTRIES) {
    const entries = await file.entries(from, Math.min(READ_ENTRIES, end - from))
    for (let at = 0; at < entries.length; at += ENTRY_BYTES) {
      const offset = int64At(entries, at + LOG_OFFSET_AT)
      const isErased = offset === 0 && int32At(entries, at) === 0
      if (offset < last || isErased) return false
      last = offset
    }
  }
  return true
}

function putAll(copy: IndexFile, entries: Buffer, beginMs: number): void {
  for (let at = 0; at < entries.length; at += ENTRY_BYTES) {
    // Clear the sign bit, so that even a damaged hash maps to a slot.
    const hash = int32At(entries, at) & 0x7fffffff
    copy.put(hash, int64At(entries, at + LOG_OFFSET_AT), beginMs + 1000 * int32At(entries, at + 12))
  }
}
