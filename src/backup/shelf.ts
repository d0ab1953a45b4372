import type { Disk, File } from '../base/host.ts'
import type { Job } from './job.ts'

export const MANIFESTS = 'backups'
export const LOG = 'log'
export const FILES = 'files'
export const LEASES = 'leases'
export const SCRATCH = 'copy.tmp'

/** The storage of a `BackupFolder`: a folder of this machine, or a bucket. Keys are paths below it. */
export interface Shelf {
  /** Its path or URL. */
  readonly place: string
  readonly takesSecrets: boolean
  /** Number of files to read at a time. */
  readonly streams: number
  /** Where a new file is written, before `keep`. */
  readonly scratch: { readonly disk: Disk; readonly path: string }
  /** Ascending. */
  namesIn(dir: string): string[]
  /** Undefined if it is missing. */
  sizeOf(key: string): number | undefined
  /** Makes these two show what other processes have changed. */
  refresh(): Promise<void>
  read(key: string): Promise<Buffer | undefined>
  /** Ends early if the file is short or missing. A chunk is valid until the next one. */
  chunksOf(key: string, bytes: number, job: Job): AsyncIterable<Buffer>
  /** Takes the scratch file, and closes it. */
  keep(key: string, file: File): Promise<void>
  /** Writes a small file durably, after all that was kept. */
  commit(key: string, content: Buffer): Promise<void>
  /** Deletes existing files. For manifests, that is durable. */
  delete(keys: readonly string[]): Promise<void>
  /** Ends the right to write. */
  release(): Promise<void>
}
