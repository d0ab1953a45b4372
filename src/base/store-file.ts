import { backupPathOf } from './atomic-file.ts'
import type { Disk } from './host.ts'
import { type Codec, SavedState } from './saved-state.ts'
import type { ReadSteps } from './steps.ts'
import { twinPathOf } from './twinned-file.ts'

/**
 * How backups treat a store file.
 * - `copied`: backups have the file.
 * - `restoredFirst`: the same, but a restore needs it to build the queues, which would change other files.
 * - `leftOut`: it belongs to one process, machine or Raft member, or a restore builds it again.
 * - `log`: the CommitLog, which is copied record by record.
 */
export type BackupPolicy = 'copied' | 'restoredFirst' | 'leftOut' | 'log'

/** `truncation`: a replica removes any part of its log. `logReset`: it removes the whole log. */
export type LogRemoval = 'truncation' | 'logReset'

/**
 * How damage or absence is found.
 * - `checksums`: by checksums in or beside the file, and by another file that tells how much must exist.
 * - `twin`: by a comparison with its twin, a second copy with a checksum.
 * - `log`: by a comparison with the log.
 * - `nothing`: the file does not decide what consumers get.
 */
export type DamageDetection = 'checksums' | 'twin' | 'log' | 'nothing'

/**
 * Where a damaged file's correct content comes from.
 * - `scratch`: the program writes a new file.
 * - `nowhere`: the file is only for people, or for one run of a tool.
 */
export type RepairSource = 'replica' | 'log' | 'twin' | 'scratch' | 'nowhere'

export interface Protection {
  readonly detectedBy: DamageDetection
  readonly repairedFrom: RepairSource
}

/** How a store file is backed up, removed, replicated and repaired. The defaults also apply to unknown files. */
export interface FileRules extends Protection {
  /** Describes the file's content, for docs/reference/store-files.md. */
  readonly about: string
  /** How backups treat the file. Default: `copied`. */
  readonly backup?: BackupPolicy
  /** Matches the store-relative paths that hold secrets and must not be uploaded to a bucket. Default: none. */
  readonly secrets?: RegExp
  /** The kind of log removal that deletes this file too. Default: the file stays. */
  readonly removedBy?: LogRemoval
  /**
   * Whether Raft followers copy this folder from their leader, without consensus. Its files must be derived from
   * committed messages, have names of letters, digits, `_` and `-`, and never change, except for one named `snapshot`.
   * Default: false.
   */
  readonly toFollowers?: boolean
  /**
   * For a folder of files derived from the log: checks that one is intact. A damaged file is deleted, and reaches
   * neither followers nor backups.
   */
  readonly check?: (disk: Disk, path: string) => ReadSteps<boolean>
  /** Whether operators or older programs delete this file with its `.bak`, so that its twin must not restore it. Default: false. */
  readonly mayBeDeleted?: boolean
}

/** Declares a file or folder of a store, with its rules. It takes effect once it is listed in a `FileCatalogue`. */
export class StoreFile {
  /** The store-relative path. A folder ends with `/`, and a final `*` matches any text. */
  readonly pattern: string
  /** `pattern` without its final `/` or `*`. */
  readonly path: string
  readonly rules: FileRules

  constructor(pattern: string, rules: FileRules) {
    this.pattern = pattern
    this.path = pattern.replace(/[/*]$/, '')
    this.rules = rules
  }

  get isFolder(): boolean {
    return this.pattern.endsWith('/')
  }

  /** Whether a path below the store is this file or its `.bak`, or is in this folder. */
  covers(path: string): boolean {
    if (!path.startsWith(this.path)) return false
    if (path === this.path || path === backupPathOf(this.path)) return true
    return this.isFolder ? path.startsWith(this.pattern) : this.pattern.endsWith('*')
  }

  pathIn(rootDir: string): string {
    return `${rootDir}/${this.path}`
  }

  existsIn(disk: Disk, rootDir: string): boolean {
    return disk.statSync(this.pathIn(rootDir)) !== undefined
  }

  /** Deletes a single file, without a sync. Its twin and `.bak` are deleted first, as a start would read them. */
  deleteIn(disk: Disk, rootDir: string): void {
    const path = this.pathIn(rootDir)
    for (const each of [twinPathOf(path), backupPathOf(path), path])
      if (disk.statSync(each)) disk.unlinkSync(each)
  }
}

/** Declares a small store file that holds one value. */
export class StateFile<Value> extends StoreFile {
  readonly #codec: Codec<Value>

  constructor(path: string, rules: FileRules & { readonly codec: Codec<Value> }) {
    super(path, rules)
    this.#codec = rules.codec
  }

  decode(content: Buffer): Value {
    return this.#codec.decode(content)
  }

  in(disk: Disk, rootDir: string): SavedState<Value> {
    return this.at(disk, this.pathIn(rootDir))
  }

  /** Returns the reader and writer for this kind of file at a full path. */
  at(disk: Disk, path: string): SavedState<Value> {
    const { detectedBy, mayBeDeleted = false } = this.rules
    return new SavedState(disk, path, this.#codec, detectedBy === 'twin' ? { mayBeDeleted } : undefined)
  }
}
