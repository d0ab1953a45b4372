import { isDiskFull, MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { replaceAloneSync } from '../../base/lone-file.ts'
import { readWorn } from '../../base/twin.ts'
import { overwrite, overwriteSync } from './file-writes.ts'
import type { Manifest } from './manifest.ts'
import { sealJson, unsealJson } from './sealed-json.ts'
import { MANIFEST_FOLDER } from './segment-files.ts'

const FILE_BYTES_MIN = 4096

interface Version extends Manifest {
  readonly generation: number
}

/**
 * Two copies of the manifest, of which the newer intact one counts. They are overwritten in place, one after the other,
 * and are larger than their content. So a full disk does not prevent the commit that frees space.
 */
export class ManifestFile {
  readonly dir: string
  readonly #disk: Disk
  /** In the order of writing. The second copy is always intact and durable. */
  #paths: readonly [string, string]
  #generation = 0
  /** Copies whose replacement has failed, perhaps after its rename. Only another replacement makes the name durable. */
  readonly #doubted = new Set<string>()

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.dir = MANIFEST_FOLDER.pathIn(rootDir)
    this.#paths = [`${this.dir}/a`, `${this.dir}/b`]
  }

  /**
   * @returns undefined if there is no copy
   * @throws MqError storeUnreadable if none is intact
   */
  read(): Manifest | undefined {
    const [first, second] = this.#paths.map((path) => this.#versionAt(path))
    const isFirstNewer = (first?.generation ?? 0) > (second?.generation ?? 0)
    if (isFirstNewer) this.#swap()
    const newest = isFirstNewer ? first : second
    if (!newest && this.#paths.some((path) => this.#disk.statSync(path))) throw this.lostError()
    this.#generation = newest?.generation ?? 0
    return newest
  }

  lostError(): MqError {
    return new MqError(
      'storeUnreadable',
      `both files in ${this.dir} are damaged or missing. Put one of them back, restore a backup, or rebuild them with --accept-hole. Deleted messages can return then`,
    )
  }

  /** Returns the copies that differ from the last version. The next write begins with one of them. */
  findDamaged(): string[] {
    const damaged = this.#paths.filter((path) => this.#versionAt(path)?.generation !== this.#generation)
    if (damaged[0] === this.#paths[1]) this.#swap()
    return damaged
  }

  /** A killed process may have left the newer copy in the page cache only. */
  syncFound(): void {
    overwriteSync(this.#disk, this.#paths[1], Buffer.alloc(0))
    this.#disk.syncDirSync(this.dir)
  }

  /** After an error, a start finds this version or the one before. */
  async write(manifest: Manifest): Promise<void> {
    for (const [path, content] of this.#writes(manifest)) await overwrite(this.#disk, path, content)
  }

  writeSync(manifest: Manifest): void {
    for (const [path, content] of this.#writes(manifest)) overwriteSync(this.#disk, path, content)
  }

  /** Yields the writes in place. */
  *#writes(manifest: Manifest): Generator<[path: string, content: Buffer]> {
    const content = sealJson({ ...manifest, generation: ++this.#generation })
    for (const path of this.#paths) {
      if (!this.#enlarge(path, content)) yield [path, content]
      this.#swap()
    }
  }

  /** @returns whether it has replaced a copy that was missing or had little room left */
  #enlarge(path: string, content: Buffer): boolean {
    const bytes = this.#disk.statSync(path)?.sizeBytes ?? 0
    if (bytes >= 2 * content.length && !this.#doubted.has(path)) return false
    try {
      const padded = Buffer.alloc(Math.max(4 * content.length, FILE_BYTES_MIN), ' ')
      content.copy(padded)
      replaceAloneSync(this.#disk, path, padded)
      this.#doubted.delete(path)
      return true
    } catch (error) {
      this.#doubted.add(path)
      if (!isDiskFull(error) || bytes < content.length) throw error
      return false
    }
  }

  #swap(): void {
    this.#paths = [this.#paths[1], this.#paths[0]]
  }

  #versionAt(path: string): Version | undefined {
    return unsealJson<Version>(readWorn(this.#disk, path))
  }
}
