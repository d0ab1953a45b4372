/** A send that waits until the in-flight limits have room for it. */
export interface GateEntry {
  readonly bytes: number
  /** Called when the send may start. It must call `leave` at its end. */
  begin(): void
}

export interface GateLimits {
  readonly countMax: number
  readonly bytesMax: number
}

/** Limits the number and the size of sends in flight. Further sends wait in order. */
export class SendGate {
  readonly #limits: GateLimits
  readonly #waiting: GateEntry[] = []
  #waitingAt = 0
  #inFlightCount = 0
  #inFlightBytes = 0
  #isReleasing = false

  constructor(limits: GateLimits) {
    this.#limits = limits
  }

  /** Number of sends in flight. */
  get count(): number {
    return this.#inFlightCount
  }

  /** Number of waiting sends. */
  get waitingCount(): number {
    return this.#waiting.length - this.#waitingAt
  }

  enter(entry: GateEntry): void {
    if (this.waitingCount === 0 && this.#hasRoom(entry)) this.#begin(entry)
    else this.#waiting.push(entry)
  }

  leave(entry: GateEntry): void {
    this.#inFlightCount--
    this.#inFlightBytes -= entry.bytes
    // Avoid recursion: if a send ends while it is being started, the running loop starts the next ones.
    if (this.#isReleasing) return
    this.#isReleasing = true
    for (let next = this.#waiting[this.#waitingAt]; next && this.#hasRoom(next); ) {
      this.#waitingAt++
      this.#begin(next)
      next = this.#waiting[this.#waitingAt]
    }
    this.#isReleasing = false
    // Drop the started sends from the list, so that their bodies can be garbage-collected.
    if (this.#waitingAt > 0 && this.#waitingAt * 2 >= this.#waiting.length) {
      this.#waiting.splice(0, this.#waitingAt)
      this.#waitingAt = 0
    }
  }

  /** Whether a send fits the limits. One that alone exceeds the size limit waits until no other is in flight. */
  #hasRoom(entry: GateEntry): boolean {
    if (this.#inFlightCount === 0) return true
    return (
      this.#inFlightCount < this.#limits.countMax &&
      this.#inFlightBytes + entry.bytes <= this.#limits.bytesMax
    )
  }

  #begin(entry: GateEntry): void {
    this.#inFlightCount++
    this.#inFlightBytes += entry.bytes
    entry.begin()
  }
}
