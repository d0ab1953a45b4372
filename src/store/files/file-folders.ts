import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'

/**
 * Whether the name is that of a file of a sequence. Folders may contain others: `lost+found` at the
 * top of a disk, the lock file of a log, or files such as `.DS_Store`.
 */
export function isSequenceFileName(name: string): boolean {
  return /^\d{20}$/.test(name)
}

/** Names of the sequence files in a folder, ascending. Empty if the folder is missing. */
export function filesIn(disk: Pick<Disk, 'listSync'>, dir: string): string[] {
  return disk.listSync(dir).filter(isSequenceFileName)
}

export function hasFiles(disk: Pick<Disk, 'listSync'>, dir: string): boolean {
  return disk.listSync(dir).some(isSequenceFileName)
}

/**
 * Folders that share the files of one sequence, usually one per disk (RocketMQ's
 * MultiPathMappedFileQueue). New files are created in the writable folders in turn, except in those
 * that are nearly full.
 */
export class FileFolders {
  /** The writable folders, sorted by name: RocketMQ chooses a folder by its position in this order. */
  readonly #writable: readonly string[]
  /** The writable folders, then the read-only ones. */
  readonly all: readonly string[]
  readonly #isFull: (dir: string) => boolean
  readonly #dirs = new Map<number, string>()

  /** @param dirs no files are created in the `readOnly` folders, but expired files are deleted there too */
  constructor(
    dirs: { readonly writable: readonly string[]; readonly readOnly: readonly string[] },
    isFull: (dir: string) => boolean,
  ) {
    this.#writable = [...dirs.writable].sort()
    this.all = [...dirs.writable, ...dirs.readOnly]
    this.#isFull = isFull
  }

  /**
   * Returns the names of all files, ascending.
   * @throws MqError storeUnreadable when a name exists in two folders
   */
  load(disk: Disk): string[] {
    this.#dirs.clear()
    const names: string[] = []
    for (const dir of this.all) {
      for (const name of disk.listSync(dir)) {
        if (!isSequenceFileName(name)) continue
        const other = this.#dirs.get(Number(name))
        if (other !== undefined) {
          throw new MqError(
            'storeUnreadable',
            `${name} exists in both ${other} and ${dir}. One of them is a copy: move it away`,
          )
        }
        this.#dirs.set(Number(name), dir)
        names.push(name)
      }
    }
    return names.sort()
  }

  /** Folder of the file that begins at `start`. For an unknown file, the folder in which it would be created. */
  dirOf(start: number, fileBytes: number): string {
    return this.#dirs.get(start) ?? this.#chooseFolder(start / fileBytes)
  }

  /** Chooses the folder of a new file. If an earlier attempt to create the file failed, its folder is kept. */
  add(start: number, fileBytes: number): string {
    const dir = this.dirOf(start, fileBytes)
    this.#dirs.set(start, dir)
    return dir
  }

  /** Called after the file that begins at `start` was deleted. */
  forget(start: number): void {
    this.#dirs.delete(start)
  }

  #chooseFolder(number: number): string {
    const free = this.#writable.filter((dir) => !this.#isFull(dir))
    const dirs = free.length > 0 ? free : this.#writable
    return dirs[number % dirs.length] as string
  }
}
