import type { Disk, File } from '../base/host.ts'
import type { Job } from './job.ts'

export const MANIFESTS_DIR = 'backups'
export const LOG_DIR = 'log'
export const FILES_DIR = 'files'
export const LEASES_DIR = 'leases'
export const SCRATCH_FILE = 'copy.tmp'

/** Where a `BackupFolder` stores its files: a local folder or a bucket. Keys are relative paths. */
export interface BackupTarget {
  /** The target's path or URL. */
  readonly place: string
  readonly takesSecrets: boolean
  /** Number of files to read in parallel. */
  readonly streams: number
  /** The temporary file to which new content is written before it is stored under its key. */
  readonly scratch: { readonly disk: Disk; readonly path: string }
  /** Returns the file names in a folder, sorted ascending. */
  namesIn(dir: string): string[]
  /** Returns a file's size, or undefined if it is missing. */
  sizeOf(key: string): number | undefined
  /** Refreshes the cached file names and sizes, to see the changes of other processes. */
  refresh(): Promise<void>
  read(key: string): Promise<Buffer | undefined>
  /** Reads a file in chunks, each valid until the next. Ends early if the file is short or missing. */
  chunksOf(key: string, bytes: number, job: Job): AsyncIterable<Buffer>
  /** Stores the scratch file under a key, and closes it. */
  keep(key: string, file: File): Promise<void>
  /** Writes a small file, such as a manifest, durably. All files stored earlier are made durable first. */
  commit(key: string, content: Buffer): Promise<void>
  /** Deletes existing files. The deletion of a manifest is durable. */
  delete(keys: readonly string[]): Promise<void>
  /** Releases the write lock or lease. */
  release(): Promise<void>
}
