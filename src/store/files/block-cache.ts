/** A part of a file, read into memory. */
export interface Block {
  readonly buffer: Buffer
  /** Bytes read. Less than the buffer's length if the file was still growing. */
  readonly bytes: number
  /** Bit mask with one bit for each part of the block that a reader has verified against its checksum. */
  checked: number
  /** Whether it was found since its load, or since it last escaped eviction. */
  isUsed: boolean
}

interface Loading {
  readonly done: Promise<Block>
}

/** Maximum number of free buffers kept per size. It equals the number of blocks that one read can load. */
const SPARE_BUFFERS_MAX = 16

/** Maximum number of buffers of evicted blocks that are kept for reuse during one read. */
const DROPPED_BUFFERS_MAX = 32

/** Blocks up to this size, such as those of queue entries, cost as much to load as large ones. */
const SMALL_BLOCK_BYTES_MAX = 4096

/** Large blocks evict small ones only while those take more than this share of the cache. */
const SMALL_SHARE_MAX = 1 / 3

/**
 * Cache of file blocks, at most `bytesMax` in size. It evicts by the second-chance rule, so that a hit only sets a flag.
 * Concurrent loads of a block share one read. Blocks are found by number, so that a hit creates neither a promise nor
 * a string.
 *
 * A block returned by `find` is valid until the next `begin`: buffers of dropped blocks are reused
 * by later reads, because allocating memory for each block would cost more than reading it (page
 * faults, garbage collection).
 */
export class BlockCache {
  /** Number of `clear` calls so far. Other caches of the same files use it to detect changes. */
  clearCount = 0
  readonly #bytesMax: number
  readonly #blocks = new Map<number, Block>()
  /** The keys of the cached blocks, in the order in which eviction considers them. */
  readonly #smallKeys = new Set<number>()
  readonly #largeKeys = new Set<number>()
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
    block.isUsed = true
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
    return this.#insert(key, { buffer, bytes: read(buffer), checked: 0, isUsed: false })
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
    for (const each of [this.#blocks, this.#smallKeys, this.#largeKeys]) each.clear()
    this.#bytes = 0
    this.#lastKey = -1
    this.#lastBlock = undefined
  }

  async #read(key: number, bytes: number, read: (target: Buffer) => Promise<number>): Promise<Block> {
    const buffer = this.#bufferOf(bytes)
    return this.#insert(key, { buffer, bytes: await read(buffer), checked: 0, isUsed: false })
  }

  #insert(key: number, block: Block): Block {
    this.#remove(key)
    this.#bytes += block.buffer.length
    while (this.#bytes > this.#bytesMax && this.#blocks.size > 0) {
      const hasManySmall = this.#smallKeys.size * SMALL_BLOCK_BYTES_MAX > SMALL_SHARE_MAX * this.#bytesMax
      this.#evictOne(hasManySmall || this.#largeKeys.size === 0 ? this.#smallKeys : this.#largeKeys)
    }
    this.#blocks.set(key, block)
    this.#keysLike(block).add(key)
    return block
  }

  #evictOne(keys: Set<number>): void {
    // The next `find` of the last block must mark it as used again.
    this.#lastKey = -1
    this.#lastBlock = undefined
    for (const key of keys) {
      const block = this.#blocks.get(key)
      if (!block?.isUsed) {
        this.#remove(key)
        return
      }
      block.isUsed = false
      keys.delete(key)
      keys.add(key)
    }
  }

  #keysLike({ buffer }: Block): Set<number> {
    return buffer.length <= SMALL_BLOCK_BYTES_MAX ? this.#smallKeys : this.#largeKeys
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
    this.#keysLike(block).delete(key)
    this.#bytes -= block.buffer.length
    if (this.#droppedBuffers.length < DROPPED_BUFFERS_MAX) this.#droppedBuffers.push(block.buffer)
    if (key !== this.#lastKey) return
    this.#lastKey = -1
    this.#lastBlock = undefined
  }
}
