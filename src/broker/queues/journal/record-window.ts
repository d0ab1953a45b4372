import { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import { shuttingDown } from '../../shutting-down.ts'
import { RecordCursor } from '../../topics/view/record-cursor.ts'

export const COUNT_MAX = 256
const BYTES_MAX = 256 * 1024

/** Finds records by their offsets. One read of the store serves several ascending ones. */
export class RecordWindow {
  /** The result of `find`, valid until the store is used again. */
  readonly record = new RecordScan()
  readonly #store: MessageStore
  readonly #queue: ConsumeQueue
  readonly #reader: MessageReader
  readonly #cursor: RecordCursor
  /** The offsets about which the last read can still tell. */
  #from = 0
  #end = 0
  /** The offset of `record`, and the number of records after it. */
  #offset = -1
  #left = 0

  constructor(store: MessageStore, queue: ConsumeQueue) {
    this.#store = store
    this.#queue = queue
    this.#reader = store.makeReader(COUNT_MAX, true)
    this.#cursor = new RecordCursor(this.#reader.slices)
  }

  /** No earlier offset has a record, as of the last read. */
  get start(): number {
    return this.#reader.minOffset
  }

  /** After `missing`: the next offset that may have a record. */
  get next(): number {
    return this.#offset > this.#from ? this.#offset : this.#end
  }

  /** Whether `find` needs no read. */
  covers(offset: number): boolean {
    return offset >= this.#from && offset < this.#end
  }

  /** Must be called when others may have used the store. */
  forget(): void {
    this.#end = 0
  }

  /**
   * @param count how many offsets from this one on are worth reading
   * @returns `cold` if `load` must be called first
   * @throws AwaitsRepair; the disk's error
   */
  find(offset: number, count = COUNT_MAX): 'found' | 'missing' | 'cold' {
    if (!this.covers(offset) && !this.#read(offset, count)) return 'cold'
    for (this.#from = offset; this.#offset < offset && this.#left > 0; this.#left--) {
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
   * Converts one record, wherever it is.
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
    this.#left = reader.count
    this.#end = Math.max(reader.nextBeginOffset, queueOffset + 1)
    return true
  }
}
