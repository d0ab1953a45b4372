import { MqError } from '../../base/errors.ts'
import { firstIndex } from '../../base/first-index.ts'
import { JsonFields } from '../json/json-fields.ts'
import {
  type CataloguePage,
  type CataloguePosition,
  EMPTY_POSITION,
  type Entry,
  type EntryKind,
  type EntryWrite,
} from './entry.ts'

/** Maximum entries per page, limited because a page is parsed and stored in one turn. */
const PAGE_ENTRIES_MAX = 500
const PAGE_CHARS_MAX = 256 * 1024

/** Parses the JSON value of a catalogue write. @throws MqError badBody */
export function valueIn<Value>(kind: EntryKind<Value>, write: EntryWrite | undefined): Value | undefined {
  if (write?.text === undefined) return undefined
  const path = `${kind.name} ${write.key}`
  try {
    return kind.read(new JsonFields(JSON.parse(write.text), path))
  } catch (cause) {
    // Drop the parser's message, which can quote a secret.
    throw cause instanceof SyntaxError ? new MqError('badBody', `${path} is not valid JSON`) : cause
  }
}

/** A copy of the catalogue in memory. Values stay text, so that fields and kinds of later releases survive. */
export class EntryLog {
  position: CataloguePosition = EMPTY_POSITION
  readonly #entriesByKind = new Map<string, Map<string, Entry>>()
  /** Entries in revision order. Up to half of them may be obsolete (replaced or pruned). */
  #entriesByRevision: Entry[] = []
  /** The replaced and pruned entries in `#entriesByRevision`. A search by key would block the event loop. */
  readonly #obsoleteEntries = new Set<Entry>()
  readonly #parsedValues = new WeakMap<Entry, unknown>()

  /** Whether this copy is a consistent snapshot: it equals the catalogue as of the copy's revision. */
  get isConsistent(): boolean {
    return this.position.revision === this.position.head
  }

  /** Returns the entry of a key, even if it is a tombstone. */
  entry(kind: string, key: string): Entry | undefined {
    return this.#entriesByKind.get(kind)?.get(key)
  }

  /** Returns all entries of a kind, including tombstones. */
  entriesOf(kind: string): Iterable<Entry> {
    return this.#entriesByKind.get(kind)?.values() ?? []
  }

  /** Returns a key's parsed value: the same object until the entry changes. */
  get<Value>(kind: EntryKind<Value>, key: string): Value | undefined {
    const entry = this.entry(kind.name, key)
    if (!entry) return undefined
    if (!this.#parsedValues.has(entry)) this.#parsedValues.set(entry, valueIn(kind, entry))
    return this.#parsedValues.get(entry) as Value | undefined
  }

  /** Yields all keys and values of a kind. Values that `get` has not cached are parsed and not kept. */
  *all<Value>(kind: EntryKind<Value>): Generator<[string, Value]> {
    for (const entry of this.entriesOf(kind.name)) {
      const value = (this.#parsedValues.get(entry) as Value | undefined) ?? valueIn(kind, entry)
      if (value !== undefined) yield [entry.key, value]
    }
  }

  /** All entries and tombstones, by revision. */
  entries(): Entry[] {
    if (this.#obsoleteEntries.size > 0) this.#compact()
    return [...this.#entriesByRevision]
  }

  /** Returns the page of entries after a revision. @param kinds default: all */
  pageAfter(after: number, kinds?: readonly string[]): CataloguePage {
    const ordered = this.#entriesByRevision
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

  /** Whether a page has newer entries, and leaves no gap after this copy's revision. */
  canApply({ after, position }: CataloguePage): boolean {
    const { clusterId, revision } = this.position
    return (
      after === 0 || (position.clusterId === clusterId && after <= revision && revision < position.revision)
    )
  }

  /** Applies a page to this copy. Ignores a page that `canApply` rejects. */
  applyPage(page: CataloguePage): void {
    if (!this.canApply(page)) return
    if (page.after === 0) this.#clear()
    for (const entry of page.entries) if (entry.revision > this.position.revision) this.add(entry)
    if (page.position.pruned > this.position.pruned) this.#prune(page.position.pruned)
    this.position = page.position
    if (this.#obsoleteEntries.size * 2 > this.#entriesByRevision.length) this.#compact()
  }

  /** Adds an entry, whose revision must be higher than all before. */
  add(entry: Entry): void {
    const ofKind = this.#entriesByKind.get(entry.kind) ?? new Map<string, Entry>()
    const replaced = ofKind.get(entry.key)
    if (replaced) this.#obsoleteEntries.add(replaced)
    this.#entriesByKind.set(entry.kind, ofKind.set(entry.key, entry))
    this.#entriesByRevision.push(entry)
  }

  #isLive(entry: Entry): boolean {
    return !this.#obsoleteEntries.has(entry)
  }

  #prune(upTo: number): void {
    for (const entry of this.#entriesByRevision) {
      if (entry.revision > upTo || !isPrunable(entry) || !this.#isLive(entry)) continue
      this.#entriesByKind.get(entry.kind)?.delete(entry.key)
      this.#obsoleteEntries.add(entry)
    }
  }

  #compact(): void {
    this.#entriesByRevision = this.#entriesByRevision.filter((entry) => this.#isLive(entry))
    this.#obsoleteEntries.clear()
  }

  #clear(): void {
    this.#entriesByKind.clear()
    this.#entriesByRevision = []
    this.#obsoleteEntries.clear()
    this.position = EMPTY_POSITION
  }
}

export function isPrunable({ isKept, text }: Entry): boolean {
  return text === undefined && !isKept
}
