import { matchesResource, type Resource, type ResourcePattern } from './resource.ts'

/** Finds the entry for a resource without looking at the entries of other names. */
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

  /** Returns the first entry that matches the resource and applies. */
  find(resource: Resource, applies: (entry: Entry) => boolean): Entry | undefined {
    const isWanted = (entry: Entry): boolean => matchesResource(entry.resource, resource) && applies(entry)
    return this.#byName.get(resource.name)?.find(isWanted) ?? this.#wildcards.find(isWanted)
  }
}
