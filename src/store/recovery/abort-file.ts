import { readFile } from '../../base/atomic-file.ts'
import { type BootHost, bootMarkOf, isCurrentBoot } from '../../base/boot-mark.ts'
import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'

export const ABORT_FILE = new StoreFile('abort', {
  about: 'present until a clean stop',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/** Appended to the process id in the `abort` file once all data is synced. Older releases ignore the file's text. */
const SYNCED_SUFFIX = ':synced'

/**
 * RocketMQ's `abort` file. If it exists at a start, the previous process did not stop cleanly. TernMQ also writes a
 * boot marker to it: without a reboot since, no written data is torn. A stop adds a `:synced` marker as soon as all
 * confirmed data is durable, because its checkpoints can take long.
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
    const [, ...mark] = this.#fields
    return mark.length === 0 || !isCurrentBoot(this.#host, mark.join(' '))
  }

  get isMarkedSynced(): boolean {
    return this.#fields[0]?.endsWith(SYNCED_SUFFIX) ?? false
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
      // Sync the file, so that a power loss cannot bring back the old `:synced` marker.
      if (wasMarked) file.datasyncSync()
    } finally {
      file.closeSync()
    }
    this.#disk.syncDirSync(this.#rootDir)
  }

  /** Durably records in the file that all confirmed data is synced. @throws the disk's error */
  async markSynced(): Promise<void> {
    const [processId, ...mark] = this.#fields
    const file = this.#disk.openSync(this.#path, 'write')
    try {
      file.writeSync([Buffer.from([`${processId}${SYNCED_SUFFIX}`, ...mark].join(' '))], 0)
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }

  remove(): void {
    this.#disk.unlinkSync(this.#path)
    this.#disk.syncDirSync(this.#rootDir)
  }

  get #fields(): string[] {
    return readFile(this.#disk, this.#path)?.toString().split(' ') ?? []
  }

  get #path(): string {
    return ABORT_FILE.pathIn(this.#rootDir)
  }
}
