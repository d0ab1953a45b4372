// The history file is a sequence of blocks. After a damaged block, a reader finds the next one by its magic.
//
//     block:   "TMH1" | CRC-32 of the rest (4) | length of the content (4) | kind (1) | content
//     kind 0:  JSON with the state of the `TrendStore`, and the alerts
//     kind 1:  for each series: length of the key (4) | length of the points (4) | key in UTF-8 | points

import { temporaryPathOf } from '../../base/atomic-file.ts'
import type { Disk, File } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import { readAlert } from '../../protocol/body/alerts.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { PastAlerts } from './past-alerts.ts'
import { Series } from './series.ts'
import type { TrendStore } from './trend-store.ts'

const BLOCK_MAGIC = Buffer.from('TMH1')
const HEAD_BYTES = 13
const [STATE, SERIES] = [0, 1]
const ALERTS_PER_BLOCK = 100

/** The target size of a block: it ends after the series that takes it to this size. */
const BLOCK_BYTES = 64 * 1024

/** The size of the read and write buffer, and so the maximum size of a block. */
const WINDOW_BYTES = 512 * 1024

/** The history is saved only if this much disk space stays free for messages. */
const FREE_BYTES_MIN = 64 * 1024 * 1024

interface TrendFileParts {
  readonly disk: Disk
  readonly dir: string
  readonly slices: WorkSlices
  readonly book: TrendStore
  readonly alerts: PastAlerts
}

/** Saves and loads the metrics history, one block at a time. */
export class TrendFile {
  readonly #parts: TrendFileParts
  readonly #path: string

  constructor(parts: TrendFileParts) {
    this.#parts = parts
    this.#path = `${parts.dir}/figures`
  }

  /**
   * Loads the file, and skips damaged blocks.
   * @returns the number of damaged bytes
   * @throws the disk's error
   */
  async load(): Promise<number> {
    const { disk } = this.#parts
    if (!disk.statSync(this.#path)) return 0
    const file = disk.openSync(this.#path, 'read')
    try {
      const buffer = Buffer.allocUnsafeSlow(Math.min(file.sizeSync(), WINDOW_BYTES))
      for (let position = 0, damagedBytes = 0; ; ) {
        const window = buffer.subarray(0, await file.read(buffer, position))
        if (window.length === 0) return damagedBytes
        const block = blockAtStartOf(window)
        const nextMark = block ? block.length : window.indexOf(BLOCK_MAGIC, 1)
        const length = nextMark < 0 ? window.length : nextMark
        if (block) await this.#loadBlock(block)
        else damagedBytes += length
        position += length
      }
    } finally {
      file.closeSync()
    }
  }

  /**
   * Replaces the file atomically.
   * @throws the disk's error, and the previous file stays
   */
  async save(): Promise<void> {
    const { book, dir, disk } = this.#parts
    disk.mkdirSync(dir)
    if (disk.space(dir).freeBytes < book.sizeBytes + FREE_BYTES_MIN)
      throw new Error('the disk is nearly full')
    const temporary = temporaryPathOf(this.#path)
    if (disk.statSync(temporary)) await disk.unlink(temporary)
    try {
      await this.#write(disk.openSync(temporary, 'create'))
    } catch (error) {
      if (disk.statSync(temporary)) await disk.unlink(temporary)
      throw error
    }
    disk.renameSync(temporary, this.#path)
  }

  async #write(file: File): Promise<void> {
    try {
      let position = 0
      for (const block of this.#blocks()) {
        for (let done = 0; done < block.length; )
          done += await file.write([block.subarray(done)], position + done)
        position += block.length
      }
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }

  /** Yields the file's blocks. They share one buffer, so each is valid only until the next is created. */
  *#blocks(): Generator<Buffer> {
    const { alerts, book } = this.#parts
    const buffer = Buffer.allocUnsafeSlow(WINDOW_BYTES)
    const all = alerts.all
    do {
      const json = JSON.stringify({ ...book.state, alerts: all.splice(0, ALERTS_PER_BLOCK) })
      const isTooLong = Buffer.byteLength(json) > WINDOW_BYTES - HEAD_BYTES
      if (!isTooLong) yield withBlockHeader(buffer, STATE, HEAD_BYTES + buffer.write(json, HEAD_BYTES))
    } while (all.length > 0)
    let end = HEAD_BYTES
    for (const [key, { encoded }] of book.all) {
      const keyBytes = buffer.write(key, end + 8)
      buffer.writeUInt32BE(keyBytes, end)
      buffer.writeUInt32BE(encoded.length, end + 4)
      buffer.set(encoded, end + 8 + keyBytes)
      end += 8 + keyBytes + encoded.length
      if (end < BLOCK_BYTES) continue
      yield withBlockHeader(buffer, SERIES, end)
      end = HEAD_BYTES
    }
    if (end > HEAD_BYTES) yield withBlockHeader(buffer, SERIES, end)
  }

  async #loadBlock(block: Buffer): Promise<void> {
    const { alerts, book, slices } = this.#parts
    const kind = block[HEAD_BYTES - 1]
    if (kind === STATE) {
      const fields = JsonFields.ofBody(block.subarray(HEAD_BYTES), 'history')
      const level = fields.integer('level')
      book.state.level = level === 0 || level === 1 ? level : 2
      book.state.neededAt = fields.integer('neededAt')
      for (const alert of fields.objects('alerts', readAlert)) alerts.restore(alert)
    }
    for (let at = HEAD_BYTES; kind === SERIES && at < block.length; ) {
      const keyEnd = at + 8 + block.readUInt32BE(at)
      const end = keyEnd + block.readUInt32BE(at + 4)
      book.restore(block.toString('utf8', at + 8, keyEnd), Series.decode(block.subarray(keyEnd, end)))
      at = end
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    }
  }
}

function withBlockHeader(buffer: Buffer, kind: number, end: number): Buffer {
  BLOCK_MAGIC.copy(buffer)
  buffer.writeUInt32BE(end - HEAD_BYTES, 8)
  buffer[HEAD_BYTES - 1] = kind
  buffer.writeUInt32BE(crc32Of(buffer, 8, end) >>> 0, 4)
  return buffer.subarray(0, end)
}

/** Returns the block at the start of `window`, or undefined if the block is damaged. */
function blockAtStartOf(window: Buffer): Buffer | undefined {
  if (window.length < HEAD_BYTES || !BLOCK_MAGIC.equals(window.subarray(0, 4))) return undefined
  const end = HEAD_BYTES + window.readUInt32BE(8)
  const isIntact = end <= window.length && crc32Of(window, 8, end) >>> 0 === window.readUInt32BE(4)
  return isIntact ? window.subarray(0, end) : undefined
}
