import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, type ReplicaCalls } from '../calls/replica-calls.ts'
import { localLog, remoteLog } from '../compare/compared-log.ts'
import { dispute } from '../compare/disputes.ts'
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
  #comparison: LogComparison
  #timer: Timer | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#comparison = comparisonOf(parts)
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
    const { host, onDiverged } = this.#parts
    let refusal: Refusal | undefined
    try {
      if (this.#comparison.isDue(this.#parts.store.confirmedEnd)) await this.#comparison.run()
      const { divergedAt } = this.#comparison
      if (divergedAt !== undefined && this.#timer) refusal = await this.#refusalAt(divergedAt)
    } catch (error) {
      host.log.debug(
        { error: messageOf(error) },
        'could not compare the log with that of the master; retrying',
      )
    }
    if (!this.#timer) return
    if (refusal) onDiverged(refusal)
    else this.#runAfter(COMPARE_MS)
  }

  /** @returns undefined if the difference is damage that gets repaired */
  async #refusalAt(commonEnd: number): Promise<Refusal | undefined> {
    const { calls, self, store } = this.#parts
    this.#comparison = comparisonOf(this.#parts)
    const outcome = await dispute(calls, store, commonEnd)
    if (outcome === 'settled') return undefined
    // the dispute of another slave may have changed the record of the master meanwhile
    await this.#comparison.run()
    if (this.#comparison.divergedAt !== commonEnd) return undefined
    const reason =
      outcome === 'diverged'
        ? `it has messages after log offset ${commonEnd} that its master does not have. Run`
        : `one byte of the message at log offset ${commonEnd} is damaged, here or at its master. Compare both with ternmq store dump. To keep the master's copy, run`
    return { reason: `${reason}: ternmq broker rebuild ${self.address}`, isDiverged: true, commonEnd }
  }
}

function comparisonOf({ calls, store }: Parts): LogComparison {
  return new LogComparison({ own: localLog(store), other: remoteLog(calls, MASTER) })
}
