import type { Clock } from '../../base/host.ts'
import type { Reply } from '../exchange.ts'

/** At this many unsent bytes, the client counts as too slow. */
const UNSENT_BYTES_MAX = 1024 * 1024

/** Writes a streamed response with backpressure, and batches the lines of one event loop turn. */
export class PacedReply {
  readonly #reply: Reply
  readonly #clock: Clock
  readonly #signal: AbortSignal
  #text = ''
  #unsentBytes = 0
  #waiting: (() => void)[] = []

  constructor(reply: Reply, clock: Clock, signal: AbortSignal) {
    this.#reply = reply
    this.#clock = clock
    this.#signal = signal
    signal.addEventListener('abort', () => this.#wake())
  }

  get isBehind(): boolean {
    return this.#unsentBytes + this.#text.length >= UNSENT_BYTES_MAX
  }

  add(text: string): void {
    if (this.#text === '') this.#clock.endOfTurn(() => this.#flush())
    this.#text += text
  }

  /** Resolves when the client has read enough of the buffered output, or the call is aborted. */
  async whenRead(): Promise<void> {
    while (this.isBehind && !this.#signal.aborted) await new Promise<void>((wake) => this.#waiting.push(wake))
  }

  end(): void {
    this.#flush()
    this.#reply.end()
  }

  #flush(): void {
    if (this.#text === '') return
    const bytes = Buffer.from(this.#text)
    const { length } = bytes
    this.#text = ''
    this.#unsentBytes += length
    this.#reply.write(bytes, () => {
      this.#unsentBytes -= length
      this.#wake()
    })
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake()
  }
}
