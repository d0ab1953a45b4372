import type { Disk } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import type { Feature } from '../../base/release.ts'
import { StoreFile } from '../../base/store-file.ts'
import { allLogDirs, type LogPlace, type StorePlace } from '../store-settings.ts'

export const SEGMENTS: Feature = { name: 'segments', level: 5 }

/** An older program would take all records of such runs for committed. See `UNDECIDED`. */
export const UNDECIDED_RUNS: Feature = { name: 'undecided-runs', level: 12 }

/** Whether this store or another one of its group has begun to write segments. */
export function usesSegments(store: {
  readonly features: { readonly state: { readonly used: readonly string[] } }
}): boolean {
  return store.features.state.used.includes(SEGMENTS.name)
}

// A backup does not copy these folders as they are, but what the manifest names at its cut.

export const RUNS_FOLDER = new StoreFile('ternmq/segment-runs/', {
  about: 'a copy of the directory of each segment, which shows what a missing segment had',
  detectedBy: 'checksums',
  repairedFrom: 'scratch',
  backup: 'leftOut',
  removedBy: 'logReset',
})

export const MANIFEST_FOLDER = new StoreFile('ternmq/segment-manifest/', {
  about: 'two copies of the list of valid segments',
  detectedBy: 'checksums',
  repairedFrom: 'twin',
  backup: 'leftOut',
  removedBy: 'logReset',
})

/** Segments replace files of the log, so they are on its disks, and move with its folders. */
export function segmentDirIn(logDir: string): string {
  return `${logDir}/segments`
}

export function segmentDirs(place: LogPlace): string[] {
  return allLogDirs(place).map(segmentDirIn)
}

export function runsPath(rootDir: string, name: string): string {
  return `${RUNS_FOLDER.pathIn(rootDir)}/${name}`
}

/** A segment in the bucket has no file here that could restore the copy of its directory. */
export function secondRunsPath(rootDir: string, name: string): string {
  return `${runsPath(rootDir, name)}.copy`
}

/** A name has the segment's `logEnd`, and 64 random bits. */
export function isSegmentName(name: string): boolean {
  return /^\d{20}-[0-9a-f]{16}$/.test(name)
}

export function logEndOf(name: string): number {
  return Number.parseInt(name, 10)
}

/** Names of segments and of copied directories, whether the manifest has them or not. */
export function segmentNamesIn(disk: Disk, place: StorePlace): Set<string> {
  const names = [...segmentDirs(place), RUNS_FOLDER.pathIn(place.rootDir)].flatMap((dir) =>
    disk.listSync(dir),
  )
  return new Set(names.filter(isSegmentName))
}

/** 0 without segments. */
export function highestLogEndOf(segments: readonly { readonly name: string }[]): number {
  return highestOf(
    segments.map(({ name }) => logEndOf(name)),
    0,
  )
}
