import type { Disk } from '../../base/host.ts'
import type { Feature } from '../../base/release.ts'
import { StoreFile } from '../../base/store-file.ts'

export const SEGMENTS: Feature = { name: 'segments', level: 5 }

// A backup does not copy these folders as they are, but what the manifest names at its cut.

export const SEGMENTS_FOLDER = new StoreFile('segments/', {
  about: 'records that were sorted by queue',
  detectedBy: 'checksums',
  repairedFrom: 'replica',
  backup: 'leftOut',
  removedBy: 'logReset',
})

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

export function segmentPath(rootDir: string, name: string): string {
  return `${SEGMENTS_FOLDER.pathIn(rootDir)}/${name}`
}

export function runsPath(rootDir: string, name: string): string {
  return `${RUNS_FOLDER.pathIn(rootDir)}/${name}`
}

/** A name has the segment's `logEnd`, and 64 random bits. */
export function isSegmentName(name: string): boolean {
  return /^\d{20}-[0-9a-f]{16}$/.test(name)
}

export function logEndOf(name: string): number {
  return Number.parseInt(name, 10)
}

/** Names of segments and of copied directories, whether the manifest has them or not. */
export function segmentNamesIn(disk: Disk, rootDir: string): Set<string> {
  const names = [SEGMENTS_FOLDER, RUNS_FOLDER].flatMap((folder) => disk.listSync(folder.pathIn(rootDir)))
  return new Set(names.filter(isSegmentName))
}
