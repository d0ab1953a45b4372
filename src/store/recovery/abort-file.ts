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

/** Follows the process id, which earlier releases do not read. */
const SYNCED = ':synced'

/**
 * RocketMQ's `abort` file. If it exists at a start, the previous process did not stop cleanly.
 * TernMQ also writes a mark of the boot to it: if the machine was not rebooted since, no written data is
 * torn. A stop adds another mark as soon as all confirmed data is durable, because its checkpoints can take long.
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
    const [, ...mark] = this.#words
    return mark.length === 0 || !isPresentBoot(this.#host, mark.join(' '))
  }

  get isMarkedSynced(): boolean {
    return this.#words[0]?.endsWith(SYNCED) ?? false
  }

  /**
   * @param processId written to the file, as RocketMQ does
   * @param isIntact whether no data is torn. If this process dies before it has repaired torn data,
   *   the next one must do so
   */
  write(processId: string, isIntact: boolean): void {
    const wasMarked = this.isMarkedSynced
    const file = this.#disk.openSync(this.#path, 'create')
    try {
      file.truncateSync(0)
      const mark = bootMarkOf(this.#host)
      const text = isIntact && mark !== '' ? `${processId} ${mark}` : processId
      file.writeSync([Buffer.from(text)], 0)
      // a power loss must not bring that mark back
      if (wasMarked) file.datasyncSync()
    } finally {
      file.closeSync()
    }
    this.#disk.syncDirSync(this.#rootDir)
  }

  /** @throws the disk's error */
  async markSynced(): Promise<void> {
    const [processId, ...mark] = this.#words
    const file = this.#disk.openSync(this.#path, 'write')
    try {
      file.writeSync([Buffer.from([`${processId}${SYNCED}`, ...mark].join(' '))], 0)
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }

  remove(): void {
    this.#disk.unlinkSync(this.#path)
    this.#disk.syncDirSync(this.#rootDir)
  }

  get #words(): string[] {
    return readFile(this.#disk, this.#path)?.toString().split(' ') ?? []
  }

  get #path(): string {
    return ABORT_FILE.pathIn(this.#rootDir)
  }
}
