import { MqError } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { CataloguePosition } from '../../../protocol/catalogue/entry.ts'
import { type MaybeLeader, syncRaftJournal } from '../metadata/raft-sync.ts'
import type { Catalogue } from './catalogue.ts'

const SYNC_MS_MAX = 5000

/** The parts of a leading broker that the catalogue uses. */
export interface CatalogueHolder extends MaybeLeader {
  readonly catalogue: Catalogue
  readonly host: Pick<Host, 'clock' | 'log' | 'random'>
  readonly scope: Scope
  readonly lifecycle: { syncTables(withinMs: number): Promise<boolean> }
}

/**
 * Waits until the catalogue copy is durable. Nothing may act on an entry earlier: a new leader could reuse its
 * revision.
 */
export class CatalogueDurability {
  readonly #broker: CatalogueHolder
  #last: { readonly position: CataloguePosition; readonly done: Promise<void> } | undefined

  constructor(broker: CatalogueHolder) {
    this.#broker = broker
  }

  /**
   * Resolves when the current catalogue copy is synced and committed. Costs nothing if it already was.
   * @throws MqError timeout
   */
  whenDurable(): Promise<void> {
    const { position } = this.#broker.catalogue
    if (this.#last?.position !== position) {
      const done = this.#withTimeout(this.#sync()).catch((error) => {
        this.#last = undefined
        throw error
      })
      this.#last = { position, done }
    }
    return this.#last.done
  }

  /** Like `whenDurable`, and also proves that this broker was still its group's leader after the call. */
  whenDurableAsLeader(): Promise<void> {
    return this.#withTimeout(
      Promise.all([this.whenDurable(), this.#broker.replication?.committed?.()]).then(() => true),
    )
  }

  async #sync(): Promise<boolean> {
    const [isSynced] = await Promise.all([
      this.#broker.lifecycle.syncTables(SYNC_MS_MAX),
      syncRaftJournal(this.#broker),
    ])
    return isSynced
  }

  async #withTimeout(syncing: Promise<boolean>): Promise<void> {
    const { catalogue, scope } = this.#broker
    let isDone = false
    const all = syncing.then((isSynced) => {
      isDone = isSynced
    })
    await scope.sleep(SYNC_MS_MAX, all)
    if (!isDone || scope.isClosed)
      throw new MqError('timeout', `${catalogue.group} could not confirm that it has stored the catalogue`)
  }
}
