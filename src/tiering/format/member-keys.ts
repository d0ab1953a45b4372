import type { Bucket } from '../../base/bucket.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { readDirectory } from './manifest-log.ts'
import { spareKeysOf } from './spares.ts'
import { type LoadedManifest, listedKeysOf } from './tier-manifest.ts'

const PARALLEL_READS = 4

/** Finds the object keys of the segments inside volumes, which no manifest lists. Reads each volume once. */
export class VolumeMemberKeys {
  readonly #bucket: Bucket
  readonly #localSegments: Segments | undefined
  readonly #keysByVolume = new Map<string, readonly string[]>()

  /** @param own the store's segments, whose volumes need not be read from the bucket */
  constructor(bucket: Bucket, own?: Segments) {
    this.#localSegments = own
    this.#bucket = bucket
  }

  /** Returns the keys of all objects that a manifest needs. @throws BucketError */
  async neededBy(published: LoadedManifest): Promise<Set<string>> {
    const keys = new Set([...listedKeysOf(published), ...spareKeysOf(published)])
    const entries = new Map(
      [...published.history, ...(published.base?.segments?.segments ?? [])].map((entry) => [
        entry.object ?? '',
        entry,
      ]),
    )
    const unknown = [...entries].filter(([key]) => key.includes('-volume-') && !this.#keysByVolume.has(key))
    await mapConcurrently(unknown, PARALLEL_READS, async ([key, entry]) => {
      const { members = [] } =
        this.#localSegments?.all.find(({ object }) => object === key) ??
        (await readDirectory(this.#bucket, key, entry)).directory
      this.#keysByVolume.set(
        key,
        members.flatMap(({ object }) => object ?? []),
      )
    })
    for (const [key, members] of this.#keysByVolume) {
      if (entries.has(key)) for (const member of members) keys.add(member)
      else this.#keysByVolume.delete(key)
    }
    return keys
  }
}
