import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { RecordReader } from '../records/record-reader.ts'

/** The property that identifies an outbox record and its copy at the target group: `outbox offset queueId`. */
const COPY_MARK = 'TERN_COPY'

interface CopyMark {
  /** The outbox's id. `offset` is the record's offset in that outbox. */
  readonly outbox: string
  readonly offset: number
  /** The target queue in the destination topic. */
  readonly queueId: number
}

export function copyMarkText({ offset, outbox, queueId }: CopyMark): string {
  return `${COPY_MARK}\u0001${outbox} ${offset} ${queueId}\u0002`
}

export function readCopyMark(reader: RecordReader, record: RecordScan): CopyMark | undefined {
  const [, outbox, offset, queueId] =
    /^(\S+) (\d+) (\d{1,9})$/.exec(reader.markOf(record, COPY_MARK) ?? '') ?? []
  return outbox === undefined ? undefined : { outbox, offset: Number(offset), queueId: Number(queueId) }
}
