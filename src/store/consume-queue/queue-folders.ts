import { MqError } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import { isSequenceFileName } from '../files/file-folders.ts'
import { FileSequence } from '../files/file-sequence.ts'
import { sizeOfFiles } from '../files/file-size.ts'
import type { HandlePool } from '../files/handle-pool.ts'
import { CQ_ENTRY_BYTES } from './queue-entry.ts'
import { TopicFolders } from './topic-folders.ts'
import {
  orIfUnreadable,
  type QueueFolder,
  UnreadableQueueError,
  UnreadableQueues,
} from './unreadable-queues.ts'

/** Maximum number of topics that are sampled to find the size of existing queue files. */
const SAMPLED_TOPICS_MAX = 16

export interface QueueFolderParts {
  readonly disk: Disk
  readonly handles: HandlePool
  readonly dir: string
  readonly fileBytes: number
  readonly logger: Logger
  /** Called when the folder or a file of a queue cannot be opened. */
  readonly onAccessFailed?: (error: unknown) => void
  /** Called before using a queue whose topic needs a shortened folder name. May throw to refuse that. */
  readonly beforeShortened?: () => void
}

/** Finds and lists the folders and files of queues. It opens no queue. */
export class QueueFolders {
  /** Parent of the folders of all topics. */
  readonly dir: string
  /** Queues whose files could not be read. */
  readonly unreadable: UnreadableQueues
  readonly #disk: Disk
  readonly #handles: HandlePool
  readonly #names: TopicFolders
  /** Size of new files. */
  #fileBytes: number
  readonly #onAccessFailed: ((error: unknown) => void) | undefined
  readonly #beforeShortened: (() => void) | undefined

  constructor(parts: QueueFolderParts) {
    this.dir = parts.dir
    this.unreadable = new UnreadableQueues(parts.logger)
    this.#disk = parts.disk
    this.#handles = parts.handles
    this.#names = new TopicFolders(parts.disk, parts.dir)
    this.#fileBytes = parts.fileBytes
    this.#onAccessFailed = parts.onAccessFailed
    this.#beforeShortened = parts.beforeShortened
  }

  /** Folders with a shortened name whose topic is unknown. Topic lists leave them out. */
  get unrecognized(): string[] {
    return this.#names.unrecognized
  }

  /**
   * Reserves a folder name for a topic until `release`.
   * @throws UnreadableQueueError if the name must be shortened, and that is refused
   */
  claim(topic: string, queueId: number): void {
    if (this.#names.isShortened(topic)) this.#checkShortenedNameAllowed(this.placeOf(topic, queueId))
    this.#names.claim(topic)
  }

  /** Checks that shortened folder names are allowed. If not, the queue counts as unreadable, so that others go on. */
  #checkShortenedNameAllowed(place: QueueFolder): void {
    try {
      this.#beforeShortened?.()
    } catch (cause) {
      if (!(cause instanceof MqError)) throw cause
      throw this.unreadable.recordError(
        place,
        new UnreadableQueueError(place, cause, 'or use a shorter name'),
      )
    }
  }

  /** Called after the folder of a topic was deleted. */
  release(topic: string): void {
    this.#names.release(topic)
  }

