import { MqError } from '../../../base/errors.ts'
import type { Scope } from '../../../base/scope.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import { DISPUTES, disputeKey } from '../../../protocol/catalogue/disputes.ts'
import type { CataloguePosition, EntryKind } from '../../../protocol/catalogue/entry.ts'
import type { BrokerFeature } from '../lifecycle/broker-feature.ts'
import { CatalogueTable } from './catalogue-table.ts'
import { LocalDraft } from './local-draft.ts'
import type { CatalogueObserver } from './observer.ts'
import type { ApplyScope, CatalogueEdit, CatalogueSection } from './section.ts'

interface ChangeOptions {
  readonly reach?: ApplyScope
  /** Monotonic time until which the change waits for a slow or absent keeper group. Default: a few seconds. */
  readonly untilMs?: number | undefined
}

/** The state that all broker groups of a cluster share (src/cluster/catalogue/README.md). Reads use the local copy. */
export class Catalogue implements BrokerFeature {
  readonly table: CatalogueTable = new CatalogueTable(() => {
    for (const listener of [...this.#listeners]) listener()
  })
  readonly tables = [this.table]
  /** The handlers that apply entries to the tables, by the name of their entry kind. */
  readonly sections = new Map<string, CatalogueSection<unknown>>()
  /** The name of this broker's group. */
  readonly group: string
  /** Runs catalogue edits. Set while this broker leads a group that has joined a catalogue. */
  changes:
    | { run<Result>(edit: CatalogueEdit<Result>, reach: ApplyScope, untilMs?: number): Promise<Result> }
    | undefined
  /** Catalogue status for metrics and alerts. Set when this broker has joined a catalogue, or tries to. */
  observer: CatalogueObserver | undefined
  readonly #scope: Scope
  readonly #listeners = new Set<() => void>()
  readonly #watchers = new Map<string, ((key: string) => void)[]>()
  #hold: Promise<unknown> | undefined

  constructor(group: string, scope: Scope) {
    this.group = group
    this.#scope = scope
  }

  get position(): CataloguePosition {
    return this.table.log.position
  }

  get applied(): number {
    return this.table.applied
  }

  get isJoined(): boolean {
    return this.position.revision > 0
  }

  get isKeeper(): boolean {
    return this.table.log.isConsistent && this.get(CLUSTER, '')?.keeper === this.group
  }

  /** Reads an entry. It may not be applied to the tables yet, and at the keeper group not even be durable. */
  get<Value>(kind: EntryKind<Value>, key: string): Value | undefined {
    return this.table.log.get(kind, key)
  }

  all<Value>(kind: EntryKind<Value>): Iterable<[string, Value]> {
    return this.table.log.all(kind)
  }

  /** Whether this broker group keeps its own version of a key, because it conflicts with the catalogue's. */
  isDisputedHere(kind: string, key: string): boolean {
    return this.get(DISPUTES, disputeKey(kind, key))?.groups.includes(this.group) ?? false
  }

  /** Registers a kind's section. Call it before entries are applied. Kinds without a section are only stored. */
  add<Value>(section: CatalogueSection<Value>): void {
    this.sections.set(section.kind.name, section)
  }

  /** Calls back at the leader after it has applied an entry of this kind. A new leader does not replay earlier ones. */
  watch({ name }: EntryKind<unknown>, watcher: (key: string) => void): () => void {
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
   * Calls back when the catalogue copy or `applied` has changed, also at a replica.
   * @returns a function that removes the listener
   */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Waits for a condition on the catalogue copy or on `applied`.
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

  /** Resolves when the exclusive work that blocks catalogue changes at this broker ends. Undefined if there is none. */
  get held(): Promise<unknown> | undefined {
    return this.#hold
  }

  /** Runs `work` exclusively: catalogue changes at this broker, and other holds, wait until it has ended. */
  async hold<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#hold) await this.#hold
    const working = work().finally(() => {
      this.#hold = undefined
    })
    this.#hold = Promise.allSettled([working])
    return working
  }

  /**
   * Changes the catalogue. Outside one, changes only this broker's tables, synchronously unless a section is async.
   * @throws the error of the edit; MqError busy if the keeper group is down; see `ApplyScope`
   */
  change<Result>(
    edit: CatalogueEdit<Result>,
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
