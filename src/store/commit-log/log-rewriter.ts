import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { CommitLog } from './commit-log.ts'
import type { UnsavedCopy } from './unsaved-copy.ts'

const RETRY_INTERVAL_MS = 1000

/**
 * Makes the log durable again after a failed datasync. The kernel then marks pages as clean that
 * the device never received, so that another datasync would succeed wrongly. Therefore all bytes
 * that are not known to be durable are written again, from memory, until a datasync succeeds
 * (docs/decisions/0020-after-a-failed-datasync-the-log-is-cut-first.md). No messages are accepted
 * in the meantime.
 */
export class LogRewriter {
  readonly #host: Host
  readonly #log: CommitLog
  readonly #copy: UnsavedCopy
  #timer: Timer | undefined
  #isStopped = false

  constructor(host: Host, log: CommitLog, copy: UnsavedCopy) {
    this.#host = host
    this.#log = log
    this.#copy = copy
  }

  /** Retries until it succeeds, then calls `onRewritten`. */
  start(onRewritten: () => void): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#host.clock.after(RETRY_INTERVAL_MS, () => {
      this.#rewrite().then(
        () => !this.#isStopped && onRewritten(),
        (error) => {
          if (this.#isStopped) return
          this.#host.log.error({ error: messageOf(error) }, 'the log could not be synced to disk; retrying')
          this.start(onRewritten)
        },
      )
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #rewrite(): Promise<void> {
    const log = this.#log
    if (log.unwrittenBytes > 0) throw new MqError('busy', 'the log is still being written')
    // Back up the unsynced bytes first. This also proves that the disk works before the log is changed.
    await this.#copy.save(log.unsaved)
    this.#throwIfStopped()
    log.writeAgain()
    await log.datasync()
    this.#throwIfStopped()
    this.#copy.remove()
  }

  /** Throws after a stop, because another process may own the store folder by then. */
  #throwIfStopped(): void {
    if (this.#isStopped)
      throw new MqError('shuttingDown', 'the store was closed before the log was durable again')
  }
}
