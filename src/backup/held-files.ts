import { errnoOf } from '../base/errors.ts'
import type { Disk, File } from '../base/host.ts'
import { pressureOf } from '../store/retention/reclaim-plan.ts'
import { logSpaceOf } from '../store/retention/retention-plan.ts'
import type { StoreSettings } from '../store/store-settings.ts'

/** Maximum number of files to hold open. It is below the usual file descriptor limit. */
const FILES_MAX = 800

/**
 * Holds files open, so that they stay readable after the broker deletes them. They still take up space, so all are
 * closed when a store disk fills up.
 */
export class HeldFiles {
  readonly #disk: Disk
  readonly #settings: StoreSettings
  readonly #files = new Map<string, File>()
  #logFileBytes = 0

  constructor(disk: Disk, settings: StoreSettings) {
    this.#disk = disk
    this.#settings = settings
  }

  /** Opens these files and holds them open. Skips missing files, which their readers will notice. */
  hold(paths: readonly string[], logFileBytes = 0): void {
    this.#logFileBytes = logFileBytes
    for (const path of paths.slice(0, FILES_MAX - this.#files.size)) {
      try {
        this.#files.set(path, this.#disk.openSync(path, 'read'))
      } catch (error) {
        if (errnoOf(error) !== 'ENOENT') throw error
      }
    }
  }

  /** Returns a file that is held open. The handle is valid until the next call. */
  get(path: string): File | undefined {
    if (this.#files.size > 0 && this.#isDiskFilling) this.release()
    return this.#files.get(path)
  }

  release(): void {
    for (const file of this.#files.values()) file.closeSync()
    this.#files.clear()
  }

  get #isDiskFilling(): boolean {
    const { retention, rootDir } = this.#settings
    const spaces = [this.#disk.space(rootDir), logSpaceOf(this.#disk, this.#settings)]
    return spaces.some((space) => pressureOf(space, this.#logFileBytes, retention) !== 'none')
  }
}
