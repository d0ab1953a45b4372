import { readFile } from '../../base/atomic-file.ts'
import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'

export const ABORT_FILE = new StoreFile('abort', {
  about: 'present until a clean stop',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/**
 * RocketMQ's `abort` file. If it exists at a start, the previous process did not stop cleanly.
 * TernMQ also writes the boot id to it: if the machine was not rebooted since, no written data is
 * torn.
 */
export class AbortFile {
  readonly #disk: Disk
  readonly #rootDir: string
  readonly #bootId: string | undefined

  /** @param bootId see `Host.bootId` */
  constructor(disk: Disk, rootDir: string, bootId: string | undefined) {
    this.#disk = disk
    this.#rootDir = rootDir
    this.#bootId = bootId
  }

  get isThere(): boolean {
    return this.#disk.statSync(this.#path) !== undefined
  }

  /** Whether a power loss may have torn the end of the log. */
  get mayBeTorn(): boolean {
    if (!this.isThere) return false
    const [, bootId] = readFile(this.#disk, this.#path)?.toString('latin1').split(' ') ?? []
    return bootId === undefined || bootId !== this.#bootId
  }

  /**
   * @param processId written to the file, as RocketMQ does
   * @param isIntact whether no data is torn. If this process dies before it has repaired torn data,
   *   the next one must do so
   */
  write(processId: string, isIntact: boolean): void {
    const file = this.#disk.openSync(this.#path, 'create')
    try {
      file.truncateSync(0)
      const text = isIntact && this.#bootId !== undefined ? `${processId} ${this.#bootId}` : processId
      file.writeSync([Buffer.from(text)], 0)
    } finally {
      file.closeSync()
    }
    this.#disk.syncDirSync(this.#rootDir)
  }

  remove(): void {
    this.#disk.unlinkSync(this.#path)
    this.#disk.syncDirSync(this.#rootDir)
  }

  get #path(): string {
    return ABORT_FILE.pathIn(this.#rootDir)
  }
}
