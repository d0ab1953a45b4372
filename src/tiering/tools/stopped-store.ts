import { HeldFiles } from '../../backup/held-files.ts'
import { LiveLog } from '../../backup/live-log.ts'
import { tableIn } from '../../backup/saved-table.ts'
import { openStateFiles } from '../../backup/state-files.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Disk } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import {
  CLAIM_KEY,
  type GroupClaim,
  newClaimTable,
  withOwnersEndedAt,
} from '../../broker/tables/tier/tier-state.ts'
import { deletedTopicsIn } from '../../store/consume-queue/queue-inventory.ts'
import {
  EMPTY_MANIFEST,
  type ManifestEntry,
  type Manifest as SegmentList,
} from '../../store/segments/manifest.ts'
import { ManifestFile } from '../../store/segments/manifest-file.ts'
import { manifestIn, OfflineSegments } from '../../store/segments/offline-segments.ts'
import type { Run } from '../../store/segments/run.ts'
import { highestLogEndOf, segmentDirs } from '../../store/segments/segment-files.ts'
import { allLogDirs, type StoreSettings } from '../../store/store-settings.ts'
import type { HistoryEntry, LoadedManifest } from '../format/tier-manifest.ts'
import { SEEN_MANIFEST_KEY } from '../history-adopter.ts'
import { evaluateClaim } from '../owner/verdict.ts'
import { isRemoteEntry } from './snapshot-source.ts'

/** Reads the tiering state of a stopped, locked store. All methods can throw the disk's error. */
export class StoppedStore {
  readonly settings: StoreSettings
  /** The group's record of who owns the bucket. Undefined if the store has never used a bucket. */
  readonly claim: GroupClaim | undefined
  readonly #disk: Disk
  readonly #segmentList: SegmentList

  constructor(disk: Disk, settings: StoreSettings, catalogue: FileCatalogue) {
    this.settings = settings
    this.#disk = disk
    this.#segmentList = manifestIn(disk, settings) ?? EMPTY_MANIFEST
    const end = this.#withLog((log) => log.lastRecordFrom(log.findLastRecord())?.end ?? log.firstOffset)
    const files = openStateFiles(disk, settings.rootDir, catalogue)
    try {
      const claim = tableIn(files, newClaimTable())?.get(CLAIM_KEY)
      this.claim = claim && withOwnersEndedAt(claim, end)
    } finally {
      for (const { file } of files) file.closeSync()
    }
  }

  get history(): HistoryEntry[] {
    return this.#segmentList.segments.filter(isRemoteEntry)
  }

  get seenManifestNumber(): number {
    return Number(this.#segmentList.notes[SEEN_MANIFEST_KEY] ?? 0)
  }

  get remoteEnd(): number {
    return highestLogEndOf(this.history)
  }

  /** Returns the non-empty runs of these segments. */
  runsOf(entries: readonly ManifestEntry[]): Run[] {
    const deletedTopics = deletedTopicsIn(this.#disk, this.settings.rootDir)
    const segments = new OfflineSegments(this.#disk, this.settings, { entries, deletedTopics })
    segments.close()
    return [...segments.all, ...segments.remote].flatMap(({ runs }) => runs).filter(({ bytes }) => bytes > 0)
  }

  hasFileOf({ bytes, name }: ManifestEntry): boolean {
    return segmentDirs(this.settings).some(
      (dir) => this.#disk.statSync(`${dir}/${name}`)?.sizeBytes === bytes,
    )
  }

  /** Returns the log offset up to which the bucket's content would stay valid if this store took it over. */
  validEndIn(published: LoadedManifest): number {
    const { claim, remoteEnd } = this
    const { snapshot, storeId: grant } = published.manifest
    const tail = snapshot?.log.tail
    const hasTail =
      tail &&
      this.#withLog((log) =>
        tail.from < log.firstOffset ? undefined : !snapshot.isOutdated && log.matchesMark(tail),
      )
    const role = { isCopy: false, isElected: false, wasSlave: false }
    const verdict =
      claim && evaluateClaim(published, { claim: { ...claim, grant }, hasTail, remoteEnd, ...role })
    return typeof verdict === 'number' ? verdict : 0
  }

  /** Marks these segments as not uploaded, so that the broker keeps their files and uploads them again. */
  forgetObjects(entries: readonly ManifestEntry[]): void {
    if (entries.length === 0) return
    const chosen = new Set(entries)
    const file = new ManifestFile(this.#disk, this.settings.rootDir)
    const segments = this.#segmentList.segments.map((entry) =>
      chosen.has(entry) ? { ...entry, object: undefined } : entry,
    )
    file.writeSync({ ...(file.read() ?? this.#segmentList), segments })
  }

  #withLog<Result>(read: (log: LiveLog) => Result): Result {
    const { settings } = this
    const held = new HeldFiles(this.#disk, settings)
    const log = new LiveLog(this.#disk, allLogDirs(settings), {
      rootDir: settings.rootDir,
      logger: SILENT_LOG,
      held,
    })
    try {
      return read(log)
    } finally {
      log.close()
    }
  }
}
