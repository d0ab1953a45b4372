import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { writeZeros } from '../files/file-sequence.ts'

export const RESERVE_FILE = new StoreFile('ternmq/reserve', {
  about: 'space for the tables on a full disk',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

export const START_RESERVE_FILE = new StoreFile('ternmq/reserve-start', {
  about: 'space for a start on a full disk',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

export const JOURNAL_RESERVE_FILE = new StoreFile('ternmq/reserve-journal', {
  about: 'blocks for offsets. On a full disk, it becomes the journal of the tables',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/**
 * Returns the file that reserves disk space for starting on a full disk. It is separate from the metadata reserve,
 * which checkpoints can use up.
 */
export function startReserveOf(disk: Disk, rootDir: string): ReserveFile {
  return new ReserveFile(disk, START_RESERVE_FILE.pathIn(rootDir))
}

/**
 * Space reserved for metadata. When the log has filled the disk, this file is deleted, so that topics, groups, offsets
 * and checkpoints can still be written. Its bytes are really written, because a sparse file would reserve nothing.
 */
export class ReserveFile {
  readonly #disk: Disk
  readonly #path: string
  #sizeBytes: number | undefined

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
  }

  /**
   * Size of the reserve file, that is, the space that deleting it would free.
   * @throws the disk's error, the first time
   */
  get sizeBytes(): number {
    this.#sizeBytes ??= this.#disk.statSync(this.#path)?.sizeBytes ?? 0
    return this.#sizeBytes
  }

  /**
   * Creates the file and fills it with zeros.
   * @throws the disk's error, after deleting an incomplete file
   */
  allocate(sizeBytes: number): void {
    const file = this.#disk.openSync(this.#path, 'create')
    try {
      writeZeros(file, sizeBytes, 0)
      this.#sizeBytes = sizeBytes
    } catch (error) {
      this.#sizeBytes = 0
      this.#disk.unlinkSync(this.#path)
      throw error
    } finally {
      file.closeSync()
    }
  }

  /**
   * Renames the file for another use. Unlike with `release`, no other program can take its disk blocks.
   * @throws the disk's error
   */
  moveTo(path: string): void {
    this.#disk.renameSync(this.#path, path)
    this.#sizeBytes = 0
  }

  /**
   * Deletes the file.
   * @throws the disk's error
   */
  release(): void {
    if (this.sizeBytes > 0) this.#disk.unlinkSync(this.#path)
    this.#sizeBytes = 0
  }
}
