import { MqError } from '../base/errors.ts'
import { LossTolerantDisk } from '../base/host/worn/loss-tolerant-disk.ts'
import type { Disk, Host, Logger } from '../base/host.ts'
import { LOCK_FILE } from '../base/locked-disk.ts'
import { messagesOf } from '../protocol/batch/batch-messages.ts'
import { BATCH_COUNT_MAX } from '../protocol/batch/stored-batch.ts'
import { PropertyScan } from '../protocol/message/property-scan.ts'
import { RecordScan } from '../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../protocol/message/sys-flag.ts'
import { SystemTopic } from '../protocol/model/names.ts'
import { savedChecksums } from './checksums/saved-checksums.ts'
import { CUT_FOLDER, countRecords, endOfData } from './commit-log/cut-tail.ts'
import { type LogGap, skipAllGaps } from './commit-log/log-gap.ts'
import { LogWalk } from './commit-log/log-walk.ts'
import { lastValidRecord } from './commit-log/whole-records.ts'
import { delaySecondsOf } from './consume-queue/delay-levels.ts'
import { QUEUE_ENDS_FILE, QueueEnds } from './consume-queue/queue-ends.ts'
import { ANY_TAG, CQ_ENTRY_BYTES, type QueueEntry } from './consume-queue/queue-entry.ts'
import { deletedTopicsIn, loadFolders } from './consume-queue/queue-inventory.ts'
import { QueueWindow } from './consume-queue/queue-window.ts'
import { tagsHashOf } from './consume-queue/tags-code.ts'
import { TopicFolders } from './consume-queue/topic-folders.ts'
import {
  type QueueFolder,
  toUnreadableQueueError,
  UnreadableQueueError,
} from './consume-queue/unreadable-queues.ts'
import { FileFolders, filesIn } from './files/file-folders.ts'
import { FileSequence, offsetName } from './files/file-sequence.ts'
import { HandlePool } from './files/handle-pool.ts'
import { LOG_FOLDER, QUEUES_FOLDER } from './files/store-layout.ts'
import { AbortFile } from './recovery/abort-file.ts'
import { positionsMatchingLog } from './recovery/foreign-log.ts'
import { findLostLog } from './recovery/lost-log.ts'
import {
  POSITIONS_FILE,
  type Positions,
  positionsWithChecksums,
  usablePositions,
} from './recovery/recovery-positions.ts'
import { startGapRule } from './recovery/start-gap-rule.ts'
import { inspectSorted, type SortedInspection, sortedMessages } from './sorted-inspection.ts'
import { checkStoreFormat } from './store-format.ts'
import { allLogDirs, type LogDirs, type StoreDirs } from './store-settings.ts'

const HANDLES_MAX = 64

/** A logger that discards everything, so that problems such as unreadable positions are ignored, as at a start. */
const SILENT: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/**
 * Maximum number of records missing from their own queue that are looked up in other queues. With more, the queues are
 * too damaged to find out where the records belong.
 */
const UNMATCHED_RECORDS_MAX = 10_000

/** The result of comparing one queue's files with its records in the log. */
export interface InspectedQueue {
  readonly topic: string
  readonly queueId: number
  /** Number of the queue's messages in the log and in segments. */
  messages: number
  /** Queue offsets of the queue's first and last message. */
  minOffset: number
  maxOffset: number
  /** Number of places where the next message in the log does not have the next offset. */
  holes: number
  /** Messages whose entry is missing or wrong: the queue must be rebuilt. */
  wrongEntries: number
}

