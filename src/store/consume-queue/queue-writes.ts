import { errnoOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import { endOf, type QueueEntry } from './queue-entry.ts'
import type { QueueFolders } from './queue-folders.ts'
import type { QueueReads } from './queue-reads.ts'

/**
 * Maximum number of concurrent syncs of files and folders. File systems combine concurrent syncs into one journal
 * commit.
 */
const SYNCS_AT_ONCE = 3

/** Entries of a queue that a checkpoint writes in one turn of the event loop. */
const ENTRIES_PER_TURN = 8192

/** Writes new entries of queues to their files, and makes the files and their folders durable. */
export class QueueWrites {
  readonly #disk: Disk
  readonly #folders: QueueFolders
  readonly #reads: QueueReads
  readonly #beforeDirSync: () => void
  /** Queues with entries that are not in their files yet. */
  readonly #dirtyQueues = new Set<ConsumeQueue>()
  /** Queues with files that no datasync has confirmed. */
  readonly #unsyncedQueues = new Set<ConsumeQueue>()
  /** Folders in which queues were created since the last sync. */
  readonly #unsyncedDirs = new Set<string>()
  /** Queues that may have entries in memory. */
  readonly #queuesWithCachedEntries = new Set<ConsumeQueue>()
  /** Queues that have received their first file. */
  #newQueues: ConsumeQueue[] = []

  constructor(parts: {
    disk: Disk
    folders: QueueFolders
    reads: QueueReads
    /** Called by `save` after all file syncs have ended, before the folders are synced. */
    beforeDirSync: () => void
  }) {
    this.#disk = parts.disk
    this.#folders = parts.folders
    this.#reads = parts.reads
    this.#beforeDirSync = parts.beforeDirSync
  }

  /** Called by dispatch at most once per turn for each queue with new entries. */
  markDirty(queue: ConsumeQueue): void {
    if (queue.isDeleted) return
    queue.isUsed = true
    this.#dirtyQueues.add(queue)
    this.#queuesWithCachedEntries.add(queue)
  }

  /**
   * Writes entries to the kernel whose records are durable.
   * @throws the disk's first error, after all queues were tried; entries that were not written stay
   *   in memory
   */
  flush(): void {
    const failures: unknown[] = []
    for (const queue of [...this.#dirtyQueues]) {
      try {
        this.#flush(queue)
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  /** Flushes one queue. @returns whether entries are left because of `countMax` */
  #flush(queue: ConsumeQueue, countMax?: number): boolean {
    this.#dirtyQueues.delete(queue)
    try {
      return queue.flush(countMax)
    } finally {
      if (queue.hasUnflushed && !queue.isDeleted) this.#dirtyQueues.add(queue)
      if (queue.entries.isNew) {
        queue.entries.isNew = false
        this.#newQueues.push(queue)
        this.markDirsUnsynced(queue)
      }
      if (queue.entries.hasUnsynced) this.#unsyncedQueues.add(queue)
    }
  }

  /** Marks the parent folders of the queue's folder for the next sync. */
  markDirsUnsynced(queue: ConsumeQueue): void {
    this.#unsyncedDirs.add(this.#folders.folderOf(queue.topic))
    this.#unsyncedDirs.add(this.#folders.dir)
  }

  /** Marks the parent of all topics' folders for the next sync. */
  markRootDirUnsynced(): void {
    this.#unsyncedDirs.add(this.#folders.dir)
  }

  /**
   * Makes all entries durable whose records are, a few queues at a time: each queue is written and
   * synced while its file is open, and other work runs in between. No sync is under way when this
   * returns, so that the next call cannot mistake a hanging sync for a finished one.
   * @param callbacks `beforeWrite` throws when the files must no longer be written; `onSyncFailed`
   *   is called at each failed sync, before further ones
   * @throws the disk's first error; if writes fail, after all queues were tried
   */
  async save(
    slices: WorkSlices,
    callbacks: { beforeWrite: () => void; onSyncFailed: () => void },
  ): Promise<void> {
    const failures: unknown[] = []
    const queues = [...this.#unsyncedQueues].concat(
      [...this.#dirtyQueues].filter((queue) => !this.#unsyncedQueues.has(queue)),
    )
    await inParallel(queues, async (queue) => {
      // Yield here, because a queue whose write fails or that has nothing to sync never awaits the disk.
      if (slices.isDue()) await slices.pause()
      callbacks.beforeWrite()
      try {
        while (this.#dirtyQueues.has(queue) && this.#flush(queue, ENTRIES_PER_TURN)) {
          await slices.pause()
          callbacks.beforeWrite()
        }
      } catch (error) {
        if (failures.length === 0) failures.push(error)
        return
      }
      await this.#sync(queue, callbacks.onSyncFailed)
    })
    if (failures.length > 0) throw failures[0]
    this.#beforeDirSync()
    await this.#syncDirs()
  }

  async #sync(queue: ConsumeQueue, onFailed: () => void): Promise<void> {
    try {
      await queue.sync()
    } catch (error) {
      onFailed()
      try {
        this.rewriteUnsynced(queue)
      } catch {
        // Ignore the error: the next flush hits it again and reports it, and nothing is synced until that succeeds.
      }
      throw error
    }
    if (!queue.entries.hasUnsynced) this.#unsyncedQueues.delete(queue)
  }

  /**
   * Rewrites an entry that the disk has damaged.
   * @throws the disk's error
   */
  repair(queue: ConsumeQueue, entry: QueueEntry): void {
    if (queue.isDeleted) return
    queue.repair(entry)
    this.#reads.forgetRead(queue, entry.queueOffset, endOf(entry))
    this.#unsyncedQueues.add(queue)
  }

  /** Makes the queue write again what its files may have lost. Until then, readers find these entries in memory. */
  rewriteUnsynced(queue: ConsumeQueue): void {
    if (queue.isDeleted) return
    this.#dirtyQueues.add(queue)
    this.#reads.forgetUnsynced(queue)
    queue.reloadUnsynced()
  }

  /** Syncs the changed topic folders and their parent folder, whose own name the store has already synced. */
  async #syncDirs(): Promise<void> {
    const dirs = [...this.#unsyncedDirs]
    await inParallel(dirs, async (dir) => {
      this.#unsyncedDirs.delete(dir)
      try {
        await this.#disk.syncDir(dir)
      } catch (error) {
        // The folder is gone because its topic was deleted.
        if (errnoOf(error) === 'ENOENT') return
        this.#unsyncedDirs.add(dir)
        throw error
      }
    })
  }

  /** The queues that have recently received entries, including all that the last checkpoint wrote. */
  get recent(): Iterable<ConsumeQueue> {
    return this.#queuesWithCachedEntries
  }

  /** Whether there are newly created queues that `takeNew` has not returned yet. */
  get hasNew(): boolean {
    return this.#newQueues.length > 0
  }

  /** Returns queues that have received their first file, each of them once. */
  takeNew(countMax: number): ConsumeQueue[] {
    return this.#newQueues.splice(0, countMax).filter((queue) => !queue.isDeleted)
  }

  /** Puts queues back on the list of newly created ones, because saving them to the inventory has failed. */
  putBackNew(queues: readonly ConsumeQueue[]): void {
    this.#newQueues = queues.concat(this.#newQueues)
  }

  /** Frees the memory of queues that have received nothing since the last call and whose entries are all durable. */
  async releaseIdle(slices: WorkSlices): Promise<void> {
    for (const queue of this.#queuesWithCachedEntries) {
      if (!queue.isUsed && queue.release()) this.#queuesWithCachedEntries.delete(queue)
      queue.isUsed = false
      if (slices.isDue()) await slices.pause()
    }
  }

  /** Marks a queue as deleted, and drops what it has not written. */
  forget(queue: ConsumeQueue): void {
    queue.forget()
    this.#dirtyQueues.delete(queue)
    this.#unsyncedQueues.delete(queue)
    this.#queuesWithCachedEntries.delete(queue)
  }
}

/**
 * Calls `act` for each item, `SYNCS_AT_ONCE` at a time. No call is under way when this returns.
 * @throws the first error
 */
async function inParallel<Item>(items: readonly Item[], act: (item: Item) => Promise<void>): Promise<void> {
  const failures: unknown[] = []
  let next = 0
  const lane = async (): Promise<void> => {
    while (next < items.length && failures.length === 0) {
      try {
        await act(items[next++] as Item)
      } catch (error) {
        failures.push(error)
      }
    }
  }
  await Promise.all(Array.from({ length: SYNCS_AT_ONCE }, lane))
  if (failures.length > 0) throw failures[0]
}
