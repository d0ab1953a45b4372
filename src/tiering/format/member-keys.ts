import type { Bucket } from '../../base/bucket.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { readDirectory } from './manifest-log.ts'
import { spareKeysOf } from './spares.ts'
import { keysOf, type Published } from './tier-manifest.ts'

const READS = 4

/** Finds the objects that only volumes name. It reads each volume once. */
export class MemberKeys {
  readonly #bucket: Bucket
  readonly #own: Segments | undefined
  readonly #known = new Map<string, readonly string[]>()

  /** @param own its volumes need no request */
  constructor(bucket: Bucket, own?: Segments) {
    this.#own = own
    this.#bucket = bucket
  }

  /** All objects that a manifest needs. @throws BucketError */
  async neededBy(published: Published): Promise<Set<string>> {
    const keys = new Set([...keysOf(published), ...spareKeysOf(published)])
    const entries = new Map(
      [...published.history, ...(published.base?.segments?.segments ?? [])].map((entry) => [
        entry.object ?? '',
        entry,
      ]),
    )
    const unknown = [...entries].filter(([key]) => key.includes('-volume-') && !this.#known.has(key))
    await sideBySide(unknown, READS, async ([key, entry]) => {
      const { members = [] } =
        this.#own?.all.find(({ object }) => object === key) ??
        (await readDirectory(this.#bucket, key, entry)).directory
      this.#known.set(
        key,
        members.flatMap(({ object }) => object ?? []),
      )
    })
    for (const [key, members] of this.#known) {
      if (entries.has(key)) for (const member of members) keys.add(member)
      else this.#known.delete(key)
    }
    return keys
  }
}
