import { MqError } from '../../../base/errors.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { ReadRequest, RecordBlock } from '../../../store/read/read-request.ts'
import { shuttingDown } from '../../shutting-down.ts'
import type { OffsetRange } from '../../topics/view/queue-source.ts'

/** Maximum number of records, and of bytes, per read. */
const COUNT_MAX = 512
const BYTES_MAX = 128 * 1024

/** Reads stored records into buffers of their own. Lost records are skipped; the store counts and logs them. */
export class QueueReads {
  readonly #store: MessageStore
  readonly #awaitsRepairs: boolean
  #reader: MessageReader | undefined

  /** @param awaitsRepairs must be false inside `Segments.exclusive`, because a repair may need that lock too */
  constructor(store: MessageStore, { awaitsRepairs }: { readonly awaitsRepairs: boolean }) {
    this.#store = store
    this.#awaitsRepairs = awaitsRepairs
  }

  /**
   * Returns the first records of a range.
   * @throws MqError notFound if their file was deleted, busy; the disk's error
   */
  async first(queue: ConsumeQueue, { end, from }: OffsetRange): Promise<RecordBlock> {
    const store = this.#store
    this.#reader ??= store.makeReader(COUNT_MAX, true)
    const reader = this.#reader
    const request: ReadRequest = {
      queueOffset: from,
      countMax: COUNT_MAX,
      bytesMax: BYTES_MAX,
      filter: undefined,
      isWhole: true,
    }
    for (;;) {
      if (!store.isOpen) throw shuttingDown()
      if (reader.read(queue, request, end) !== 'loading') break
      await reader.load()
      if (store.damage.isWaiting && !this.#awaitsRepairs)
        throw new MqError('busy', 'the log waits for a repair')
    }
    if (reader.status !== 'FOUND' && reader.status !== 'NO_MATCHED_MESSAGE')
      throw new MqError('notFound', `the log has no offset ${from} of ${queue.topic}/${queue.queueId}`)
    const records = Buffer.allocUnsafe(reader.slices.bytes)
    reader.slices.copyTo(records, 0)
    reader.slices.clear()
    return { records, next: reader.nextBeginOffset }
  }

  /**
   * Yields all records of a range, from segments and then from the log. Call it in `Segments.exclusive`.
   * @throws as `first`; AwaitsRepair
   */
  async *all(queue: ConsumeQueue, { end, from }: OffsetRange): AsyncGenerator<Buffer, void, void> {
    const { queueId, sealedEnd, topic } = queue
    yield* this.#store.segments.reads.records({ topic, queueId, from, end: Math.min(end, sealedEnd) })
    for (let offset = Math.max(from, sealedEnd); offset < end; ) {
      const { next, records } = await this.first(queue, { from: offset, end })
      yield records
      offset = next
    }
  }
}
