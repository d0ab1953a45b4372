import type { Disk } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import type { FormatFeature } from '../../base/release.ts'
import { StoreFile } from '../../base/store-file.ts'
import { allLogDirs, type LogDirs, type StoreDirs } from '../store-settings.ts'

export const SEGMENTS: FormatFeature = { name: 'segments', level: 5 }

/** Format feature for runs with open transactions, which an older release would misread as committed records. */
export const UNDECIDED_RUNS: FormatFeature = { name: 'undecided-runs', level: 12 }

/** Whether this store or another one of its group has begun to write segments. */
export function usesSegments(store: {
  readonly features: { readonly state: { readonly used: readonly string[] } }
}): boolean {
  return store.features.state.used.includes(SEGMENTS.name)
}

// A backup does not copy the following folders whole. It copies only the segments that the manifest lists.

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

/** Path of the second copy of a segment's table of contents, needed once the segment has no local file. */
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

/** Names of all segments with a file or a copy of their table of contents, even if the manifest lacks them. */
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
