import { MqError } from '../../../base/errors.ts'
import type { Commit, CommitResult, KeyRead } from '../../../protocol/catalogue/commit.ts'
import { CatalogueDurability, type CatalogueHolder } from './catalogue-durability.ts'
import type { ApplyScope, CatalogueEdit } from './section.ts'
import { SharedDraft } from './shared-draft.ts'

/** Timeout for each wait of a catalogue change, and for all its conflict retries, unless the caller allows more. */
const WAIT_MS = 5000
const RETRY_MS = 100

/** Calls the leader of the catalogue's keeper group, possibly this broker. Throws MqError busy if there is none. */
export interface KeeperLink {
  /** Returns the latest revision (`CatalogueServer.head`). The local copy catches up separately. */
  head(): Promise<number>
  /** Commits writes unless their reads are outdated. An unknown outcome must throw MqError timeout, without a retry. */
  commit(commit: Commit): Promise<CommitResult>
  reach(revision: number, reach: Exclude<ApplyScope, 'here'>): Promise<unknown>
}

/** Runs the catalogue edits of a joined broker. They are linearizable, even those that only read or that throw. */
export class SharedChanges {
  readonly #broker: CatalogueHolder
  readonly #link: KeeperLink
  readonly #durable: CatalogueDurability

  constructor(broker: CatalogueHolder, link: KeeperLink) {
    this.#broker = broker
    this.#link = link
    this.#durable = new CatalogueDurability(broker)
  }

  async run<Result>(
    edit: CatalogueEdit<Result>,
    reach: ApplyScope,
    untilMs = Number.NEGATIVE_INFINITY,
  ): Promise<Result> {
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
        this.#awaitApplied(revision, untilMs),
        reach !== 'here' && this.#link.reach(revision, reach),
      ])
      return result
    }
    throw new MqError('busy', 'others keep changing the same entries of the catalogue. Nothing was changed')
  }

  /** Commits a change at most once: after an unknown outcome, it retries only if a repetition would conflict. */
  async #commit(commit: Commit, untilMs: number): Promise<CommitResult> {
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
    // Whether the first attempt committed stays unknown: another change has overwritten its writes or its reads.
    throw doubt
  }

  /** Checks whether a retry has conflicted with its own first attempt. @returns undefined if that cannot be told */
  async #outcomeOf(
    commit: Commit,
    repeated: CommitResult,
    untilMs: number,
  ): Promise<CommitResult | undefined> {
    if (!repeated.isConflict) return repeated
    while (!this.#hasCopied(repeated.revision)) await this.#awaitCopy(repeated.revision, untilMs)
    const { log } = this.#broker.catalogue.table
    const isUnwritten = ({ key, kind, revision }: KeyRead): boolean =>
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

  /** Whether to retry after an error. It waits for the retry delay before it returns true. */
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
    return table.log.isConsistent && position.revision >= head
  }

  async #awaitCopy(head: number, untilMs: number): Promise<void> {
    const { catalogue } = this.#broker
    if (!(await catalogue.until(() => this.#hasCopied(head), this.#waitMs(untilMs))))
      throw new MqError('busy', `${catalogue.group} is behind the catalogue. Nothing was changed`)
  }

  async #edit<Result>(edit: CatalogueEdit<Result>, head: number, untilMs: number): Promise<[Result, Commit]> {
    const { catalogue } = this.#broker
    while (!this.#hasCopied(head)) await this.#awaitCopy(head, untilMs)
    const draft = new SharedDraft(catalogue.table.log, (kind, key) =>
      catalogue.isDisputedHere(kind, key) ? catalogue.sections.get(kind)?.local(key) : undefined,
    )
    try {
      return [edit(draft), draft.commit]
    } catch (error) {
      // At the keeper group, the error can stem from an entry that a crash would undo, so wait until it is durable.
      if (catalogue.position.revision > head) await this.#durable.whenDurable()
      throw error
    }
  }

  async #awaitApplied(revision: number, untilMs: number): Promise<void> {
    const { catalogue } = this.#broker
    if (await catalogue.until(() => catalogue.applied >= revision, this.#waitMs(untilMs))) return
    throw new MqError('timeout', `the change is recorded, but ${catalogue.group} has not applied it yet`)
  }
}

/** Returns a commit's reads of keys that it also writes. They make a second attempt conflict if the first succeeded. */
function guardsOf({ reads, writes }: Commit): KeyRead[] {
  return reads.filter((read) => writes.some(({ key, kind }) => key === read.key && kind === read.kind))
}

function isTimeout(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'timeout'
}
