import type { Disk } from '../../base/host.ts'
import { StateFile } from '../../base/store-file.ts'
import { type FileSequence, offsetName } from '../files/file-sequence.ts'
import { LOG_FOLDER } from '../files/store-layout.ts'
import { allLogDirs, type StoreSettings } from '../store-settings.ts'

/** Written in place of the oldest file's name for a folder that has no file. */
const NO_FILE = '-'

/** A folder of the log at the last start. */
export interface SavedLogFolder {
  readonly dir: string
  /** Name of its oldest file; undefined if it was empty, or if the log had only one folder. */
  readonly oldest: string | undefined
}

export const LOG_FOLDERS_FILE = new StateFile<readonly SavedLogFolder[]>('ternmq/log-folders', {
  about: 'folders of the log at the last start, unless it was always in `commitlog/`',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: { encode, decode },
})

/**
 * Saves the folders of the log, unless the log was always in the default folder.
 * @param from offset below which all files are about to be deleted: a folder that becomes empty
 *   then must not look like a missing one
 */
export function saveLogFolders(disk: Disk, settings: StoreSettings, files: FileSequence, from = 0): void {
  const { rootDir, commitLogDir, commitLogDirs } = settings
  const oldest = new Map(allLogDirs(settings).map((dir) => [dir, NO_FILE]))
  if (commitLogDirs) {
    for (const start of files.starts.toReversed()) {
      if (start >= from) oldest.set(files.dirOf(start), offsetName(start))
    }
  }
  const file = LOG_FOLDERS_FILE.in(disk, rootDir)
  const former = file.read() ?? []
  if (former.length === 0 && !commitLogDirs && commitLogDir === LOG_FOLDER.pathIn(rootDir)) return
  const present = [...oldest].map(([dir, name]) => ({ dir, oldest: name }))
  if (!encode(former).equals(encode(present))) file.replaceSync(present)
}

/** Each line has the name of a folder's oldest file, then the folder. */
function encode(folders: readonly SavedLogFolder[]): Buffer {
  return Buffer.from(folders.map(({ dir, oldest }) => `${oldest ?? NO_FILE} ${dir}`).join('\n'))
}

function decode(content: Buffer): SavedLogFolder[] {
  const lines = content.toString().split('\n')
  return lines.flatMap((line) => {
    const [, name, dir] = /^(\S+) (.+)$/.exec(line) ?? []
    return dir === undefined ? [] : [{ dir, oldest: name === NO_FILE ? undefined : name }]
  })
}
