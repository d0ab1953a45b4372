import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { TopicQueues } from '../../store/consume-queue/consume-queue-table.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { entryBytes } from '../../store/sizes/entry-bytes.ts'
import { LiveLogBytes, liveBytesOf } from '../../store/sizes/live-bytes.ts'
import type { LiveOffsets } from '../../store/sizes/live-offsets.ts'
import { type EntrySum, QueueBytes, type SizedRange } from '../../store/sizes/queue-bytes.ts'
import { shuttingDown } from '../shutting-down.ts'
import type { QueueViews } from '../topics/view/queue-views.ts'
import type { ObsoleteRecords } from './obsolete-records.ts'
import type { RecordOwner } from './record-owner.ts'
import type { RemoteStarts } from './remote-starts.ts'

/** The store's size is cached for one second per this many queues, which bounds the CPU time of measuring it. */
const QUEUES_PER_SECOND = 1000

/** The size of records in bytes, without queue files and the key index. */
export interface Size {
  /** Size of the records that some consumer can still read. */
  readonly liveBytes: number
  /** The part of `liveBytes` that only the bucket has. */
  readonly remoteBytes: number
  /** Size of deleted records whose disk space is not freed yet. */
  readonly deadBytes: number
}

/** The live bytes on this broker's disk. */
export function localBytesOf({ liveBytes, remoteBytes }: Size): number {
  return liveBytes - remoteBytes
}

/** Records of a queue outside its log range: a run in a segment, or a carried part. */
type OlderRange = SizedRange & { readonly segment?: { readonly isRemote: boolean } }

/** The size of the whole store. Its `deadBytes` include those of deleted topics. */
export interface StoreSize extends Size {
  /** The size of each topic that is not empty. */
  readonly topics: ReadonlyMap<string, Size>
}

interface TopicSizesParts {
  readonly store: MessageStore
  readonly views: QueueViews
  readonly owner: RecordOwner
  readonly obsolete: ObsoleteRecords
  readonly retained: { sizesOf(queue: ConsumeQueue): readonly SizedRange[] }
}

/**
 * Measures queues, topics and the store, in any role. `QueueBytes` describes the precision. Methods reject with the
 * disk's error, and when the broker stops.
 */
export class TopicSizes {
  /** The last measured size of the whole store. */
  last: StoreSize | undefined
  readonly #parts: TopicSizesParts
  readonly #liveBytes: QueueBytes
  readonly #deadBytes: QueueBytes
  readonly #liveLogBytes: LiveLogBytes
  readonly #slices: WorkSlices
  #running: Promise<StoreSize> | undefined
  #recentUntilMs = 0

  constructor(parts: TopicSizesParts) {
    this.#parts = parts
    const { store } = parts
    const sum: EntrySum = (queue, range) =>
      store.isOpen ? entryBytes(store.log.files, queue, range) : Promise.reject(shuttingDown())
    this.#liveBytes = new QueueBytes(store.clock, sum)
    this.#deadBytes = new QueueBytes(store.clock, sum)
    this.#slices = new WorkSlices(store.clock, 16_384)
    this.#liveLogBytes = new LiveLogBytes(this.#slices, sum)
  }

  async ofQueue(queue: ConsumeQueue): Promise<Size> {
    const offsets = this.#parts.owner.census?.liveOf(queue) ?? this.#parts.obsolete.liveOf(queue)
    if (offsets) return this.#sizeOfLiveOffsets(queue, offsets)
    const { start } = this.#parts.views.of(queue, 'all')
    const { logFrom, older } = this.#locationsOf(queue, start)
    const [live, dead, { logStart, maxOffset }] = [this.#liveBytes, this.#deadBytes, queue]
    let liveBytes =
      live.cachedBetween(queue, logFrom, maxOffset) ?? (await live.between(queue, logFrom, maxOffset))
    let deadBytes =
      dead.cachedBetween(queue, logStart, logFrom) ?? (await dead.between(queue, logStart, logFrom))
    let remoteBytes = 0
    for (const { bytes, end, from, segment } of older) {
      const deleted = start <= from ? 0 : Math.round(bytes * Math.min((start - from) / (end - from), 1))
      if (segment?.isRemote) remoteBytes += bytes - deleted
      else deadBytes += deleted
      liveBytes += bytes - deleted
    }
    return { liveBytes, remoteBytes, deadBytes }
  }

  async #sizeOfLiveOffsets(queue: ConsumeQueue, live: LiveOffsets): Promise<Size> {
    const { segments } = this.#parts.store
    const runs = segments.runsOf(queue)
    let liveBytes = await this.#liveLogBytes.from(queue, this.#locationsOf(queue, live.first).logFrom, live)
    let bytes = await this.#deadBytes.between(queue, queue.logStart, queue.maxOffset)
    let remoteBytes = 0
    for (const run of runs) {
      const ofRun = await liveBytesOf(segments.reads, run, live)
      liveBytes += ofRun
      if (run.segment.isRemote) remoteBytes += ofRun
      else bytes += run.bytes
      await this.#pauseIfDue()
    }
    return { liveBytes, remoteBytes, deadBytes: Math.max(bytes + remoteBytes - liveBytes, 0) }
  }

