import type { Bucket } from '../../base/bucket.ts'
import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import { epochOf, numberOf, type TierManifest } from '../format/tier-manifest.ts'

const DELETES = 8
const PAUSE_MS_MAX = 3_600_000

interface Parts {
  readonly host: Pick<Host, 'clock'>
  readonly bucket: Bucket
  readonly settings: { readonly deleteDelayMs: number }
}

/** What an owner needs, between two of its rounds. */
export interface Needs {
  readonly manifest: TierManifest
  /** The objects of that manifest, and those that a later one may name. */
  readonly keys: ReadonlySet<string>
}

/**
 * Deletes the objects that nothing has needed for some time. No later owner can name such an object again, so this is
 * safe even if the owner has been replaced without knowing.
 */
export class Sweeper {
  /** Of the last sweep. */
  problem: string | undefined
  readonly #parts: Parts
  #unneededSinceMs = new Map<string, number>()
  #listing: { readonly keys: ReadonlySet<string>; readonly expected: ReadonlySet<string> } | undefined
  #listedMs = Number.NEGATIVE_INFINITY
  #isBusy = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Begins a listing, or the deletions that follow from the last one. Both run beside the next rounds.
   * @param published returns the objects of the last manifest
   * @returns the needed objects that the bucket has lost
   */
  step(published: () => ReadonlySet<string>, needs: () => Needs): string[] {
    const { host, settings } = this.#parts
    const listing = this.#listing
    const nowMs = host.clock.monoMs()
    if (this.#isBusy) return []
    if (listing) {
      const now = needs()
      this.#listing = undefined
      this.#begin(this.#delete(this.#dueIn(listing.keys, now)))
      return [...listing.expected].filter((key) => now.keys.has(key) && !listing.keys.has(key))
    }
    if (nowMs - this.#listedMs < Math.min(settings.deleteDelayMs / 2, PAUSE_MS_MAX)) return []
    this.#listedMs = nowMs
    this.#begin(this.#list(published()))
    return []
  }

  async #delete(keys: readonly string[]): Promise<void> {
    await sideBySide(keys, DELETES, (key) => this.#parts.bucket.delete(key))
    this.problem = undefined
  }

  async #list(expected: ReadonlySet<string>): Promise<void> {
    const listed = await this.#parts.bucket.list('')
    this.#listing = { expected, keys: new Set(listed.map(({ key }) => key)) }
  }

  #dueIn(listed: ReadonlySet<string>, { keys, manifest }: Needs): string[] {
    const { host, settings } = this.#parts
    const nowMs = host.clock.monoMs()
    const isOld = (key: string): boolean =>
      (numberOf(key) ?? manifest.number) < manifest.number ||
      (epochOf(key) ?? Number.POSITIVE_INFINITY) <= manifest.epoch
    const unneeded = [...listed].filter((key) => isOld(key) && !keys.has(key))
    // a key must be in two listings, so that no upload can have ended unnoticed
    const due = unneeded.filter(
      (key) => nowMs - (this.#unneededSinceMs.get(key) ?? Number.POSITIVE_INFINITY) >= settings.deleteDelayMs,
    )
    this.#unneededSinceMs = new Map(unneeded.map((key) => [key, this.#unneededSinceMs.get(key) ?? nowMs]))
    return due
  }

  #begin(work: Promise<unknown>): void {
    this.#isBusy = true
    void work
      .catch((error) => {
        this.problem = `old objects cannot be deleted: ${messageOf(error)}`
        this.#listedMs = Number.NEGATIVE_INFINITY
      })
      .finally(() => {
        this.#isBusy = false
      })
  }
}
