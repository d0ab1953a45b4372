import { messageOf } from '../../base/errors.ts'
import type { Host, Logger } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import type { ReplicaStatus } from '../../protocol/body/replication-status.ts'

/** Reads a replica's lag from the log. Never throws, because timer callbacks also request the broker's status. */
export class LagReader {
  readonly #log: Logger
  readonly #inSyncMsMax: number

  /** @param inSyncMsMax a replica that lacks messages older than this is not in sync */
  constructor({ clock, log }: Pick<Host, 'clock' | 'log'>, inSyncMsMax: number) {
    this.#log = new RateLimitedLog(log, clock)
    this.#inSyncMsMax = inSyncMsMax
  }

  /** Returns a replica's lag and sync state. @param readMs returns the age of the oldest message that it lacks */
  of(copy: string, readMs: () => number): Pick<ReplicaStatus, 'lagMs' | 'isInSync'> {
    try {
      const lagMs = readMs()
      return { lagMs, isInSync: lagMs < this.#inSyncMsMax }
    } catch (error) {
      this.#log.warn(
        { copy, error: messageOf(error) },
        'could not read the next message for a copy of the log; it counts as not in sync. Check the disk of this broker',
      )
      return { lagMs: 0, isInSync: false }
    }
  }
}
