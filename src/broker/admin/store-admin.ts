import type { Logger } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { MessageStore } from '../../store/message-store.ts'

/** Admin operations on the broker's files. */
export class StoreAdmin {
  readonly #store: MessageStore
  readonly #log: Logger

  constructor({ log, store }: { log: Logger; store: MessageStore }) {
    this.#store = store
    this.#log = log
  }

  /** Offset of the end of the log. */
  get logEnd(): number {
    return this.#store.log.end
  }

  /**
   * Deletes the files of queues whose messages are no longer in the log.
   * @returns the number of deleted files
   */
  async deleteExpiredQueues(): Promise<number> {
    const files = await this.#store.queues.removal.deleteBefore(
      this.#store.log.minOffset,
      new WorkSlices(this.#store.clock),
    )
    this.#log.info({ files }, 'deleted expired queue files')
    return files
  }

  /** Deletes log files whose retention time has passed. @returns the number of deleted files */
  async deleteExpiredLog(): Promise<number> {
    const files = await this.#store.deleteExpired()
    this.#log.info({ files }, 'deleted expired log files')
    return files
  }
}
