import { LossTolerantDisk } from '../../base/host/worn/loss-tolerant-disk.ts'
import type { Disk, File } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import type { FilePart } from './part-reader.ts'

/** Keeps files readable during their upload, although the store may delete them. */
export class OpenFiles {
  /** A disk that returns zeros for an unreadable page, so that one bad page does not stop all uploads. */
  readonly disk: Disk
  readonly #byPath = new Map<string, File>()
  readonly #all: Pick<File, 'closeSync'>[] = []

  static async withOpenFiles<Result>(
    disk: Disk,
    use: (files: OpenFiles) => Promise<Result>,
  ): Promise<Result> {
    const files = new OpenFiles(disk)
    try {
      return await use(files)
    } finally {
      for (const file of files.#all) file.closeSync()
    }
  }

  private constructor(disk: Disk) {
    this.disk = new LossTolerantDisk(disk, SILENT_LOG)
  }

  fileAt(path: string): File {
    const file = this.#byPath.get(path) ?? this.add(this.disk.openSync(path, 'read'))
    this.#byPath.set(path, file)
    return file
  }

  partOf(path: string, from: number, bytes: number): FilePart {
    const file = this.fileAt(path)
    return { bytes, fileAt: from, read: (target, at) => file.read(target, from + at) }
  }

  add<Open extends Pick<File, 'closeSync'>>(file: Open): Open {
    this.#all.push(file)
    return file
  }
}
