import { resolve } from 'node:path'
import { readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { FileCatalogue } from '../base/file-catalogue.ts'
import { LossTolerantDisk } from '../base/host/worn/loss-tolerant-disk.ts'
import type { Disk } from '../base/host.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import { runToEnd } from '../base/steps.ts'
import { BROKER_NAME_FILE } from '../broker/broker-name.ts'
import type { EntryLog } from '../protocol/catalogue/entry-log.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../protocol/model/names.ts'
import { exclusionOf } from '../replication/exclusion.ts'
import { DAMAGE_FILE } from '../store/commit-log/damage-file.ts'
import { SYNC_FAILED_FILE } from '../store/commit-log/sync-failure-mark.ts'
import { UNSAVED_FILE } from '../store/commit-log/unsaved-copy.ts'
import { isBlankFile } from '../store/commit-log/whole-records.ts'
import { deletedTopicsIn } from '../store/consume-queue/queue-inventory.ts'
import { offsetName } from '../store/files/file-sequence.ts'
import { QUEUES_FOLDER } from '../store/files/store-layout.ts'
import { refuseForeignStore } from '../store/recovery/foreign-store.ts'
import { findLostLog } from '../store/recovery/lost-log.ts'
import { POSITIONS_FILE, usablePositions } from '../store/recovery/recovery-positions.ts'
import type { Manifest as SegmentList } from '../store/segments/manifest.ts'
import { checkStoreFormat } from '../store/store-format.ts'
import { allLogDirs, type StoreSettings } from '../store/store-settings.ts'
import type { BackupFolder } from './backup-folder.ts'
import { canHaveHashes, encryptingHashes } from './encrypted-hashes.ts'
import { HeldFiles } from './held-files.ts'
import type { Job } from './job.ts'
import { hasLateCommit } from './late-commits.ts'
import { LiveLog, readUnlessDeleted, StoreChangedError } from './live-log.ts'
import type {
  BackupLogPiece,
  LogMark,
  SavedFile,
  SavedLog,
  SavedStore,
  SegmentFile,
  StoredBlob,
} from './manifest.ts'
import { continuesPieces, PieceChain } from './piece-chain.ts'
import { QueueStateReader } from './queue-state-reader.ts'
import { catalogueIn } from './saved-catalogue.ts'
import { SegmentCopies } from './segment-copies.ts'
import {
  contentOf,
  faultOf,
  fileWith,
  type OpenFile,
  openStateFiles,
  saveFile,
  topicPolicyHashOf,
} from './state-files.ts'
import { type BackupSource, raftPositionOf, refuseIncomplete } from './store-layout.ts'

/** Maximum number of attempts at a backup step while the broker keeps changing its files. */
const ATTEMPTS_MAX = 100

/** After this many attempts, a store with segments is copied from files held open, as they may vanish too fast. */
const UNHELD_ATTEMPTS = 2

export interface StoreBackupParts {
  readonly disk: Disk
  readonly folder: BackupFolder
  readonly job: Job
  readonly files: FileCatalogue
  /** Receives the paths of the secret files that the backup target does not accept. */
  readonly leftOut: Set<string>
  /** Called for each newly copied file. For a log piece or segment, `all` lists all of that kind so far. */
  readonly onCopied: (stored: StoredBlob, all?: readonly (BackupLogPiece | SegmentFile)[]) => Promise<void>
}

/** A consistent view of a store's files, log and segments at one moment. */
interface ConsistentCut {
  readonly files: readonly OpenFile[]
  readonly log: LiveLog
  readonly segments: SegmentList | undefined
  /** The last record of the log. */
  readonly last: LogMark | undefined
  /** Earlier log records that are checked again after the copy, to detect that the log was truncated meanwhile. */
  readonly tails: readonly LogMark[]
  readonly facts: Pick<SavedLog, 'deletedTopics' | 'queueStarts' | 'shape'>
  /** The log's end offset according to the store's last checkpoint. A shorter log has lost messages. */
  readonly savedEnd: number
  /** @throws StoreChangedError if the captured tables are inconsistent with a log that was read later */
  checkFit(later: LiveLog): void
}

/** A store as saved in the backup, with a way to extend its log. */
export interface SavedCut {
  readonly store: SavedStore
  /**
   * Copies more of the log, up to a later record. Undefined if the store has no broker.
   * @throws StoreChangedError
   */
  readonly extend?: (log: LiveLog, last: LogMark | undefined) => Promise<SavedStore>
}

interface CopyProgress {
  readonly chain: PieceChain
  readonly copies: SegmentCopies
  readonly isHolding: boolean
}

/**
 * Backs up one store read-only, without its broker's help. The result is a state that a kill could have left, because
 * the log end is read after the tables and the segment list (src/backup/README.md#the-cut).
 */
export class StoreBackup {
  /** What is wrong with the store, besides damaged records. */
  problems: string[] = []
  readonly #parts: StoreBackupParts
  readonly #source: BackupSource
  readonly #settings: StoreSettings
  /** Reads an unreadable disk page as zeros, so that only the messages on that page are lost. */
  readonly #tolerantDisk: LossTolerantDisk
  readonly #held: HeldFiles

  constructor(parts: StoreBackupParts, source: BackupSource) {
    this.#parts = parts
    this.#source = source
    this.#settings = source.settings
    this.#tolerantDisk = new LossTolerantDisk(parts.disk, SILENT_LOG)
    this.#held = new HeldFiles(this.#tolerantDisk, source.settings)
  }

  get brokerName(): string {
    return (
      readFile(this.#parts.disk, BROKER_NAME_FILE.pathIn(this.#settings.rootDir))?.toString().trim() ?? ''
    )
  }

  /**
   * Refuses a store that cannot be copied completely.
   * @throws MqError
   */
  async check(): Promise<void> {
    const { disk } = this.#parts
    const { rootDir } = this.#settings
    checkStoreFormat({ disk }, rootDir)
    if (!this.#source.hasBroker) return
    refuseIncomplete(disk, rootDir)
    const find = (): string | undefined =>
      readUnlessDeleted(() => {
        const savedEnd = this.#checkpointedLogEnd
        refuseForeignStore(this.#tolerantDisk, this.#settings, savedEnd !== undefined)
        return findLostLog({ disk, worn: this.#tolerantDisk }, this.#settings, savedEnd)?.sign
      })
    // Search twice, because a log that grows during the search can look incomplete once.
    const sign = await this.#retryOnStoreChange(async () => find() && find())
    if (sign === undefined) return
    throw new MqError(
      'badSetting',
      `the log is not completely in ${allLogDirs(this.#settings).join(', ')}: ${sign}. Give the settings of the broker with -c or --store-path-commit-log, and check that all its disks are mounted`,
    )
  }

  async readCatalogue(): Promise<EntryLog | undefined> {
    return this.#retryOnStoreChange(async () => this.#withFiles(catalogueIn))
  }

  /** Whether the log has a cross-group Kafka commit after `cutAt`. If unknown, whether it ever had a transaction. */
  async mayHaveCommittedAfter(cutAt: number): Promise<boolean> {
    const { disk, job } = this.#parts
    const queueDir = `${QUEUES_FOLDER.pathIn(this.#settings.rootDir)}/${PRODUCER_TRANSACTION_TOPIC}`
    const found = await this.#retryOnStoreChange(() => this.#withLog((log) => hasLateCommit(log, cutAt, job)))
    return found ?? disk.statSync(queueDir) !== undefined
  }

  /** Opens the store's log. The caller must close it. @throws StoreChangedError */
  openLog(): LiveLog {
    return new LiveLog(this.#tolerantDisk, allLogDirs(this.#settings), {
      rootDir: this.#settings.rootDir,
      logger: SILENT_LOG,
      held: this.#held,
    })
  }

  /** Whether this is the store of an earlier backup, or a copy of it. */
  async isSameAs({ brokerName, log: saved }: SavedStore): Promise<boolean> {
    if (brokerName !== '' && brokerName !== this.brokerName) return false
    return this.#retryOnStoreChange(() =>
      this.#withLog(async (log) => continuesPieces(log, saved?.pieces ?? [])),
    )
  }

  /**
   * @param known log pieces that the backup folder already has
   * @param knownSegments segments that it already has
   * @throws MqError busy; the disk's error
   */
  async run(known: readonly BackupLogPiece[], knownSegments: readonly SegmentFile[]): Promise<SavedCut> {
    const { disk, folder, job, onCopied } = this.#parts
    const { dir, hasBroker } = this.#source
    const chain = new PieceChain({ folder, job, onCopied: (pieces, piece) => onCopied(piece, pieces) }, known)
    const store = { dir, brokerName: this.brokerName }
    const source = { disk: this.#tolerantDisk, place: this.#settings, held: this.#held }
    const copies = new SegmentCopies(
      { ...source, folder, job, onCopied: (files, file) => onCopied(file, files) },
      knownSegments,
    )
    return this.#retryOnStoreChange<SavedCut>(async (attempt) => {
      this.problems = []
      if (!hasBroker) return { store: { ...store, files: await this.#save(this.#openFiles()) } }
      const isHolding = attempt > UNHELD_ATTEMPTS && copies.list() !== undefined
      // Copy most data before the consistent cut, so that retention has little time to delete what the cut needs.
      await copies.copyAhead()
      const lastAt = await this.#withLog(async (log) => {
        chain.follow(log)
        chain.dropRepaired(log)
        if (!isHolding) await chain.extend(log, log.completeEnd)
        return log.findLastRecord()
      })
      // Read the Raft term after the slow bulk copy but before the log end, so that the saved log is not older.
      const place = raftPositionOf(disk, this.#settings.rootDir)
      const copying = { chain, copies, isHolding }
      const cut = await this.#takeConsistentCut(lastAt, copying)
      try {
        const saved = { ...store, ...place, ...(await this.#saveCut(cut, copying)) }
        refuseIncomplete(disk, this.#settings.rootDir)
        const exclusion = exclusionOf(disk, this.#settings.rootDir)
        if (exclusion !== undefined)
          this.problems.push(
            `${this.#settings.rootDir} does not copy its group, so back up another replica too: ${exclusion}`,
          )
        return {
          store: saved,
          extend: async (log, last) => ({
            ...saved,
            log: await this.#extendSavedLog(cut, chain, { log, last }),
          }),
        }
      } finally {
        cut.log.close()
        this.#held.release()
      }
    })
  }

  /**
   * @param lastAt offset of a record near the end of the log
   * @throws StoreChangedError
   */
  async #takeConsistentCut(lastAt: number, { copies, isHolding }: CopyProgress): Promise<ConsistentCut> {
    const { disk, job } = this.#parts
    const deletions = (): ReadonlyMap<string, number> => deletedTopicsIn(disk, this.#settings.rootDir)
    const savedEnd = this.#checkpointedLogEnd ?? 0
    const before = await this.#withLog(async (log) => ({
      firstOffset: log.firstOffset,
      lastAt: log.lastRecordFrom(lastAt)?.from ?? lastAt,
    }))
    const deletedTopics = deletions()
    await job.yieldToEventLoop()
    refuseIncomplete(disk, this.#settings.rootDir)
    // Read the segment list between reading the log's start and its end. It then has all records that have left the
    // log, and no effects of records after that end.
    const segments = copies.list()
    const files = this.#openFiles()
    try {
      if (isHolding) this.#held.hold(copies.missingPaths(segments))
      // Retry if the segments changed: tables drop aborts and carried records that newer segments make obsolete.
      if (JSON.stringify(copies.list()) !== JSON.stringify(segments))
        throw new StoreChangedError('the segments have changed')
      const policyMark = topicPolicyHashOf(files)
      const checkFit = (log: LiveLog): void => {
        // Retry after a topic deletion, or old offsets could be applied to a new topic with the same name.
        if ([...deletions()].join() !== [...deletedTopics].join())
          throw new StoreChangedError('a topic was deleted')
        // Retry if a log file expired, because the broker drops deletions and timers that refer to it.
        if (log.firstOffset !== before.firstOffset)
          throw new StoreChangedError('a file of the log has expired')
        if (policyMark !== this.#withFiles(topicPolicyHashOf))
          throw new StoreChangedError('topic settings or the format have changed')
      }
      await job.yieldToEventLoop()
      return await this.#withLog(async (log) => {
        const last = log.lastRecordFrom(before.lastAt)
        if (!last && before.lastAt !== log.firstOffset) throw new StoreChangedError('the log was cut')
        checkFit(log)
        if (isHolding)
          this.#held.hold(
            log.files.map(({ start }) => log.pathOf(start)),
            log.fileBytes,
          )
        // A file that is held open keeps its records after a log truncation, so remember records to check later.
        const tails = isHolding ? log.fileTailsBefore(last?.from ?? 0) : []
        const facts = await this.#queueStateOf(log, last, deletedTopics)
        return { files, log, segments, last, tails, facts, savedEnd, checkFit }
      })
    } catch (error) {
      for (const { file } of files) file.closeSync()
      this.#held.release()
      throw error
    }
  }

  /** Copies the state files, segments and log of a consistent cut. @throws StoreChangedError */
  #withFiles<Result>(read: (files: readonly OpenFile[]) => Result): Result {
    const files = this.#openFiles()
    try {
      return read(files)
    } finally {
      for (const { file } of files) file.closeSync()
    }
  }

  #leavesOut(path: string): boolean {
    const { files, folder, leftOut } = this.#parts
    const isLeftOut = !folder.target.takesSecrets && files.isSecret(path)
    // Do not list the secrets that a starting broker creates again. The operator need not keep those.
    if (isLeftOut && files.find(path)?.rules.repairedFrom !== 'scratch')
      leftOut.add(resolve(this.#settings.rootDir, path))
    return isLeftOut
  }

  /** Returns a state file with its password hashes encrypted; undefined if it has no hashes to encrypt. */
  #withEncryptedHashes(open: OpenFile, all: readonly OpenFile[]): OpenFile | undefined {
    const { path } = open
    if (this.#parts.folder.target.takesSecrets || !canHaveHashes(path)) return undefined
    const plain = contentOf(open)
    const { content, problem } = runToEnd(encryptingHashes(path, plain, all))
    if (problem) this.problems.push(`${this.#settings.rootDir}/${problem}`)
    return content.equals(plain) ? undefined : { path, bytes: content.length, file: fileWith(content) }
  }

  /** Copies the files and closes them. */
  async #save(files: readonly OpenFile[]): Promise<SavedFile[]> {
    const saved: SavedFile[] = []
    try {
      this.#parts.job.begin('copying tables', 2 * files.reduce((sum, { bytes }) => sum + bytes, 0))
      for (const each of files.filter(({ path }) => !this.#leavesOut(path))) {
        const path = `${this.#settings.rootDir}/${each.path}`
        const check = this.#parts.files.find(each.path)?.rules.check
        if (check && !runToEnd(check(this.#tolerantDisk, path)) && this.#tolerantDisk.statSync(path)) {
          this.problems.push(
            `${path} is damaged, and not in the backup. A restored broker builds it from the log`,
          )
          continue
        }
        const fault = faultOf(each)
        const hidden = this.#withEncryptedHashes(each, files)
        const { isNew, stored } = await saveFile(this.#parts, hidden ?? each)
        if (each.fault === undefined && this.#tolerantDisk.hasLost(path, 0, each.bytes))
          this.problems.push(`${path} has a page that the disk cannot read. The backup has zeros there`)
        else if (fault) this.problems.push(`${path} is damaged: ${fault}`)
        if (isNew) await this.#parts.onCopied(stored)
        saved.push({ path: each.path, ...stored, ...(hidden && { hasHiddenHashes: true }) })
      }
      return saved
    } finally {
      for (const { file } of files) file.closeSync()
    }
  }

  /** Extends the saved log up to a later record. @throws StoreChangedError */
  async #saveCut(
    cut: ConsistentCut,
    { chain, copies }: CopyProgress,
  ): Promise<Pick<SavedStore, 'files' | 'log' | 'segments'>> {
    const files = await this.#save(cut.files)
    const segments = cut.segments && (await copies.save(cut.segments))
    const log = await saveLog(cut, chain)
    this.problems = [...this.problems, ...this.#lossesOf(cut, log.pieces)]
    return { files, segments, log }
  }

  /** Reads the queues' start offsets and layout, which a restore cannot rebuild. @throws StoreChangedError */
  async #extendSavedLog(
    cut: ConsistentCut,
    chain: PieceChain,
    later: Pick<ConsistentCut, 'last' | 'log'>,
  ): Promise<SavedLog> {
    await this.#withLog(async (present) => {
      cut.checkFit(present)
      // The broker has started a new log file, which the search for the log end did not see.
      if (!later.log.has(present.completeEnd) && present.files.length > 0)
        throw new StoreChangedError('the log has other files')
    })
    return saveLog({ ...cut, ...later, tails: cut.last ? [cut.last] : [] }, chain)
  }

  /** Copies the log up to the cut's last record. @throws StoreChangedError if the log was truncated meanwhile */
  async #queueStateOf(
    log: LiveLog,
    last: LogMark | undefined,
    deletedTopics: ReadonlyMap<string, number>,
  ): Promise<ConsistentCut['facts']> {
    const { consumeQueueFileBytes, delayLevels, index, rootDir } = this.#settings
    const facts = new QueueStateReader(this.#tolerantDisk, rootDir)
    const shape = { consumeQueueFileBytes, index, delayLevels: facts.delayLevels(log, delayLevels) }
    log.close()
    const queueStarts = await facts.findQueueStarts(this.#parts.job, log.firstOffset, deletedTopics)
    // Retry if the last log file is gone, because its queue entries were deleted with it.
    if (last && !this.#tolerantDisk.statSync(log.pathOf(last.from)))
      throw new StoreChangedError('the end of the log was deleted')
    this.problems = [...this.problems, ...facts.unreadable]
    return { deletedTopics: [...deletedTopics], queueStarts, shape }
  }

  /** Describes the messages that the store once had and that are missing from the backup. */
  #lossesOf({ last, log, savedEnd }: ConsistentCut, pieces: readonly BackupLogPiece[]): string[] {
    const { rootDir } = this.#settings
    const end = last?.end ?? log.firstOffset
    const losses: string[] = []
    // A blank log file counts as lost only on a replica, which recreates missing files without asking the operator.
    const isReplica = DAMAGE_FILE.existsIn(this.#parts.disk, rootDir)
    for (let start = log.firstOffset; start < end; start += log.fileBytes)
      if (!log.has(start) || (isReplica && isBlankFile(log, start))) {
        const isSaved = pieces.some(({ from, records }) => from === start && records > 0)
        losses.push(
          `the file ${offsetName(start)} of the log of ${rootDir} is missing. The backup has ${isSaved ? 'an earlier copy' : 'none of its messages'}`,
        )
      }
    // It is no loss if the checkpoint is just past the padding at the end of a file.
    if (savedEnd > end && savedEnd !== log.startOf(end) + log.fileBytes)
      losses.push(
        `the log of ${rootDir} has no whole message from offset ${end} on, although it reached ${savedEnd}`,
      )
    if (
      [SYNC_FAILED_FILE, UNSAVED_FILE].some((file) => file.existsIn(this.#parts.disk, this.#settings.rootDir))
    )
      losses.push(
        `the disk of ${rootDir} has failed to sync, so the newest messages may be missing. Back up again when the broker accepts messages`,
      )
    return losses
  }

  get #checkpointedLogEnd(): number | undefined {
    return usablePositions(POSITIONS_FILE.in(this.#parts.disk, this.#settings.rootDir), SILENT_LOG)
      ?.dispatched
  }

  #openFiles(): OpenFile[] {
    return openStateFiles(this.#tolerantDisk, this.#settings.rootDir, this.#parts.files)
  }

  async #withLog<Result>(use: (log: LiveLog) => Promise<Result>): Promise<Result> {
    const log = this.openLog()
    try {
      return await use(log)
    } finally {
      log.close()
    }
  }

  async #retryOnStoreChange<Result>(step: (attempt: number) => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await step(attempt)
      } catch (cause) {
        if (!(cause instanceof StoreChangedError)) throw cause
        if (attempt === ATTEMPTS_MAX)
          throw new MqError(
            'busy',
            `${this.#settings.rootDir} changes faster than it can be copied (${cause.message}). Use a higher --rate or a faster disk`,
            { cause },
          )
        await this.#parts.job.yieldToEventLoop()
      }
    }
  }
}

/** @throws StoreChangedError */
async function saveLog({ facts, last, log, tails }: ConsistentCut, chain: PieceChain): Promise<SavedLog> {
  const end = last?.end ?? log.firstOffset
  chain.follow(log)
  await chain.extend(log, end)
  log.close()
  if (![...tails, last].every((mark) => !mark || log.matchesMark(mark)))
    throw new StoreChangedError('the log was cut')
  const files = log.files.filter(({ start }, at) => at === 0 || start < end)
  return { fileBytes: log.fileBytes, files, end, pieces: chain.pieces, ...facts }
}
