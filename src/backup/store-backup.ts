import { resolve } from 'node:path'
import { readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { FileCatalogue } from '../base/file-catalogue.ts'
import { WornDisk } from '../base/host/worn/worn-disk.ts'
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
import { HeldFiles } from './held-files.ts'
import { canHaveHashes, hidingHashes } from './hidden-hashes.ts'
import type { Job } from './job.ts'
import { hasLateCommit } from './late-commits.ts'
import { LiveLog, StoreMoved, whileThere } from './live-log.ts'
import type { LogMark, Piece, SavedFile, SavedLog, SavedStore, SegmentFile, Stored } from './manifest.ts'
import { continues, PieceChain } from './piece-chain.ts'
import { QueueFacts } from './queue-facts.ts'
import { catalogueIn } from './saved-catalogue.ts'
import { SegmentCopies } from './segment-copies.ts'
import {
  contentOf,
  faultOf,
  fileWith,
  type OpenFile,
  openStateFiles,
  policyMarkOf,
  saveFile,
} from './state-files.ts'
import { raftPlaceOf, refuseIncomplete, type Source } from './store-layout.ts'

/** How often a step begins again because the broker has changed its files. */
const ATTEMPTS_MAX = 100

/** After this many, a store that sorts is copied from `HeldFiles`: its files may go faster than they are copied. */
const UNHELD_ATTEMPTS = 2

export interface StoreBackupParts {
  readonly disk: Disk
  readonly folder: BackupFolder
  readonly job: Job
  readonly files: FileCatalogue
  /** Gets the paths of the secrets that the folder does not take. */
  readonly leftOut: Set<string>
  /** Called with each file that is new in the backup. For a piece or a segment, `all` has those of its kind so far. */
  readonly onCopied: (stored: Stored, all?: readonly (Piece | SegmentFile)[]) => Promise<void>
}

/** A store at one moment. */
interface Cut {
  readonly files: readonly OpenFile[]
  readonly log: LiveLog
  readonly segments: SegmentList | undefined
  /** The last record of the log. */
  readonly last: LogMark | undefined
  /** Further records that the log has unless it is cut. */
  readonly tails: readonly LogMark[]
  readonly facts: Pick<SavedLog, 'deletedTopics' | 'queueStarts' | 'shape'>
  /** Offset that the log had reached at a checkpoint before. */
  readonly notedEnd: number
  /** @throws StoreMoved unless the tables of the cut fit a log that was read later */
  checkFit(later: LiveLog): void
}

/** A store in the backup. */
export interface SavedCut {
  readonly store: SavedStore
  /**
   * Adds the log up to a later record. Undefined without a broker.
   * @throws StoreMoved
   */
  readonly extend?: (log: LiveLog, last: LogMark | undefined) => Promise<SavedStore>
}

interface Copying {
  readonly chain: PieceChain
  readonly copies: SegmentCopies
  readonly isHolding: boolean
}

/**
 * Backs up one store without the help of its broker, and changes nothing in it. The result is a state that a
 * kill could have left, because the end of the log is read after the tables and the list of segments
 * (docs/operations/backup.md#the-cut).
 */
export class StoreBackup {
  /** What is wrong with the store, besides damaged records. */
  problems: string[] = []
  readonly #parts: StoreBackupParts
  readonly #source: Source
  readonly #settings: StoreSettings
  /** Reads a lost page as zeros, so that only its messages are lost. */
  readonly #worn: WornDisk
  readonly #held: HeldFiles

  constructor(parts: StoreBackupParts, source: Source) {
    this.#parts = parts
    this.#source = source
    this.#settings = source.settings
    this.#worn = new WornDisk(parts.disk, SILENT_LOG)
    this.#held = new HeldFiles(this.#worn, source.settings)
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
      whileThere(() => {
        const notedEnd = this.#notedEnd
        refuseForeignStore(this.#worn, this.#settings, notedEnd !== undefined)
        return findLostLog({ disk, worn: this.#worn }, this.#settings, notedEnd)?.sign
      })
    // a log that grows during the search can look incomplete once
    const sign = await this.#repeat(async () => find() && find())
    if (sign === undefined) return
    throw new MqError(
      'badSetting',
      `the log is not completely in ${allLogDirs(this.#settings).join(', ')}: ${sign}. Give the settings of the broker with -c or --store-path-commit-log, and check that all its disks are mounted`,
    )
  }

  async readCatalogue(): Promise<EntryLog | undefined> {
    return this.#repeat(async () => this.#withFiles(catalogueIn))
  }

  /** See `hasLateCommit`. If the log cannot show it, any store that has had Kafka transactions counts. */
  async mayHaveCommittedAfter(cutAt: number): Promise<boolean> {
    const { disk, job } = this.#parts
    const queueDir = `${QUEUES_FOLDER.pathIn(this.#settings.rootDir)}/${PRODUCER_TRANSACTION_TOPIC}`
    const found = await this.#repeat(() => this.#withLog((log) => hasLateCommit(log, cutAt, job)))
    return found ?? disk.statSync(queueDir) !== undefined
  }

  /** The caller closes it. @throws StoreMoved */
  openLog(): LiveLog {
    return new LiveLog(this.#worn, allLogDirs(this.#settings), {
      rootDir: this.#settings.rootDir,
      logger: SILENT_LOG,
      held: this.#held,
    })
  }

  /** Whether this is the store of an earlier backup, or a copy of it. */
  async isSameAs({ brokerName, log: saved }: SavedStore): Promise<boolean> {
    if (brokerName !== '' && brokerName !== this.brokerName) return false
    return this.#repeat(() => this.#withLog(async (log) => continues(log, saved?.pieces ?? [])))
  }

  /**
   * @param known pieces of this log that the folder has
   * @param knownSegments the same for segments
   * @throws MqError busy; the disk's error
   */
  async run(known: readonly Piece[], knownSegments: readonly SegmentFile[]): Promise<SavedCut> {
    const { disk, folder, job, onCopied } = this.#parts
    const { dir, hasBroker } = this.#source
    const chain = new PieceChain({ folder, job, onCopied: (pieces, piece) => onCopied(piece, pieces) }, known)
    const store = { dir, brokerName: this.brokerName }
    const source = { disk: this.#worn, place: this.#settings, held: this.#held }
    const copies = new SegmentCopies(
      { ...source, folder, job, onCopied: (files, file) => onCopied(file, files) },
      knownSegments,
    )
    return this.#repeat<SavedCut>(async (attempt) => {
      this.problems = []
      if (!hasBroker) return { store: { ...store, files: await this.#save(this.#openFiles()) } }
      const isHolding = attempt > UNHELD_ATTEMPTS && copies.list() !== undefined
      // the bulk comes before the cut, so that retention has little time to delete what the cut needs
      await copies.copyAhead()
      const lastAt = await this.#withLog(async (log) => {
        chain.follow(log)
        chain.dropRepaired(log)
        if (!isHolding) await chain.extend(log, log.completeEnd)
        return log.findLastRecord()
      })
      // after the bulk, which can take long, and before the end of the log, which must reach this term
      const place = raftPlaceOf(disk, this.#settings.rootDir)
      const copying = { chain, copies, isHolding }
      const cut = await this.#cut(lastAt, copying)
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
          extend: async (log, last) => ({ ...saved, log: await this.#extend(cut, chain, { log, last }) }),
        }
      } finally {
        cut.log.close()
        this.#held.release()
      }
    })
  }

  /**
   * @param lastAt offset of a record near the end of the log
   * @throws StoreMoved
   */
  async #cut(lastAt: number, { copies, isHolding }: Copying): Promise<Cut> {
    const { disk, job } = this.#parts
    const deletions = (): ReadonlyMap<string, number> => deletedTopicsIn(disk, this.#settings.rootDir)
    const notedEnd = this.#notedEnd ?? 0
    const before = await this.#withLog(async (log) => ({
      firstOffset: log.firstOffset,
      lastAt: log.lastRecordFrom(lastAt)?.from ?? lastAt,
    }))
    const deletedTopics = deletions()
    await job.breathe()
    refuseIncomplete(disk, this.#settings.rootDir)
    // after the start of the log and before its end: it has all that was sorted, and nothing that later records caused
    const segments = copies.list()
    const files = this.#openFiles()
    try {
      if (isHolding) this.#held.hold(copies.missingPaths(segments))
      // tables forget aborts and carried parts that newer segments have made obsolete
      if (JSON.stringify(copies.list()) !== JSON.stringify(segments))
        throw new StoreMoved('the segments have changed')
      const policyMark = policyMarkOf(files)
      const checkFit = (log: LiveLog): void => {
        // otherwise old offsets could belong to a new topic of the same name
        if ([...deletions()].join() !== [...deletedTopics].join()) throw new StoreMoved('a topic was deleted')
        // deletions and timers that refer to expired files are forgotten
        if (log.firstOffset !== before.firstOffset) throw new StoreMoved('a file of the log has expired')
        if (policyMark !== this.#withFiles(policyMarkOf))
          throw new StoreMoved('topic settings or the format have changed')
      }
      await job.breathe()
      return await this.#withLog(async (log) => {
        const last = log.lastRecordFrom(before.lastAt)
        if (!last && before.lastAt !== log.firstOffset) throw new StoreMoved('the log was cut')
        checkFit(log)
        if (isHolding)
          this.#held.hold(
            log.files.map(({ start }) => log.pathOf(start)),
            log.fileBytes,
          )
        // a held file keeps its records although a cut of the log has deleted it
        const tails = isHolding ? log.fileTailsBefore(last?.from ?? 0) : []
        const facts = await this.#factsOf(log, last, deletedTopics)
        return { files, log, segments, last, tails, facts, notedEnd, checkFit }
      })
    } catch (error) {
      for (const { file } of files) file.closeSync()
      this.#held.release()
      throw error
    }
  }

  /** @throws StoreMoved */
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
    const isLeftOut = !folder.shelf.takesSecrets && files.isSecret(path)
    // a start creates some of them again, so an operator need not keep those
    if (isLeftOut && files.find(path)?.rules.repairedFrom !== 'scratch')
      leftOut.add(resolve(this.#settings.rootDir, path))
    return isLeftOut
  }

  /** @returns undefined if there is nothing to hide */
  #withoutHashes(open: OpenFile, all: readonly OpenFile[]): OpenFile | undefined {
    const { path } = open
    if (this.#parts.folder.shelf.takesSecrets || !canHaveHashes(path)) return undefined
    const plain = contentOf(open)
    const { content, problem } = runToEnd(hidingHashes(path, plain, all))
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
        if (check && !runToEnd(check(this.#worn, path)) && this.#worn.statSync(path)) {
          this.problems.push(
            `${path} is damaged, and not in the backup. A restored broker builds it from the log`,
          )
          continue
        }
        const fault = faultOf(each)
        const hidden = this.#withoutHashes(each, files)
        const { isNew, stored } = await saveFile(this.#parts, hidden ?? each)
        if (each.fault === undefined && this.#worn.hasLost(path, 0, each.bytes))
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

  /** @throws StoreMoved */
  async #saveCut(
    cut: Cut,
    { chain, copies }: Copying,
  ): Promise<Pick<SavedStore, 'files' | 'log' | 'segments'>> {
    const files = await this.#save(cut.files)
    const segments = cut.segments && (await copies.save(cut.segments))
    const log = await saveLog(cut, chain)
    this.problems = [...this.problems, ...this.#lossesOf(cut, log.pieces)]
    return { files, segments, log }
  }

  /** @throws StoreMoved */
  async #extend(cut: Cut, chain: PieceChain, later: Pick<Cut, 'last' | 'log'>): Promise<SavedLog> {
    await this.#withLog(async (present) => {
      cut.checkFit(present)
      // the search for the end could not follow the broker into a new file
      if (!later.log.has(present.completeEnd) && present.files.length > 0)
        throw new StoreMoved('the log has other files')
    })
    return saveLog({ ...cut, ...later, tails: cut.last ? [cut.last] : [] }, chain)
  }

  /** @throws StoreMoved */
  async #factsOf(
    log: LiveLog,
    last: LogMark | undefined,
    deletedTopics: ReadonlyMap<string, number>,
  ): Promise<Cut['facts']> {
    const { consumeQueueFileBytes, delayLevels, index, rootDir } = this.#settings
    const facts = new QueueFacts(this.#worn, rootDir)
    const shape = { consumeQueueFileBytes, index, delayLevels: facts.delayLevels(log, delayLevels) }
    log.close()
    const queueStarts = await facts.starts(this.#parts.job, log.firstOffset, deletedTopics)
    // entries of queues go with their log file
    if (last && !this.#worn.statSync(log.pathOf(last.from)))
      throw new StoreMoved('the end of the log was deleted')
    this.problems = [...this.problems, ...facts.unreadable]
    return { deletedTopics: [...deletedTopics], queueStarts, shape }
  }

  /** Signs of messages that the store had, and that the backup does not have. */
  #lossesOf({ last, log, notedEnd }: Cut, pieces: readonly Piece[]): string[] {
    const { rootDir } = this.#settings
    const end = last?.end ?? log.firstOffset
    const losses: string[] = []
    // only a replica replaces a missing file without an operator's consent
    const isReplica = DAMAGE_FILE.existsIn(this.#parts.disk, rootDir)
    for (let start = log.firstOffset; start < end; start += log.fileBytes)
      if (!log.has(start) || (isReplica && isBlankFile(log, start))) {
        const isSaved = pieces.some(({ from, records }) => from === start && records > 0)
        losses.push(
          `the file ${offsetName(start)} of the log of ${rootDir} is missing. The backup has ${isSaved ? 'an earlier copy' : 'none of its messages'}`,
        )
      }
    // a checkpoint can be after the blank at the end of a file
    if (notedEnd > end && notedEnd !== log.startOf(end) + log.fileBytes)
      losses.push(
        `the log of ${rootDir} has no whole message from offset ${end} on, although it reached ${notedEnd}`,
      )
    if (
      [SYNC_FAILED_FILE, UNSAVED_FILE].some((file) => file.existsIn(this.#parts.disk, this.#settings.rootDir))
    )
      losses.push(
        `the disk of ${rootDir} has failed to sync, so the newest messages may be missing. Back up again when the broker accepts messages`,
      )
    return losses
  }

  get #notedEnd(): number | undefined {
    return usablePositions(POSITIONS_FILE.in(this.#parts.disk, this.#settings.rootDir), SILENT_LOG)
      ?.dispatched
  }

  #openFiles(): OpenFile[] {
    return openStateFiles(this.#worn, this.#settings.rootDir, this.#parts.files)
  }

  async #withLog<Result>(use: (log: LiveLog) => Promise<Result>): Promise<Result> {
    const log = this.openLog()
    try {
      return await use(log)
    } finally {
      log.close()
    }
  }

  async #repeat<Result>(step: (attempt: number) => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await step(attempt)
      } catch (cause) {
        if (!(cause instanceof StoreMoved)) throw cause
        if (attempt === ATTEMPTS_MAX)
          throw new MqError(
            'busy',
            `${this.#settings.rootDir} changes faster than it can be copied (${cause.message}). Use a higher --rate or a faster disk`,
            { cause },
          )
        await this.#parts.job.breathe()
      }
    }
  }
}

/** @throws StoreMoved */
async function saveLog({ facts, last, log, tails }: Cut, chain: PieceChain): Promise<SavedLog> {
  const end = last?.end ?? log.firstOffset
  chain.follow(log)
  await chain.extend(log, end)
  log.close()
  if (![...tails, last].every((mark) => !mark || log.holds(mark))) throw new StoreMoved('the log was cut')
  const files = log.files.filter(({ start }, at) => at === 0 || start < end)
  return { fileBytes: log.fileBytes, files, end, pieces: chain.pieces, ...facts }
}
