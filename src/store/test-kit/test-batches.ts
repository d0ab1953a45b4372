import assert from 'node:assert/strict'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { WHOLE_BATCHES } from '../../protocol/batch/stored-batch.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { QueueEntry } from '../consume-queue/queue-entry.ts'
import { deleteBelow } from '../files/delete-below.ts'
import type { StoreSettings } from '../store-settings.ts'
import { TaggedStore } from './test-tagged.ts'

export const QUEUE_DIR = '/store/consumequeue/T/0'

/** Counts of batches, and 0 for single messages. They fill two files of a queue and a part of the third. */
export const MIXED: readonly number[] = Array.from(
  { length: 72 },
  (_, n) => [0, 0, 3, 1, 0, 12, 5, 40][n % 8] ?? 0,
)

export type Stored = Pick<QueueEntry, 'count' | 'physicalOffset' | 'queueOffset'>

/** An open store with batches in the queue T/0. */
export class BatchStore extends TaggedStore {
  /** Returns the disk of a store that has got these records, and was stopped. */
  static async stopped(
    counts = MIXED,
    settings?: Partial<StoreSettings>,
  ): Promise<{ disk: FaultyDisk; stored: Stored[] }> {
    const test = new BatchStore(undefined, settings)
    const stored = await test.add(counts)
    return { disk: await test.stop(), stored }
  }

  get queue(): ConsumeQueue {
    return this.store.queues.queue(this.store.topic('T'), 0)
  }

  async add(counts: readonly number[]): Promise<Stored[]> {
    this.store.features.use(WHOLE_BATCHES)
    const stored: Stored[] = []
    for (const count of counts)
      this.append({ topic: 'T', count, properties: { TAGS: 'paid' } }, ({ outcome, ...place }) => {
        if (outcome === 'stored') stored.push({ ...place, count: count || 1 })
      })
    await this.host.clock.advance(1)
    return stored
  }

  /** Asserts that a reader gets exactly these records, and that the queue ends at `end`. */
  async expect(stored: readonly Stored[], end: number, name = ''): Promise<void> {
    const placeOf = (record: Omit<Stored, 'count'>): string =>
      `${record.queueOffset}@${record.physicalOffset}`
    const read = await this.finish(this.records('T'))
    assert.deepEqual([name, this.queue.maxOffset, ...read.map(placeOf)], [name, end, ...stored.map(placeOf)])
  }

  /** Asserts that each offset of these records has its entry. */
  expectEntries(stored: readonly Stored[], name = ''): void {
    for (const record of stored)
      for (let offset = record.queueOffset; offset < record.queueOffset + record.count; offset++) {
        const { count, physicalOffset, queueOffset } = this.queue.entrySync(offset) ?? {}
        assert.deepEqual({ name, count, physicalOffset, queueOffset }, { name, ...record })
      }
  }
}

export function endAfter(stored: readonly Stored[]): number {
  const last = stored.at(-1)
  return last ? last.queueOffset + last.count : 0
}

export function withoutQueues(disk: FaultyDisk): FaultyDisk {
  const image = disk.afterProcessKill()
  deleteBelow(image, '/store/consumequeue')
  return image
}
