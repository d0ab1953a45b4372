import { dirname } from 'node:path'
import { readFile } from '../../base/atomic-file.ts'
import { isDiskFull, MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { copiedString } from '../../base/own-memory.ts'
import type { SavedState } from '../../base/saved-state.ts'
import type { Steps } from '../../base/steps.ts'
import { StateFile } from '../../base/store-file.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import { writeAll } from '../files/file-sequence.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import type { ConsumeQueueTable } from './consume-queue-table.ts'
import type { TopicFolders } from './topic-folders.ts'

/** A start compacts the inventory file if it has more than this many lines and most are outdated. */
const COMPACTION_LINES_MIN = 1000

const LINES_PER_STEP = 1024

/** Maximum number of earlier deletions that are remembered for one topic name. */
const EARLIER_DELETIONS_MAX = 8

/** A running broker compacts the inventory file only from this size on. */
const COMPACTION_BYTES_MIN = 16 * 1024

export const INVENTORY_FILE = new StateFile<Buffer>('ternmq/queues', {
  about: 'existing queues and deleted topics',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: { encode: (lines) => lines, decode: (content) => content },
})

/** Returns the topics that a store has saved as deleted, with the end of its log at that time. Changes nothing. */
export function deletedTopicsIn(disk: Disk, rootDir: string): ReadonlyMap<string, number> {
  const deleted = new Map<string, number>()
  for (const line of INVENTORY_FILE.in(disk, rootDir).read()?.toString().split('\n') ?? []) {
    const [, topic = '', logEnd] = line.split(' ')
    if (logEnd !== undefined) deleted.set(topic, Number(logEnd))
  }
  return deleted
}

/** Loads the topic folders of a store that is not open. The topics of shortened names come from its inventory. */
export function loadFolders(folders: TopicFolders, disk: Disk, rootDir: string): void {
  folders.load()
  if (folders.unrecognized.length === 0) return
  for (const line of INVENTORY_FILE.in(disk, rootDir).read()?.toString().split('\n') ?? [])
    folders.recognize(line.split(' ', 1)[0] ?? '')
}

/**
 * Lists which queues have files, and which topics were deleted and when. The log alone does not
 * show this. The file has one line per event, in order: `topic queueId` or `- topic logOffset [earlierOffset ...]`.
 *
 * From the first kind, a start detects that queues are missing, and builds them again instead of
 * beginning at offset 0 a second time. From the second kind, it detects which records belong to a
 * deleted topic and must not be dispatched again.
 */
export class QueueInventory {
  /** Deleted topics whose records can still be in the log, with the end of the log at that time. */
  readonly deletedTopics = new Map<string, number>()
  /** Topic deletions whose saved log offset was beyond the end of the recovered log. */
  beyondLog: readonly (readonly [topic: string, logEnd: number])[] = []
  /** For each deleted topic, the log offsets of its earlier deletions, ascending. */
  readonly #earlierDeletions = new Map<string, readonly number[]>()
  readonly #disk: Disk
  readonly #file: SavedState<Buffer>
  /** The ids of each topic's queues. Kept only while the store starts. */
  #idsByTopic: Map<string, Set<number>> | undefined
  /** Queues found to have no files. */
  #missingQueues: { readonly topic: string; readonly queueId: number }[] = []
  /** Folders with shortened names that were found while the inventory was missing. Only the log has their topics. */
  #foldersWithoutTopic: string[] = []
  /** Byte position after the last complete line of the inventory file. */
  #fileEnd = 0
  /** Whether the file may have lines of a failed append. */
  #hasFailedAppend = false
  /** Size of the file after it was last compacted. */
  #compactedBytes = 0
  /** New content of the file, if replacing it has failed. Either version may be on the disk then. */
  #unwrittenContent: Buffer | undefined
  /** Inventory lines for corrected topic deletions that are not written to the file yet. */
  #unwrittenDeletionLines = ''

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#file = INVENTORY_FILE.at(disk, path)
  }

  /**
   * Reads the file. If there is none, lists the existing queues.
   * @param isCrash whether the content may not be durable yet. It is then written again, because
   *   the start relies on it
   */
  *load(queues: ConsumeQueueTable, isCrash: boolean): Steps {
    this.#idsByTopic = new Map()
    this.deletedTopics.clear()
    this.#earlierDeletions.clear()
    const newest = this.#file.newest()
    if (!newest) {
      queues.folders.load([])
      this.#foldersWithoutTopic = queues.folders.unrecognized
      for (const topic of queues.folders.topicsOnDisk()) {
        this.#idsByTopic.set(topic, new Set(queues.folders.queueIdsOnDisk(topic)))
        yield
      }
      this.#rewrite()
      return
    }
    const content = newest.value
    // Ignore bytes after the last line end: the process died while it wrote them.
    this.#fileEnd = content.lastIndexOf('\n') + 1
    const lines = content.toString('utf8', 0, this.#fileEnd).split('\n').slice(0, -1)
    for (const [index, line] of lines.entries()) {
      this.#parseLine(line)
      if (index % LINES_PER_STEP === LINES_PER_STEP - 1) yield
    }
    queues.folders.load(this.#idsByTopic.keys())
    const liveCount = [...this.#idsByTopic.values()].reduce((sum, ids) => sum + ids.size, 0)
    const isStale =
      lines.length > COMPACTION_LINES_MIN && lines.length > 2 * (liveCount + this.deletedTopics.size)
    // Rewrite the file, because a sync by the previous process may have failed. Syncing the same file again would prove
    // nothing.
    if (newest.isBackup) this.#rewrite()
    else if ((isStale || isCrash) && !tryToWrite(() => this.#rewrite())) this.#writeInPlace()
  }

  /**
   * Finds the queues that should have files and have none, as `topic queueId`.
   * @param isThorough whether to look into a topic's folder too, which takes time with very many topics
   * @param hasExpired selects queues that are always checked, because replicas learn of them only by their folder
   */
  *missing(
    queues: ConsumeQueueTable,
    isThorough: (topic: string) => boolean,
    hasExpired: (topic: string, queueId: number) => boolean,
  ): Steps<string[]> {
    const topics = new Set(queues.folders.namesOnDisk())
    for (const [topic, ids] of this.#idsByTopic ?? []) {
      const isListed = !topics.has(topic) || isThorough(topic)
      const there = isListed ? new Set(queues.folders.queueIdsOnDisk(topic)) : ids
      for (const queueId of [...ids].filter((id) => isListed || hasExpired(topic, id))) {
        if (!there.has(queueId) || !queues.hasFiles(topic, queueId))
          this.#missingQueues.push({ topic, queueId })
        yield
      }
    }
    return [
      ...this.#missingQueues.map(({ topic, queueId }) => `${topic} ${queueId}`),
      ...this.#foldersWithoutTopic,
    ]
  }

  /** The queues that should have files but have none. Available only while the store starts. */
  get lost(): readonly { readonly topic: string; readonly queueId: number }[] {
    return this.#missingQueues
  }

  /** The topics that have queues. Available only while the store starts. */
  get topics(): Iterable<string> {
    return this.#idsByTopic?.keys() ?? []
  }

  /** Whether the inventory file lists this queue. Available only while the store starts. */
  has(queue: ConsumeQueue): boolean {
    return this.#idsByTopic?.get(queue.topic)?.has(queue.queueId) ?? false
  }

  /**
   * Called after the start. Frees memory, and removes queues that were not built again (they have
   * no messages left) and deletions of topics whose records are all gone. Deletions after the end
   * of the log are set to that end: records written there from now on belong to a new topic of that
   * name.
   */
  started(log: { readonly minOffset: number; readonly end: number }, queues: ConsumeQueueTable): void {
    const gone = this.#missingQueues.filter(({ topic, queueId }) => !queues.hasFiles(topic, queueId))
    for (const { topic, queueId } of gone) this.#idsOf(topic).delete(queueId)
    this.beyondLog = [...this.deletedTopics].filter(([, offset]) => offset > log.end)
    const isOutdated = this.#forgetDeletions(log) || gone.length > 0
    if (this.beyondLog.length > 0) this.#rewrite()
    // Compact the file if there is space. These outdated lines are harmless, so a full disk does not stop the start.
    else if (isOutdated && !tryToWrite(() => this.#rewrite())) this.#writeInPlace()
    this.#missingQueues = []
    this.#foldersWithoutTopic = []
    this.#idsByTopic = undefined
  }

  /**
   * Adds queues that have received their first file, durably.
   * @throws the disk's error
   */
  append(queues: readonly ConsumeQueue[]): void {
    this.#append(queues.map(({ topic, queueId }) => `${topic} ${queueId}\n`))
    if (this.#idsByTopic) for (const { topic, queueId } of queues) this.#idsOf(topic).add(queueId)
  }

  /**
   * Saves durably that topics are deleted. Must be called before deleting any of them.
   * @throws the disk's error
   */
  deleteTopics(deletions: readonly (readonly [topic: string, logEnd: number])[]): void {
    for (const [topic, logEnd] of deletions) {
      const last = this.deletedTopics.get(topic) ?? logEnd
      if (last < logEnd)
        this.#earlierDeletions.set(
          copiedString(topic),
          [...this.#deletionsBefore(topic, last), last].slice(-EARLIER_DELETIONS_MAX),
        )
    }
    this.#append(deletions.map(([topic, logEnd]) => this.#deletionLineOf(topic, logEnd)))
    for (const [topic, logEnd] of deletions) this.deletedTopics.set(copiedString(topic), logEnd)
  }

  /** Log offset of a topic's last earlier deletion at or before `logOffsetMax`; 0 if there is none. */
  earlierDeletion(topic: string, logOffsetMax: number): number {
    return this.#deletionsBefore(topic, logOffsetMax + 1).at(-1) ?? 0
  }

  /**
   * Lowers the topic deletions that lie beyond the log end to that end. The next `append` saves them.
   * @returns whether there were any
   */
  lowerDeletions(logEnd: number): boolean {
    const beyond = [...this.deletedTopics].filter(([, offset]) => offset > logEnd)
    for (const [topic] of beyond) {
      this.deletedTopics.set(topic, logEnd)
      this.#unwrittenDeletionLines += this.#deletionLineOf(topic, logEnd)
    }
    return beyond.length > 0
  }

  /**
   * Forgets the deletions of topics whose records have all expired. Removes outdated lines from the
   * file whenever it has doubled.
   * @throws the disk's error
   */
  async expire(logMinOffset: number, slices: WorkSlices): Promise<void> {
    for (const [topic, logEnd] of this.deletedTopics) {
      if (logEnd < logMinOffset) this.#forget(topic)
      if (slices.isDue()) await slices.pause()
    }
    const end = this.#fileEnd
    if (
      end < Math.max(2 * this.#compactedBytes, COMPACTION_BYTES_MIN) ||
      this.#hasFailedAppend ||
      this.#unwrittenContent
    )
      return
    const lines = await currentLines(this.#readFile().subarray(0, end), logMinOffset, slices)
    const shorter = Buffer.concat([...lines, this.#readFile().subarray(end, this.#fileEnd)])
    this.#unwrittenContent = shorter
    if (tryToWrite(() => this.#writeUnwritten())) return
    // If the uncompacted file is still intact, keep using it, so that appends need not wait for disk space.
    if (this.#disk.statSync(this.#file.path)?.sizeBytes === this.#fileEnd && shorter.length < this.#fileEnd)
      this.#unwrittenContent = undefined
  }

  /** Reads the whole file. @throws the disk's error; MqError storeUnreadable if lines are missing */
  #readFile(): Buffer {
    const content = readFile(this.#disk, this.#file.path)
    if (content && content.length >= this.#fileEnd) return content
    throw new MqError(
      'storeUnreadable',
      `${this.#file.path} has fewer than the ${this.#fileEnd} bytes that were written`,
    )
  }

  #writeUnwritten(): void {
    if (!this.#unwrittenContent) return
    this.#file.replaceSync(this.#unwrittenContent)
    this.#fileEnd = this.#unwrittenContent.length
    this.#compactedBytes = this.#fileEnd
    this.#hasFailedAppend = false
    this.#unwrittenContent = undefined
  }

  /** Drops deletions before the log start, and lowers those beyond its end. @returns whether any has changed */
  #forgetDeletions(log: { readonly minOffset: number; readonly end: number }): boolean {
    let isChanged = false
    for (const [topic, offset] of this.deletedTopics) {
      if (offset > log.minOffset && offset <= log.end) continue
      isChanged = true
      if (offset > log.end && log.end > log.minOffset) this.deletedTopics.set(topic, log.end)
      else this.#forget(topic)
    }
    return isChanged
  }

  #forget(topic: string): void {
    this.deletedTopics.delete(topic)
    this.#earlierDeletions.delete(topic)
  }

  #deletionLineOf(topic: string, logEnd: number): string {
    return `- ${topic} ${[logEnd, ...this.#deletionsBefore(topic, logEnd)].join(' ')}\n`
  }

  #deletionsBefore(topic: string, logOffset: number): number[] {
    return this.#earlierDeletions.get(topic)?.filter((earlier) => earlier < logOffset) ?? []
  }

  #parseLine(line: string): void {
    const [first = '', second = '', third, ...earlier] = line.split(' ')
    if (third === undefined) this.#idsOf(first).add(Number(second))
    else {
      this.#idsByTopic?.delete(second)
      this.deletedTopics.set(copiedString(second), Number(third))
      if (earlier.length > 0) this.#earlierDeletions.set(copiedString(second), earlier.map(Number))
      else this.#earlierDeletions.delete(second)
    }
  }

  #idsOf(topic: string): Set<number> {
    const ids = this.#idsByTopic?.get(topic) ?? new Set()
    this.#idsByTopic?.set(topic, ids)
    return ids
  }

  #append(lines: readonly string[]): void {
    this.#writeUnwritten()
    if (this.#hasFailedAppend) this.#removeFailedAppend()
    if (lines.length === 0 && this.#unwrittenDeletionLines === '') return
    const bytes = Buffer.from(this.#unwrittenDeletionLines + lines.join(''))
    const file = this.#disk.openSync(this.#file.path, 'write')
    try {
      this.#hasFailedAppend = true
      writeAll(file, bytes, this.#fileEnd)
      file.datasyncSync()
      this.#file.appended(bytes, this.#fileEnd)
      this.#hasFailedAppend = false
      this.#fileEnd += bytes.length
      this.#unwrittenDeletionLines = ''
    } finally {
      file.closeSync()
      if (this.#hasFailedAppend) this.#tryToRemoveFailedAppend()
    }
  }

  /**
   * Removes the lines of a failed append. Otherwise the next start could treat an existing topic as
   * deleted.
   * @throws the disk's error
   */
  #removeFailedAppend(): void {
    const content = readFile(this.#disk, this.#file.path) ?? Buffer.alloc(0)
    if (!tryToWrite(() => this.#file.replaceSync(content.subarray(0, this.#fileEnd)))) this.#writeInPlace()
    this.#hasFailedAppend = false
  }

  /**
   * Makes the complete lines durable if the disk has no space for a second file. They are written again,
   * because an earlier sync may have failed.
   * @throws the disk's error
   */
  #writeInPlace(): void {
    const lines = this.#readFile().subarray(0, this.#fileEnd)
    const file = this.#disk.openSync(this.#file.path, 'write')
    try {
      file.truncateSync(lines.length)
      writeAll(file, lines, 0)
      file.datasyncSync()
    } finally {
      file.closeSync()
    }
    this.#disk.syncDirSync(dirname(this.#file.path))
  }

  #tryToRemoveFailedAppend(): void {
    try {
      this.#removeFailedAppend()
    } catch {
      // Ignore this second error: the next checkpoint retries the cleanup, and the caller gets the first error.
    }
  }

  #rewrite(): void {
    const lines: string[] = []
    for (const [topic, offset] of this.deletedTopics) lines.push(this.#deletionLineOf(topic, offset))
    for (const [topic, ids] of this.#idsByTopic ?? []) for (const id of ids) lines.push(`${topic} ${id}\n`)
    const content = Buffer.from(lines.join(''))
    this.#file.replaceSync(content)
    this.#fileEnd = content.length
  }
}

/** Runs `write`, and returns false if it fails because the disk is full. Throws other errors. */
function tryToWrite(write: () => void): boolean {
  try {
    write()
    return true
  } catch (error) {
    if (isDiskFull(error)) return false
    throw error
  }
}

/** Returns the lines of the file that still count, in their order. */
async function currentLines(content: Buffer, logMinOffset: number, slices: WorkSlices): Promise<Buffer[]> {
  const byTopic = new Map<string, string>()
  for (let at = 0, end = content.indexOf('\n'); end >= 0; at = end + 1, end = content.indexOf('\n', at)) {
    const line = content.toString('utf8', at, end)
    const [first = '', second = '', logEnd] = line.split(' ')
    if (logEnd === undefined) byTopic.set(first, `${byTopic.get(first) ?? ''}${line}\n`)
    else {
      byTopic.delete(second)
      if (Number(logEnd) >= logMinOffset) byTopic.set(second, `${line}\n`)
    }
    if (slices.isDue()) await slices.pause()
  }
  const parts: Buffer[] = []
  let text = ''
  for (const lines of byTopic.values()) {
    text += lines
    if (!slices.isDue()) continue
    parts.push(Buffer.from(text))
    text = ''
    await slices.pause()
  }
  return [...parts, Buffer.from(text)]
}
