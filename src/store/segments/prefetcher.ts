import type { Clock } from '../../base/host.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { Piece } from './piece-cache.ts'
import { REMOTE_BYTES_MAX, type RemotePieces } from './remote-pieces.ts'
import type { BlockRow } from './segment-format.ts'

const WINDOW_BYTES_MAX = 8 * 1024 * 1024
const GROWTH = 4
/** The cache has the window that a reader is in, the next one, and blocks that it has read since these were loaded. */
const WINDOWS = 3
/** Further connections stay free for readers that wait. */
const REQUESTS_MAX = 32
const READERS_PER_QUEUE = 8
const IDLE_MS = 10_000

/** The next blocks of a queue that are in the bucket, and the offset after them. */
export interface Window {
  readonly pieces: Piece[]
  end: number
}

interface Parts {
  readonly clock: Clock
  readonly remote: RemotePieces
  readonly windowAt: (queue: TopicQueue, from: number, bytesMax: number) => Promise<Window>
}

interface Reader {
  /** The offsets from its last block to the end of its last window. */
  from: number
  end: number
  /** The offset at which the next window is loaded. */
  due: number
  bytes: number
  readMs: number
}

/** Loads blocks from the bucket ahead of those who read a queue in order. Single lookups load nothing more. */
export class Prefetcher {
  readonly #parts: Parts
  readonly #readers = new Map<string, Reader[]>()
  /** The readers that have a window. They share the cache. */
  readonly #active = new Set<Reader>()
  #prunedMs = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Called before each read of a block. */
  reading(queue: TopicQueue, row: BlockRow): void {
    const { clock, remote } = this.#parts
    const nowMs = clock.monoMs()
    if (nowMs - this.#prunedMs > IDLE_MS) this.#prune(nowMs)
    const reader = this.#readerAt(`${queue.queueId} ${queue.topic}`, row)
    reader.from = row.from
    reader.end = Math.max(reader.end, row.end)
    reader.readMs = nowMs
    if (row.from < reader.due || remote.requestCount >= REQUESTS_MAX) return
    this.#active.add(reader)
    reader.bytes = Math.min(
      reader.bytes * GROWTH,
      WINDOW_BYTES_MAX,
      REMOTE_BYTES_MAX / WINDOWS / this.#active.size,
    )
    // the reader meets any error when it gets there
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
    // dropped records can leave a gap between two blocks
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
    for (const reader of this.#active) if (isIdle(reader)) this.#active.delete(reader)
  }
}
