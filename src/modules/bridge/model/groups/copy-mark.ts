import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { RecordReader } from '../records/record-reader.ts'

/** The property of a record in an outbox, and of its copy: `outbox offset queueId`. */
const COPY_MARK = 'TERN_COPY'

interface CopyMark {
  /** The id of the outbox, and the offset there. */
  readonly outbox: string
  readonly offset: number
  /** In the topic. */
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
