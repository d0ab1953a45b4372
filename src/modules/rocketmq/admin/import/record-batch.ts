import { IMPORT_ENTRIES_MAX } from '../../../../protocol/body/import-bodies.ts'
import { NAME_VALUE_SEPARATOR, PROPERTY_SEPARATOR } from '../../../../protocol/message/message-properties.ts'

const BYTES_MAX = 512 * 1024

/** With a rate limit, each second's messages are split into this many batches. */
const BATCHES_PER_SECOND = 10

/** Collects records, and sends them whenever a request is full. */
export class RecordBatch {
  readonly countMax: number
  readonly #send: (records: readonly Buffer[]) => Promise<void>
  #records: Buffer[] = []
  #bytes = 0

  /** @param rate messages per second; undefined: no limit */
  constructor(rate: number | undefined, send: (records: readonly Buffer[]) => Promise<void>) {
    this.countMax = Math.min(
      IMPORT_ENTRIES_MAX,
      Math.ceil((rate ?? Number.POSITIVE_INFINITY) / BATCHES_PER_SECOND),
    )
    this.#send = send
  }

  async add(record: Buffer): Promise<void> {
    if (this.#records.length >= this.countMax || this.#bytes + record.length > BYTES_MAX) await this.flush()
    this.#records.push(record)
    this.#bytes += record.length
  }

  async flush(): Promise<void> {
    const records = this.#records
    this.#records = []
    this.#bytes = 0
    if (records.length > 0) await this.#send(records)
  }
}

/** Encodes a record's properties. Unlike `propertiesText`, accepts all values that brokers store. */
export function propertiesBytesOf(properties: ReadonlyMap<string, string>): Buffer {
  return Buffer.from(
    [...properties].map((pair) => pair.join(NAME_VALUE_SEPARATOR) + PROPERTY_SEPARATOR).join(''),
  )
}
