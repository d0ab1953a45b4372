import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import { filterBatchRecord } from '../../protocol/batch/batch-rewrite.ts'
import { KeyCursor } from '../../protocol/batch/key-cursor.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'

/** One replica's version of a stored record, with the queue offsets of its values and tombstones. */
interface RecordVersion {
  readonly bytes: Buffer
  readonly values: Set<number>
  readonly tombstones: Set<number>
}

/**
 * Merges several replicas' records at the same offsets of a compacted queue. A value stays only if all have it, because
 * compaction removes only replaced values. A tombstone stays if any has it, because its value may be at an offset that
 * only this replica could read.
 * @throws BatchError
 */
export async function mergedRecords(copies: readonly Buffer[], slices: WorkSlices): Promise<Buffer> {
  const [first] = copies
  if (first && copies.every((copy) => copy.equals(first))) return first
  const kept: Buffer[] = []
  for (const [, forms] of [...(await recordVersionsOf(copies, slices))].sort(
    ([one], [other]) => one - other,
  )) {
    const { bytes, tombstones, values } = forms.reduce((best, form) =>
      form.tombstones.size > best.tombstones.size ? form : best,
    )
    const keeps = (offset: number): boolean =>
      tombstones.has(offset) ||
      (forms.length === copies.length && forms.every((form) => form.values.has(offset)))
    const [record] = recordsIn(bytes)
    const rest = [...values].every(keeps) ? bytes : record?.isBatch && filterBatchRecord(record, keeps)
    if (rest) kept.push(rest)
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  }
  return Buffer.concat(kept)
}

/** Groups the replicas' record versions by the first queue offset of each record. */
async function recordVersionsOf(
  copies: readonly Buffer[],
  slices: WorkSlices,
): Promise<Map<number, RecordVersion[]>> {
  const forms = new Map<number, RecordVersion[]>()
  const walk = new KeyCursor()
  for (const copy of copies) {
    for (const record of recordsIn(copy)) {
      const { at, bytes, count, queueOffset } = record
      const inflating = walk.begin(record)
      if (inflating) await inflating
      const form = recordVersionOf(copy.subarray(at, at + bytes), walk)
      forms.set(queueOffset, [...(forms.get(queueOffset) ?? []), form])
      if (slices.isDue(count)) await slices.pause()
    }
  }
  return forms
}

function recordVersionOf(bytes: Buffer, walk: KeyCursor): RecordVersion {
  const form: RecordVersion = { bytes, values: new Set(), tombstones: new Set() }
  while (walk.next()) form[walk.isTombstone ? 'tombstones' : 'values'].add(walk.offset)
  return form
}
