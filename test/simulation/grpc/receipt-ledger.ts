import assert from 'node:assert/strict'
import type { Sent } from '../cluster/cluster-ledger.ts'

/** What the broker has promised to the consumer that has a message. Times are simulated ones. */
export interface Receipt {
  /** Grows with each delivery. */
  readonly rank: number
  readonly sent: Sent
  /** The earliest time at which the message may come again. */
  heldUntilMs: number
  isAcknowledged: boolean
}

/** The deliveries of each message to each group. Checks I7, I34 and I35. */
export class ReceiptLedger {
  readonly #receipts = new Map<string, Receipt[]>()
  #voidUntilMs = Number.NEGATIVE_INFINITY

  /** Called at a fault after which the broker may repeat the messages that were sent so far. */
  forget(nowMs: number): void {
    this.#voidUntilMs = nowMs
  }

  add(group: string, receipt: Receipt, nowMs: number): void {
    if (receipt.sent.sentMs <= this.#voidUntilMs) return
    const name = `${receipt.sent.id} for ${group}`
    const known = this.#receipts.get(name) ?? []
    this.#receipts.set(name, [...known, receipt])
    for (const { rank, heldUntilMs, isAcknowledged } of known) {
      assert.notEqual(rank, receipt.rank, `I7: ${name} came twice with the rank ${rank}`)
      // the response with an earlier attempt can arrive late
      if (rank > receipt.rank) continue
      assert(!isAcknowledged, `I35: ${name} came again after its acknowledgement`)
      assert(nowMs >= heldUntilMs, `I34: ${name} came again ${Math.ceil(heldUntilMs - nowMs)} ms early`)
    }
  }
}
