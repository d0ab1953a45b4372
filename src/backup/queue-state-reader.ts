import { errnoOf, messageOf } from '../base/errors.ts'
import { firstIndex } from '../base/first-index.ts'
import type { Disk } from '../base/host.ts'
import { SystemTopic } from '../protocol/model/names.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import { delaySecondsOf, withDelays } from '../store/consume-queue/delay-levels.ts'
import { entryInSlot } from '../store/consume-queue/entry-slots.ts'
import { CQ_ENTRY_BYTES, endOf, type QueueEntry } from '../store/consume-queue/queue-entry.ts'
import { loadFolders } from '../store/consume-queue/queue-inventory.ts'
import { TopicFolders } from '../store/consume-queue/topic-folders.ts'
import { filesIn } from '../store/files/file-folders.ts'
import { QUEUES_FOLDER } from '../store/files/store-layout.ts'
import type { Job } from './job.ts'
import type { LiveLog } from './live-log.ts'
import type { QueueStart } from './manifest.ts'

/** Reads the queue state that cannot be rebuilt from the log. The broker may be running. */
export class QueueStateReader {
  /** Queues that could not be read, with the reason. */
  readonly unreadable: string[] = []
  readonly #disk: Disk
  readonly #rootDir: string
  readonly #dir: string

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#rootDir = rootDir
    this.#dir = QUEUES_FOLDER.pathIn(rootDir)
  }

  /**
   * Finds the offset at which each queue continues after its expired messages. The queue files have entries for all of
   * them, because retention deletes only messages before a checkpoint.
   * @param logFrom start of the log
   * @param deletedTopics a topic deleted after `logFrom` has restarted at offset 0
   */
  async findQueueStarts(
    job: Job,
    logFrom: number,
    deletedTopics: ReadonlyMap<string, number>,
  ): Promise<QueueStart[]> {
    const starts: QueueStart[] = []
    if (logFrom === 0) return starts
    const folders = new TopicFolders(this.#disk, this.#dir)
    loadFolders(folders, this.#disk, this.#rootDir)
    for (const name of this.#disk.listSync(this.#dir)) {
      const topic = folders.topicOf(name)
      if (topic === undefined || (deletedTopics.get(topic) ?? -1) >= logFrom) continue
      for (const queueId of this.#queueIdsIn(`${this.#dir}/${name}`)) {
        const dir = `${this.#dir}/${name}/${queueId}`
        const offset = this.#readWithRetry(dir, () => this.#lastEntryBefore(dir, logFrom))?.end ?? 0
        if (offset > 0) starts.push([topic, queueId, offset])
      }
      await job.yieldToEventLoop()
    }
    return starts
  }

  /**
   * Infers the delay levels that the broker really used, because it may have got `messageDelayLevel` as a flag.
   * @param set the levels in the settings
   */
  delayLevels(log: LiveLog, set: string): string {
    const delays = new Map<number, number | undefined>()
    const topicDir = `${this.#dir}/${SystemTopic.SCHEDULE}`
    for (const queueId of this.#queueIdsIn(topicDir)) {
      const dir = `${topicDir}/${queueId}`
      const entry = this.#readWithRetry(dir, () =>
        this.#lastEntryBefore(dir, Number.POSITIVE_INFINITY),
      )?.entry
      if (!entry || !log.has(entry.physicalOffset)) continue
      const walk = new LogWalk(log, entry.physicalOffset, undefined, entry.bytes)
      if (!walk.next() || walk.record.topic !== SystemTopic.SCHEDULE) continue
      delays.set(walk.record.queueId, delaySecondsOf(entry.tagsCode, walk.record.storeTimestampMs))
    }
    return withDelays(set, delays)
  }

  #queueIdsIn(dir: string): number[] {
    const list = (): string[] => (this.#disk.statSync(dir)?.isDirectory ? this.#disk.listSync(dir) : [])
    return (this.#readWithRetry(dir, list) ?? []).filter((name) => /^\d+$/.test(name)).map(Number)
  }

  /** Returns the last queue entry whose record is before a log offset, and the queue offset after that entry. */
  #lastEntryBefore(dir: string, logOffset: number): { end: number; entry?: QueueEntry } {
    const buffer = Buffer.alloc(CQ_ENTRY_BYTES)
    let first = 0
    for (const name of filesIn(this.#disk, dir).toReversed()) {
      first = Number(name) / CQ_ENTRY_BYTES
      const file = this.#disk.openSync(`${dir}/${name}`, 'read')
      try {
        const entryOf = (index: number): QueueEntry => {
          file.readSync(buffer.fill(0), index * CQ_ENTRY_BYTES)
          return entryInSlot(buffer, 0, first + index, first)
        }
        const count = firstIndex(0, Math.floor(file.sizeSync() / CQ_ENTRY_BYTES), (index) => {
          const { bytes, physicalOffset } = entryOf(index)
          return bytes <= 0 || physicalOffset >= logOffset
        })
        const entry = count > 0 ? entryOf(count - 1) : undefined
        if (entry) return { end: endOf(entry), entry }
      } finally {
        file.closeSync()
      }
    }
    return { end: first }
  }

  /** Retries a read if retention or a topic deletion has removed a file. */
  #readWithRetry<Result>(dir: string, read: () => Result): Result | undefined {
    for (let attempt = 1; ; attempt++) {
      try {
        return read()
      } catch (error) {
        if (errnoOf(error) === undefined) throw error
        if (errnoOf(error) === 'ENOENT' && attempt < 10) continue
        this.unreadable.push(
          `${dir} cannot be read (${messageOf(error)}). If all its messages have expired, the restored queue begins at 0`,
        )
        return undefined
      }
    }
  }
}
