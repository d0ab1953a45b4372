import { MqError } from '../../../base/errors.ts'
import type { Scope } from '../../../base/scope.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import { DISPUTES, disputeKey } from '../../../protocol/catalogue/disputes.ts'
import type { Kind, Position } from '../../../protocol/catalogue/entry.ts'
import type { BrokerFeature } from '../lifecycle/broker-feature.ts'
import { CatalogueTable } from './catalogue-table.ts'
import { LocalDraft } from './local-draft.ts'
import type { CatalogueObserver } from './observer.ts'
import type { Edit, Reach, Section } from './section.ts'

interface ChangeOptions {
  readonly reach?: Reach
  /** Until this monotonic time, the change waits for a keeper that is slow or down. Default: a few seconds. */
  readonly untilMs?: number | undefined
}

/** What all groups of a cluster share (docs/internals/catalogue.md). Reads use this broker's copy. */
export class Catalogue implements BrokerFeature {
  readonly table: CatalogueTable = new CatalogueTable(() => {
    for (const listener of [...this.#listeners]) listener()
  })
  readonly tables = [this.table]
  /** By the name of their kind. */
  readonly sections = new Map<string, Section<unknown>>()
  /** The name of this broker's group. */
  readonly group: string
  /** Set while this broker leads a joined group. */
  changes: { run<Result>(edit: Edit<Result>, reach: Reach, untilMs?: number): Promise<Result> } | undefined
  /** Set when this broker has joined, or tries to. */
  observer: CatalogueObserver | undefined
  readonly #scope: Scope
  readonly #listeners = new Set<() => void>()
  readonly #watchers = new Map<string, ((key: string) => void)[]>()
  #hold: Promise<unknown> | undefined

  constructor(group: string, scope: Scope) {
    this.group = group
    this.#scope = scope
  }

  get position(): Position {
    return this.table.log.position
  }

  get applied(): number {
    return this.table.applied
  }

  get isJoined(): boolean {
    return this.position.revision > 0
  }

  get isKeeper(): boolean {
    return this.table.log.isWhole && this.get(CLUSTER, '')?.keeper === this.group
  }

  /** Can be ahead of the tables. At the keeper, it can return a value that is not durable yet. */
  get<Value>(kind: Kind<Value>, key: string): Value | undefined {
    return this.table.log.get(kind, key)
  }

  all<Value>(kind: Kind<Value>): Iterable<[string, Value]> {
    return this.table.log.all(kind)
  }

  /** Whether this group keeps its own version of a key. */
  isDisputedHere(kind: string, key: string): boolean {
    return this.get(DISPUTES, disputeKey(kind, key))?.groups.includes(this.group) ?? false
  }

  /** Must be called before entries are applied. Those of a kind without a section are only stored. */
  add<Value>(section: Section<Value>): void {
    this.sections.set(section.kind.name, section)
  }

  /** Calls back at the leader when it has applied an entry. A new leader does not repeat the earlier ones. */
  watch({ name }: Kind<unknown>, watcher: (key: string) => void): () => void {
    this.#watchers.set(name, [...this.watchersOf(name), watcher])
    return () =>
      this.#watchers.set(
        name,
        this.watchersOf(name).filter((each) => each !== watcher),
      )
  }

  watchersOf(kind: string): readonly ((key: string) => void)[] {
    return this.#watchers.get(kind) ?? []
  }

  /**
   * Calls back when the copy or `applied` has changed, also at a replica.
   * @returns stops it
   */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Waits for a condition on the copy or on `applied`.
   * @returns false after the time, or if the broker closes
   */
  async until(isMet: () => boolean, withinMs: number): Promise<boolean> {
    if (isMet()) return true
    let stop = (): void => undefined
    const met = new Promise<void>((resolve) => {
      stop = this.listen(() => isMet() && resolve())
    })
    await this.#scope.sleep(withinMs, met)
    stop()
    return isMet()
  }

  /** Resolves at the end of the present `hold`. Undefined without one. */
  get held(): Promise<unknown> | undefined {
    return this.#hold
  }

  /** Lets changes at this broker, and other holds, wait until the work has ended. */
  async hold<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#hold) await this.#hold
    const working = work().finally(() => {
      this.#hold = undefined
    })
    this.#hold = Promise.allSettled([working])
    return working
  }

  /**
   * Changes the catalogue, or only this broker's tables if it is in none. The latter needs no promise, unless a section does.
   * @throws the error of the edit; MqError busy if the keeper is down; see `Reach`
   */
  change<Result>(
    edit: Edit<Result>,
    { reach = 'all', untilMs }: ChangeOptions = {},
  ): Result | Promise<Result> {
    if (this.#hold) return this.#hold.then(() => this.change(edit, { reach, untilMs }))
    if (!this.isJoined) {
      const draft = new LocalDraft(this.sections)
      const result = edit(draft)
      return draft.apply()?.then(() => result) ?? result
    }
    if (this.changes) return this.changes.run(edit, reach, untilMs)
    throw new MqError(
      'busy',
      `this broker does not lead ${this.group} now, so it cannot change the catalogue`,
    )
  }
}
