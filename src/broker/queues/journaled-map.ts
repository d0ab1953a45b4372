import type { QueueEngine } from './queue-engine.ts'

/** A map persisted in the queue engine's journal. A change is atomic with the rest of its journal entry. */
export class JournaledMap<Item extends number | boolean | object> {
  readonly #items = new Map<string, Item>()
  readonly all: ReadonlyMap<string, Item> = this.#items
  readonly #engine: QueueEngine
  readonly #kind: number

  constructor(engine: QueueEngine, kind: number) {
    const items = this.#items
    this.#engine = engine
    this.#kind = kind
    engine.addDefinitions({
      kind,
      apply(text) {
        const [key, item]: [string, Item?] = JSON.parse(text)
        if (item === undefined) items.delete(key)
        else items.set(key, item)
      },
      clear: () => items.clear(),
      *checkpointItems() {
        for (const entry of items) yield JSON.stringify(entry)
      },
    })
  }

  set(key: string, item: Item): void {
    this.#engine.define(this.#kind, JSON.stringify([key, item]), false)
    this.#items.set(key, item)
  }

  /** @returns whether the key existed */
  delete(key: string): boolean {
    const existed = this.#items.delete(key)
    if (existed) this.#engine.define(this.#kind, JSON.stringify([key]), false)
    return existed
  }
}
