import type { Disk, File } from '../../base/host.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { HEADER_BYTES, IndexFile, type IndexShape, SLOT_BYTES } from './index-file.ts'
import { ENTRY_BYTES } from './index-search.ts'

/** Byte position of the entry counter in an index file's header. */
const NEXT_ENTRY_AT = 36

/**
 * Finds out with which numbers of slots and entries existing index files were created, if they differ from the
 * settings. The files do not contain these numbers. A full file has as many entries as fit; for other files, either the
 * slots or the entries must be as configured.
 * @param paths paths of all files, oldest first: all but the last are full
 * @param narrow the configured shape with fewer slots (`narrowShape`)
 * @returns undefined if no shape fits
 */
export function detectIndexShape(
  disk: Disk,
  paths: readonly string[],
  set: IndexShape,
  narrow: IndexShape,
): IndexShape | undefined {
  const [first] = paths
  const bytes = first === undefined ? undefined : disk.statSync(first)?.sizeBytes
  if (first === undefined || bytes === undefined || bytes === IndexFile.bytesOf(set)) return set
  if (bytes === IndexFile.bytesOf(narrow)) return set
  const file = disk.openSync(first, 'read')
  try {
    const nextEntry = numberAt(file, NEXT_ENTRY_AT)
    const room = bytes - HEADER_BYTES
    const withEntries = (entryCount: number): IndexShape => {
      return { entryCount, slotCount: (room - entryCount * ENTRY_BYTES) / SLOT_BYTES }
    }
    const withSlots = {
      slotCount: set.slotCount,
      entryCount: (room - set.slotCount * SLOT_BYTES) / ENTRY_BYTES,
    }
    const possible = paths.length > 1 ? [withEntries(nextEntry)] : [withSlots, withEntries(set.entryCount)]
    return possible.find((shape) => isShapeOf(file, shape, nextEntry))
  } finally {
    file.closeSync()
  }
}

/** Whether a file has this shape (slot and entry counts): then the newest entry's hash slot points to that entry. */
function isShapeOf(file: File, { slotCount, entryCount }: IndexShape, nextEntry: number): boolean {
  if (![slotCount, entryCount].every((count) => Number.isInteger(count) && count > 0)) return false
  if (nextEntry <= 1 || nextEntry > entryCount) return false
  const entryAt = HEADER_BYTES + slotCount * SLOT_BYTES + (nextEntry - 1) * ENTRY_BYTES
  const slot = numberAt(file, entryAt) % slotCount
  return numberAt(file, HEADER_BYTES + slot * SLOT_BYTES) === nextEntry - 1
}

function numberAt(file: File, position: number): number {
  const bytes = Buffer.alloc(4)
  file.readSync(bytes, position)
  return int32At(bytes, 0)
}
