import { lowestOf } from '../../base/lists.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import { lastValidRecord } from '../commit-log/whole-records.ts'
import { RecordTraces } from '../damage/record-traces.ts'
import { strictWalk } from '../damage/strict-walk.ts'
import type { Range } from '../files/range-set.ts'
import type { MessageStore } from '../message-store.ts'
import { emptyPart, type RecordPart } from './record-source.ts'

const WALK_BYTES = 512 * 1024

/** Builds the traces (bodiless record copies) for the start of a log range. Undefined if the range is deleted. */
export async function tracesInLog(store: MessageStore, range: Range): Promise<RecordPart | undefined> {
  const { excerpts, retentionRules, log } = store
  const { from } = range
  const end = lowestOf([range.end, from + WALK_BYTES, log.files.startOf(from) + log.files.fileBytes])
  await excerpts.preload({ from, end })
  if (!store.isOpen || from < log.minOffset) return undefined
  const traces = new RecordTraces()
  const found: Buffer[] = []
  try {
    const walk = strictWalk(
      store,
      lastValidRecord(log.files, from, log.end)?.at ?? log.files.startOf(from),
      end,
    )
    while (walk.end < end && walk.next() && walk.record.physicalOffset < end) {
      if (walk.record.physicalOffset < from || !retentionRules?.isTraced(walk.record, true)) continue
      const { at, buffer, bytes } = traces.of(walk.record)
      found.push(Buffer.from(buffer.subarray(at, at + bytes)))
    }
  } catch (error) {
    if (error instanceof AwaitsRepair) return emptyPart('waiting', end)
    throw error
  }
  return { kind: 'records', records: Buffer.concat(found), next: end }
}
