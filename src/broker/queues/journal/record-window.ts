import { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import { shuttingDown } from '../../shutting-down.ts'
import { RecordCursor } from '../../topics/view/record-cursor.ts'

export const COUNT_MAX = 256
const BYTES_MAX = 256 * 1024

/** Finds a queue's records by offset. It reads ahead, so that one store read serves several ascending offsets. */
export class RecordWindow {
  /** The record that the last `find` has found. Valid until the store is used again. */
  readonly record = new RecordScan()
  readonly #store: MessageStore
  readonly #queue: ConsumeQueue
  readonly #reader: MessageReader
  readonly #cursor: RecordCursor
  /** The range of offsets that the buffered read still covers. */
  #from = 0
  #end = 0
  /** The offset of `record`, and the number of records after it. */
  #offset = -1
  #remainingCount = 0

  constructor(store: MessageStore, queue: ConsumeQueue) {
    this.#store = store
    this.#queue = queue
    this.#reader = store.makeReader(COUNT_MAX, true)
    this.#cursor = new RecordCursor(this.#reader.slices)
  }

  /** The queue's lowest offset that may have a record, as of the last read. */
  get start(): number {
    return this.#reader.minOffset
  }

  /** After `find` has returned `missing`: the next offset that may have a record. */
  get next(): number {
    return this.#offset > this.#from ? this.#offset : this.#end
  }

  /** Whether an offset is buffered, so that `find` needs no read. */
  covers(offset: number): boolean {
    return offset >= this.#from && offset < this.#end
  }

  /** Discards the buffered records. Must be called when other code may have used the store. */
  forget(): void {
    this.#end = 0
  }

  /**
   * @param count how many offsets to read ahead, starting at this one
   * @returns `cold` if `load` must be called first
   * @throws AwaitsRepair; the disk's error
   */
  find(offset: number, count = COUNT_MAX): 'found' | 'missing' | 'cold' {
    if (!this.covers(offset) && !this.#read(offset, count)) return 'cold'
    for (this.#from = offset; this.#offset < offset && this.#remainingCount > 0; this.#remainingCount--) {
      this.#cursor.next(this.record)
      this.#offset = this.record.queueOffset
    }
    return this.#offset === offset ? 'found' : 'missing'
  }

  /** @throws as `find`; MqError shuttingDown */
  async load(): Promise<void> {
    await this.#reader.load()
    if (!this.#store.isOpen) throw shuttingDown()
  }

  /**
   * Loads one record if necessary, and passes it to `convert`. Undefined if the record is missing.
   * @throws as `load`
   */
  async fetch<Value>(offset: number, convert: (record: RecordScan) => Value): Promise<Value | undefined> {
    for (this.forget(); ; await this.load()) {
      const result = this.find(offset, 1)
      if (result !== 'cold') return result === 'found' ? convert(this.record) : undefined
    }
  }

  #read(queueOffset: number, count: number): boolean {
    const reader = this.#reader
    const countMax = Math.min(count, COUNT_MAX)
    this.forget()
    const status = reader.read(this.#queue, { queueOffset, countMax, bytesMax: BYTES_MAX, filter: undefined })
    if (status === 'loading') return false
    this.#cursor.rewind()
    this.#offset = -1
    this.#remainingCount = reader.count
    this.#end = Math.max(reader.nextBeginOffset, queueOffset + 1)
    return true
  }
}
