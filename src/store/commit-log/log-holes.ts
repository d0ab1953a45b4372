import { MqError } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { putInt32 } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES, RecordMagic } from '../../protocol/message/record-draft.ts'
import { type FileSequence, writeAll } from '../files/file-sequence.ts'
import type { Range } from '../files/range-set.ts'
import type { LogDamage } from './log-damage.ts'

export const HOLES_FILE = new StateFile<readonly number[]>('ternmq/holes', {
  about: 'log files that an operator has accepted as lost',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  backup: 'restoredFirst',
  removedBy: 'logReset',
  codec: { encode: (starts) => Buffer.from(starts.join('\n')), decode },
})

/**
 * Log files that an operator has accepted as lost (`acceptHole`; R17), listed in `<store>/ternmq/holes`. Each is
 * replaced by a file with only an end-of-file marker (blank), which RocketMQ and `LogWalk` skip. Readers skip queue
 * entries that point there, so all other messages are served. A replica creates such a file by itself, and its readers
 * wait while another replica may have the original.
 */
export class LogHoles {
  readonly #file: SavedState<readonly number[]>
  readonly #log: Logger
  readonly #files: FileSequence
  readonly #damage: LogDamage | undefined
  #starts: readonly number[] = []

  constructor(parts: { disk: Disk; rootDir: string; log: Logger; files: FileSequence; damage?: LogDamage }) {
    this.#damage = parts.damage
    this.#file = HOLES_FILE.in(parts.disk, parts.rootDir)
    this.#log = parts.log
    this.#files = parts.files
  }

  /** Whether there are no holes, which is the normal case. */
  get isNone(): boolean {
    return this.#starts.length === 0
  }

  /** Whether the record at this offset was lost. */
  has(physicalOffset: number): boolean {
    const { fileBytes } = this.#files
    return this.#starts.some((start) => physicalOffset >= start && physicalOffset < start + fileBytes)
  }

  /** Whether the record at this offset was in a lost log file that no repair can bring back. */
  isLost(physicalOffset: number): boolean {
    return this.has(physicalOffset) && !this.#damage?.waiting.overlaps(physicalOffset, physicalOffset + 1)
  }

  /** Records a log file as lost, so that the next `load` replaces it with a placeholder. */
  markFileLost(start: number): void {
    this.#save([...new Set([...(this.#file.read() ?? []), start])])
  }

  /** Turns the placeholder for a lost file into an ordinary file of zeros, before a repair writes to it. */
  reopen(start: number): void {
    if (!this.has(start)) return
    this.#files.wipeFrom(start)
    this.#files.datasyncSync(start)
    this.#save(this.#starts.filter((each) => each !== start))
  }

  /** Start offset of the first lost log file between two offsets. */
  between(from: number, end: number): number | undefined {
    return this.#starts.find((start) => start >= from && start < end)
  }

  /** Start and end of the lost log file that contains this offset. */
  around(physicalOffset: number): { readonly start: number; readonly end: number } | undefined {
    if (!this.has(physicalOffset)) return undefined
    let start = this.#files.startOf(physicalOffset)
    let end = start
    while (this.has(start - 1)) start -= this.#files.fileBytes
    while (this.has(end)) end += this.#files.fileBytes
    return { start, end }
  }

  /**
   * Loads the files of the log, with placeholders for lost ones.
   * @param repairsFrom offset from which on files shortened or lost by a crash are filled with zeros
   * @param accepts whether one more file may be missing
   * @param known a part of the log whose files are created or extended if necessary
   * @throws MqError storeUnreadable
   */
  load(repairsFrom: number | undefined, accepts: boolean, known: Range = { from: 0, end: 0 }): void {
    this.#starts = this.#file.read() ?? []
    this.#files.load(repairsFrom, {
      has: (start) => this.#starts.includes(start) || (start >= known.from && start < known.end),
      accepts: (start) => accepts && this.#acceptLoss(start),
    })
    this.#files.cover(known)
    this.#starts = this.#starts.filter((start) => this.#files.has(start))
    // Restored files leave the list, so that an operator must accept a second loss again.
    if (this.#starts.some((start) => this.#isRestored(start)))
      this.#save(this.#starts.filter((start) => !this.#isRestored(start)))
    // Rewrite each placeholder file, because a kill may have left it without its end-of-file marker.
    for (const start of this.#starts) this.#writePlaceholder(start)
  }

  #acceptLoss(start: number): true {
    const { fileBytes } = this.#files
    this.#log.error(
      { path: this.#files.pathOf(start), from: start, end: start + fileBytes },
      'a file of the log is missing: its messages are lost, all others are served',
    )
    this.#save([...this.#starts, start])
    return true
  }

  #save(starts: readonly number[]): void {
    this.#starts = starts
    this.#file.replaceSync(starts)
  }

  /** Whether the lost file was restored. */
  #isRestored(start: number): boolean {
    const head = Buffer.alloc(BLANK_BYTES)
    this.#files.readSync(head, start)
    return head.some((byte) => byte !== 0) && !head.equals(this.#blankHead)
  }

  #writePlaceholder(start: number): void {
    // After a failed sync, ext4 saves nothing until the file is truncated.
    this.#files.wipeFrom(start)
    writeAll(this.#files.fileAt(start), this.#blankHead, 0)
    this.#files.datasyncSync(start)
  }

  get #blankHead(): Buffer {
    const blank = Buffer.alloc(BLANK_BYTES)
    putInt32(blank, 0, this.#files.fileBytes)
    putInt32(blank, 4, RecordMagic.BLANK)
    return blank
  }
}

/** Parses the start offsets of the lost log files. @throws MqError badBody */
function decode(content: Buffer): number[] {
  const starts = content
    .toString()
    .split('\n')
    .filter((line) => line !== '')
    .map(Number)
  if (starts.every(Number.isSafeInteger)) return starts
  throw new MqError('badBody', 'the list of holes contains an invalid offset')
}
