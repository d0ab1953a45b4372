import { MqError } from '../../../base/errors.ts'
import type { Commit, Committed, Read } from '../../../protocol/catalogue/commit.ts'
import { type CatalogueHolder, DurableCopy } from './durable-copy.ts'
import type { Edit, Reach } from './section.ts'
import { SharedDraft } from './shared-draft.ts'

/** For each wait of a change, and for its conflicts together, unless the caller has more time. */
const WAIT_MS = 5000
const RETRY_MS = 100

/** The way to the keeper's leader, which can be this broker. The calls throw MqError busy if there is none. */
export interface KeeperLink {
  /** See `Keeper.head`. The copy must follow by itself. */
  head(): Promise<number>
  /** See `Keeper.commit`. It must not repeat a commit whose outcome is unknown, but throw MqError timeout. */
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

  async run<Result>(edit: Edit<Result>, reach: Reach, untilMs = Number.NEGATIVE_INFINITY): Promise<Result> {
    const { clock } = this.#broker.host
    let head = await this.#head(untilMs)
    for (const dueMs = clock.monoMs() + this.#waitMs(untilMs); clock.monoMs() < dueMs; ) {
      const [result, commit] = await this.#edit(edit, head, untilMs)
      const { isConflict, revision } =
        commit.writes.length > 0
          ? await this.#commit(commit, untilMs)
          : { revision: commit.position.revision, isConflict: false }
      head = revision
      if (isConflict) continue
      await Promise.all([
        this.#applied(revision, untilMs),
        reach !== 'here' && this.#link.reach(revision, reach),
      ])
      return result
    }
    throw new MqError('busy', 'others keep changing the same entries of the catalogue. Nothing was changed')
  }

  /** Repeats a commit with an unknown outcome only if it has guards. So the keeper records it at most once. */
  async #commit(commit: Commit, untilMs: number): Promise<Committed> {
    let doubt: unknown
    for (;;) {
      try {
        const committed = await this.#link.commit(commit)
        const outcome = doubt ? await this.#outcomeOf(commit, committed, untilMs) : committed
        if (outcome) return outcome
        break
      } catch (error) {
        if (isTimeout(error)) doubt = error
        if (!(await this.#mayRetry(error, untilMs, commit))) throw doubt ?? error
      }
    }
    // another change has replaced either this one or what it has read
    throw doubt
  }

  /** A repeated commit can conflict with its first attempt. @returns undefined if the copy does not show that */
  async #outcomeOf(commit: Commit, repeated: Committed, untilMs: number): Promise<Committed | undefined> {
    if (!repeated.isConflict) return repeated
    while (!this.#hasCopied(repeated.revision)) await this.#copied(repeated.revision, untilMs)
    const { log } = this.#broker.catalogue.table
    const isUnwritten = ({ key, kind, revision }: Read): boolean =>
      (log.entry(kind, key)?.revision ?? 0) === revision
    if (guardsOf(commit).some(isUnwritten)) return repeated
    const isWritten = commit.writes.every(({ key, kind, text }) => log.entry(kind, key)?.text === text)
    return isWritten ? { ...repeated, isConflict: false } : undefined
  }

  async #head(untilMs: number): Promise<number> {
    for (;;) {
      try {
        return await this.#link.head()
      } catch (error) {
        if (!(await this.#mayRetry(error, untilMs))) throw error
      }
    }
  }

  /** Pauses before it returns true. */
  async #mayRetry(error: unknown, untilMs: number, commit?: Commit): Promise<boolean> {
    if (commit && isTimeout(error) && guardsOf(commit).length === 0) return false
    const { catalogue, host, scope } = this.#broker
    const isTransient = error instanceof MqError && (error.kind === 'busy' || error.kind === 'timeout')
    if (!isTransient || host.clock.monoMs() + RETRY_MS >= untilMs) return false
    await scope.sleep(RETRY_MS)
    return !scope.isClosed && catalogue.changes !== undefined
  }

  #waitMs(untilMs: number): number {
    return Math.max(WAIT_MS, untilMs - this.#broker.host.clock.monoMs())
  }

  #hasCopied(head: number): boolean {
    const { position, table } = this.#broker.catalogue
    return table.log.isWhole && position.revision >= head
  }

  async #copied(head: number, untilMs: number): Promise<void> {
    const { catalogue } = this.#broker
    if (!(await catalogue.until(() => this.#hasCopied(head), this.#waitMs(untilMs))))
      throw new MqError('busy', `${catalogue.group} is behind the catalogue. Nothing was changed`)
  }

  async #edit<Result>(edit: Edit<Result>, head: number, untilMs: number): Promise<[Result, Commit]> {
    const { catalogue } = this.#broker
    while (!this.#hasCopied(head)) await this.#copied(head, untilMs)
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

  async #applied(revision: number, untilMs: number): Promise<void> {
    const { catalogue } = this.#broker
    if (await catalogue.until(() => catalogue.applied >= revision, this.#waitMs(untilMs))) return
    throw new MqError('timeout', `the change is recorded, but ${catalogue.group} has not applied it yet`)
  }
}

/** The reads that a commit overwrites. Once it is recorded, they make its repetition a conflict. */
function guardsOf({ reads, writes }: Commit): Read[] {
  return reads.filter((read) => writes.some(({ key, kind }) => key === read.key && kind === read.kind))
}

function isTimeout(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'timeout'
}
