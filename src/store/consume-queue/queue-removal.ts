import { errnoOf, messageOf } from '../../base/errors.ts'
import { firstIndex } from '../../base/first-index.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import { isSequenceFileName } from '../files/file-folders.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import type { HandlePool } from '../files/handle-pool.ts'
import type { ConsumeQueue, QueueLog } from './consume-queue.ts'
import { isNumbered } from './entry-slots.ts'
import { CQ_ENTRY_BYTES, type EntryFields, entryAt, FILLER_SIZE } from './queue-entry.ts'
import type { QueueFolders } from './queue-folders.ts'
import { UnreadableQueueError } from './unreadable-queues.ts'

/** The queues in memory. */
interface OpenQueues {
  isOpen(topic: string, queueId: number): boolean
  /** Returns the queue and opens it if needed. */
  opened(topic: string, queueId: number): ConsumeQueue
}

/** Deletes the files and folders of queues: those of deleted topics, unreadable ones, and expired ones. */
export class QueueRemoval {
  readonly #disk: Disk
  readonly #handles: HandlePool
  readonly #log: QueueLog
  readonly #folders: QueueFolders
  readonly #queues: OpenQueues
  /** Deleted topics with folders that could not be removed yet. */
  readonly #partlyDeletedTopics = new Set<string>()

  constructor(parts: {
    disk: Disk
    handles: HandlePool
    log: QueueLog
    folders: QueueFolders
    queues: OpenQueues
  }) {
    this.#disk = parts.disk
    this.#handles = parts.handles
    this.#log = parts.log
    this.#folders = parts.folders
    this.#queues = parts.queues
  }

