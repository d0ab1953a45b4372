import { counted } from '../../../../admin/output/rows.ts'
import { done, JsonOnly, type Output } from '../../../../admin/verb.ts'
import { firstFew } from '../../../../base/written/first-few.ts'

/** Something of the source that the target does not have as it is there. */
export interface NotTaken {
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
  readonly name: string
  /** A sentence with the cause, and one with what to do. */
  readonly reason: string
  /** Whether the import should have taken it. The command then ends with an error. */
  readonly isFailure?: boolean
}

/** What an import has done, or would do in a dry run. */
export class ImportReport {
  readonly counts = { topics: 0, groups: 0, users: 0, permissions: 0, messages: 0, delays: 0, offsets: 0 }
  /** Target brokers by source broker. */
  brokers: ReadonlyMap<string, string> = new Map()
  /** Called for each new entry. */
  onNotTaken: (entry: NotTaken) => void = () => undefined
  readonly #notTaken = new Map<string, NotTaken>()
  /** Keys of the entries that only one session can find, as it has passed their messages. */
  readonly #passed = new Set<string>()
  readonly #announced = new Set<string>()

  /** Whether no messages were left out. */
  get isComplete(): boolean {
    const ofMessages: readonly NotTaken['what'][] = ['messages', 'delays', 'transactions']
    return [...this.#notTaken.values()].every(
      ({ what, isFailure }) => !isFailure && !ofMessages.includes(what),
    )
  }

  /** The things that were refused, as a text. Undefined if there are none. */
  get failures(): string | undefined {
    const names = [...this.#notTaken.values()].flatMap(({ isFailure, name, what }) =>
      isFailure ? [`${what} ${name}`] : [],
    )
    return names.length > 0 ? firstFew(names).join(', ') : undefined
  }

  /** Adds an entry, or replaces that of the same thing. */
  leave(entry: NotTaken): void {
    const key = keyOf(entry)
    if (!this.#announced.has(key)) this.onNotTaken(entry)
    this.#announced.add(key)
    this.#notTaken.set(key, entry)
  }

  /** Adds an entry for messages that the import has gone past. */
  pass(entry: NotTaken): void {
    this.#passed.add(keyOf(entry))
    this.leave(entry)
  }

  /** Forgets what a new session finds again if it is still so. */
  beginAgain(): void {
    for (const key of this.#notTaken.keys()) if (!this.#passed.has(key)) this.#notTaken.delete(key)
  }

  /** @param end how the import has ended, and a sentence about it */
  output(end: { readonly state: string; readonly text: string; readonly isFailure: boolean }): Output {
    const { counts } = this
    const notTaken = [...this.#notTaken.values()].map((entry) => ({
      ...entry,
      isFailure: entry.isFailure === true,
    }))
    const numbers = Object.entries(counts).map(([name, count]) => counted(count, name.slice(0, -1)))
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

function keyOf({ isFailure, name, what }: NotTaken): string {
  return `${what} ${name} ${isFailure === true}`
}

/** One line for all entries with the same reason. */
function linesOf(entries: readonly NotTaken[]): string[] {
  const byReason = new Map<string, { readonly first: NotTaken; readonly names: string[] }>()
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
