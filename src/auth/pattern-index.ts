import type { ResourcePattern } from './resource.ts'

/** Indexes ACL entries by resource name, so that a lookup skips the entries for other names. */
export class PatternIndex<Entry extends { readonly resource: ResourcePattern }> {
  readonly #byName = new Map<string, Entry[]>()
  readonly #wildcards: Entry[] = []

  /** @param entries sorted by precedence: exact names come before wildcards */
  constructor(entries: readonly Entry[]) {
    for (const entry of entries) {
      const { alias, kind, name } = entry.resource
      if (kind !== 'literal' || entry.resource.type === 'Mqtt') this.#wildcards.push(entry)
      else
        for (const key of alias === undefined ? [name] : [name, alias])
          this.#byName.set(key, [...(this.#byName.get(key) ?? []), entry])
    }
  }

  /** Returns the ACL entries for exactly this resource name, of any resource type, without wildcard entries. */
  entriesNamed(name: string): readonly Entry[] | undefined {
    return this.#byName.get(name)
  }

  get wildcards(): readonly Entry[] {
    return this.#wildcards
  }
}
