import { messageOf } from '../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import { DISPUTES, parseDisputeKey } from '../../../protocol/catalogue/disputes.ts'
import type { Entry } from '../../../protocol/catalogue/entry.ts'
import { type EntryLog, valueIn } from '../../../protocol/catalogue/entry-log.ts'
import { CatalogueDurability, type CatalogueHolder } from './catalogue-durability.ts'
import type { CatalogueSection } from './section.ts'

const RETRY_MS = 1000

/** At a leader, applies the catalogue's entries to the broker's tables, until the broker closes. */
export class CatalogueApplier {
  /** The error that keeps the applied revision from advancing, if any. */
  problem: string | undefined
  readonly #broker: CatalogueHolder
  readonly #durable: CatalogueDurability
  readonly #slices: WorkSlices
  #log: EntryLog | undefined
  /** The catalogue entries up to this revision are applied, superseded, or kept for a retry. */
  #cursor = 0
  /** Entries to retry. Later ones are still applied, so that a broken topic cannot delay a revoked permission. */
  #failed: Entry[] = []
  #isRunning = false

  constructor(broker: CatalogueHolder) {
    this.#broker = broker
    this.#durable = new CatalogueDurability(broker)
    this.#slices = new WorkSlices(broker.host.clock, 2048)
    broker.catalogue.listen(() => void this.#run())
    void this.#run()
  }

  /** Whether entries can be applied now. An incomplete catalogue copy waits, as it may hide a key's conflict. */
  get #hasWork(): boolean {
    const { applied, log } = this.#broker.catalogue.table
    return !this.#broker.scope.isClosed && log.isConsistent && applied < log.position.revision
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    while (this.#hasWork) {
      await this.#applyPage().catch((error) => {
        this.#report(`could not apply the catalogue: ${messageOf(error)}`)
        return this.#broker.scope.sleep(RETRY_MS)
      })
    }
    this.#isRunning = false
  }

  async #applyPage(): Promise<void> {
    const { catalogue, scope } = this.#broker
    const { applied, log } = catalogue.table
    if (log !== this.#log) [this.#log, this.#cursor, this.#failed] = [log, applied, []]
    const { entries, position } = log.pageAfter(this.#cursor)
    const due = this.#entriesToApply(log, [...this.#failed, ...entries])
    await this.#durable.whenDurable()
    this.#failed = await this.#applyAll(due)
    this.#cursor = position.revision
    if (scope.isClosed || log !== catalogue.table.log || position.revision < position.head) return
    if (this.#failed.length > 0) {
      await catalogue.until(() => catalogue.position.revision !== position.revision, RETRY_MS)
      return
    }
    this.problem = undefined
    catalogue.table.setApplied(position.revision)
  }

  /** Returns the entries to apply for these changes. A resolved conflict over a key adds that key's entry. */
  #entriesToApply(log: EntryLog, entries: readonly Entry[]): Entry[] {
    const present = entries.flatMap(({ key, kind }) => [
      log.entry(kind, key),
      kind === DISPUTES.name ? log.entry(...parseDisputeKey(key)) : undefined,
    ])
    return [...new Set(present)].flatMap((entry) =>
      entry && !this.#broker.catalogue.isDisputedHere(entry.kind, entry.key) ? [entry] : [],
    )
  }

  /** Applies entries to the tables. @returns the entries that have failed */
  async #applyAll(entries: readonly Entry[]): Promise<Entry[]> {
    const { catalogue, scope } = this.#broker
    const failed: Entry[] = []
    const used = new Set<CatalogueSection<unknown> | undefined>()
    if (entries.length > 1) await this.#applyTogether(entries)
    for (const entry of entries) {
      if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
      if (scope.isClosed) return failed
      const section = catalogue.sections.get(entry.kind)
      used.add(section)
      try {
        const applying = section?.apply(entry.key, valueIn(section.kind, entry))
        if (applying) await applying
        for (const watcher of catalogue.watchersOf(entry.kind)) watcher(entry.key)
      } catch (error) {
        if (failed.push(entry) === 1)
          this.#report(`could not apply ${entry.kind} ${entry.key}: ${messageOf(error)}`)
      }
    }
    await Promise.all([...used].map((section) => section?.sync?.()))
    return failed
  }

  /** Applies entries in bulk if their kind supports it. After an error, applying them one by one finds the cause. */
  async #applyTogether(entries: readonly Entry[]): Promise<void> {
    for (const [name, section] of this.#broker.catalogue.sections) {
      const keys = section.applyTogether ? entries.flatMap(({ key, kind }) => (kind === name ? key : [])) : []
      if (keys.length > 1 && !this.#broker.scope.isClosed)
        await section
          .applyTogether?.(keys)
          .catch((error) => this.#report(`could not apply ${name}: ${messageOf(error)}`))
    }
  }

  #report(problem: string): void {
    const { host, scope } = this.#broker
    if (problem !== this.problem && !scope.isClosed) host.log.error({}, `${problem}; retrying`)
    this.problem = problem
  }
}
