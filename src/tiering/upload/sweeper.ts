import type { Bucket } from '../../base/bucket.ts'
import { messageOf } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { VolumeMemberKeys } from '../format/member-keys.ts'
import { spareKeyOf, spareKeysOf, writeMissingSpares } from '../format/spares.ts'
import { epochOf, type LoadedManifest, manifestNumberOf, type TierManifest } from '../format/tier-manifest.ts'

const PARALLEL_DELETES = 8
const PAUSE_MS_MAX = 3_600_000

interface BucketSweeperParts {
  readonly clock: Clock
  readonly bucket: Bucket
  readonly segments: Segments
  readonly settings: { readonly deleteDelayMs: number }
}

/**
 * Deletes bucket objects that no manifest has needed for some time. No later owner can list such an object again, so
 * this is safe even if this owner was replaced without knowing it.
 */
export class BucketSweeper {
  /** Why the last sweep failed; undefined if it succeeded. */
  problem: string | undefined
  /** Keys of the needed objects that were missing from the bucket at the last sweep. */
  lost: ReadonlySet<string | undefined> = new Set()
  readonly #parts: BucketSweeperParts
  readonly #memberKeys: VolumeMemberKeys
  #unneededSinceMs = new Map<string, number>()
  #listing: { readonly keys: ReadonlySet<string>; readonly expected: ReadonlySet<string> } | undefined
  #listedMs = Number.NEGATIVE_INFINITY
  #isBusy = false

  constructor(parts: BucketSweeperParts) {
    this.#parts = parts
    this.#memberKeys = new VolumeMemberKeys(parts.bucket, parts.segments)
  }

  /**
   * Starts to list the bucket, or to delete what the last listing showed as unneeded. Both run in the background.
   * @param published the newest manifest. No other may be written during this call
   * @param unpublished returns the keys that a later manifest may list
   */
  async step(published: LoadedManifest, unpublished: () => readonly string[]): Promise<void> {
    const { clock, settings } = this.#parts
    const listing = this.#listing
    if (this.#isBusy) return
    this.#listing = undefined
    if (listing) {
      const needed = await this.#memberKeys.neededBy(published).catch(this.#failed)
      if (!needed) return
      this.lost = new Set([...listing.expected].filter((key) => needed.has(key) && !listing.keys.has(key)))
      for (const key of unpublished()) needed.add(key).add(spareKeyOf(key))
      const unneeded = [...listing.keys].filter(
        (key) => !needed.has(key) && isDeletableKey(key, published.manifest),
      )
      this.#runInBackground(this.#delete(unneeded))
    } else if (clock.monoMs() - this.#listedMs >= Math.min(settings.deleteDelayMs / 2, PAUSE_MS_MAX)) {
      this.#listedMs = clock.monoMs()
      this.#runInBackground(this.#list(published))
    }
  }

  async #list(published: LoadedManifest): Promise<void> {
    const expected = await this.#memberKeys.neededBy(published)
    const listed = await this.#parts.bucket.list('')
    const keys = new Set(listed.map(({ key }) => key))
    for (const key of spareKeysOf(published)) expected.delete(key)
    this.#listing = { expected, keys }
    await writeMissingSpares(this.#parts.bucket, published, keys)
  }

  async #delete(unneeded: readonly string[]): Promise<void> {
    const { bucket, clock, settings } = this.#parts
    const nowMs = clock.monoMs()
    this.#unneededSinceMs = new Map(unneeded.map((key) => [key, this.#unneededSinceMs.get(key) ?? nowMs]))
    const due = [...this.#unneededSinceMs].filter(([, sinceMs]) => nowMs - sinceMs >= settings.deleteDelayMs)
    await mapConcurrently(due, PARALLEL_DELETES, ([key]) => bucket.delete(key))
    this.problem = undefined
  }

  #runInBackground(work: Promise<void>): void {
    this.#isBusy = true
    void work.catch(this.#failed).finally(() => {
      this.#isBusy = false
    })
  }

  readonly #failed = (error: unknown): void => {
    this.problem = `old objects cannot be deleted: ${messageOf(error)}`
    this.#listedMs = Number.NEGATIVE_INFINITY
  }
}

/** Whether this owner may delete the key: an older manifest, or an object of this or an earlier epoch. */
function isDeletableKey(key: string, { epoch, number }: TierManifest): boolean {
  return (manifestNumberOf(key) ?? number) < number || (epochOf(key) ?? Number.POSITIVE_INFINITY) <= epoch
}
