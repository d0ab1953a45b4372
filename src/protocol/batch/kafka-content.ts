import { int32At, int64At, uint16At } from '../bytes/big-endian.ts'
import { ProducerMark, ProducerMarkWriter } from '../message/producer-mark.ts'
import type { PropertyScan } from '../message/property-scan.ts'
import type { RecordDraft } from '../message/record-draft.ts'
import type { BatchContent } from './batch-content.ts'
import { BatchAt, BatchFlag } from './batch-layout.ts'
import { KafkaRecordCursor } from './kafka-record-cursor.ts'
import { StoredForm } from './stored-form.ts'

const recordCursor = new KafkaRecordCursor(true)
const mark = new ProducerMark()
let form: StoredForm | undefined

/** Presents the records of a Kafka batch as the single messages that would be stored if the batch were split. */
export class KafkaContent implements BatchContent {
  readonly bytes: number
  readonly #records: Buffer
  /** Position of each record; -1 if it was removed. */
  readonly #recordPositions: Int32Array
  readonly #hasAppendTime: boolean
  readonly #timeMs: number
  readonly #marks: ProducerMarkWriter | undefined

  /**
   * @param records the batch's decompressed records, in memory that does not change
   * @param properties the properties of the stored batch
   * @throws BatchError
   */
  constructor(batch: Buffer, properties: PropertyScan, records: Buffer) {
    const count = int32At(batch, BatchAt.LAST_OFFSET_DELTA) + 1
    this.#records = records
    this.#recordPositions = new Int32Array(count).fill(-1)
    this.bytes = records.buffer.byteLength + this.#recordPositions.byteLength
    recordCursor.begin(records, 0, records.length, int32At(batch, BatchAt.COUNT))
    while (recordCursor.next())
      this.#recordPositions[recordCursor.offsetDelta] = recordCursor.end - recordCursor.bytes
    this.#hasAppendTime = (uint16At(batch, BatchAt.ATTRIBUTES) & BatchFlag.APPEND_TIME) !== 0
    this.#timeMs = int64At(batch, this.#hasAppendTime ? BatchAt.MAX_TIME : BatchAt.BASE_TIME)
    if (!mark.read(properties)) return
    const { epoch, kind, producerId, sequence: firstSequence } = mark
    this.#marks = new ProducerMarkWriter()
    this.#marks.begin({ count, epoch, firstSequence, producerId, isTransactional: kind === 'transactional' })
  }

  has(index: number): boolean {
    return (this.#recordPositions[index] ?? -1) >= 0
  }

  fill(draft: RecordDraft, index: number): void {
    recordCursor.begin(this.#records, this.#recordPositions[index] as number, this.#records.length, 1).next()
    form ??= new StoredForm()
    form.set(recordCursor)
    draft.bornTimestampMs = this.#timeMs + (this.#hasAppendTime ? 0 : recordCursor.timeDelta)
    draft.body = form.body
    draft.bodyAt = form.bodyAt
    draft.bodyEnd = form.bodyEnd
    draft.properties = form.properties
    draft.propertiesEnd = this.#marks?.put(form.properties, form.propertiesEnd, index) ?? form.propertiesEnd
  }
}
