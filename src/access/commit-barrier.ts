import type { ConnectionEvents } from '../base/host.ts'
import { WrappedConnection } from '../transport/wrapped-connection.ts'

/** Calls back when the Raft group has committed all changes that the leader has made so far. */
export type CommitBarrier = (callback: () => void) => void

interface DelayedWrites {
  readonly parts: Buffer[]
  isCommitted: boolean
}

/** Delays responses until the Raft group has committed the changes that they report. Keeps the byte order. */
export class BarrierConnection extends WrappedConnection {
  /** Waits for the Raft commit. Undefined unless this broker is the Raft leader. */
  barrier: CommitBarrier | undefined
  /** Whether the next write must wait for the Raft commit. */
  isStrict = false
  /** Whether every write must wait for the Raft commit. */
  everyWriteWaits = false
  readonly #delayedWrites: DelayedWrites[] = []
  #delayedBytes = 0
  #isEnding = false
  #events: ConnectionEvents | undefined

  get hasDelayedWrites(): boolean {
    return this.#delayedWrites.length > 0
  }

  override get bufferedBytes(): number {
    return this.#delayedBytes + this.inner.bufferedBytes
  }

  override start(events: ConnectionEvents): void {
    this.#events = events
    this.inner.start(events)
  }

  override write(bytes: Buffer): boolean {
    const barrier = this.isStrict || this.everyWriteWaits ? this.barrier : undefined
    this.isStrict = false
    if (barrier) {
      const batch: DelayedWrites = { parts: [], isCommitted: false }
      this.#delayedWrites.push(batch)
      barrier(() => this.#release(batch))
    }
    const last = this.#delayedWrites.at(-1)
    if (!last) return this.inner.write(bytes)
    last.parts.push(Buffer.from(bytes))
    this.#delayedBytes += bytes.length
    return true
  }

  override end(): void {
    this.#isEnding = true
    if (!this.hasDelayedWrites) this.inner.end()
  }

  #release(batch: DelayedWrites): void {
    batch.isCommitted = true
    while (this.#delayedWrites[0]?.isCommitted) {
      for (const part of this.#delayedWrites.shift()?.parts ?? []) {
        this.#delayedBytes -= part.length
        this.inner.write(part)
      }
    }
    if (this.#isEnding) this.end()
    else if (this.bufferedBytes === 0) this.#events?.drained()
  }
}
