import { messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { writeAll } from '../files/file-sequence.ts'

export const SYNC_FAILED_FILE = new StoreFile('ternmq/sync-failed', {
  about: 'present after a [failed sync](../decisions/0020-after-a-failed-datasync-the-log-is-cut-first.md)',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
  removedBy: 'logReset',
})

/**
 * File that marks a failed datasync whose data was not written again yet. Needed if the process
 * dies before that: the kernel then still returns bytes that the device never received, and
 * confirms them to the next process. The file need not be durable, because after a power loss only
 * the data of the device remains.
 */
export class SyncFailureMark {
  readonly #disk: Disk
  readonly #log: Logger
  readonly #path: string

  constructor(disk: Disk, log: Logger, path: string) {
    this.#disk = disk
    this.#log = log
    this.#path = path
  }

  get isSet(): boolean {
    return this.#disk.statSync(this.#path) !== undefined
  }

  /** @param durableEnd end of the durable part of the log, written to the file for information */
  set(durableEnd: number): void {
    try {
      if (this.isSet) return
      const file = this.#disk.openSync(this.#path, 'create')
      try {
        writeAll(file, Buffer.from(String(durableEnd)), 0)
      } finally {
        file.closeSync()
      }
    } catch (error) {
      this.#log.error({ path: this.#path, error: messageOf(error) }, 'could not save that a sync has failed')
    }
  }

  /** Deletes the marker file. Called once the data of the failed sync is rewritten and durable. */
  clear(): void {
    if (this.isSet) this.#disk.unlinkSync(this.#path)
  }
}
