import { readFile } from '../../base/atomic-file.ts'
import { type BootHost, bootMarkOf, isPresentBoot } from '../../base/boot-mark.ts'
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
 * TernMQ also writes a mark of the boot to it: if the machine was not rebooted since, no written data is
 * torn.
 */
export class AbortFile {
  readonly #disk: Disk
  readonly #rootDir: string
  readonly #host: BootHost

  constructor(disk: Disk, rootDir: string, host: BootHost) {
    this.#disk = disk
    this.#rootDir = rootDir
    this.#host = host
  }

  get isThere(): boolean {
    return this.#disk.statSync(this.#path) !== undefined
  }

  /** Whether a power loss may have torn the end of the log. */
  get mayBeTorn(): boolean {
    if (!this.isThere) return false
    const [, ...mark] = readFile(this.#disk, this.#path)?.toString().split(' ') ?? []
    return mark.length === 0 || !isPresentBoot(this.#host, mark.join(' '))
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
      const mark = bootMarkOf(this.#host)
      const text = isIntact && mark !== '' ? `${processId} ${mark}` : processId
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
