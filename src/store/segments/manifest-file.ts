import { isDiskFull, MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { replaceWithoutBackupSync } from '../../base/lone-file.ts'
import { readOrEmptyIfDamaged } from '../../base/twin.ts'
import { overwrite, overwriteSync } from './file-writes.ts'
import { decodeJsonFrame, encodeJsonFrame } from './json-frame.ts'
import type { Manifest } from './manifest.ts'
import { MANIFEST_FOLDER } from './segment-files.ts'

const FILE_BYTES_MIN = 4096

interface VersionedManifest extends Manifest {
  readonly generation: number
}

/**
 * Two copies of the manifest, of which the newer intact one counts. They are overwritten in place, one after the other,
 * and are larger than their content. So a full disk does not prevent the commit that frees space.
 */
export class ManifestFile {
  readonly dir: string
  readonly #disk: Disk
  /** Paths of the two copies, in the order of the next write. The second copy is always intact and durable. */
  #paths: readonly [string, string]
  #generation = 0
  /** Manifest copies whose replacement by rename has failed. They must be replaced again, not overwritten in place. */
  readonly #failedReplacements = new Set<string>()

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

  /** Returns the copies that differ from the current manifest. The next write begins with one of them. */
  findDamaged(): string[] {
    const damaged = this.#paths.filter((path) => this.#versionAt(path)?.generation !== this.#generation)
    if (damaged[0] === this.#paths[1]) this.#swap()
    return damaged
  }

  /**
   * Syncs the manifest copy that `read` has found, because a killed process may have left it only in the page cache.
   */
  syncFound(): void {
    overwriteSync(this.#disk, this.#paths[1], Buffer.alloc(0))
    this.#disk.syncDirSync(this.dir)
  }

  /** Writes both copies durably. After an error, a start finds this version or the previous one. */
  async write(manifest: Manifest): Promise<void> {
    for (const [path, content] of this.#writes(manifest)) await overwrite(this.#disk, path, content)
  }

  writeSync(manifest: Manifest): void {
    for (const [path, content] of this.#writes(manifest)) overwriteSync(this.#disk, path, content)
  }

  /** Yields the copies that the caller must overwrite in place, with their content. */
  *#writes(manifest: Manifest): Generator<[path: string, content: Buffer]> {
    const content = encodeJsonFrame({ ...manifest, generation: ++this.#generation })
    for (const path of this.#paths) {
      if (!this.#enlarge(path, content)) yield [path, content]
      this.#swap()
    }
  }

  /** Replaces a missing or nearly full copy with a larger padded file. @returns whether it did */
  #enlarge(path: string, content: Buffer): boolean {
    const bytes = this.#disk.statSync(path)?.sizeBytes ?? 0
    if (bytes >= 2 * content.length && !this.#failedReplacements.has(path)) return false
    try {
      const padded = Buffer.alloc(Math.max(4 * content.length, FILE_BYTES_MIN), ' ')
      content.copy(padded)
      replaceWithoutBackupSync(this.#disk, path, padded)
      this.#failedReplacements.delete(path)
      return true
    } catch (error) {
      this.#failedReplacements.add(path)
      if (!isDiskFull(error) || bytes < content.length) throw error
      return false
    }
  }

  #swap(): void {
    this.#paths = [this.#paths[1], this.#paths[0]]
  }

  #versionAt(path: string): VersionedManifest | undefined {
    return decodeJsonFrame<VersionedManifest>(readOrEmptyIfDamaged(this.#disk, path))
  }
}
