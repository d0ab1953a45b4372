import type { Clock } from '../../../base/host.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { RecordBlock } from '../../../store/read/read-request.ts'
import { loadBlock, type QueueSource, type SourceRange } from './queue-source.ts'

/** How long a loaded block is kept for its reader, which may have disconnected. */
const AGE_MS_MAX = 10_000

/** Maximum size of all cached blocks. Beyond it or `BLOCKS_MAX`, the oldest are dropped, but never the newest. */
const BYTES_MAX = 16 * 1024 * 1024
const BLOCKS_MAX = 1024

interface LoadedBlock extends RecordBlock {
  readonly queue: ConsumeQueue
  readonly source: QueueSource
  readonly from: number
  readonly loadedMs: number
}

/** Caches blocks loaded from a `QueueSource` until they are read to the end, which can take several pulls. */
export class LoadedBlocks {
  readonly #clock: Clock
  /** The cached blocks, oldest first. */
  readonly #blocks = new Set<LoadedBlock>()
  #bytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a block that covers the start of a range. */
  find(queue: ConsumeQueue, { from, source }: SourceRange): LoadedBlock | undefined {
    const oldMs = this.#clock.monoMs() - AGE_MS_MAX
    for (const block of this.#blocks) {
      if (block.loadedMs <= oldMs) this.delete(block)
      else if (block.queue === queue && block.source === source && block.from <= from && from < block.next)
        return block
    }
    return undefined
  }

  /** Loads a range's first block from its source into the cache. @throws MqError busy */
  async load(queue: ConsumeQueue, range: SourceRange): Promise<void> {
    const { next, records } = await loadBlock(queue, range)
    this.#bytes += records.length
    for (const block of this.#blocks) {
      if (this.#bytes <= BYTES_MAX && this.#blocks.size < BLOCKS_MAX) break
      this.delete(block)
    }
    const { from, source } = range
    this.#blocks.add({ records, next, queue, source, from, loadedMs: this.#clock.monoMs() })
  }

  delete(block: LoadedBlock): void {
    if (this.#blocks.delete(block)) this.#bytes -= block.records.length
  }
}
