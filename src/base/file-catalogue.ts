import type { BackupPolicy, LogRemoval, StoreFile } from './store-file.ts'

/** Store folders with the state that cannot be rebuilt from the log. Backups look for files only there. */
export const STATE_DIRS: readonly string[] = ['config', 'auth', 'namesrv', 'tls', 'ternmq']

/** Suffixes of auxiliary files: a temporary file, a twin, or rejected content. */
const AUXILIARY_SUFFIX = /(\.(tmp|part|twin|rejected))+$/

/** Path part of a folder with twins. It can be nested, because the user tables have such a folder too. */
const TWINS_DIR = '/ternmq/twins/'

/** Registry of a store's files. Backups, truncations and Raft followers look up here how to treat a file. */
export class FileCatalogue {
  readonly all: readonly StoreFile[]

  /** @throws Error if two declarations overlap, or if a file's rules cannot be applied to it */
  constructor(files: readonly StoreFile[]) {
    this.all = files
    for (const file of files) {
      const isTwice = files.filter((other) => other.covers(file.path)).length > 1
      const problem = isTwice ? 'is declared twice' : declarationErrorOf(file)
      if (problem) throw new Error(`the store file ${file.pattern} ${problem}`)
    }
  }

  /** Returns the declaration for a store-relative path. Temporary, twin and rejected files match their main file. */
  find(path: string): StoreFile | undefined {
    const finished = path.replace(AUXILIARY_SUFFIX, '')
    return this.all.find((file) => file.covers(finished))
  }

  /** How backups treat a path in `STATE_DIRS`. Unknown files are copied: a later version may have written them. */
  backupPolicyOf(path: string): BackupPolicy {
    if (AUXILIARY_SUFFIX.test(path) || path.includes(TWINS_DIR)) return 'leftOut'
    return this.find(path)?.rules.backup ?? 'copied'
  }

  isSecret(path: string): boolean {
    return this.find(path)?.rules.secrets?.test(path) ?? false
  }

  removedBy(removal: LogRemoval): StoreFile[] {
    return this.all.filter(({ rules }) => rules.removedBy === removal)
  }

  /** Paths of the folders that Raft followers copy. */
  get foldersForFollowers(): string[] {
    return this.all.filter(({ rules }) => rules.toFollowers).map(({ path }) => path)
  }
}

function declarationErrorOf({ isFolder, pattern, rules }: StoreFile): string | undefined {
  const isCopied = rules.backup !== 'leftOut' && rules.backup !== 'log'
  if (isCopied && !STATE_DIRS.some((dir) => pattern.startsWith(`${dir}/`)))
    return `must be in one of ${STATE_DIRS.join(', ')} to be backed up`
  if (rules.toFollowers && !isFolder) return 'must be a folder to be copied to followers'
  return rules.removedBy && pattern.endsWith('*') ? 'must have a fixed name to be removed' : undefined
}
