import { MqError } from '../../base/errors.ts'
import { COMPRESSION_FLAGS, compressBody, decompressBody } from '../../protocol/message/message-body.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'

/** The size limit of a page cursor's text: enough for the offsets of 200,000 queues. */
const TEXT_BYTES_MAX = 4 * 1024 * 1024

/** A page cursor's offsets, indexed by queue id. `null` for a queue that has not been read yet. */
type Offsets = (number | null)[]

/**
 * Where the next page of a topic begins: an offset for each queue. A time would not do, as messages
 * share times and the clocks of brokers differ. Its text is `[list, [[broker, offsets], ...]]` as
 * JSON, compressed by zlib, which adds a checksum, in Base64 for URLs.
 */
export class PageCursor {
  readonly #listId: string
  readonly #offsets: Map<string, Offsets>

  /**
   * @param list identifies the topic and the sort order. A cursor is valid only for the same list
   * @param text undefined for the first page
   * @throws MqError invalidParameter
   */
  constructor(list: string, text: string | undefined) {
    this.#listId = list
    this.#offsets = new Map(text === undefined ? [] : entriesOf(list, text))
  }

  get text(): string {
    const json = JSON.stringify([this.#listId, [...this.#offsets]])
    return compressBody(Buffer.from(json), 'zlib').toString('base64url')
  }

  get({ brokerName, queueId }: MessageQueue): number | undefined {
    return this.#offsets.get(brokerName)?.[queueId] ?? undefined
  }

  set({ brokerName, queueId }: MessageQueue, offset: number): void {
    const offsets = this.#offsets.get(brokerName) ?? []
    offsets[queueId] = offset
    this.#offsets.set(brokerName, offsets)
  }
}

function entriesOf(list: string, text: string): [string, Offsets][] {
  const value = jsonOf(text)
  const [ofList, entries]: unknown[] = Array.isArray(value) ? value : []
  if (!Array.isArray(entries) || !entries.every(isEntry))
    throw invalidCursorError('is not the cursor of a page')
  if (ofList !== list) throw invalidCursorError('belongs to another topic or order')
  return entries
}

function jsonOf(text: string): unknown {
  try {
    const bytes = decompressBody(Buffer.from(text, 'base64url'), COMPRESSION_FLAGS.zlib, TEXT_BYTES_MAX)
    return JSON.parse(bytes.toString())
  } catch {
    throw invalidCursorError('is damaged or incomplete')
  }
}

function isEntry(entry: unknown): entry is [string, Offsets] {
  const [broker, offsets]: unknown[] = Array.isArray(entry) ? entry : []
  const isOffset = (each: unknown): boolean =>
    each === null || (Number.isSafeInteger(each) && Number(each) >= 0)
  return typeof broker === 'string' && Array.isArray(offsets) && offsets.every(isOffset)
}

function invalidCursorError(problem: string): MqError {
  return new MqError('invalidParameter', `--cursor ${problem}. Leave it out to begin with the first page`)
}
