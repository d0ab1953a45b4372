import { dirname } from 'node:path'
import { errnoOf, MqError } from '../../base/errors.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Disk, Host } from '../../base/host.ts'
import { jsonLine } from '../../base/saved-state.ts'
import type { StepRunner } from '../../base/steps.ts'
import { StateFile, StoreFile } from '../../base/store-file.ts'
import type { Turn } from '../../base/turn.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { CUT_FOLDER, type CutReport, copyTail } from '../commit-log/cut-tail.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { filesIn } from '../files/file-folders.ts'
import { writeAll } from '../files/file-sequence.ts'
import { MessageStore } from '../message-store.ts'
import { ABORT_FILE } from '../recovery/abort-file.ts'
import { segmentDirs, usesSegments } from '../segments/segment-files.ts'
import { allLogDirs, type StoreSettings } from '../store-settings.ts'
import { REPLACED_FOLDER, setAside, setSegmentsAside } from './replaced-files.ts'

const READ_BYTES = 4 * 1024 * 1024

interface TruncationPlan {
  /** Offset at which the log must end; 0 to begin again with an empty one. */
  readonly endsAt: number
  /** Whether the old log files are moved to `ternmq/cut` instead of being deleted. */
  readonly isKept: boolean
  /** Whether old log files are moved to `ternmq/expired`, as the master has deleted some. `isKept` overrides this. */
  readonly isExpired?: boolean
  /** Whether the old segments are kept in `ternmq/expired`. They may have messages that the group lacks. */
  readonly keepsSegments?: boolean
  /** Whether the old log and segments are kept in `ternmq/replaced`. */
  readonly isReplaced?: boolean
  readonly isCut: boolean
  /** End of the master's log. Until this slave has copied up to there, it lacks messages that it had before. */
  readonly completeAt: number
}

export const TRUNCATION_FILE = new StateFile<TruncationPlan>('ternmq/log-cut.json', {
  about: 'what a rebuild of a replica still has to do',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  codec: { encode: jsonLine, decode },
})

