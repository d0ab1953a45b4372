import type { FormatFeature } from '../../../../base/release.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { FeatureLevel } from '../../../../store/feature-level.ts'

const TEMPORARY_NAMES: FormatFeature = { name: 'temporary-names', level: 11 }

const DEFINITION_KIND = 41

const STEMS_MAX = 20_000

/**
 * Reserves client-chosen names of temporary destinations, so that no other user gets late replies. A name is
 * `connectionId:number`, so one reservation covers all names with the same stem (the connection id).
 */
export class TemporaryNames {
  readonly #stored: JournaledMap<{ readonly user: string }>
  readonly #features: FeatureLevel

  constructor(engine: QueueEngine, features: FeatureLevel) {
    this.#features = features
    this.#stored = new JournaledMap(engine, DEFINITION_KIND)
  }

  isFreeFor(user: string, host: string, name: string): boolean {
    return (this.#stored.all.get(stemOf(host, name))?.user ?? user) === user
  }

  /** Reserves a name for a user, or refreshes the reservation, unless another user has it. */
  reserve(user: string, host: string, name: string): void {
    if (!this.#features.allows(TEMPORARY_NAMES) || !this.isFreeFor(user, host, name)) return
    this.#features.use(TEMPORARY_NAMES)
    const stem = stemOf(host, name)
    this.#stored.delete(stem)
    this.#stored.set(stem, { user })
    if (this.#stored.all.size > STEMS_MAX) this.#evict()
  }

  /** Evicts the oldest tenth of the reservations of the user who has the most, so a flood hurts only that user. */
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
