import type { Feature } from '../../../../base/release.ts'
import { DefinedMap } from '../../../../broker/queues/defined-map.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { FeatureLevel } from '../../../../store/feature-level.ts'

const TEMPORARY_NAMES: Feature = { name: 'temporary-names', level: 11 }

const DEFINITION_KIND = 41

const STEMS_MAX = 20_000

/**
 * Reserves the names that clients choose for temporary destinations, so that no other user gets late replies.
 * A name is a connection id, a colon and a number. So one item covers all names with the same stem.
 */
export class TemporaryNames {
  readonly #stored: DefinedMap<{ readonly user: string }>
  readonly #features: FeatureLevel

  constructor(engine: QueueEngine, features: FeatureLevel) {
    this.#features = features
    this.#stored = new DefinedMap(engine, DEFINITION_KIND)
  }

  isFreeFor(user: string, host: string, name: string): boolean {
    return (this.#stored.all.get(stemOf(host, name))?.user ?? user) === user
  }

  /** Makes it the user's newest reservation, unless another user has it. */
  reserve(user: string, host: string, name: string): void {
    if (!this.#features.allows(TEMPORARY_NAMES) || !this.isFreeFor(user, host, name)) return
    this.#features.use(TEMPORARY_NAMES)
    const stem = stemOf(host, name)
    this.#stored.delete(stem)
    this.#stored.set(stem, { user })
    if (this.#stored.all.size > STEMS_MAX) this.#evict()
  }

  /** The user with the most stems loses the oldest tenth. So a flood of names displaces those of its own user. */
  #evict(): void {
    const byUser = new Map<string, string[]>()
    let most: string[] = []
    for (const [stem, { user }] of this.#stored.all) {
      const stems = byUser.get(user) ?? []
      byUser.set(user, stems)
      if (stems.push(stem) > most.length) most = stems
    }
    for (const stem of most.slice(0, Math.ceil(most.length / 10))) this.#stored.delete(stem)
  }
}

function stemOf(host: string, name: string): string {
  return JSON.stringify([host, name.replace(/:\d+$/, '')])
}
