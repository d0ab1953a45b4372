import { MqError } from '../../base/errors.ts'
import type { CommitLog } from '../../store/commit-log/commit-log.ts'
import type { LogExcerpts, NextCopyPart } from '../../store/damage/log-excerpts.ts'

/** Maximum bytes read from a file at once, for a slave that is behind. */
const BLOCK_BYTES_MAX = 1024 * 1024

/** A part of the log, read from its file. One block is sent while the next is read. */
interface Block extends NextCopyPart {
  readonly buffer: Buffer
  readonly offset: number
}

/** Reads the log for one slave: the newest part from memory, older parts from files with one block of read-ahead. */
export class LogSource {
  /** Whether the slave supports skipping a range of lost records. */
  takesGaps = false
  readonly #log: CommitLog
  readonly #excerpts: LogExcerpts
  #block: Block | undefined
  #next: Promise<Block> | undefined
  #nextOffset = -1
  #spareBuffer: Buffer | undefined

  constructor({ excerpts, log }: { log: CommitLog; excerpts: LogExcerpts }) {
    this.#excerpts = excerpts
    this.#log = log
  }

  /**
   * Copies bytes from `offset` on, at most up to `end`.
   * @returns the number of bytes; 0 if `load` must be called first
   */
  copy(target: Buffer, at: number, offset: number, end: number): number {
    const block = this.#block
    if (block && offset >= block.offset && offset < block.offset + block.bytes) {
      const from = offset - block.offset
      return block.buffer.copy(target, at, from, Math.min(block.bytes, end - block.offset))
    }
    const copied = this.#log.copyRecent(target, at, offset, end)
    if (copied > 0) this.#block = undefined
    return copied
  }

  /**
   * Reads the block that begins at `offset`, and begins to read the next one.
   * @param end end of the bytes that may be read
   * @param bytes size of a block
   * @throws the disk's error
   */
  async load(offset: number, end: number, bytes: number): Promise<NextCopyPart> {
    const ready = this.#nextOffset === offset ? this.#next : undefined
    this.#next = undefined
    const block = await (ready ?? this.#read(offset, end, bytes))
    this.#spareBuffer = this.#block?.buffer
    this.#block = block
    const nextOffset = offset + block.bytes
    if (block.bytes === 0 || nextOffset >= end || this.#log.tail.find(nextOffset)) return block
    this.#nextOffset = nextOffset
    this.#next = this.#read(nextOffset, end, bytes)
    // Avoid an unhandled rejection. The `load` that needs the block gets the error.
    this.#next.catch(() => undefined)
    return block
  }

  async #read(offset: number, end: number, bytesMax: number): Promise<Block> {
    const { files } = this.#log
    const buffer = this.#spareBuffer ?? Buffer.allocUnsafeSlow(BLOCK_BYTES_MAX)
    this.#spareBuffer = undefined
    const bytes = Math.min(
      BLOCK_BYTES_MAX,
      bytesMax,
      end - offset,
      files.startOf(offset) + files.fileBytes - offset,
    )
    if (!files.has(offset)) throw new MqError('notFound', `the log has no data at offset ${offset}`)
    const part = await this.#excerpts.readForCopy(buffer.subarray(0, bytes), offset, {
      end,
      takesGaps: this.takesGaps,
    })
    return { buffer, offset, ...part }
  }
}