export const EXPIRED_FOLDER = new StoreFile('ternmq/expired/', {
  about: 'old log of a slave that was too far behind, and old segments of a replica, after a rebuild',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/**
 * Removes the end of a slave's log, or all of it, so that it can copy its master again. The plan is
 * a file of the store, written first and deleted last: a start after a kill at any point continues.
 */
export class LogTruncation {
  readonly #disk: Disk
  readonly #rootDir: string
  #plan: TruncationPlan | undefined

  /** Loads the saved truncation plan, if any. @throws MqError storeUnreadable */
  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#rootDir = rootDir
    this.#plan = TRUNCATION_FILE.in(disk, rootDir).read()
  }

  get path(): string {
    return TRUNCATION_FILE.pathIn(this.#rootDir)
  }

  /** Log offset up to which this slave must copy its master before it may be promoted. */
  get completeAt(): number {
    return this.#plan?.completeAt ?? 0
  }

  /**
   * Backs up the messages from a log offset on, for `ternmq store restore`. The store may be open, but must not get
   * messages.
   * @returns undefined when there are none
   */
  save(store: MessageStore, { clock }: Pick<Host, 'clock'>, from: number): CutReport | undefined {
    const parts = { disk: this.#disk, clock, files: store.log.files, dir: this.#cutDir }
    return copyTail(parts, from, 'the master does not have it')
  }

  /** Saves the plan, so that the next start removes a part of the log. */
  plan(plan: Omit<TruncationPlan, 'isCut'>): void {
    this.#savePlan({ ...plan, isCut: false })
  }

  /** Plans to drop the whole log, because this replica is so far behind that the others' logs begin after its end. */
  planStartOver(completeAt: number): void {
    // Do not overwrite an earlier backup in `ternmq/replaced`: it is worth more than this unfinished copy.
    const isReplaced = !this.#disk.statSync(REPLACED_FOLDER.pathIn(this.#rootDir))
    this.plan({ endsAt: 0, isKept: false, isReplaced, completeAt })
  }

  /** Operator text that says where the old segments are kept (`keepsSegments`). */
  get keptSegmentsNotice(): string {
    return `Its segments may have messages that its group lacks, and are in ${this.expiredDir} now, or in expired/ of the log's folder if that is on another disk. Delete them when you do not need them.`
  }

  /** Deletes the plan. Called when the slave has caught up, or an operator accepts that it has not. */
  forget(): void {
    this.#plan = undefined
    TRUNCATION_FILE.deleteIn(this.#disk, this.#rootDir)
    this.#disk.syncDirSync(`${this.#rootDir}/ternmq`)
  }

  /**
   * Carries out the plan, if there is one. The store must be closed.
   * @throws MqError storeUnreadable; the disk's error. The next start tries again
   */
  async finish(
    host: Host,
    turn: Turn,
    settings: StoreSettings,
    recovery: StepRunner,
    files: FileCatalogue,
  ): Promise<void> {
    const plan = this.#plan
    if (!plan || plan.isCut) return
    this.#remove(files.removedBy('truncation'))
    if (plan.endsAt === 0) {
      this.#setAside(plan, settings)
      this.#removeLog(host, settings, this.#backupDirFor(plan))
      for (const dir of segmentDirs(settings)) this.#emptyFolder(dir)
      this.#remove(files.removedBy('logReset'))
    } else {
      const store = new MessageStore(host, turn, { ...settings, endsAt: plan.endsAt })
      await recovery.run(store.opening())
      try {
        // A segment that the truncation has dropped may also have had older records, which must be fetched again.
        store.damage.sorted.isIncomplete ||= usesSegments(store)
        if (store.damage.sorted.isIncomplete) store.damage.save()
      } finally {
        await store.close()
      }
      // Keep the plan while an `abort` file exists, because the truncated store is not durable yet.
      if (ABORT_FILE.existsIn(this.#disk, this.#rootDir))
        throw new MqError(
          'storeUnreadable',
          'the log was cut, but its queues could not be saved: start again',
        )
    }
    const text =
      plan.endsAt === 0
        ? 'the whole log, to copy it again'
        : 'the part of the log that the master does not have'
    host.log.warn({ end: plan.endsAt }, `removed ${text}`)
    if (plan.completeAt > 0) this.#savePlan({ ...plan, isCut: true })
    else this.forget()
  }

  get #cutDir(): string {
    return CUT_FOLDER.pathIn(this.#rootDir)
  }

  /** Folder for old log files that the master has already deleted. `ternmq store restore` ignores it. */
  get expiredDir(): string {
    return EXPIRED_FOLDER.pathIn(this.#rootDir)
  }

  /** Moves the old segments, and the log if the plan says so, to a folder with the layout of a store. */
  #setAside({ isReplaced, keepsSegments }: TruncationPlan, settings: StoreSettings): void {
    if (!isReplaced && !keepsSegments) return
    const rootDir = this.#rootDir
    setSegmentsAside(this.#disk, settings, isReplaced ? REPLACED_FOLDER : EXPIRED_FOLDER)
    for (const dir of isReplaced ? allLogDirs(settings) : [])
      setAside(this.#disk, { rootDir, dir, target: `${REPLACED_FOLDER.pathIn(rootDir)}/commitlog` })
  }

  #backupDirFor({ isExpired, isKept }: TruncationPlan): string | undefined {
    if (isKept) return this.#cutDir
    return isExpired ? this.expiredDir : undefined
  }

  /** Deletes all log files, or moves them to the folder `keptIn`. */
  #removeLog({ clock }: Host, settings: StoreSettings, keptIn: string | undefined): void {
    const disk = this.#disk
    // Also create `ternmq/cut`, so that an operator can move expired files there to restore them.
    if (keptIn) for (const dir of [keptIn, this.#cutDir]) disk.mkdirSync(dir)
    if (keptIn) disk.syncDirSync(dirname(keptIn))
    for (const dir of allLogDirs(settings).filter((each) => disk.statSync(each))) {
      for (const name of filesIn(disk, dir)) {
        if (keptIn) move(disk, `${dir}/${name}`, `${keptIn}/${name}-${clock.nowMs()}`)
        else disk.unlinkSync(`${dir}/${name}`)
      }
      if (keptIn) disk.syncDirSync(keptIn)
      disk.syncDirSync(dir)
    }
  }

  /** Empties the folders and deletes the single files, durably. */
  #remove(files: readonly StoreFile[]): void {
    const dirs = new Set<string>()
    for (const file of files) {
      const path = file.pathIn(this.#rootDir)
      if (file.isFolder) this.#emptyFolder(path)
      else {
        file.deleteIn(this.#disk, this.#rootDir)
        dirs.add(dirname(path))
      }
    }
    for (const dir of dirs) if (this.#disk.statSync(dir)) this.#disk.syncDirSync(dir)
  }

  #emptyFolder(dir: string): void {
    if (!this.#disk.statSync(dir)) return
    deleteBelow(this.#disk, dir)
    this.#disk.syncDirSync(dir)
  }

  #savePlan(plan: TruncationPlan): void {
    this.#plan = plan
    TRUNCATION_FILE.in(this.#disk, this.#rootDir).writeWithoutBackupSync(plan)
  }
}

/** Moves a file, also to another file system. */
function move(disk: Disk, from: string, to: string): void {
  try {
    disk.renameSync(from, to)
  } catch (error) {
    if (errnoOf(error) !== 'EXDEV') throw error
    const [source, target] = [disk.openSync(from, 'read'), disk.openSync(to, 'create')]
    try {
      const part = Buffer.allocUnsafe(READ_BYTES)
      for (let at = 0, bytes = source.readSync(part, 0); bytes > 0; bytes = source.readSync(part, at)) {
        writeAll(target, part.subarray(0, bytes), at)
        at += bytes
      }
      target.datasyncSync()
    } finally {
      source.closeSync()
      target.closeSync()
    }
  }
  // A power loss can leave both names of a file, and a rename between them does nothing.
  if (disk.statSync(from)) disk.unlinkSync(from)
}

function decode(content: Buffer): TruncationPlan {
  const fields = JsonFields.ofBody(content, 'plan to cut the log')
  return {
    endsAt: fields.integer('endsAt'),
    isKept: fields.flag('isKept'),
    isExpired: fields.flag('isExpired', false),
    keepsSegments: fields.flag('keepsSegments', false),
    isReplaced: fields.flag('isReplaced', false),
    isCut: fields.flag('isCut'),
    completeAt: fields.integer('completeAt'),
  }
}
