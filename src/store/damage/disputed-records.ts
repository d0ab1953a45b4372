import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { wholeBytesAt } from '../commit-log/whole-records.ts'

/** Finds damage that is older than its checksum, with another copy of the record. Methods throw the disk's errors. */
export class DisputedRecords {
  readonly #log: CommitLog

  constructor({ log }: { readonly log: CommitLog }) {
    this.#log = log
  }

  /** Returns a record without its body, of which the header has a CRC. Empty if no intact record begins there. */
  outlineAt(recordAt: number): Buffer {
    const { files } = this.#log
    const bytes = Buffer.alloc(files.has(recordAt) ? wholeBytesAt(files, recordAt) : 0)
    const record = new RecordScan()
    if (bytes.length === 0 || record.read(bytes, 0, files.readSync(bytes, recordAt), recordAt) !== 'message')
      return Buffer.alloc(0)
    return Buffer.concat([bytes.subarray(0, record.bodyAt), bytes.subarray(record.bodyEnd)])
  }

  /** @param other the outline of another replica */
  differsInOneByte(recordAt: number, other: Buffer): boolean {
    const own = this.outlineAt(recordAt)
    return own.length === other.length && own.filter((byte, at) => byte !== other[at]).length === 1
  }
}
