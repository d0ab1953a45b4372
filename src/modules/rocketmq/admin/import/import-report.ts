import { countText } from '../../../../admin/output/rows.ts'
import { done, JsonOnly, type Output } from '../../../../admin/verb.ts'
import { firstFew } from '../../../../base/written/first-few.ts'

/** An item of the source cluster that was not imported, or that differs at the target. */
export interface SkippedItem {
  readonly what:
    | 'topic'
    | 'group'
    | 'user'
    | 'permission'
    | 'messages'
    | 'delays'
    | 'offset'
    | 'transactions'
    | 'broker'
    | 'definition'
  readonly name: string
  /** One sentence with the cause, and one with what to do. */
  readonly reason: string
  /** Whether the item should have been imported. If so, the command ends with an error. */
  readonly isFailure?: boolean
}

/** What an import has done, or would do in a dry run. */
export class ImportReport {
  readonly counts = { topics: 0, groups: 0, users: 0, permissions: 0, messages: 0, delays: 0, offsets: 0 }
  /** Target brokers by source broker. */
  brokers: ReadonlyMap<string, string> = new Map()
  /** Called for each new item that is not imported. */
  onSkipped: (entry: SkippedItem) => void = () => undefined
  readonly #skipped = new Map<string, SkippedItem>()
  /** Keys of skipped-message entries that a retry of the import would not report again, so they must be kept. */
  readonly #permanentKeys = new Set<string>()
  readonly #reportedKeys = new Set<string>()

  /** Whether no messages were left out. */
  get isComplete(): boolean {
    const ofMessages: readonly SkippedItem['what'][] = ['messages', 'delays', 'transactions']
    return [...this.#skipped.values()].every(
      ({ what, isFailure }) => !isFailure && !ofMessages.includes(what),
    )
  }

  /** The items that failed to import, as text. Undefined if there are none. */
  get failures(): string | undefined {
    const names = [...this.#skipped.values()].flatMap(({ isFailure, name, what }) =>
      isFailure ? [`${what} ${name}`] : [],
    )
    return names.length > 0 ? firstFew(names).join(', ') : undefined
  }

  /** Reports an item as not imported. Replaces an earlier entry for the same item. */
  addSkipped(entry: SkippedItem): void {
    const key = keyOf(entry)
    if (!this.#reportedKeys.has(key)) this.onSkipped(entry)
    this.#reportedKeys.add(key)
    this.#skipped.set(key, entry)
  }

  /** Reports messages that the import has skipped permanently. The entry is kept when the import retries. */
  addSkippedForGood(entry: SkippedItem): void {
    this.#permanentKeys.add(keyOf(entry))
    this.addSkipped(entry)
  }

  /** Drops the skipped-item entries before a retry of the import, which reports them again if they still apply. */
  resetForNewSession(): void {
    for (const key of this.#skipped.keys()) if (!this.#permanentKeys.has(key)) this.#skipped.delete(key)
  }

  /** @param end the import's final state, and a sentence that describes it */
  output(end: { readonly state: string; readonly text: string; readonly isFailure: boolean }): Output {
    const { counts } = this
    const notTaken = [...this.#skipped.values()].map((entry) => ({
      ...entry,
      isFailure: entry.isFailure === true,
    }))
    const numbers = Object.entries(counts).map(([name, count]) => countText(count, name.slice(0, -1)))
    const lines = [
      `Brokers: ${[...this.brokers].map(([from, to]) => `${from} → ${to}`).join(', ')}`,
      `${end.state === 'dryRun' ? 'Would import' : 'Imported'} ${numbers.join(', ')}.`,
      ...(notTaken.length > 0 ? ['Not taken:', ...linesOf(notTaken)] : []),
      ...(end.isFailure ? [] : [end.text]),
    ]
    const { failures } = this
    const incomplete = failures && `The import is not complete: ${failures}.`
    const record = {
      state: end.state,
      ...counts,
      brokers: new JsonOnly(Object.fromEntries(this.brokers)),
      notTaken: new JsonOnly(notTaken),
    }
    return { ...done(lines, record), failure: end.isFailure ? end.text : incomplete }
  }
}

function keyOf({ isFailure, name, what }: SkippedItem): string {
  return `${what} ${name} ${isFailure === true}`
}

/** Formats the entries, with one line per distinct reason. */
function linesOf(entries: readonly SkippedItem[]): string[] {
  const byReason = new Map<string, { readonly first: SkippedItem; readonly names: string[] }>()
  for (const entry of entries) {
    const key = `${entry.what} ${entry.reason}`
    const same = byReason.get(key) ?? { first: entry, names: [] }
    same.names.push(entry.name)
    byReason.set(key, same)
  }
  return [...byReason.values()].map(
    ({ first, names }) => `  ${first.what} ${firstFew(names).join(', ')}: ${first.reason}`,
  )
}
