import type { ConnectionEvents } from '../base/host.ts'
import { WrappedConnection } from '../transport/wrapped-connection.ts'

/** Calls back when the group has committed all that its leader has done so far. */
export type CommitBarrier = (callback: () => void) => void

interface Batch {
  readonly parts: Buffer[]
  isCommitted: boolean
}

/**
 * Holds responses back until the group has committed the changes that they report. The order of the bytes
 * stays the same.
 */
export class BarrierConnection extends WrappedConnection {
  /** Undefined unless this member is the leader. */
  barrier: CommitBarrier | undefined
  /** Whether the next write has to wait. */
  isStrict = false
  /** Whether all writes have to. */
  isAlwaysStrict = false
  readonly #held: Batch[] = []
  #heldBytes = 0
  #isEnding = false
  #events: ConnectionEvents | undefined

  get isHolding(): boolean {
    return this.#held.length > 0
  }

  override get bufferedBytes(): number {
    return this.#heldBytes + this.inner.bufferedBytes
  }

  override start(events: ConnectionEvents): void {
    this.#events = events
    this.inner.start(events)
  }

  override write(bytes: Buffer): boolean {
    const barrier = this.isStrict || this.isAlwaysStrict ? this.barrier : undefined
    this.isStrict = false
    if (barrier) {
      const batch: Batch = { parts: [], isCommitted: false }
      this.#held.push(batch)
      barrier(() => this.#release(batch))
    }
    const last = this.#held.at(-1)
    if (!last) return this.inner.write(bytes)
    last.parts.push(Buffer.from(bytes))
    this.#heldBytes += bytes.length
    return true
  }

  override end(): void {
    this.#isEnding = true
    if (!this.isHolding) this.inner.end()
  }

  #release(batch: Batch): void {
    batch.isCommitted = true
    while (this.#held[0]?.isCommitted) {
      for (const part of this.#held.shift()?.parts ?? []) {
        this.#heldBytes -= part.length
        this.inner.write(part)
      }
    }
    if (this.#isEnding) this.end()
    else if (this.bufferedBytes === 0) this.#events?.drained()
  }
}
