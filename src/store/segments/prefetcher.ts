import type { Clock } from '../../base/host.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { Piece } from './piece-cache.ts'
import { REMOTE_BYTES_MAX, type RemotePieces } from './remote-pieces.ts'
import type { BlockRow } from './segment-format.ts'

const WINDOW_BYTES_MAX = 8 * 1024 * 1024
const WINDOW_GROWTH_FACTOR = 4
/** Cache space needed per reader, in prefetch windows: the current window, the next one, and blocks already read. */
const WINDOWS_PER_READER = 3
/** No prefetch starts above this many running requests, so that connections stay free for waiting readers. */
const RUNNING_REQUESTS_MAX = 32
const READERS_PER_QUEUE = 8
const IDLE_MS = 10_000

/** The next blocks of a queue that are in the bucket, and the offset after them. */
export interface PrefetchWindow {
  readonly pieces: Piece[]
  end: number
}

interface Parts {
  readonly clock: Clock
  readonly remote: RemotePieces
  readonly windowAt: (queue: TopicQueue, from: number, bytesMax: number) => Promise<PrefetchWindow>
}

interface Reader {
  /** The reader's queue offsets: from its last read block (`from`) to the end of its last prefetched window (`end`). */
  from: number
  end: number
  /** When the reader reaches this queue offset, the next window is prefetched. */
  due: number
  bytes: number
  readMs: number
}

/** Prefetches blocks from the bucket for readers that read a queue in order. Single lookups prefetch nothing. */
export class Prefetcher {
  readonly #parts: Parts
  readonly #readers = new Map<string, Reader[]>()
  /** The readers that have a prefetch window. The cache is divided among them. */
  readonly #activeReaders = new Set<Reader>()
  #prunedMs = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Called before each read of a block. */
  onBlockRead(queue: TopicQueue, row: BlockRow): void {
    const { clock, remote } = this.#parts
    const nowMs = clock.monoMs()
    if (nowMs - this.#prunedMs > IDLE_MS) this.#prune(nowMs)
    const reader = this.#readerAt(`${queue.queueId} ${queue.topic}`, row)
    reader.from = row.from
    reader.end = Math.max(reader.end, row.end)
    reader.readMs = nowMs
    if (row.from < reader.due || remote.requestCount >= RUNNING_REQUESTS_MAX) return
    this.#activeReaders.add(reader)
    reader.bytes = Math.min(
      reader.bytes * WINDOW_GROWTH_FACTOR,
      WINDOW_BYTES_MAX,
      REMOTE_BYTES_MAX / WINDOWS_PER_READER / this.#activeReaders.size,
    )
    // Ignore prefetch errors: the reader gets the same error when it reaches that block.
    if (reader.bytes >= row.bytes) void Promise.allSettled([this.#load(queue, reader)])
  }

  async #load(queue: TopicQueue, reader: Reader): Promise<void> {
    const { remote, windowAt } = this.#parts
    const from = reader.end
    reader.due = Number.POSITIVE_INFINITY
    try {
      const { end, pieces } = await windowAt(queue, from, reader.bytes)
      reader.end = Math.max(reader.end, end)
      remote.prefetch(pieces)
    } finally {
      reader.due = from
    }
  }

  #readerAt(key: string, { bytes, end, from }: BlockRow): Reader {
    const readers = this.#readers.get(key) ?? []
    // Match a reader up to one block past its window, because deleted records can leave a gap between blocks.
    const known = readers.find((each) => from >= each.from && from <= each.end + (end - from))
    if (known) return known
    const reader = { from, end, due: end, bytes, readMs: 0 }
    const recent = readers.sort((one, other) => other.readMs - one.readMs).slice(0, READERS_PER_QUEUE - 1)
    this.#readers.set(key, [...recent, reader])
    return reader
  }

  #prune(nowMs: number): void {
    const isIdle = ({ readMs }: Reader): boolean => nowMs - readMs > IDLE_MS
    this.#prunedMs = nowMs
    for (const [key, readers] of this.#readers) if (readers.every(isIdle)) this.#readers.delete(key)
    for (const reader of this.#activeReaders) if (isIdle(reader)) this.#activeReaders.delete(reader)
  }
}
