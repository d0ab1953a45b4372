import type { ConnectionEvents } from '../base/host.ts'
import { WrappedConnection } from '../transport/wrapped-connection.ts'

/** Calls back when the Raft group has committed all changes that the leader has made so far. */
export type CommitBarrier = (callback: () => void) => void

interface HeldWrites {
  readonly parts: Buffer[]
  isCommitted: boolean
}

/** Delays responses until the Raft group has committed the changes that they report. Keeps the byte order. */
export class BarrierConnection extends WrappedConnection {
  /** Undefined unless this broker is the Raft leader. */
  barrier: CommitBarrier | undefined
  /** Whether the next write must wait for the Raft commit. */
  isStrict = false
  /** Whether every write must wait for the Raft commit. */
  isAlwaysStrict = false
  readonly #held: HeldWrites[] = []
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
      const batch: HeldWrites = { parts: [], isCommitted: false }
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

  #release(batch: HeldWrites): void {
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
