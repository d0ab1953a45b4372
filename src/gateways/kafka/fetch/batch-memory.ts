import type { Buffers } from '../../../base/buffers.ts'
import type { PeerConnection } from '../../../transport/peer-connection.ts'

const NONE = Buffer.alloc(0)

/** The memory for the batches of one response. It counts for the connection until `release`. */
export class BatchMemory {
  /** The next bytes go to `at` in `buffer`. Writers advance it. */
  buffer: Buffer = NONE
  at = 0
  readonly #pool: Buffers
  readonly #connection: Pick<PeerConnection, 'countMemory'>
  readonly #taken: Buffer[] = []
  #takenBytes = 0

  constructor(pool: Buffers, connection: Pick<PeerConnection, 'countMemory'>) {
    this.#pool = pool
    this.#connection = connection
  }

  has(bytes: number): boolean {
    return this.at + bytes <= this.buffer.length
  }

  /** Continues in a new buffer of at least this size. */
  renew(bytes: number): void {
    this.buffer = this.#pool.take(bytes)
    this.at = 0
    this.#taken.push(this.buffer)
    this.#takenBytes += this.buffer.length
    this.#connection.countMemory(this.buffer.length)
  }

  release(): void {
    for (const buffer of this.#taken.splice(0)) this.#pool.release(buffer)
    this.#connection.countMemory(-this.#takenBytes)
    this.#takenBytes = 0
    this.buffer = NONE
  }
}
