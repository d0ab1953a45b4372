import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, type ReplicaCalls } from '../calls/replica-calls.ts'
import { localLog, remoteLog } from '../compare/compared-log.ts'
import { COMPARE_INTERVAL_MS, LogComparison } from '../compare/log-comparison.ts'
import type { HaIdentity, Refusal } from '../stream/handshake.ts'

interface MasterComparisonParts {
  readonly host: Host
  readonly store: MessageStore
  readonly calls: ReplicaCalls
  readonly self: HaIdentity
  readonly onDiverged: (refusal: Refusal) => void
}

/** Compares a slave's whole log with its master's during one connection. The handshake compares only the ends. */
export class MasterComparison {
  readonly #parts: MasterComparisonParts
  readonly #comparison: LogComparison
  #timer: Timer | undefined

  constructor(parts: MasterComparisonParts) {
    this.#parts = parts
    this.#comparison = new LogComparison({
      own: localLog(parts.store),
      other: remoteLog(parts.calls, MASTER),
    })
    this.#runAfter(0)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #runAfter(delayMs: number): void {
    this.#timer = this.#parts.host.clock.after(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { host, onDiverged, self, store } = this.#parts
    try {
      if (this.#comparison.isDue(store.confirmedEnd)) await this.#comparison.run()
    } catch (error) {
      host.log.debug(
        { error: messageOf(error) },
        'could not compare the log with that of the master; retrying',
      )
    }
    if (!this.#timer) return
    const commonEnd = this.#comparison.divergedAt
    if (commonEnd === undefined) return this.#runAfter(COMPARE_INTERVAL_MS)
    // Leave the choice of the right log to an operator: a replica that copied damage has a valid checksum for it.
    const reason =
      `its message at log offset ${commonEnd} differs from that of its master, and either may be damaged. ` +
      `Compare both with ternmq store dump. To keep the master's copy, run: ternmq broker rebuild ${self.address}`
    onDiverged({ reason, isDiverged: true, commonEnd })
  }
}
