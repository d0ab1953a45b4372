import type { BackupFate, LogRemoval, StoreFile } from './store-file.ts'

/** The folders of a store with all that does not follow from its log. Backups look for files only there. */
export const STATE_DIRS: readonly string[] = ['config', 'auth', 'namesrv', 'tls', 'ternmq']

/** The end of the name of a file that belongs to another one: it is being written, a twin, or was rejected. */
const SIDE_FILE = /(\.(tmp|part|twin|rejected))+$/

/** The tables of users have such a folder too. */
const TWINS_DIR = '/ternmq/twins/'

/** The declared files of a store. Backups, truncations and Raft followers ask it what to do with a file. */
export class FileCatalogue {
  readonly all: readonly StoreFile[]

  /** @throws Error if two declarations overlap, or if rules could not be followed */
  constructor(files: readonly StoreFile[]) {
    this.all = files
    for (const file of files) {
      const isTwice = files.filter((other) => other.covers(file.path)).length > 1
      const problem = isTwice ? 'is declared twice' : problemOf(file)
      if (problem) throw new Error(`the store file ${file.pattern} ${problem}`)
    }
  }

  /** The declaration for a path below the store, also for its side files. */
  find(path: string): StoreFile | undefined {
    const finished = path.replace(SIDE_FILE, '')
    return this.all.find((file) => file.covers(finished))
  }

  /** For a path in `STATE_DIRS`. An unknown file is copied, because a later version may have written it. */
  backupFateOf(path: string): BackupFate {
    if (SIDE_FILE.test(path) || path.includes(TWINS_DIR)) return 'leftOut'
    return this.find(path)?.rules.backup ?? 'copied'
  }

  isSecret(path: string): boolean {
    return this.find(path)?.rules.secrets?.test(path) ?? false
  }

  removedBy(removal: LogRemoval): StoreFile[] {
    return this.all.filter(({ rules }) => rules.removedBy === removal)
  }

  /** Paths of the folders that Raft followers copy. */
  get toFollowers(): string[] {
    return this.all.filter(({ rules }) => rules.toFollowers).map(({ path }) => path)
  }
}

function problemOf({ isFolder, pattern, rules }: StoreFile): string | undefined {
  const isCopied = rules.backup !== 'leftOut' && rules.backup !== 'log'
  if (isCopied && !STATE_DIRS.some((dir) => pattern.startsWith(`${dir}/`)))
    return `must be in one of ${STATE_DIRS.join(', ')} to be backed up`
  if (rules.toFollowers && !isFolder) return 'must be a folder to be copied to followers'
  return rules.removedBy && pattern.endsWith('*') ? 'must have a fixed name to be removed' : undefined
}
