import type { Kind } from '../../../protocol/catalogue/entry.ts'
import type { Draft, Section } from './section.ts'

/** An edit at a broker outside a catalogue. It reads and writes the broker's own tables. */
export class LocalDraft implements Draft {
  readonly #sections: ReadonlyMap<string, Section<unknown>>
  readonly #written = new Map<string, Map<string, unknown>>()

  constructor(sections: ReadonlyMap<string, Section<unknown>>) {
    this.#sections = sections
  }

  get<Value>({ name }: Kind<Value>, key: string): Value | undefined {
    const written = this.#written.get(name)
    return (written?.has(key) ? written.get(key) : this.#sections.get(name)?.local(key)) as Value | undefined
  }

  revisionOf(): number {
    return 0
  }

  set<Value>({ name }: Kind<Value>, key: string, value: Value): void {
    this.#written.set(name, (this.#written.get(name) ?? new Map()).set(key, value))
  }

  delete(kind: Kind<unknown>, key: string): void {
    this.set(kind, key, undefined)
  }

  /** @returns undefined if it is done already */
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
