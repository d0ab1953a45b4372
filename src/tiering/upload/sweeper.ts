import type { Bucket } from '../../base/bucket.ts'
import { messageOf } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { MemberKeys } from '../format/member-keys.ts'
import { spareKeyOf, spareKeysOf, writeMissingSpares } from '../format/spares.ts'
import { epochOf, numberOf, type Published, type TierManifest } from '../format/tier-manifest.ts'

const DELETES = 8
const PAUSE_MS_MAX = 3_600_000

interface Parts {
  readonly clock: Clock
  readonly bucket: Bucket
  readonly segments: Segments
  readonly settings: { readonly deleteDelayMs: number }
}

/**
 * Deletes the objects that nothing has needed for some time. No later owner can name such an object again, so this is
 * safe even if the owner has been replaced without knowing.
 */
export class Sweeper {
  /** Of the last sweep. */
  problem: string | undefined
  /** The objects that the bucket lacked at the last sweep. */
  lost: ReadonlySet<string | undefined> = new Set()
  readonly #parts: Parts
  readonly #members: MemberKeys
  #unneededSinceMs = new Map<string, number>()
  #listing: { readonly keys: ReadonlySet<string>; readonly expected: ReadonlySet<string> } | undefined
  #listedMs = Number.NEGATIVE_INFINITY
  #isBusy = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#members = new MemberKeys(parts.bucket, parts.segments)
  }

  /**
   * Begins a listing, or the deletions that follow from the last one. Both run beside the next rounds.
   * @param published the last manifest. No other may be written during this call
   * @param unpublished returns the objects that a later one may name
   */
  async step(published: Published, unpublished: () => readonly string[]): Promise<void> {
    const { clock, settings } = this.#parts
    const listing = this.#listing
    if (this.#isBusy) return
    this.#listing = undefined
    if (listing) {
      const needed = await this.#members.neededBy(published).catch(this.#failed)
      if (!needed) return
      this.lost = new Set([...listing.expected].filter((key) => needed.has(key) && !listing.keys.has(key)))
      for (const key of unpublished()) needed.add(key).add(spareKeyOf(key))
      const unneeded = [...listing.keys].filter((key) => !needed.has(key) && isOld(key, published.manifest))
      this.#begin(this.#delete(unneeded))
    } else if (clock.monoMs() - this.#listedMs >= Math.min(settings.deleteDelayMs / 2, PAUSE_MS_MAX)) {
      this.#listedMs = clock.monoMs()
      this.#begin(this.#list(published))
    }
  }

  async #list(published: Published): Promise<void> {
    const expected = await this.#members.neededBy(published)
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
    await sideBySide(due, DELETES, ([key]) => bucket.delete(key))
    this.problem = undefined
  }

  #begin(work: Promise<void>): void {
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

/** False for what a later owner has written, and for the objects of other programs. */
function isOld(key: string, { epoch, number }: TierManifest): boolean {
  return (numberOf(key) ?? number) < number || (epochOf(key) ?? Number.POSITIVE_INFINITY) <= epoch
}
