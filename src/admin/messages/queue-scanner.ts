import type { MessageExt } from '../../protocol/message/message-codec.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { QueueReader } from '../groups/queue-reader.ts'

/** Messages per pull. Brokers return fewer if the messages are large. */
const PULL_COUNT_MAX = 256

/** The estimated memory of a decoded message, in addition to its record bytes. */
const MESSAGE_BYTES = 1024

/** Reads one queue forwards or backwards during a topic scan, buffering the next few messages. */
export class QueueScanner {
  readonly reader: QueueReader
  /** The read position: the next message's offset, or that offset plus 1 when reading backwards. */
  position: number
  /** The store time of the next message, set by `load`. Undefined at the end of the queue. */
  nextMs: number | undefined
  /** The estimated memory size of the buffered messages. */
  bytes = 0
  readonly #cluster: Cluster
  readonly #end: number | undefined
  /** The buffered messages in reverse order, so that the next one is last. */
  #bufferedMessages: MessageExt[] = []
  #pullCount = 1

  /** @param end offset at which reading forwards ends. Undefined: read backwards */
  constructor(cluster: Cluster, reader: QueueReader, end: number | undefined) {
    this.#cluster = cluster
    this.reader = reader
    this.position = reader.offset
    this.#end = end
  }

  get isLoaded(): boolean {
    return this.#bufferedMessages.length > 0
  }

  /** An upper bound for the number of messages that remain to be read. */
  get remainingCount(): number {
    return this.#end === undefined ? this.position : Math.max(this.#end - this.position, 0)
  }

  /**
   * Buffers the next messages: one at first, and more with each call.
   * @param bytesMax the target memory size of the buffer
   */
  async load(bytesMax: number): Promise<void> {
    this.#bufferedMessages =
      this.#end === undefined ? await this.#fetchBackwards(bytesMax) : await this.#fetchForwards(this.#end)
    this.bytes = bytesOf(this.#bufferedMessages)
    this.nextMs = this.#bufferedMessages.at(-1)?.storeTimestamp
    const fitting = Math.floor((bytesMax * this.#bufferedMessages.length) / Math.max(this.bytes, 1))
    this.#pullCount = Math.max(Math.min(this.#pullCount * 4, fitting, PULL_COUNT_MAX), 1)
  }

  /** Frees the buffered messages. They are fetched again when needed. */
  unload(): void {
    this.#bufferedMessages = []
    this.bytes = 0
  }

  /** Removes and returns the next buffered message. The buffer must not be empty. */
  takeNext(): MessageExt {
    const message = this.#bufferedMessages.pop() as MessageExt
    this.position = message.queueOffset + (this.#end === undefined ? 0 : 1)
    this.nextMs = this.#bufferedMessages.at(-1)?.storeTimestamp ?? message.storeTimestamp
    return message
  }

  async #fetchForwards(end: number): Promise<MessageExt[]> {
    return this.position < end ? (await this.#pull(this.position, end, this.#pullCount)).reverse() : []
  }

  /** Fetches the messages before the position. Brokers read only forwards, so this reads a range that ends there. */
  async #fetchBackwards(bytesMax: number): Promise<MessageExt[]> {
    const { admin } = this.#cluster.client
    for (let end = this.position; end > 0; ) {
      const from = Math.max(end - this.#pullCount, 0)
      const found = await this.#fetchRange(from, end, bytesMax)
      if (found.length > 0) return found
      // The range was empty: its messages have expired or are damaged, or the topic was recreated.
      end = Math.min(from, await admin.maxOffset(this.reader.queue))
      if (end <= (await admin.minOffset(this.reader.queue))) break
      this.#pullCount = PULL_COUNT_MAX
    }
    return []
  }

  /** Fetches the messages in an offset range. If they exceed `bytesMax`, returns only the last ones. */
  async #fetchRange(from: number, end: number, bytesMax: number): Promise<MessageExt[]> {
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
