import { dirname } from 'node:path'
import { replaceFile, replaceFileSync } from '../../../base/atomic-file.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Disk, Logger } from '../../../base/host.ts'
import type { ReadSteps } from '../../../base/steps.ts'
import { StoreFile } from '../../../base/store-file.ts'
import { readOrEmptyIfDamaged } from '../../../base/twin.ts'
import { crc32Of } from '../../../protocol/bytes/crc32.ts'
import type { DedupSegment } from './dedup-window.ts'

const HEAD_BYTES = 32
const ENTRY_BYTES = 16

export const DEDUP_FOLDER = new StoreFile('ternmq/dedup/', {
  about: 'keys of deduplication',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  toFollowers: true,
  check: checkFile,
})

/**
 * Stores closed `DedupSegment`s on disk, so that startup does not have to read the log again. There is one file per
 * segment, named after its end offset.
 *
 *     crc:uint32 of all following bytes   count:uint32   from:int64  end:int64  lastMs:int64   count x (hash:double offset:double)
 */
export class DedupFiles {
  readonly #disk: Disk
  readonly #dir: string
  readonly #log: Logger

  constructor(parts: { disk: Disk; dir: string; log: Logger }) {
    this.#disk = parts.disk
    this.#dir = parts.dir
    this.#log = parts.log
  }

  /**
   * Creates the folder for the deduplication files.
   * @returns whether it is new, which means that no earlier run stored keys
   */
  open(): boolean {
    if (this.#disk.statSync(this.#dir)) return false
    this.#disk.mkdirSync(this.#dir)
    this.#disk.syncDirSync(dirname(this.#dir))
    return true
  }

  /**
   * Reads all valid segments that end at or before `logEnd`, oldest first. Deletes the others:
   * their part of the log is gone.
   */
  load(logEnd: number): DedupSegment[] {
    const segments: DedupSegment[] = []
    for (const name of this.#names()) {
      const segment = decodeSegment(readOrEmptyIfDamaged(this.#disk, this.#pathOf(name)) ?? Buffer.alloc(0))
      if (!segment)
        this.#log.warn({ name }, 'a file of deduplication keys is damaged; reading them from the log')
      if (segment && segment.end <= logEnd) segments.push(segment)
      else this.#delete(name)
    }
    return segments
  }

  writeSync(segment: DedupSegment): void {
    replaceFileSync(this.#disk, this.#pathOf(nameOf(segment)), encodeSegment(segment))
  }

  /** Writes a segment. If that fails, its part of the log is read at the next start. */
  async write(segment: DedupSegment): Promise<void> {
    try {
      await replaceFile(this.#disk, this.#pathOf(nameOf(segment)), encodeSegment(segment))
    } catch (error) {
      this.#log.warn(
        { error: messageOf(error) },
        'could not write deduplication keys; they will be read from the log at the next start',
      )
    }
  }

  delete(segment: DedupSegment): void {
    this.#delete(nameOf(segment))
  }

  #delete(name: string): void {
    try {
      const path = this.#pathOf(name)
      if (this.#disk.statSync(path)) this.#disk.unlinkSync(path)
    } catch (error) {
      this.#log.warn({ name, error: messageOf(error) }, 'could not delete a file of old deduplication keys')
    }
  }

  #names(): string[] {
    return this.#disk.listSync(this.#dir).filter((name) => /^\d{20}$/.test(name))
  }

  #pathOf(name: string): string {
    return `${this.#dir}/${name}`
  }
}

function nameOf({ end }: DedupSegment): string {
  return String(end).padStart(20, '0')
}

function encodeSegment({ end, from, hashes, lastMs, offsets }: DedupSegment): Buffer {
  const bytes = Buffer.alloc(HEAD_BYTES + hashes.length * ENTRY_BYTES)
  bytes.writeUInt32BE(hashes.length, 4)
  bytes.writeBigInt64BE(BigInt(from), 8)
  bytes.writeBigInt64BE(BigInt(end), 16)
  bytes.writeBigInt64BE(BigInt(lastMs), 24)
  for (const [index, hash] of hashes.entries()) {
    bytes.writeDoubleBE(hash, HEAD_BYTES + index * ENTRY_BYTES)
    bytes.writeDoubleBE(offsets[index] as number, HEAD_BYTES + index * ENTRY_BYTES + 8)
  }
  bytes.writeUInt32BE(crc32Of(bytes.subarray(4)) >>> 0, 0)
  return bytes
}

/** Parses a file of deduplication keys. Undefined if the bytes are not a complete segment. */
function decodeSegment(bytes: Buffer): DedupSegment | undefined {
  if (!isIntact(bytes)) return undefined
  const count = bytes.readUInt32BE(4)
  const at = Array.from({ length: count }, (_, index) => HEAD_BYTES + index * ENTRY_BYTES)
  return {
    from: Number(bytes.readBigInt64BE(8)),
    end: Number(bytes.readBigInt64BE(16)),
    lastMs: Number(bytes.readBigInt64BE(24)),
    hashes: at.map((position) => bytes.readDoubleBE(position)),
    offsets: at.map((position) => bytes.readDoubleBE(position + 8)),
  }
}

function isIntact(bytes: Buffer): boolean {
  return bytes.length >= HEAD_BYTES && crc32Of(bytes, 4) === bytes.readUInt32BE(0)
}

function* checkFile(disk: Disk, path: string): ReadSteps<boolean> {
  const content = /\/\d{20}$/.test(path) ? readOrEmptyIfDamaged(disk, path) : undefined
  if (content && !isIntact(content)) return false
  yield { bytes: content?.length ?? 0 }
  return true
}
