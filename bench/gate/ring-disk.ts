import { MemoryDisk, MemoryFile } from '#ternmq/base/host/simulated/memory-disk.ts'
import type { OpenMode } from '#ternmq/base/host.ts'

/** More than any load reads back. A log file is a multiple of it. */
const RING_BYTES = 8 * 1024 * 1024

/** Keeps only the newest bytes of the log. With large messages, new pages of a `MemoryDisk` cost more than the broker. */
export class RingDisk extends MemoryDisk {
  readonly #ring = Buffer.alloc(RING_BYTES)

  override openSync(path: string, mode: OpenMode): MemoryFile {
    const file = super.openSync(path, mode)
    if (!/\/commitlog\/\d+$/.test(path)) return file
    file.closeSync()
    return new RingFile(this.#ring, this, file.node, path, mode)
  }
}

class RingFile extends MemoryFile {
  readonly #ring: Buffer

  constructor(ring: Buffer, ...file: ConstructorParameters<typeof MemoryFile>) {
    super(...file)
    this.#ring = ring
  }

  override writeSync(buffers: readonly Buffer[], position: number): number {
    let at = position
    for (const bytes of buffers) {
      for (let done = 0; done < bytes.length; ) done += bytes.copy(this.#ring, (at + done) % RING_BYTES, done)
      at += bytes.length
    }
    return at - position
  }

  override readSync(target: Buffer, position: number): number {
    for (let done = 0; done < target.length; )
      done += this.#ring.copy(target, done, (position + done) % RING_BYTES)
    return target.length
  }
}