/** Content of a store's folder. */
export interface StoreInspection {
  readonly logFileBytes: number
  readonly queueFileBytes: number
  readonly records: number
  /** Number of messages in batches beyond each batch's first one. `records` counts a batch only once. */
  readonly batchedMessages: number
  readonly sorted: SortedInspection
  readonly minOffset: number
  /** Log offset at which recovery would truncate the log. */
  readonly end: number
  /** Whether invalid data follows the log's end, rather than zeros. A start cuts it off and keeps a copy. */
  readonly isDamaged: boolean
  /** Why the log ends at `end`. */
  readonly reason: string
  /** Number of valid messages that follow the log's end. */
  readonly messagesBehind: number
  /** Damaged parts of the log with whole records after them. Readers skip them. */
  readonly gaps: readonly {
    readonly from: number
    readonly end: number
    readonly reason: string
    /** Whether `<store>/ternmq/cut` has a copy of this damaged range. */
    readonly isSetAside: boolean
  }[]
  /** Log offsets of valid-looking records whose queue or queue offset differs from the entry that points to them. */
  readonly misplaced: ReadonlySet<number>
  /** Messages of topics that were deleted since. */
  readonly deletedMessages: number
  /** Whether the last process did not stop cleanly. */
  readonly wasKilled: boolean
  /** Evidence that a part of the log is missing or in other folders; undefined if there is none. */
  readonly missing: string | undefined
  /** Queues whose files cannot be read, with the reason. */
  readonly unreadable: readonly string[]
  /** Store times of the first and last record, in milliseconds since 1970; 0 in an empty store. */
  readonly firstStoredMs: number
  readonly lastStoredMs: number
  /**
   * For each delay queue with messages, the delay in seconds that its newest intact entry shows. Undefined without such
   * an entry, because the log does not store the delays.
   */
  readonly delays: ReadonlyMap<number, number | undefined>
  /** The results for all queues, sorted by topic and queue id. */
  readonly queues: readonly InspectedQueue[]
}

/**
 * Inspects a store's folder, of TernMQ or RocketMQ, without changing anything. No process may use
 * the store in the meantime.
 */
export class StoreInspector {
  readonly #disk: Disk
  /** Disk wrapper for log and queue files, which tolerates data that the device has lost. */
  readonly #lossTolerantDisk: Disk
  readonly #rootDir: string
  readonly #log: LogDirs
  readonly #handles: HandlePool
  readonly #folders: TopicFolders
  readonly #abort: AbortFile
  readonly #properties = new PropertyScan()
  /** Unreadable folders, with the reason. */
  readonly #unreadable = new Map<string, string>()
  /** Number of records to which their queue does not point. */
  #unmatchedRecordCount = 0
  #misplaced = new Set<number>()
  /** For each delay queue with messages, the delay in seconds that its newest intact entry shows. */
  readonly #delays = new Map<number, number | undefined>()
  /** Names of the files in `ternmq/cut`, which are copies of damaged parts of the log. */
  #cutFileNames: readonly string[] = []

  constructor(
    { disk, ...boot }: Pick<Host, 'bootId' | 'bootTime' | 'disk'>,
    rootDir: string,
    log: LogDirs = { commitLogDir: LOG_FOLDER.pathIn(rootDir) },
  ) {
    this.#disk = disk
    this.#abort = new AbortFile(disk, rootDir, boot)
    this.#rootDir = rootDir
    this.#log = log
    this.#lossTolerantDisk = new LossTolerantDisk(disk, SILENT)
    this.#handles = new HandlePool(this.#lossTolerantDisk, HANDLES_MAX)
    this.#folders = new TopicFolders(disk, QUEUES_FOLDER.pathIn(rootDir))
  }

