import { ProducerMark } from '../../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'

/** Reads the producer mark (producer id, epoch and sequence) of stored records. One instance is reused. */
export class MarkReader {
  readonly record = new RecordScan()
  readonly mark = new ProducerMark()
  readonly #properties = new PropertyScan()

  /** @returns whether the record at `at`, which must be valid, has a producer mark */
  read(source: Buffer, at: number): boolean {
    const { record } = this
    record.readChecked(source, at)
    this.#properties.read(source, record.propertiesAt, record.propertiesEnd)
    return this.mark.read(this.#properties)
  }
}