  /** Whether a topic has a queue folder. False for an invalid name, or if the folder belongs to another topic. */
  hasOwnFolder(topic: string): boolean {
    if (this.#names.isShortened(topic)) return isFolderName(topic) && this.hasFolder(topic)
    const isOwn = isFolderName(topic) && this.#names.topicOf(this.#names.folderOf(topic)) === topic
    return isOwn && this.hasFolder(topic)
  }

  /**
   * Finds out which folder belongs to which topic.
   * @param topics topics that had queues when the store was last used, oldest first
   */
  load(topics: Iterable<string>): void {
    this.#names.load(topics)
  }

  /**
   * Sets the size of files of new queues to that of existing ones. Each existing queue keeps the
   * size of its own files.
   * @returns that size
   */
  adoptFileBytes(): number {
    const sizes = new Set<number>()
    let checked = 0
    for (const topic of this.namesOnDisk()) {
      if (!this.#disk.statSync(this.folderOf(topic))?.isDirectory) continue
      const size = this.#fileBytesOf(topic)
      if (size !== undefined) sizes.add(size)
      if (sizes.has(this.#fileBytes) || ++checked === SAMPLED_TOPICS_MAX) break
    }
    const [size] = sizes
    if (size !== undefined && !sizes.has(this.#fileBytes)) this.#fileBytes = size
    return this.#fileBytes
  }

  /**
   * Returns the size of the files of a topic's first queue. Undefined if no queue file can
   * have this size, or if it cannot be read.
   */
  #fileBytesOf(topic: string): number | undefined {
    return orIfUnreadable(undefined, () => {
      const [queueId = 0] = this.queueIdsOnDisk(topic)
      const [dir, names] = [
        this.dirOf(topic, queueId),
        this.namesIn(topic, queueId).filter(isSequenceFileName),
      ]
      if (names.length === 0) return undefined
      // A power loss can shorten a file, so prefer the distance between two file names, which are offsets.
      const sizeBytes =
        names.length > 1
          ? sizeOfFiles(this.#disk, dir, names, { setBytes: this.#fileBytes, entryBytes: CQ_ENTRY_BYTES })
          : (this.#disk.statSync(`${dir}/${names[0]}`)?.sizeBytes ?? 0)
      const fitsName = sizeBytes > 0 && Number(names[0]) % sizeBytes === 0
      return fitsName && sizeBytes % CQ_ENTRY_BYTES === 0 ? sizeBytes : undefined
    })
  }

  /** Lists the folder of all queues: the names of topics, and of any other files there. */
  namesOnDisk(): string[] {
    return this.#disk.listSync(this.dir).flatMap((name) => this.#names.topicOf(name) ?? [])
  }

  /** Lists the names in the root folder of all queues, and yields to the event loop while it does. */
  async listNames(slices: WorkSlices): Promise<string[]> {
    const names: string[] = []
    for (const name of await this.#disk.list(this.dir)) {
      const topic = this.#names.topicOf(name)
      if (topic !== undefined) names.push(topic)
      if (slices.isDue()) await slices.pause()
    }
    return names
  }

  /** Topics that have a folder. */
  topicsOnDisk(): string[] {
    return this.namesOnDisk().filter((topic) => this.hasFolder(topic))
  }

  hasFolder(topic: string): boolean {
    return this.#disk.statSync(this.folderOf(topic))?.isDirectory === true
  }

  /**
   * Ids of the topic's queues that have a folder, ascending.
   * @throws UnreadableQueueError
   */
  queueIdsOnDisk(topic: string): number[] {
    const dir = this.folderOf(topic)
    const names = this.access(topic, undefined, () => this.#disk.listSync(dir))
    if (this.unreadable.count > 0) this.unreadable.forget(dir)
    const ids = names.filter((name) => /^\d+$/.test(name)).map(Number)
    return ids.sort((a, b) => a - b)
  }

  /**
   * Lists the folder of a queue.
   * @throws UnreadableQueueError
   */
  namesIn(topic: string, queueId: number): string[] {
    return this.access(topic, queueId, () => this.#disk.listSync(this.dirOf(topic, queueId)))
  }

  /**
   * Accesses the folder of a queue, or of a topic.
   * @throws UnreadableQueueError when the disk cannot read it
   */
  access<Result>(topic: string, queueId: number | undefined, work: () => Result): Result {
    try {
      return work()
    } catch (error) {
      this.#onAccessFailed?.(error)
      throw this.unreadable.recordError(this.placeOf(topic, queueId), error)
    }
  }

  placeOf(topic: string, queueId: number | undefined): QueueFolder {
    if (queueId === undefined) return { topic, dir: this.folderOf(topic) }
    return { topic, queueId, dir: this.dirOf(topic, queueId) }
  }

  /** Returns a new list of the files of a queue, which is not loaded yet. */
  filesOf(topic: string, queueId: number): FileSequence {
    const dir = this.dirOf(topic, queueId)
    return new FileSequence({
      disk: this.#disk,
      handles: this.#handles,
      dir,
      fileBytes: this.#fileBytes,
      entryBytes: CQ_ENTRY_BYTES,
    })
  }

  folderOf(topic: string): string {
    return `${this.dir}/${this.#names.folderOf(topic)}`
  }

  dirOf(topic: string, queueId: number): string {
    return `${this.folderOf(topic)}/${queueId}`
  }
}

/** Whether a topic name is a valid folder name. Only such topics can have queues. */
export function isFolderName(topic: string): boolean {
  return topic !== '' && topic !== '.' && topic !== '..' && !/[/\0]/.test(topic)
}
