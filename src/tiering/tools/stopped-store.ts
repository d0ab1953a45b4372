import { HeldFiles } from '../../backup/held-files.ts'
import { LiveLog } from '../../backup/live-log.ts'
import { tableIn } from '../../backup/saved-table.ts'
import { openStateFiles } from '../../backup/state-files.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Disk } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { CLAIM_KEY, endedAt, type GroupClaim, newClaimTable } from '../../broker/tables/tier/tier-state.ts'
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
import { SEEN_NOTE } from '../adoption.ts'
import type { HistoryEntry, Published } from '../format/tier-manifest.ts'
import { judge } from '../owner/verdict.ts'
import { isRemoteEntry } from './snapshot-source.ts'

/** What a locked store knows about its bucket. All members can throw the disk's error. */
export class StoppedStore {
  readonly settings: StoreSettings
  /** Undefined if it has never used a bucket. */
  readonly claim: GroupClaim | undefined
  readonly #disk: Disk
  readonly #list: SegmentList

  constructor(disk: Disk, settings: StoreSettings, catalogue: FileCatalogue) {
    this.settings = settings
    this.#disk = disk
    this.#list = manifestIn(disk, settings) ?? EMPTY_MANIFEST
    const end = this.#withLog((log) => log.lastRecordFrom(log.findLastRecord())?.end ?? log.firstOffset)
    const files = openStateFiles(disk, settings.rootDir, catalogue)
    try {
      const claim = tableIn(files, newClaimTable())?.get(CLAIM_KEY)
      this.claim = claim && endedAt(claim, end)
    } finally {
      for (const { file } of files) file.closeSync()
    }
  }

  get history(): HistoryEntry[] {
    return this.#list.segments.filter(isRemoteEntry)
  }

  get seenNumber(): number {
    return Number(this.#list.notes[SEEN_NOTE] ?? 0)
  }

  get remoteEnd(): number {
    return highestLogEndOf(this.history)
  }

  /** The runs with messages in these segments. */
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

  /** The log offset up to which its broker, with a grant, would keep the content of the bucket. */
  validEndIn(published: Published): number {
    const { claim, remoteEnd } = this
    const { snapshot, storeId: grant } = published.manifest
    const tail = snapshot?.log.tail
    const hasTail =
      tail &&
      this.#withLog((log) =>
        tail.from < log.firstOffset ? undefined : !snapshot.isOutdated && log.holds(tail),
      )
    const role = { isCopy: false, isElected: false, wasSlave: false }
    const verdict = claim && judge(published, { claim: { ...claim, grant }, hasTail, remoteEnd, ...role })
    return typeof verdict === 'number' ? verdict : 0
  }

  /** Makes the broker keep the files of these segments, and upload them again. */
  forgetObjects(entries: readonly ManifestEntry[]): void {
    if (entries.length === 0) return
    const chosen = new Set(entries)
    const file = new ManifestFile(this.#disk, this.settings.rootDir)
    const segments = this.#list.segments.map((entry) =>
      chosen.has(entry) ? { ...entry, object: undefined } : entry,
    )
    file.writeSync({ ...(file.read() ?? this.#list), segments })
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