  /** Measures a topic. It skips unreadable queues, which the store reports. */
  async ofTopic(name: string): Promise<Size> {
    const { store } = this.#parts
    const topic = store.topic(name)
    const size = { liveBytes: 0, remoteBytes: 0, deadBytes: 0 }
    for (const queueId of this.queueIdsOf(name)) {
      if (this.#slices.isDue()) await this.#slices.pause()
      if (!store.isOpen) throw shuttingDown()
      if (topic.isForgotten) break
      const queue = orIfUnreadable(undefined, () => store.queues.queue(topic, queueId))
      if (!queue?.maxOffset) continue
      const { deadBytes, liveBytes, remoteBytes } = await this.ofQueue(queue)
      size.liveBytes += liveBytes
      size.remoteBytes += remoteBytes
      size.deadBytes += deadBytes
    }
    return size
  }

  /** The queues of a topic that may have records. Only the first call reads the disk. */
  queueIdsOf(name: string): number[] {
    return orIfUnreadable([], () => this.#idsOf(this.#parts.store.topic(name)))
  }

  /** Measures the whole store. Overlapping calls share one result. The first call opens all queues. */
  ofStore(): Promise<StoreSize> {
    this.#running ??= this.#measureStore().finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  /** Like `ofStore`, for frequent callers. With very many queues, the result can be minutes old. */
  async recent(): Promise<StoreSize> {
    return this.last && this.#parts.store.clock.monoMs() < this.#recentUntilMs ? this.last : this.ofStore()
  }

  /** The highest start offset that keeps `bytesMin` of a queue. Outside the log, it skips only whole runs. */
  async startOffsetForSize(
    queue: ConsumeQueue,
    bytesMin: number,
    volumes?: Pick<RemoteStarts, 'keeping'>,
  ): Promise<number> {
    const { start } = this.#parts.views.of(queue, 'topic')
    const { logFrom, older } = this.#locationsOf(queue, start)
    const [{ packCount }, { firstOffset }] = [queue.entries, queue.files]
    let { bytes, from } = await this.#liveBytes.newest(queue, logFrom, bytesMin)
    // Move back to the start of the batch, so that a batch is never split.
    if (bytes >= bytesMin) from = (await this.#parts.store.search.entry(queue, from))?.queueOffset ?? from
    // Retry if queue entries were freed meanwhile: they counted as 0 bytes, so the result would delete too much.
    if (queue.entries.packCount !== packCount || queue.files.firstOffset !== firstOffset)
      return this.startOffsetForSize(queue, bytesMin, volumes)
    for (const range of older.toReversed()) {
      if (bytes >= bytesMin) break
      const lacking = bytesMin - bytes
      // Skip overlapping ranges, because a carried part can have records that are also stored elsewhere.
      if (range.end <= from) bytes += range.bytes
      from = Math.min(from, range.from)
      if (volumes && range.segment && bytes >= bytesMin) from = volumes.keeping(queue, from, lacking)
    }
    return bytes >= bytesMin ? Math.max(from, start) : start
  }

  /** Where a queue's live records are: their first offset in the log, and the older ranges, oldest first. */
  #locationsOf(queue: ConsumeQueue, start: number): { logFrom: number; older: readonly OlderRange[] } {
    const { retained, store } = this.#parts
    const older = [...retained.sizesOf(queue), ...store.segments.runsOf(queue)]
    return { logFrom: Math.max(start, queue.logStart, store.segments.sealedEnd(queue)), older }
  }

  #idsOf(topic: TopicQueues): number[] {
    const { queues, segments } = this.#parts.store
    const ids = new Set(queues.listedIdsOf(topic.topic))
    for (const queueId of segments.queueIdsOf(topic.topic)) ids.add(queueId)
    for (const queue of Object.values(topic.queues)) if (queue) ids.add(queue.queueId)
    return [...ids]
  }

  async #measureStore(): Promise<StoreSize> {
    const { store } = this.#parts
    const { log, queues, segments } = store
    // Read the stored size first, so that records which arrive during the scan do not count as deleted.
    const storedBytes = segments.local.reduce(
      (sum, { recordBytes }) => sum + recordBytes,
      store.confirmedEnd - log.minOffset,
    )
    // List the folders on disk, because some system topics are in no table.
    for (const name of this.last ? [] : await queues.folders.listNames(this.#slices)) {
      await this.#pauseIfDue()
      if (queues.has(name)) store.topic(name)
    }
    const topics = new Map<string, Size>()
    let [liveBytes, remoteBytes, queueCount] = [0, 0, 0]
    await this.#pauseIfDue()
    for (const name of queues.namesInMemory()) {
      // Skip the topic of carried records, because they count for their original topics.
      if (name === RETAINED_TOPIC) continue
      queueCount += store.topic(name).queueCount
      const size = await this.ofTopic(name)
      if (size.liveBytes + size.deadBytes > 0) topics.set(name, size)
      liveBytes += size.liveBytes
      remoteBytes += size.remoteBytes
      await this.#pauseIfDue()
    }
    this.#recentUntilMs = store.clock.monoMs() + 1000 * Math.floor(queueCount / QUEUES_PER_SECOND)
    this.last = {
      liveBytes,
      remoteBytes,
      deadBytes: Math.max(storedBytes + remoteBytes - liveBytes, 0),
      topics,
    }
    return this.last
  }

  async #pauseIfDue(): Promise<void> {
    if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
    if (!this.#parts.store.isOpen) throw shuttingDown()
  }
}
