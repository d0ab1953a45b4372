import type { FileSequence } from '../files/file-sequence.ts'
import type { ChecksumVerdict, ReadCheck } from '../files/read-check.ts'
import { CQ_ENTRY_BYTES } from './queue-entry.ts'

/** Holds the content of rewritten queue files in memory until the disk has space. Reads return this content. */
export class UnwrittenSpreads implements ReadCheck {
  /** The unwritten content of each file, by the file's start offset. */
  readonly contents = new Map<number, Buffer>()
  readonly #files: FileSequence

  constructor(files: FileSequence) {
    this.#files = files
    files.check = this
  }

  /** The unwritten content of a file from a position on; undefined if that file is up to date on disk. */
  from(position: number): Buffer | undefined {
    const start = this.#files.startOf(position)
    return this.contents.get(start)?.subarray(position - start)
  }

  verify(bytes: Buffer, position: number): ChecksumVerdict {
    for (const [start, content] of this.contents)
      if (start < position + bytes.length && position < start + content.length)
        content.copy(bytes, Math.max(start - position, 0), Math.max(position - start, 0))
    return 'unknown'
  }

  isDamaged(): boolean {
    return false
  }

  /** Writes all pending content. @throws the disk's error; a full disk leaves the file unchanged */
  write(): void {
    for (const [start, content] of this.contents) {
      if (this.#files.has(start)) this.#writeFile(start, content)
      this.contents.delete(start)
    }
  }

  #writeFile(start: number, content: Buffer): void {
    const files = this.#files
    const former = Buffer.alloc(files.fileBytes)
    files.readRawSync(former, start)
    const used = usedBytes(former)
    const added = content.subarray(used, usedBytes(content))
    try {
      if (added.length > 0) files.writeSync(added, start + used)
    } catch (error) {
      files.wipeFrom(start + used)
      throw error
    }
    if (used > 0) files.writeSync(content.subarray(0, used), start)
  }
}

/** Size up to the end of the last slot that is not empty. */
function usedBytes(content: Buffer): number {
  let end = content.length
  while (end > 0 && content[end - 1] === 0) end--
  return Math.ceil(end / CQ_ENTRY_BYTES) * CQ_ENTRY_BYTES
}
