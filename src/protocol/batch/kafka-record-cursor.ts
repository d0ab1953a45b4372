import { VarintReader } from '../bytes/varint.ts'
import { BatchError } from './batch-error.ts'

const NULL = -1

/** Reads and checks the records of a batch, one after the other. Their layout is in `batch-layout.ts`. */
export class KafkaRecordCursor {
  buffer: Buffer = Buffer.alloc(0)
  /** Index of the current record; -1 before the first one. */
  index = -1
  /** Size of the current record. */
  bytes = 0
  timeDelta = 0
  offsetDelta = -1
  keyAt = 0
  /** Size of the current record's key; -1 for null. */
  keyBytes = NULL
  valueAt = 0
  /** Size of the current record's value; -1 for null. */
  valueBytes = NULL
  headerCount = 0
  headersAt = 0
  /** Position after the current record. */
  end = 0
  readonly #reader = new VarintReader()
  #recordsEnd = 0
  #count = 0
  readonly #isStored: boolean

  /** @param isStored true for a stored batch: allows offset gaps from compaction, and skips overlong varint checks */
  constructor(isStored = false) {
    this.#isStored = isStored
  }

  /** @param buffer has `count` records between `at` and `end`, not compressed */
  begin(buffer: Buffer, at: number, end: number, count: number): this {
    this.buffer = buffer
    this.index = -1
    this.offsetDelta = -1
    this.end = at
    this.#recordsEnd = end
    this.#count = count
    this.#reader.begin(buffer, at, end).hasOverflow = false
    return this
  }

  /**
   * @returns whether there is another record
   * @throws BatchError invalid
   */
  next(): boolean {
    const at = this.end
    if (this.index + 1 === this.#count) return this.#checkEnd()
    const index = ++this.index
    if (at === this.#recordsEnd) throw invalid(`the batch states ${this.#count} records, but has ${index}`)
    const reader = this.#reader
    reader.end = this.#recordsEnd
    const length = reader.field(1)
    if (reader.isDamaged) throw invalid(`record ${index} has an invalid length`)
    this.end = reader.at
    this.bytes = this.end - at
    // Refuse an overlong length varint, which the Go client sarama cannot read.
    if (this.buffer[this.end - length - 1] === 0 && !this.#isStored)
      throw invalid(`the length of record ${index} is an overlong varint`)
    // Skip the record's attributes byte, which has no meaning.
    reader.at = this.end - length + 1
    reader.end = this.end
    this.timeDelta = reader.varlong()
    const offsetDelta = reader.varint()
    this.#readContent(reader)
    if (reader.isDamaged || reader.at !== this.end || this.headerCount < 0)
      throw invalid(`the fields of record ${index} do not match its length`)
    if (offsetDelta !== this.offsetDelta + 1 && !(this.#isStored && offsetDelta > this.offsetDelta))
      throw invalid(`record ${index} has the offset delta ${offsetDelta}`)
    this.offsetDelta = offsetDelta
    return true
  }

  #checkEnd(): false {
    if (this.end < this.#recordsEnd)
      throw invalid(`the batch has more than the ${this.#count} records that it states`)
    if (this.#reader.hasOverflow && !this.#isStored) throw invalid('a varint of the batch has too many bits')
    return false
  }

  #readContent(reader: VarintReader): void {
    this.keyBytes = reader.field(NULL)
    this.keyAt = reader.at - Math.max(this.keyBytes, 0)
    this.valueBytes = reader.field(NULL)
    this.valueAt = reader.at - Math.max(this.valueBytes, 0)
    this.headerCount = reader.varint()
    this.headersAt = reader.at
    for (let left = this.headerCount; left > 0 && !reader.isDamaged; left--) {
      reader.field(0)
      reader.field(NULL)
    }
  }
}

function invalid(problem: string): BatchError {
  return new BatchError('invalid', problem)
}
