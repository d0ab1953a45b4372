import { inflated } from './batch-compression.ts'
import type { BatchCompression } from './batch-layout.ts'
import { inflatePlainLz4 } from './plain-lz4.ts'

/** Like `inflated`, but reuses its memory where the codec allows that. A result is valid until the next call. */
export class Inflater {
  readonly #bytesMax: number
  #memory: Buffer | undefined

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** @throws as `inflated` */
  inflate(compression: BatchCompression, bytes: Buffer): Buffer {
    if (compression === 'lz4') {
      this.#memory ??= Buffer.allocUnsafeSlow(this.#bytesMax)
      const end = inflatePlainLz4(bytes, this.#memory)
      if (end >= 0) return this.#memory.subarray(0, end)
    }
    return inflated(compression, bytes, this.#bytesMax)
  }
}
