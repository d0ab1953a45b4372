import { MqError } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Position } from '../../../protocol/catalogue/entry.ts'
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

/** Nothing may act on an entry before it is durable: the next leader could give its revision to another one. */
export class DurableCopy {
  readonly #broker: CatalogueHolder
  #last: { readonly position: Position; readonly done: Promise<void> } | undefined

  constructor(broker: CatalogueHolder) {
    this.#broker = broker
  }

  /**
   * Resolves when the present copy is synced and committed. Costs nothing if it was before.
   * @throws MqError timeout
   */
  reached(): Promise<void> {
    const { position } = this.#broker.catalogue
    if (this.#last?.position !== position) {
      const done = this.#inTime(this.#sync()).catch((error) => {
        this.#last = undefined
        throw error
      })
      this.#last = { position, done }
    }
    return this.#last.done
  }

  /** Like `reached`, and proves that this broker still led its group after the call. */
  confirmed(): Promise<void> {
    return this.#inTime(
      Promise.all([this.reached(), this.#broker.replication?.committed?.()]).then(() => true),
    )
  }

  async #sync(): Promise<boolean> {
    const [isSynced] = await Promise.all([
      this.#broker.lifecycle.syncTables(SYNC_MS_MAX),
      syncRaftJournal(this.#broker),
    ])
    return isSynced
  }

  async #inTime(syncing: Promise<boolean>): Promise<void> {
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
