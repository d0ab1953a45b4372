import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, type ReplicaCalls } from '../calls/replica-calls.ts'
import { localLog, remoteLog } from '../compare/compared-log.ts'
import { looksLikeDamage } from '../compare/disputes.ts'
import { COMPARE_MS, LogComparison } from '../compare/log-comparison.ts'
import type { Member, Refusal } from '../stream/handshake.ts'

interface Parts {
  readonly host: Host
  readonly store: MessageStore
  readonly calls: ReplicaCalls
  readonly self: Member
  readonly onDiverged: (refusal: Refusal) => void
}

/** Compares the log of a slave with that of its master, for one connection. The handshake compares only their ends. */
export class MasterComparison {
  readonly #parts: Parts
  readonly #comparison: LogComparison
  #timer: Timer | undefined

  constructor(parts: Parts) {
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
    const { host, onDiverged, store } = this.#parts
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
    if (commonEnd === undefined) return this.#runAfter(COMPARE_MS)
    const reason = await this.#reasonAt(commonEnd)
    if (this.#timer) onDiverged({ reason, isDiverged: true, commonEnd })
  }

  /** Never fails, because the divergence is proven. */
  async #reasonAt(offset: number): Promise<string> {
    const { calls, self, store } = this.#parts
    const rebuild = `ternmq broker rebuild ${self.address}`
    const advice = `Compare both with ternmq store dump. To keep the master's copy, run: ${rebuild}`
    try {
      return (await looksLikeDamage(calls, store, offset))
        ? `one byte of the message at log offset ${offset} is damaged, here or at its master. ${advice}`
        : `it has messages after log offset ${offset} that its master does not have. Run: ${rebuild}`
    } catch (error) {
      return `its message at log offset ${offset} differs from that of its master, and the check for damage failed: ${messageOf(error)}. ${advice}`
    }
  }
}
