import type { MessageExt } from '../../protocol/message/message-codec.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { QueueReader } from '../groups/queue-reader.ts'

/** Messages per pull. Brokers return fewer if the messages are large. */
const PULL_COUNT_MAX = 256

/** Memory of a decoded message beside its record. */
const MESSAGE_BYTES = 1024

/** The unread messages of one queue in a scan, forwards or backwards, of which the next few are in memory. */
export class QueueLane {
  readonly reader: QueueReader
  /** Forwards, the offset of the next message. Backwards, the offset after it. */
  position: number
  /** Store time of the next message, as `load` has found it. Undefined at the end. */
  nextMs: number | undefined
  /** Memory of the loaded messages. */
  bytes = 0
  readonly #cluster: Cluster
  readonly #end: number | undefined
  /** The next one is last. */
  #loaded: MessageExt[] = []
  #count = 1

  /** @param end offset at which reading forwards ends. Undefined: read backwards */
  constructor(cluster: Cluster, reader: QueueReader, end: number | undefined) {
    this.#cluster = cluster
    this.reader = reader
    this.position = reader.offset
    this.#end = end
  }

  get isLoaded(): boolean {
    return this.#loaded.length > 0
  }

  /** Number of messages that are left at most. */
  get restCount(): number {
    return this.#end === undefined ? this.position : Math.max(this.#end - this.position, 0)
  }

  /**
   * Reads the next messages: one at first, and more with each call.
   * @param bytesMax memory that they should take
   */
  async load(bytesMax: number): Promise<void> {
    this.#loaded = this.#end === undefined ? await this.#before(bytesMax) : await this.#after(this.#end)
    this.bytes = bytesOf(this.#loaded)
    this.nextMs = this.#loaded.at(-1)?.storeTimestamp
    const fitting = Math.floor((bytesMax * this.#loaded.length) / Math.max(this.bytes, 1))
    this.#count = Math.max(Math.min(this.#count * 4, fitting, PULL_COUNT_MAX), 1)
  }

  /** Frees the loaded messages. They are read again when it is their turn. */
  unload(): void {
    this.#loaded = []
    this.bytes = 0
  }

  /** Removes the next message. Requires `isLoaded`. */
  take(): MessageExt {
    const message = this.#loaded.pop() as MessageExt
    this.position = message.queueOffset + (this.#end === undefined ? 0 : 1)
    this.nextMs = this.#loaded.at(-1)?.storeTimestamp ?? message.storeTimestamp
    return message
  }

  async #after(end: number): Promise<MessageExt[]> {
    return this.position < end ? (await this.#pull(this.position, end, this.#count)).reverse() : []
  }

  /** Brokers read forwards only, so this reads a range that ends at the position. */
  async #before(bytesMax: number): Promise<MessageExt[]> {
    const { admin } = this.#cluster.client
    for (let end = this.position; end > 0; ) {
      const from = Math.max(end - this.#count, 0)
      const found = await this.#range(from, end, bytesMax)
      if (found.length > 0) return found
      // the messages have expired or are damaged, or the topic was created again
      end = Math.min(from, await admin.maxOffset(this.reader.queue))
      if (end <= (await admin.minOffset(this.reader.queue))) break
      this.#count = PULL_COUNT_MAX
    }
    return []
  }

  /** The messages of a range, or its last ones if they are large. */
  async #range(from: number, end: number, bytesMax: number): Promise<MessageExt[]> {
    let found: MessageExt[] = []
    for (let at = from; at < end; ) {
      const pulled = await this.#pull(at, end, end - at)
      const last = pulled.at(-1)
      if (!last) break
      found = bytesOf(found) > bytesMax ? pulled : found.concat(pulled)
      at = last.queueOffset + 1
    }
    return found
  }

  async #pull(from: number, end: number, count: number): Promise<MessageExt[]> {
    this.reader.offset = from
    const messages = await this.reader.next(count)
    return messages.filter(({ queueOffset }) => queueOffset >= from && queueOffset < end)
  }
}

function bytesOf(messages: readonly MessageExt[]): number {
  return messages.reduce((sum, { storeSizeBytes }) => sum + storeSizeBytes + MESSAGE_BYTES, 0)
}
