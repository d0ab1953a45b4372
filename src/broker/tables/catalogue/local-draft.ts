import type { EntryKind } from '../../../protocol/catalogue/entry.ts'
import type { CatalogueDraft, CatalogueSection } from './section.ts'

/** A catalogue edit at a broker that has joined no catalogue. It reads and writes the broker's own tables. */
export class LocalDraft implements CatalogueDraft {
  readonly #sections: ReadonlyMap<string, CatalogueSection<unknown>>
  readonly #written = new Map<string, Map<string, unknown>>()

  constructor(sections: ReadonlyMap<string, CatalogueSection<unknown>>) {
    this.#sections = sections
  }

  get<Value>({ name }: EntryKind<Value>, key: string): Value | undefined {
    const written = this.#written.get(name)
    return (written?.has(key) ? written.get(key) : this.#sections.get(name)?.local(key)) as Value | undefined
  }

  revisionOf(): number {
    return 0
  }

  set<Value>({ name }: EntryKind<Value>, key: string, value: Value): void {
    this.#written.set(name, (this.#written.get(name) ?? new Map()).set(key, value))
  }

  delete(kind: EntryKind<unknown>, key: string): void {
    this.set(kind, key, undefined)
  }

  /** Writes the edit into the tables. @returns undefined if it is done already */
  apply(): Promise<unknown> | undefined {
    const results: (Promise<void> | void)[] = []
    for (const [name, values] of this.#written) {
      const section = this.#sections.get(name)
      for (const [key, value] of values) results.push(section?.apply(key, value))
      results.push(section?.sync?.())
    }
    return results.some(Boolean) ? Promise.all(results) : undefined
  }
}
