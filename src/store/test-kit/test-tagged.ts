import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { writeAll } from '../files/file-sequence.ts'
import type { StoreSettings } from '../store-settings.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from './test-store.ts'

/** Not a multiple of a block. */
export const LOG_FILE_BYTES = 30_000

/** An open store for tests of checksums. Message `n` of its queue has the key `kn` and the tag `paid`. */
export class TaggedStore extends TestStore {
  readonly disk: FaultyDisk
  /** What the checksums have reported. */
  readonly reported: { from: number; end: number }[] = []

  constructor(disk?: FaultyDisk, settings: Partial<StoreSettings> = {}, nowMs = TEST_START_MS) {
    const clock = new VirtualClock(nowMs)
    const image = disk?.afterProcessKill() ?? new FaultyDisk({ clock })
    const sizes = { commitLogFileBytes: LOG_FILE_BYTES, consumeQueueFileBytes: 220 * 20 }
    super(
      testHost(image, clock),
      testSettings({ ...sizes, index: { slotCount: 50, entryCount: 450 }, ...settings }),
    )
    this.disk = image
    const { checksums } = this.store
    const { onDamaged } = checksums
    checksums.onDamaged = (range) => {
      this.reported.push(range)
      onDamaged(range)
    }
    this.store.open()
  }

  /** @returns the log offsets of the new messages */
  async fill(count: number): Promise<number[]> {
    const places: number[] = []
    const first = this.store.queues.existing('T', 0)?.maxOffset ?? 0
    for (let n = first; n < first + count; n++) {
      const message = { topic: 'T', body: `m${n}`, properties: { KEYS: `k${n}`, TAGS: 'paid' } }
      this.append(message, ({ physicalOffset }) => places.push(physicalOffset))
    }
    await this.host.clock.advance(1)
    return places
  }

  /** The queue offsets below `count` that a consumer of the tag does not get. */
  async missing(count: number, tag = 'paid'): Promise<number[]> {
    const { queues, reader } = this.store
    const missing = new Set(Array(count).keys())
    const queue = queues.existing('T', 0)
    const filter = { mayMatch: (code: number) => code === javaHashCode(tag) }
    for (let queueOffset = 0; queue && queueOffset < queue.maxOffset; queueOffset = reader.nextBeginOffset) {
      const status = reader.read(queue, { queueOffset, countMax: 32, bytesMax: 1e6, filter })
      const records = Buffer.alloc(reader.slices.bytes)
      reader.slices.copyTo(records, 0)
      for (const record of recordsIn(records)) missing.delete(record.queueOffset)
      if (status === 'loading') await this.finish(reader.load())
    }
    return [...missing]
  }

  scrub(): Promise<void> {
    return this.finish(this.store.scrubber.runPass())
  }

  async stop(): Promise<FaultyDisk> {
    await this.finish(this.store.close())
    return this.disk
  }

  finish<Result>(work: Promise<Result>): Promise<Result> {
    return this.host.clock.advanceUntilSettled(work, 60_000)
  }
}

/** Changes a file like another program. Without bytes, cuts it there. */
export function overwrite(disk: FaultyDisk, path: string, at: number, bytes?: Buffer): void {
  const file = disk.openSync(path, 'create')
  if (bytes) writeAll(file, bytes, at)
  else file.truncateSync(at)
  file.closeSync()
}
