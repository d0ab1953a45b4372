// Deduplication for inboxes: separates an outbox's new records from those that are stored already.
import { MqError } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import { readRecordsFrom } from '../records/stored-records.ts'
import type { OutboxReceipt } from '../types/other-groups.ts'
import { readCopyMark } from './copy-mark.ts'
import type { GroupParts } from './group-parts.ts'

export interface RecordCopy {
  /** The record's byte position in the batch. */
  readonly at: number
  readonly queueId: number
}

export function newCopies(
  { access }: GroupParts,
  records: Buffer,
  { bornMs, next }: OutboxReceipt,
  { config }: Topic,
): RecordCopy[] {
  const copies: RecordCopy[] = []
  for (const record of recordsIn(records)) {
    const mark = readCopyMark(access.reader, record)
    if (!mark) throw new MqError('badBody', 'a record of the batch is not from an outbox')
    // Compare the born time too, because a promoted slave that has lost records reuses their outbox offsets.
    if (mark.offset >= next || record.bornTimestampMs > bornMs)
      copies.push({ at: record.at, queueId: mark.queueId % Math.max(config.writeQueueNums, 1) })
  }
  return copies
}

/** Works out from the copy marks how much of an interrupted batch is stored. Those records must be readable. */
export async function completeReceipt(
  parts: GroupParts,
  { queues }: Topic,
  outbox: string,
  receipt: OutboxReceipt,
): Promise<OutboxReceipt> {
  const { access, clock, scope, store, views } = parts
  const slices = new WorkSlices(clock)
  let [last, lastAt, bornMs] = [-1, -1, receipt.bornMs]
  const note = (records: Buffer): void => {
    for (const record of recordsIn(records)) {
      const mark = readCopyMark(access.reader, record)
      if (mark?.outbox !== outbox) continue
      bornMs = Math.max(bornMs, record.bornTimestampMs)
      // Use the last copy in log order, because outbox offsets can be reused after a slave's promotion.
      if (record.physicalOffset > lastAt) [last, lastAt] = [mark.offset, record.physicalOffset]
    }
  }
  for (const { end, from, queueId } of receipt.planned) {
    const view = views.of(store.queues.queue(queues, queueId), 'all', 'uncommitted')
    for (let offset = from; offset < Math.min(end, view.end); ) {
      const { next, records } = await readRecordsFrom(parts, view, offset)
      if (next === offset) throw new MqError('busy', `topic ${receipt.topic} is not readable at present`)
      note(records)
      offset = next
      if (slices.isDue(1 + (records.length >>> 10))) await slices.pause()
      if (scope.isClosed) throw shuttingDown()
    }
  }
  return { ...receipt, next: last + 1 || receipt.next, bornMs, planned: [] }
}
