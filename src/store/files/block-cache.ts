/** A part of a file, read into memory. */
export interface Block {
  readonly buffer: Buffer
  /** Bytes read. Less than the buffer's length if the file was still growing. */
  readonly bytes: number
  /** Bit mask with one bit for each part of the block that a reader has verified against its checksum. */
  checked: number
}

interface Loading {
  readonly done: Promise<Block>
}

/** Maximum number of free buffers kept per size. It equals the number of blocks that one read can load. */
const SPARE_BUFFERS_MAX = 16

/** Maximum number of buffers of evicted blocks that are kept for reuse during one read. */
const DROPPED_BUFFERS_MAX = 32

/**
 * Cache of file blocks with least-recently-used eviction, at most `bytesMax` in size. Concurrent
 * loads of a block share one read. Blocks are found by number, so that a hit creates neither a
 * promise nor a string.
 *
 * A block returned by `find` is valid until the next `begin`: buffers of dropped blocks are reused
 * by later reads, because allocating memory for each block would cost more than reading it (page
 * faults, garbage collection).
 */
export class BlockCache {
  /** Number of `clear` calls so far. Other caches of the same files use it to detect changes. */
  clearCount = 0
  readonly #bytesMax: number
  /** The cached blocks by key, least recently used first. */
  readonly #blocks = new Map<number, Block>()
  readonly #loading = new Map<number, Loading>()
  /** Free buffers by size: blocks of the log and of queues are dropped at different rates. */
  readonly #spareBuffers = new Map<number, Buffer[]>()
  /** Buffers of blocks dropped since the current read began, which may still use them. */
  readonly #droppedBuffers: Buffer[] = []
  #bytes = 0
  /** The most recently used block: a pull finds most of its messages in one block. */
  #lastBlock: Block | undefined
  #lastKey = -1

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Starts a new read. Blocks returned by earlier `find` calls are no longer in use. */
  begin(): void {
    for (let buffer = this.#droppedBuffers.pop(); buffer; buffer = this.#droppedBuffers.pop())
      this.#recycleBuffer(buffer)
  }

  find(key: number): Block | undefined {
    if (key === this.#lastKey) return this.#lastBlock
    const block = this.#blocks.get(key)
    if (block === undefined) return undefined
    this.#blocks.delete(key)
    this.#blocks.set(key, block)
    this.#lastBlock = block
    this.#lastKey = key
    return block
  }

  /**
   * Reads the block with `read` and replaces a cached one. Joins a load of the same block that is
   * under way.
   * @throws the reader's error
   */
  async load(key: number, bytes: number, read: (target: Buffer) => Promise<number>): Promise<Block> {
    const loading = this.#loading.get(key)
    if (loading) return loading.done
    const done = this.#read(key, bytes, read)
    this.#loading.set(key, { done })
    try {
      return await done
    } finally {
      this.#loading.delete(key)
    }
  }

  /**
   * Like `load`, but synchronous.
   * @throws the reader's error
   */
  loadSync(key: number, bytes: number, read: (target: Buffer) => number): Block {
    const buffer = this.#bufferOf(bytes)
    return this.#insert(key, { buffer, bytes: read(buffer), checked: 0 })
  }

  /** Whether the block is cached or being loaded. */
  has(key: number): boolean {
    return this.#blocks.has(key) || this.#loading.has(key)
  }

  /** Drops a block after its source has changed. */
  drop(key: number): void {
    this.#remove(key)
  }

  clear(): void {
    this.clearCount++
    this.#blocks.clear()
    this.#bytes = 0
    this.#lastKey = -1
    this.#lastBlock = undefined
  }

  async #read(key: number, bytes: number, read: (target: Buffer) => Promise<number>): Promise<Block> {
    const buffer = this.#bufferOf(bytes)
    return this.#insert(key, { buffer, bytes: await read(buffer), checked: 0 })
  }

  #insert(key: number, block: Block): Block {
    this.#remove(key)
    this.#blocks.set(key, block)
    this.#bytes += block.buffer.length
    for (const oldest of this.#blocks.keys()) {
      if (this.#bytes <= this.#bytesMax || oldest === key) break
      this.#remove(oldest)
    }
    return block
  }

  #bufferOf(bytes: number): Buffer {
    return this.#spareBuffers.get(bytes)?.pop() ?? Buffer.allocUnsafeSlow(bytes)
  }

  #recycleBuffer(buffer: Buffer): void {
    const spares = this.#spareBuffers.get(buffer.length)
    if (!spares) this.#spareBuffers.set(buffer.length, [buffer])
    else if (spares.length < SPARE_BUFFERS_MAX) spares.push(buffer)
  }

  #remove(key: number): void {
    const block = this.#blocks.get(key)
    if (!block) return
    this.#blocks.delete(key)
    this.#bytes -= block.buffer.length
    if (this.#droppedBuffers.length < DROPPED_BUFFERS_MAX) this.#droppedBuffers.push(block.buffer)
    if (key !== this.#lastKey) return
    this.#lastKey = -1
    this.#lastBlock = undefined
  }
}
