import type { WorkSlices } from '../../base/work-slices.ts'
import { viewOf } from '../../protocol/bytes/byte-view.ts'
import { entryInSlot, putInSlot } from './entry-slots.ts'
import { ANY_TAG, CQ_ENTRY_BYTES, endOf, FILLER_SIZE } from './queue-entry.ts'

/** The last used slots of a queue file, which are kept when its dead entries are removed. */
export interface KeptSlots {
  readonly content: Buffer
  readonly firstSlot: number
  readonly fileFirst: number
  /** The queue offset at which the kept entries, or the file, end. */
  readonly end: number
}

/**
 * Builds the content of a packed queue file: one filler for all earlier offsets, then the kept entries.
 * @returns undefined if an entry is damaged
 */
export async function packSlots(kept: KeptSlots, slices: WorkSlices): Promise<Buffer | undefined> {
  const { content, end, fileFirst, firstSlot } = kept
  const packed = Buffer.alloc(CQ_ENTRY_BYTES + content.length)
  const view = viewOf(packed)
  let next = entryInSlot(content, 0, firstSlot, fileFirst).queueOffset
  if (next <= fileFirst) return undefined
  const filler = { physicalOffset: 0, bytes: FILLER_SIZE, tagsCode: ANY_TAG }
  putInSlot(view, 0, { ...filler, queueOffset: fileFirst, count: next - fileFirst }, fileFirst, fileFirst)
  let count = 1
  for (let at = 0; at < content.length; at += CQ_ENTRY_BYTES) {
    if (slices.isDue()) await slices.pause()
    const entry = entryInSlot(content, at, firstSlot + at / CQ_ENTRY_BYTES, fileFirst)
    const { bytes, queueOffset, tagsCode } = entry
    // Skip repeated entries: a file that was expanded for repair repeats a batch's entry for each of its offsets.
    if (endOf(entry) === next) continue
    const hasHash = tagsCode === ANY_TAG || tagsCode === (tagsCode | 0)
    if (bytes <= 0 || queueOffset !== next || !hasHash) return undefined
    putInSlot(view, count * CQ_ENTRY_BYTES, entry, fileFirst + count, fileFirst)
    count++
    next = endOf(entry)
  }
  return next < end ? undefined : packed.subarray(0, count * CQ_ENTRY_BYTES)
}
