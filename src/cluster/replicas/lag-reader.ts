import { messageOf } from '../../base/errors.ts'
import type { Host, Logger } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { ReplicaStatus } from '../../protocol/body/replication-status.ts'

/** Reads the lag of a copy from the log. It never throws, because timers ask for the status of a broker. */
export class LagReader {
  readonly #log: Logger
  readonly #inSyncMsMax: number

  /** @param inSyncMsMax a copy that lacks older messages is not in sync */
  constructor({ clock, log }: Pick<Host, 'clock' | 'log'>, inSyncMsMax: number) {
    this.#log = new SparseLog(log, clock)
    this.#inSyncMsMax = inSyncMsMax
  }

  /** @param readMs returns the age of the oldest message that the copy lacks */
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
