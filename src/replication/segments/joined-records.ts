import { STEPS_PER_READING, type WorkSlices } from '../../base/work-slices.ts'
import { thinnedRecord } from '../../protocol/batch/batch-rewrite.ts'
import { KeyWalk } from '../../protocol/batch/key-walk.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'

/** One replica's form of a stored record, with the offsets of its messages. */
interface Form {
  readonly bytes: Buffer
  readonly values: Set<number>
  readonly tombstones: Set<number>
}

/**
 * Joins what several replicas have at the same offsets of a compacted queue. A value stays if all have it, because
 * compaction removes only replaced values. A tombstone stays if one has it, because its value may be at an offset
 * that only this replica could read.
 * @throws BatchFault
 */
export async function joinedRecords(copies: readonly Buffer[], slices: WorkSlices): Promise<Buffer> {
  const [first] = copies
  if (first && copies.every((copy) => copy.equals(first))) return first
  const kept: Buffer[] = []
  for (const [, forms] of [...(await formsOf(copies, slices))].sort(([one], [other]) => one - other)) {
    const { bytes, tombstones, values } = forms.reduce((best, form) =>
      form.tombstones.size > best.tombstones.size ? form : best,
    )
    const keeps = (offset: number): boolean =>
      tombstones.has(offset) ||
      (forms.length === copies.length && forms.every((form) => form.values.has(offset)))
    const [record] = recordsIn(bytes)
    const rest = [...values].every(keeps) ? bytes : record?.isBatch && thinnedRecord(record, keeps)
    if (rest) kept.push(rest)
    if (slices.isDue(STEPS_PER_READING)) await slices.pause()
  }
  return Buffer.concat(kept)
}

/** By the first offset of each record. */
async function formsOf(copies: readonly Buffer[], slices: WorkSlices): Promise<Map<number, Form[]>> {
  const forms = new Map<number, Form[]>()
  const walk = new KeyWalk()
  for (const copy of copies) {
    for (const record of recordsIn(copy)) {
      const { at, bytes, count, queueOffset } = record
      const inflating = walk.begin(record)
      if (inflating) await inflating
      const form = formOf(copy.subarray(at, at + bytes), walk)
      forms.set(queueOffset, [...(forms.get(queueOffset) ?? []), form])
      if (slices.isDue(count)) await slices.pause()
    }
  }
  return forms
}

function formOf(bytes: Buffer, walk: KeyWalk): Form {
  const form: Form = { bytes, values: new Set(), tombstones: new Set() }
  while (walk.next()) form[walk.isTombstone ? 'tombstones' : 'values'].add(walk.offset)
  return form
}
