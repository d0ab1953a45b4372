import { MqError } from '../../base/errors.ts'
import { firstIndex } from '../../base/first-index.ts'
import { JsonFields } from '../json/json-fields.ts'
import { type Entry, type Kind, NOWHERE, type Page, type Position, type Write } from './entry.ts'

/** A page is parsed and stored in one turn. */
const PAGE_ENTRIES_MAX = 500
const PAGE_CHARS_MAX = 256 * 1024

/** @throws MqError badBody */
export function valueIn<Value>(kind: Kind<Value>, write: Write | undefined): Value | undefined {
  if (write?.text === undefined) return undefined
  const path = `${kind.name} ${write.key}`
  try {
    return kind.read(new JsonFields(JSON.parse(write.text), path))
  } catch (cause) {
    // the message of the parser can quote a secret
    throw cause instanceof SyntaxError ? new MqError('badBody', `${path} is not valid JSON`) : cause
  }
}

/** A copy of the catalogue in memory. Values stay text, so that fields and kinds of later releases survive. */
export class EntryLog {
  position: Position = NOWHERE
  readonly #kinds = new Map<string, Map<string, Entry>>()
  /** By revision. Up to half of them are replaced or pruned. */
  #ordered: Entry[] = []
  /** The replaced and pruned ones. Finding them by their keys would block the loop. */
  readonly #dead = new Set<Entry>()
  readonly #values = new WeakMap<Entry, unknown>()

  /** Whether the copy equals the catalogue at its revision. */
  get isWhole(): boolean {
    return this.position.revision === this.position.head
  }

  /** Finds tombstones too. */
  entry(kind: string, key: string): Entry | undefined {
    return this.#kinds.get(kind)?.get(key)
  }

  /** Includes tombstones. */
  entriesOf(kind: string): Iterable<Entry> {
    return this.#kinds.get(kind)?.values() ?? []
  }

  /** Returns the same object until the entry changes. */
  get<Value>(kind: Kind<Value>, key: string): Value | undefined {
    const entry = this.entry(kind.name, key)
    if (!entry) return undefined
    if (!this.#values.has(entry)) this.#values.set(entry, valueIn(kind, entry))
    return this.#values.get(entry) as Value | undefined
  }

  /** Parses the values that `get` has not, without keeping them. */
  *all<Value>(kind: Kind<Value>): Generator<[string, Value]> {
    for (const entry of this.entriesOf(kind.name)) {
      const value = (this.#values.get(entry) as Value | undefined) ?? valueIn(kind, entry)
      if (value !== undefined) yield [entry.key, value]
    }
  }

  /** All entries and tombstones, by revision. */
  entries(): Entry[] {
    if (this.#dead.size > 0) this.#compact()
    return [...this.#ordered]
  }

  /** @param kinds default: all */
  pageAfter(after: number, kinds?: readonly string[]): Page {
    const ordered = this.#ordered
    const entries: Entry[] = []
    let chars = 0
    const first = firstIndex(0, ordered.length, (index) => (ordered[index] as Entry).revision > after)
    for (let index = first; index < ordered.length; index++) {
      const entry = ordered[index] as Entry
      if (kinds?.includes(entry.kind) === false || !this.#isLive(entry)) continue
      if (entries.length === PAGE_ENTRIES_MAX || chars >= PAGE_CHARS_MAX)
        return { after, entries, position: { ...this.position, revision: entry.revision - 1 } }
      entries.push(entry)
      chars += entry.key.length + (entry.text?.length ?? 0)
    }
    return { after, entries, position: this.position }
  }

  /** Whether a page has news, and leaves no gap. */
  continuesWith({ after, position }: Page): boolean {
    const { clusterId, revision } = this.position
    return (
      after === 0 || (position.clusterId === clusterId && after <= revision && revision < position.revision)
    )
  }

  /** Ignores a page with which the copy does not continue. */
  take(page: Page): void {
    if (!this.continuesWith(page)) return
    if (page.after === 0) this.#clear()
    for (const entry of page.entries) if (entry.revision > this.position.revision) this.add(entry)
    if (page.position.pruned > this.position.pruned) this.#prune(page.position.pruned)
    this.position = page.position
    if (this.#dead.size * 2 > this.#ordered.length) this.#compact()
  }

  /** Requires a higher revision than all before. */
  add(entry: Entry): void {
    const ofKind = this.#kinds.get(entry.kind) ?? new Map<string, Entry>()
    const replaced = ofKind.get(entry.key)
    if (replaced) this.#dead.add(replaced)
    this.#kinds.set(entry.kind, ofKind.set(entry.key, entry))
    this.#ordered.push(entry)
  }

  #isLive(entry: Entry): boolean {
    return !this.#dead.has(entry)
  }

  #prune(upTo: number): void {
    for (const entry of this.#ordered) {
      if (entry.revision > upTo || !isPrunable(entry) || !this.#isLive(entry)) continue
      this.#kinds.get(entry.kind)?.delete(entry.key)
      this.#dead.add(entry)
    }
  }

  #compact(): void {
    this.#ordered = this.#ordered.filter((entry) => this.#isLive(entry))
    this.#dead.clear()
  }

  #clear(): void {
    this.#kinds.clear()
    this.#ordered = []
    this.#dead.clear()
    this.position = NOWHERE
  }
}

export function isPrunable({ isKept, text }: Entry): boolean {
  return text === undefined && !isKept
}
