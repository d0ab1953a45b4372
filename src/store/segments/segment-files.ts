import type { Disk } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import type { FormatFeature } from '../../base/release.ts'
import { StoreFile } from '../../base/store-file.ts'
import { allLogDirs, type LogDirs, type StoreDirs } from '../store-settings.ts'

export const SEGMENTS: FormatFeature = { name: 'segments', level: 5 }

/** Format feature for runs with open transactions. An older release would treat all their records as committed. */
export const UNDECIDED_RUNS: FormatFeature = { name: 'undecided-runs', level: 12 }

/** Whether this store or another one of its group has begun to write segments. */
export function usesSegments(store: {
  readonly features: { readonly state: { readonly used: readonly string[] } }
}): boolean {
  return store.features.state.used.includes(SEGMENTS.name)
}

// A backup does not copy these folders as they are, but the segments that the manifest lists at the backup point.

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

/** The segments folder inside a log folder. Segments replace log files, so they share the log's disks and folders. */
export function segmentDirIn(logDir: string): string {
  return `${logDir}/segments`
}

export function segmentDirs(place: LogDirs): string[] {
  return allLogDirs(place).map(segmentDirIn)
}

export function directoryCopyPath(rootDir: string, name: string): string {
  return `${RUNS_FOLDER.pathIn(rootDir)}/${name}`
}

/** Path of a second copy of a segment's directory. An evicted segment has no local file to restore the first from. */
export function secondDirectoryCopyPath(rootDir: string, name: string): string {
  return `${directoryCopyPath(rootDir, name)}.copy`
}

/** Whether this is a segment's file name: its `logEnd` in 20 digits, and 64 random bits in hex. */
export function isSegmentName(name: string): boolean {
  return /^\d{20}-[0-9a-f]{16}$/.test(name)
}

export function logEndOf(name: string): number {
  return Number.parseInt(name, 10)
}

/** Names of segments and of copied directories, whether the manifest has them or not. */
export function segmentNamesIn(disk: Disk, place: StoreDirs): Set<string> {
  const names = [...segmentDirs(place), RUNS_FOLDER.pathIn(place.rootDir)].flatMap((dir) =>
    disk.listSync(dir),
  )
  return new Set(names.filter(isSegmentName))
}

/** The highest `logEnd` in the names of these segments; 0 without segments. */
export function highestLogEndOf(segments: readonly { readonly name: string }[]): number {
  return highestOf(
    segments.map(({ name }) => logEndOf(name)),
    0,
  )
}
