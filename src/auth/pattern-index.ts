import type { ResourcePattern } from './resource.ts'

/** Finds the entries for a resource without looking at the entries of other names. */
export class PatternIndex<Entry extends { readonly resource: ResourcePattern }> {
  readonly #byName = new Map<string, Entry[]>()
  readonly #wildcards: Entry[] = []

  /** @param entries in the order of precedence, in which names come before wildcards */
  constructor(entries: readonly Entry[]) {
    for (const entry of entries) {
      const { alias, kind, name } = entry.resource
      if (kind !== 'literal') this.#wildcards.push(entry)
      else
        for (const key of alias === undefined ? [name] : [name, alias])
          this.#byName.set(key, [...(this.#byName.get(key) ?? []), entry])
    }
  }

  /** Returns the entries with exactly this name, of any type. They precede the wildcards. */
  named(name: string): readonly Entry[] | undefined {
    return this.#byName.get(name)
  }

  get wildcards(): readonly Entry[] {
    return this.#wildcards
  }
}
