import { MqError } from '../../base/errors.ts'
import type { Commit, Committed } from '../../protocol/catalogue/commit.ts'
import { type CatalogueHolder, DurableCopy } from './durable-copy.ts'
import type { Edit, Reach } from './section.ts'
import { SharedDraft } from './shared-draft.ts'

/** For each wait of a change, and for its conflicts together. */
const WAIT_MS_MAX = 5000

/** The way to the keeper's leader, which can be this broker. The calls throw MqError busy if there is none. */
export interface KeeperLink {
  /** See `Keeper.head`. The copy must follow by itself. */
  head(): Promise<number>
  /** See `Keeper.commit`. It must not repeat a commit whose outcome is unknown. */
  commit(commit: Commit): Promise<Committed>
  reach(revision: number, reach: Exclude<Reach, 'here'>): Promise<unknown>
}

/** Runs the edits of a joined broker. They are linearizable, also those that only read or that throw. */
export class SharedChanges {
  readonly #broker: CatalogueHolder
  readonly #link: KeeperLink
  readonly #durable: DurableCopy

  constructor(broker: CatalogueHolder, link: KeeperLink) {
    this.#broker = broker
    this.#link = link
    this.#durable = new DurableCopy(broker)
  }

  async run<Result>(edit: Edit<Result>, reach: Reach): Promise<Result> {
    const { clock } = this.#broker.host
    let head = await this.#link.head()
    for (const dueMs = clock.monoMs() + WAIT_MS_MAX; clock.monoMs() < dueMs; ) {
      const [result, commit] = await this.#edit(edit, head)
      const { isConflict, revision } =
        commit.writes.length > 0
          ? await this.#link.commit(commit)
          : { revision: commit.position.revision, isConflict: false }
      head = revision
      if (isConflict) continue
      await Promise.all([this.#applied(revision), reach !== 'here' && this.#link.reach(revision, reach)])
      return result
    }
    throw new MqError('busy', 'others keep changing the same entries of the catalogue. Nothing was changed')
  }

  async #edit<Result>(edit: Edit<Result>, head: number): Promise<[Result, Commit]> {
    const { catalogue } = this.#broker
    const isCurrent = (): boolean => catalogue.table.log.isWhole && catalogue.position.revision >= head
    while (!isCurrent())
      if (!(await catalogue.until(isCurrent, WAIT_MS_MAX)))
        throw new MqError('busy', `${catalogue.group} is behind the catalogue. Nothing was changed`)
    const draft = new SharedDraft(catalogue.table.log, (kind, key) =>
      catalogue.isDisputedHere(kind, key) ? catalogue.sections.get(kind)?.local(key) : undefined,
    )
    try {
      return [edit(draft), draft.commit]
    } catch (error) {
      // at the keeper, the reason can be an entry that a crash would undo
      if (catalogue.position.revision > head) await this.#durable.reached()
      throw error
    }
  }

  async #applied(revision: number): Promise<void> {
    const { catalogue } = this.#broker
    if (await catalogue.until(() => catalogue.applied >= revision, WAIT_MS_MAX)) return
    throw new MqError('timeout', `the change is recorded, but ${catalogue.group} has not applied it yet`)
  }
}
