import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { PendingMessage } from '../../protocol/body/pending-messages.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { Broker } from '../broker.ts'
import { DeletionMarks } from '../tables/metadata/deletion-marks.ts'
import { isHiddenCopy } from '../topics/retries/copy-filter.ts'
import type { ReadPermit } from '../topics/view/read-permit.ts'

/** Maximum size of the records that a search reads. */
const READ_BYTES_MAX = 64 * 1024 * 1024

/** Longer tags and keys are cut, so that the response stays small. */
const TEXT_LENGTH_MAX = 256

/** Reads waiting messages for one request, up to a limit, and lets other work run in between. */
export class PendingRecords {
  /** The record that the last `read` call has parsed. */
  readonly record = new RecordScan()
  readonly properties = new PropertyScan()
  readonly #broker: Broker
  readonly #marks: DeletionMarks
  readonly #slices: WorkSlices
  readonly #permit: ReadPermit | undefined
  readonly #showsTime: ((topic: string) => boolean) | undefined
  #remainingCount: number
  #remainingBytes = READ_BYTES_MAX

  /**
   * @param permit the caller's read permissions. Default: no record is hidden
   * @param showsTime whether the hidden records for a topic are listed, with only their times
   */
  constructor(broker: Broker, countMax: number, permit?: ReadPermit, showsTime?: (topic: string) => boolean) {
    this.#showsTime = showsTime
    this.#permit = permit
    this.#broker = broker
    this.#marks = new DeletionMarks(broker.store)
    this.#slices = new WorkSlices(broker.host.clock)
    this.#remainingCount = countMax
  }

  get isBudgetUsedUp(): boolean {
    return this.#remainingCount <= 0 || this.#remainingBytes <= 0
  }

  /** @returns undefined if the record has expired, or is damaged, obsolete or hidden */
  async read(physicalOffset: number): Promise<PendingMessage | undefined> {
    const { store } = this.#broker
    const { record, properties } = this
    if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
    const bytes = await store.search.recordAt(physicalOffset)
    this.#remainingCount--
    this.#remainingBytes -= bytes?.length ?? 0
    if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset) !== 'message') return undefined
    properties.read(bytes, record.propertiesAt, record.propertiesEnd)
    if (this.#marks.isWaitingObsolete(physicalOffset, properties)) return undefined
    const topic = properties.optionalText(PropertyName.REAL_TOPIC) ?? ''
    const isHidden = this.#permit && isHiddenCopy(this.#broker.retryOwners, this.#permit, bytes)
    if (isHidden && !this.#showsTime?.(topic)) return undefined
    const textOf = (name: string): string =>
      isHidden ? '' : (properties.optionalText(name) ?? '').slice(0, TEXT_LENGTH_MAX)
    return {
      topic,
      id: textOf(PropertyName.UNIQ_KEY),
      tag: textOf(PropertyName.TAGS),
      keys: textOf(PropertyName.KEYS),
      storedMs: store.time.wallMs(record.storeTimestampMs),
    }
  }
}