  /**
   * Deletes the folder of a topic with all files of its queues.
   * @returns whether it had a folder
   */
  deleteFolder(topic: string): boolean {
    for (const queueId of this.#folders.queueIdsOnDisk(topic)) this.#deleteFiles(topic, queueId)
    const dir = this.#folders.folderOf(topic)
    const isThere = this.#disk.statSync(dir) !== undefined
    if (!isThere || (this.#disk.listSync(dir).length === 0 && this.#removeDir(topic, dir)))
      this.#folders.release(topic)
    return isThere
  }

  /** Returns and clears the list of topics whose folders `deleteFolder` could not remove yet. */
  takePartlyDeletedTopics(): string[] {
    const topics = [...this.#partlyDeletedTopics]
    this.#partlyDeletedTopics.clear()
    return topics
  }

  /**
   * Removes an empty folder. On Windows and NFS, a deleted file keeps its name until its last sync
   * has ended. The folder is then removed with the next checkpoint.
   * @returns whether it was removed
   */
  #removeDir(topic: string, dir: string): boolean {
    try {
      this.#disk.rmdirSync(dir)
      return true
    } catch (error) {
      if (errnoOf(error) !== 'ENOTEMPTY') throw error
      this.#partlyDeletedTopics.add(topic)
      return false
    }
  }

  /**
   * Deletes queues with invalid files, so that a rebuild creates them again. Other queues are kept.
   * @throws UnreadableQueueError for a folder that the disk cannot read: a check of the file system
   *   may restore it
   */
  deleteUnreadable(logger: Logger): void {
    for (const topic of this.#folders.topicsOnDisk()) {
      for (const queueId of this.#folders.queueIdsOnDisk(topic)) {
        try {
          this.#folders.filesOf(topic, queueId).load()
        } catch (error) {
          logger.warn(
            { topic, queueId, error: messageOf(error) },
            'a queue has unreadable files; rebuilding it',
          )
          this.#deleteFiles(topic, queueId)
        }
      }
    }
  }

  /** Deletes a deleted topic's queues that begin before `logOffset`, the end of the log at the topic's deletion. */
  deleteOlder(topic: string, logOffset: number): void {
    try {
      for (const queueId of this.#folders.queueIdsOnDisk(topic)) {
        if (this.#beginsBefore(topic, queueId, logOffset)) this.#deleteFiles(topic, queueId)
      }
    } catch (error) {
      // Ignore an unreadable folder: the topic's messages are no longer needed, and the next start tries again.
      if (!(error instanceof UnreadableQueueError)) throw error
    }
  }

  #beginsBefore(topic: string, queueId: number, logOffset: number): boolean {
    const dir = this.#folders.dirOf(topic, queueId)
    const name = this.#folders.namesIn(topic, queueId).find(isSequenceFileName)
    if (name === undefined) return true
    const file = this.#handles.use(`${dir}/${name}`)
    const buffer = Buffer.alloc(CQ_ENTRY_BYTES)
    const entryOf = (index: number): EntryFields => {
      file.readSync(buffer, index * CQ_ENTRY_BYTES)
      return entryAt(buffer, 0)
    }
    // Skip the filler entries that begin the first file of a queue that does not start at offset 0.
    const last = file.sizeSync() / CQ_ENTRY_BYTES - 1
    const { physicalOffset, bytes } = entryOf(
      firstIndex(0, last, (index) => entryOf(index).bytes !== FILLER_SIZE),
    )
    // A zeroed entry does not show when the queue began, so use the saved end instead.
    const at = bytes > 0 ? physicalOffset : (this.#log.savedEnd({ topic, queueId })?.lastRecordAt ?? 0)
    return at < logOffset
  }

  #deleteFiles(topic: string, queueId: number): void {
    const dir = this.#folders.dirOf(topic, queueId)
    for (const name of this.#folders.namesIn(topic, queueId)) {
      this.#handles.close(`${dir}/${name}`)
      this.#disk.unlinkSync(`${dir}/${name}`)
    }
    this.#removeDir(topic, dir)
    this.#log.timeIndex.delete({ topic, queueId })
    this.#folders.unreadable.forget(dir)
  }

  /**
   * Deletes queue files whose entries all point before the start of the log. The last file of each
   * queue is kept. Opens only queues that have such files, and lets other work run in between.
   * @returns the number of deleted files
   * @throws the first error, after all queues were tried
   */
  async deleteBefore(logMinOffset: number, slices: WorkSlices): Promise<number> {
    const failures: unknown[] = []
    let deleted = 0
    // An unreadable queue was already logged, and must not stop the cleanup of the others.
    const failed = (error: unknown): void => {
      if (!(error instanceof UnreadableQueueError)) failures.push(error)
    }
    for (const topic of await this.#folders.listNames(slices)) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      let queueIds: number[] = []
      try {
        if (this.#folders.hasFolder(topic)) queueIds = this.#folders.queueIdsOnDisk(topic)
      } catch (error) {
        failed(error)
      }
      for (const queueId of queueIds) {
        try {
          deleted += await this.#deleteFilesBefore(topic, queueId, logMinOffset)
        } catch (error) {
          failed(error)
        }
      }
    }
    if (failures.length > 0) throw failures[0]
    return deleted
  }

  async #deleteFilesBefore(topic: string, queueId: number, logMinOffset: number): Promise<number> {
    const folder = this.#folders.placeOf(topic, queueId)
    const names = await this.#disk.list(folder.dir).catch((error) => {
      throw this.#folders.unreadable.recordError(folder, error)
    })
    if (names.length <= 1) return 0
    if (!this.#queues.isOpen(topic, queueId)) {
      const files = this.#folders.filesOf(topic, queueId)
      this.#folders.access(topic, queueId, () => files.load())
      if (!hasExpiredFile(files, logMinOffset)) return 0
    }
    return deleteExpiredFiles(this.#queues.opened(topic, queueId), logMinOffset)
  }
}

/**
 * Whether all entries in the first file of a queue point before the start of the log. The last file
 * never expires. A file also stays until the entry after it has expired: it shows that no files are lost, which
 * otherwise takes a search of the log.
 */
function hasExpiredFile(files: FileSequence, logMinOffset: number): boolean {
  if (files.fileCount <= 1) return false
  const entries = Buffer.alloc(2 * CQ_ENTRY_BYTES)
  files.readSync(entries, files.firstOffset + files.fileBytes - CQ_ENTRY_BYTES)
  const [last, next] = [entryAt(entries, 0), entryAt(entries, CQ_ENTRY_BYTES)]
  // The next file's first entry may be a live batch that begins in the first file, which must then stay.
  if (isNumbered(entries, CQ_ENTRY_BYTES) && next.physicalOffset >= logMinOffset) return false
  // Keep the file if both entries are zeroed (damaged or unused), because nothing then shows that it has expired.
  if (last.bytes <= 0 && next.bytes <= 0) return false
  const isLastExpired = last.bytes <= 0 || last.physicalOffset + last.bytes <= logMinOffset
  return isLastExpired && (next.bytes <= 0 || next.physicalOffset <= logMinOffset)
}

/** Deletes a queue's leading files whose entries have all expired, and returns their number. */
async function deleteExpiredFiles(queue: ConsumeQueue, logMinOffset: number): Promise<number> {
  const { files } = queue
  // Also compare with the queue's start, because the entries at the file boundary can be unused or damaged.
  const isBeforeStart = (): boolean => files.firstOffset + files.fileBytes <= queue.logStart * CQ_ENTRY_BYTES
  let deleted = 0
  for (; hasExpiredFile(files, logMinOffset) && isBeforeStart(); deleted++) await files.deleteFirst()
  return deleted
}
