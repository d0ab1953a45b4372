import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { wholeBytesAt } from '../commit-log/whole-records.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import type { BlockCache } from '../files/block-cache.ts'

/** The only byte in which two copies of a record differ. */
export interface DisputedByte {
  readonly recordAt: number
  /** Its log offset. */
  readonly at: number
  /** The bits that differ. */
  readonly bits: number
}

interface Parts {
  readonly log: CommitLog
  readonly checksums: LogChecksums
  readonly cache: BlockCache
  readonly queues: ConsumeQueueTable
  readonly redispatch: Redispatch
}

/** Finds damage that is older than its checksum, with another copy of the record. Methods throw the disk's errors. */
export class DisputedRecords {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Returns a record without its body, of which the header has a CRC. Empty if no intact record begins there. */
  outlineAt(recordAt: number): Buffer {
    const record = this.#read(recordAt)
    return record ? outlineOf(record) : Buffer.alloc(0)
  }

  /** @returns undefined unless the outline of another replica differs in exactly one byte */
  compare(recordAt: number, other: Buffer): DisputedByte | undefined {
    const record = this.#read(recordAt)
    if (!record) return undefined
    const own = outlineOf(record)
    const index = own.length === other.length ? own.findIndex((byte, at) => byte !== other[at]) : -1
    if (index < 0 || !own.subarray(index + 1).equals(other.subarray(index + 1))) return undefined
    const at = recordAt + index + (index < record.bodyAt ? 0 : record.bodyEnd - record.bodyAt)
    return { recordAt, at, bits: own.readUInt8(index) ^ other.readUInt8(index) }
  }

  /**
   * Makes the own copy count as damaged, so that it is repaired. The other one must have an original checksum.
   * @returns false if this one has that too, or if the damage has kept the record out of its queue
   */
  concede({ at, bits, recordAt }: DisputedByte): boolean {
    const { cache, checksums, queues, redispatch } = this.#parts
    const record = this.#read(recordAt)
    if (!record || at < recordAt || at >= recordAt + record.bytes || checksums.isOriginal(at)) return false
    const { buffer } = record
    buffer.writeUInt8(buffer.readUInt8(at - recordAt) ^ bits, at - recordAt)
    if (record.read(buffer, 0, buffer.length, recordAt) !== 'message') return false
    const queue = queues.existing(record.topic, record.queueId)
    const entry = queue?.entrySync(record.queueOffset)
    const tagsCode = queue && redispatch.tagsCodeIn(queue, record)
    if (!queue || entry?.physicalOffset !== recordAt || tagsCode === undefined) return false
    queues.writes.repair(queue, record.queueOffset, { ...entry, tagsCode })
    cache.clear()
    return checksums.correct(at, bits)
  }

  #read(recordAt: number): RecordScan | undefined {
    const { files } = this.#parts.log
    const size = files.has(recordAt) ? wholeBytesAt(files, recordAt) : 0
    if (size === 0) return undefined
    const [record, bytes] = [new RecordScan(), Buffer.alloc(size)]
    return record.read(bytes, 0, files.readSync(bytes, recordAt), recordAt) === 'message' ? record : undefined
  }
}

function outlineOf({ bodyAt, bodyEnd, buffer }: RecordScan): Buffer {
  return Buffer.concat([buffer.subarray(0, bodyAt), buffer.subarray(bodyEnd)])
}