  /**
   * Size of the log's files, taken from the first one.
   * @throws MqError storeUnreadable when there is none
   */
  get logFileBytes(): number {
    const dirs = allLogDirs(this.#log)
    for (const dir of dirs) {
      const bytes = this.#fileBytesIn(dir)
      if (bytes !== undefined) return bytes
    }
    throw new MqError('storeUnreadable', `there is no log file in ${dirs.join(', ')}`)
  }

  /** Size of the queues' files, taken from the first one found; 0 if there is none. */
  get queueFileBytes(): number {
    for (const { topic, queueId } of this.#queueDirs()) {
      const dir = this.#queueDir(topic, queueId)
      const bytes = this.#access({ topic, queueId, dir }, () => this.#fileBytesIn(dir))
      if (bytes !== undefined) return bytes
    }
    return 0
  }

  /**
   * Reads the log and the segments, and compares each message of the log with its queue.
   * @throws MqError storeUnreadable, storeTooNew, storeLocked while a process uses the store
   */
  inspect(): StoreInspection {
    checkStoreFormat({ disk: this.#disk }, this.#rootDir)
    const lock = this.#disk.lockSync(LOCK_FILE.pathIn(this.#rootDir))
    try {
      return this.#inspect()
    } finally {
      this.#handles.closeAll()
      lock.release()
    }
  }

  /**
   * Calls `visit` for each message from a log offset on, including those in segments, until it returns false.
   * @param onRemote gets the topics with messages that are skipped because only the bucket has them
   * @throws as `inspect`
   */
  visit(
    from: number,
    visit: (record: RecordScan) => boolean,
    onRemote?: (topics: ReadonlySet<string>) => void,
  ): void {
    checkStoreFormat({ disk: this.#disk }, this.#rootDir)
    const lock = this.#disk.lockSync(LOCK_FILE.pathIn(this.#rootDir))
    try {
      const files = this.#logFiles()
      for (const sorted of sortedMessages(this.#disk, this.#storeFolders, from, files.firstOffset, onRemote))
        if (!visit(sorted)) return
      // The offset can belong to a message inside a batch, so start at the record that begins before it.
      const before = files.has(from)
        ? lastValidRecord(files, from, Number.POSITIVE_INFINITY, from - BATCH_COUNT_MAX)
        : undefined
      const message = new RecordScan()
      const walk = new LogWalk(
        files,
        before?.at ?? Math.max(from, files.firstOffset),
        skipAllGaps(endOfData(files, files.firstOffset)),
      )
      while (walk.next())
        for (const bytes of messagesOf(walk.record)) {
          message.readChecked(bytes, 0)
          if (message.physicalOffset >= from && !visit(message)) return
        }
    } finally {
      this.#handles.closeAll()
      lock.release()
    }
  }

  /**
   * Whether an entry matches a record, including its tags code: a wrong one would hide the message from consumers that
   * filter by tag. Delay queues store the due time there instead.
   */
  #isEntryOf(entry: QueueEntry | undefined, record: RecordScan, topic: string): boolean {
    if (entry?.physicalOffset !== record.physicalOffset || entry.bytes !== record.bytes) return false
    if (entry.queueOffset !== record.queueOffset || entry.count !== record.count) return false
    if (record.isBatch) return entry.tagsCode === ANY_TAG
    if (
      topic === SystemTopic.SCHEDULE &&
      delaySecondsOf(entry.tagsCode, record.storeTimestampMs) !== undefined
    )
      return true
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    return entry.tagsCode === tagsHashOf(this.#properties)
  }

  #inspect(): StoreInspection {
    this.#unmatchedRecordCount = 0
    const files = this.#logFiles()
    const queueFileBytes = this.queueFileBytes
    const queues = new Map<string, InspectedQueue>()
    const windows = new Map<string, QueueWindow>()
    const deletedTopics = deletedTopicsIn(this.#disk, this.#rootDir)
    const wasKilled = this.#abort.isThere
    const gaps: LogGap[] = []
    const walk = this.#walk(files, !wasKilled, (gap) => gaps.push({ ...gap, record: undefined }))
    const { record } = walk
    this.#misplaced = new Set()
    this.#cutFileNames = this.#findCopies()
    let [firstStoredMs, lastStoredMs, deletedMessages, strayCount, batchedMessages] = [0, 0, 0, 0, 0]
    while (walk.next()) {
      firstStoredMs ||= record.storeTimestampMs
      lastStoredMs = record.storeTimestampMs
      const { topic, queueId } = record
      batchedMessages += record.count - 1
      if (!isQueued(record)) continue
      if (record.physicalOffset < (deletedTopics.get(topic) ?? 0)) {
        deletedMessages += record.count
        continue
      }
      const key = `${topic}/${queueId}`
      const window = windows.get(key) ?? this.#window(topic, queueId, queueFileBytes)
      windows.set(key, window)
      const placement = this.#placementOf(record, window, () =>
        this.#isPointedTo(record, windows, queueFileBytes),
      )
      if (placement === 'stray') {
        const { bytes, physicalOffset: from } = record
        gaps.push({ from, end: from + bytes, reason: 'it claims a wrong place', record: undefined })
        strayCount++
        continue
      }
      const queue = queues.get(key) ?? newQueue(record)
      queues.set(key, queue)
      countRecord(queue, record)
      if (placement === 'wrong') queue.wrongEntries++
    }
    const sorted = this.#inspectSorted(files.firstOffset, queues)
    return {
      logFileBytes: files.fileBytes,
      queueFileBytes,
      records: walk.recordCount - strayCount,
      batchedMessages,
      sorted,
      minOffset: files.firstOffset,
      end: walk.end,
      isDamaged: walk.isBad,
      reason: walk.reason,
      messagesBehind: wasKilled || walk.isBad ? countRecords(files, walk.end, endOfData(files, walk.end)) : 0,
      gaps: gaps.map(({ from, end, reason }) => ({ from, end, reason, isSetAside: this.#isSetAside(from) })),
      misplaced: this.#misplaced,
      deletedMessages,
      wasKilled,
      missing: this.#signOfLostLog(),
      unreadable: [...this.#unreadable.values()],
      firstStoredMs,
      lastStoredMs,
      delays: this.#delays,
      queues: [...queues.values()].sort(compareQueues),
    }
  }

  #inspectSorted(logStart: number, queues: Map<string, InspectedQueue>): SortedInspection {
    return inspectSorted(this.#disk, this.#storeFolders, logStart, (each) => countSorted(queues, each))
  }

  #signOfLostLog(): string | undefined {
    return findLostLog(
      { disk: this.#disk, worn: this.#lossTolerantDisk },
      this.#storeFolders,
      this.#savedPositions?.dispatched,
    )?.sign
  }

  /** Returns a log iterator that treats damage as recovery does when it rebuilds all queues. */
  #walk(files: FileSequence, wasCleanStop: boolean, onGap: (gap: LogGap) => void): LogWalk {
    const from = files.firstOffset
    const positions = positionsMatchingLog(
      { disk: this.#disk, place: this.#storeFolders, files },
      this.#savedPositions,
    )
    const ends = new QueueEnds(this.#disk, QUEUE_ENDS_FILE.pathIn(this.#rootDir))
    ends.load(SILENT, { deletedTopics: new Map(), topics: [] })
    const arePositionsOld = positions !== undefined && ends.reaches(positions.dispatched)
    return new LogWalk(
      files,
      from,
      startGapRule(
        { files, positions, arePositionsOld, wasCleanStop, mayBeTorn: this.#abort.mayBeTorn },
        from,
        onGap,
      ),
    )
  }

  get #storeFolders(): StoreDirs {
    return { rootDir: this.#rootDir, ...this.#log }
  }

  get #savedPositions(): Positions | undefined {
    return usablePositions(POSITIONS_FILE.in(this.#disk, this.#rootDir), SILENT)
  }

  #isSetAside(offset: number): boolean {
    return this.#cutFileNames.some((name) => name.startsWith(`${offsetName(offset)}-`))
  }

  #findCopies(): string[] {
    const dir = CUT_FOLDER.pathIn(this.#rootDir)
    return this.#disk.statSync(dir) ? this.#disk.listSync(dir) : []
  }

  #logFiles(): FileSequence {
    const { commitLogDir: dir, commitLogDirs } = this.#log
    const files = new FileSequence({
      disk: this.#lossTolerantDisk,
      handles: this.#handles,
      dir,
      fileBytes: this.logFileBytes,
      folders: commitLogDirs && new FileFolders(commitLogDirs, () => false),
    })
    files.load()
    files.check = savedChecksums(files, {
      disk: this.#lossTolerantDisk,
      rootDir: this.#rootDir,
      logger: SILENT,
      summedEnd: () => positionsWithChecksums(this.#lossTolerantDisk, this.#rootDir, SILENT),
    })
    return files
  }

  #window(topic: string, queueId: number, fileBytes: number): QueueWindow {
    const dir = this.#queueDir(topic, queueId)
    const topicDir = this.#topicDir(topic)
    // List the path if it is a file instead of a folder, so that the disk reports the proper error.
    if (this.#disk.statSync(topicDir)?.isDirectory === false)
      this.#access({ topic, dir: topicDir }, () => this.#disk.listSync(topicDir))
    const isThere = this.#access({ topic, queueId, dir }, () => this.#disk.statSync(dir)) !== undefined
    if (fileBytes === 0 || !isThere) return new QueueWindow(undefined)
    const files = new FileSequence({
      disk: this.#lossTolerantDisk,
      handles: this.#handles,
      dir,
      fileBytes,
      entryBytes: CQ_ENTRY_BYTES,
    })
    const isRead = this.#access({ topic, queueId, dir }, () => {
      files.load()
      return true
    })
    return new QueueWindow(isRead ? files : undefined)
  }

  /** Classifies a record: its queue entry is right, its entry is wrong, or its own header is damaged (`stray`). */
  #placementOf(
    record: RecordScan,
    window: QueueWindow,
    isPointedTo: () => boolean,
  ): 'right' | 'wrong' | 'stray' {
    const { physicalOffset, topic } = record
    const entry = window.entry(record)
    const isRight = this.#isEntryOf(entry, record, topic)
    if (topic === SystemTopic.SCHEDULE) this.#recordDelay(record, isRight ? entry : undefined)
    if (isRight) return 'right'
    if (entry?.physicalOffset !== physicalOffset && !window.confirms(record) && isPointedTo()) {
      this.#misplaced.add(physicalOffset)
      return 'stray'
    }
    // A copy in `ternmq/cut` means that a start or a rebuild has already found this record to be damaged.
    return this.#isSetAside(physicalOffset) ? 'stray' : 'wrong'
  }

  #recordDelay({ queueId, storeTimestampMs }: RecordScan, entry: QueueEntry | undefined): void {
    const seconds = entry && delaySecondsOf(entry.tagsCode, storeTimestampMs)
    this.#delays.set(queueId, seconds ?? this.#delays.get(queueId))
  }

  /** Whether any queue has an entry for this record. Called if the queue in the record's header has none. */
  #isPointedTo(record: RecordScan, windows: Map<string, QueueWindow>, fileBytes: number): boolean {
    if (this.#unmatchedRecordCount++ === 0)
      for (const { topic, queueId } of this.#queueDirs()) {
        const key = `${topic}/${queueId}`
        if (!windows.has(key)) windows.set(key, this.#window(topic, queueId, fileBytes))
      }
    return (
      this.#unmatchedRecordCount <= UNMATCHED_RECORDS_MAX &&
      [...windows.values()].some((window) => window.pointsTo(record))
    )
  }

  /**
   * Accesses a folder of queues.
   * @returns undefined if it cannot be read, which is recorded
   */
  #access<Result>(folder: QueueFolder, access: () => Result): Result | undefined {
    try {
      return access()
    } catch (cause) {
      const error = toUnreadableQueueError(folder, cause)
      if (!(error instanceof UnreadableQueueError)) throw error
      this.#unreadable.set(folder.dir, error.finding)
      return undefined
    }
  }

  #queueDirs(): { topic: string; queueId: number }[] {
    const root = QUEUES_FOLDER.pathIn(this.#rootDir)
    loadFolders(this.#folders, this.#disk, this.#rootDir)
    const folders = this.#disk
      .listSync(root)
      .filter((name) => this.#disk.statSync(`${root}/${name}`)?.isDirectory)
    return folders.flatMap((folder) => {
      const topic = this.#folders.topicOf(folder)
      if (topic === undefined) return []
      const dir = `${root}/${folder}`
      const names = this.#access({ topic, dir }, () => this.#disk.listSync(dir)) ?? []
      return names.filter((name) => /^\d+$/.test(name)).map((name) => ({ topic, queueId: Number(name) }))
    })
  }

  #topicDir(topic: string): string {
    return `${this.#rootDir}/consumequeue/${this.#folders.folderOf(topic)}`
  }

  #queueDir(topic: string, queueId: number): string {
    return `${this.#topicDir(topic)}/${queueId}`
  }

  #fileBytesIn(dir: string): number | undefined {
    const [first] = filesIn(this.#disk, dir)
    const stat = first === undefined ? undefined : this.#disk.statSync(`${dir}/${first}`)
    return stat?.isDirectory ? undefined : stat?.sizeBytes
  }
}

/**
 * Messages of prepared and rolled-back transactions have no queue entry (RocketMQ's
 * CommitLogDispatcherBuildConsumeQueue).
 */
function isQueued({ sysFlag }: RecordScan): boolean {
  const transaction = sysFlag & MessageSysFlag.TRANSACTION_MASK
  return (
    transaction !== MessageSysFlag.TRANSACTION_PREPARED && transaction !== MessageSysFlag.TRANSACTION_ROLLBACK
  )
}

function newQueue({ topic, queueId, queueOffset }: RecordScan): InspectedQueue {
  const offsets = { minOffset: queueOffset, maxOffset: queueOffset - 1 }
  return { topic, queueId, messages: 0, ...offsets, holes: 0, wrongEntries: 0 }
}

function countRecord(queue: InspectedQueue, record: RecordScan): void {
  queue.messages += record.count
  if (record.queueOffset !== queue.maxOffset + 1) queue.holes++
  queue.maxOffset = record.queueOffset + record.count - 1
}

/** Counts a message from a segment. Missing offsets are no error there, because compaction and aborts leave gaps. */
function countSorted(queues: Map<string, InspectedQueue>, message: RecordScan): void {
  const key = `${message.topic}/${message.queueId}`
  const queue = queues.get(key) ?? newQueue(message)
  queues.set(key, queue)
  queue.messages++
  queue.minOffset = Math.min(queue.minOffset, message.queueOffset)
  queue.maxOffset = Math.max(queue.maxOffset, message.queueOffset)
}

function compareQueues(one: InspectedQueue, other: InspectedQueue): number {
  if (one.topic !== other.topic) return one.topic < other.topic ? -1 : 1
  return one.queueId - other.queueId
}
