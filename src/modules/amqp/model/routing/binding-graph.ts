import { ShardedMap } from '../../../../base/sharded-map.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { BindingRow } from '../types/change.ts'
import type { Binding, DestinationKind } from '../types/definitions.ts'
import { type Table, tableOf } from '../types/table.ts'
import { filterOf, type LinkFilter } from './link-filter.ts'
import { itemsOf, type SmallSet, sizeOf, withItem, withoutItem } from './small-set.ts'
import { hasWildcard, TopicTrie } from './topic-trie.ts'

/** If a deleted queue or exchange has more bindings than this, they are freed in the background. */
const SYNC_REMOVAL_LINKS_MAX = 256

/** An exchange as the source of its bindings. */
export interface Source {
  readonly name: string
  readonly byKey: Map<string, SmallSet<Link>>
  /** The binding keys that have wildcards. */
  patterns: TopicTrie | undefined
  isDeleted: boolean
}

/** A queue or an exchange as the destination of its bindings. */
export interface Destination {
  readonly kind: DestinationKind
  readonly name: string
  links: SmallSet<Link>
  /** The number of the last routing pass that reached this destination, so that no message arrives twice. */
  visit: number
  isDeleted: boolean
}

/** A binding in memory. */
export interface Link {
  readonly source: Source
  readonly destination: Destination
  readonly key: string
  readonly arguments: Table
  readonly argumentsText: string
  readonly filter: LinkFilter | undefined
}

interface GraphOwner {
  /** Called when a binding is added or removed. A deleted queue's or exchange's bindings can be reported late. */
  changed(link: Link, isAdded: boolean): void
  /** Called when background cleanup removes an exchange's last binding. */
  emptied(source: string): void
  inBackground(steps: Steps): void
}

/** Whether a binding's source and destination still exist. A dead binding can stay in memory for a few turns. */
function isLive({ destination, source }: Link): boolean {
  return !destination.isDeleted && !source.isDeleted
}

export function bindingOf({ source, destination, key, arguments: table }: Link): Binding {
  return { source: source.name, kind: destination.kind, destination: destination.name, key, arguments: table }
}

export function rowOf({ source, destination, key, argumentsText }: Link): BindingRow {
  return [source.name, destination.kind, destination.name, key, argumentsText]
}

/**
 * A virtual host's bindings. It refers to queues and exchanges by name, because a journal replay can deliver a binding
 * before them. Iterators may be paused, and skip what is removed meanwhile.
 */
export class BindingGraph {
  readonly #sources = new Map<string, Source>()
  readonly #destinations = {
    queue: new ShardedMap<Destination>(),
    exchange: new ShardedMap<Destination>(),
  }
  readonly #owner: GraphOwner
  #count = 0

  constructor(owner: GraphOwner) {
    this.#owner = owner
  }

  get count(): number {
    return this.#count
  }

  /** Returns an exchange's bindings, or undefined if it has none. Dead bindings count until they are freed. */
  source(name: string): Source | undefined {
    return this.#sources.get(name)
  }

  isBound(source: string): boolean {
    const [link] = this.from(source)
    return link !== undefined
  }

  *all(): Iterable<Link> {
    for (const name of this.#sources.keys()) yield* this.from(name)
  }

  *from(name: string): Iterable<Link> {
    for (const links of this.#sources.get(name)?.byKey.values() ?? []) yield* liveOf(links)
  }

  withKey(source: string, key: string): Iterable<Link> {
    return liveOf(this.#sources.get(source)?.byKey.get(key))
  }

  to(kind: DestinationKind, name: string): Iterable<Link> {
    return liveOf(this.#destinations[kind].get(name)?.links)
  }

  /** Returns the exchanges bound to a destination. Undefined if none; empty if so many that cleanup is deferred. */
  sourcesOf(kind: DestinationKind, name: string): string[] | undefined {
    const count = sizeOf(this.#destinations[kind].get(name)?.links)
    if (count === 0) return undefined
    if (count > SYNC_REMOVAL_LINKS_MAX) return []
    return Array.from(this.to(kind, name), ({ source }) => source.name)
  }

  find([from, kind, to, key, argumentsText]: BindingRow): Link | undefined {
    const source = this.#sources.get(from)
    const destination = this.#destinations[kind].get(to)
    const ofKey = source?.byKey.get(key)
    for (const link of itemsOf(sizeOf(ofKey) < sizeOf(destination?.links) ? ofKey : destination?.links)) {
      const hasEnds = link.source === source && link.destination === destination
      if (hasEnds && link.key === key && link.argumentsText === argumentsText) return link
    }
    return undefined
  }

  add(row: BindingRow): void {
    if (this.find(row)) return
    const [from, kind, to, key, argumentsText] = row
    const source: Source = this.#sources.get(from) ?? {
      name: from,
      byKey: new Map(),
      patterns: undefined,
      isDeleted: false,
    }
    const destination = this.#destinations[kind].get(to) ?? {
      kind,
      name: to,
      links: undefined,
      visit: 0,
      isDeleted: false,
    }
    const table = tableOf(argumentsText)
    const link = { source, destination, key, arguments: table, argumentsText, filter: filterOf(table) }
    if (hasWildcard(key)) {
      source.patterns ??= new TopicTrie()
      source.patterns.add(key)
    }
    source.byKey.set(key, withItem(source.byKey.get(key), link))
    if (!destination.links) this.#destinations[kind].set(to, destination)
    destination.links = withItem(destination.links, link)
    this.#sources.set(from, source)
    this.#count++
    this.#owner.changed(link, true)
  }

  remove(links: Iterable<Link>): void {
    for (const link of links) {
      const { key, source } = link
      if (!withoutItem(source.byKey.get(key), link)) {
        source.byKey.delete(key)
        source.patterns?.delete(key)
      }
      if (source.byKey.size === 0) this.#sources.delete(source.name)
      this.#detach(link)
    }
  }

  removeFrom(name: string): void {
    const source = this.#sources.get(name)
    if (!source) return
    this.#sources.delete(name)
    source.isDeleted = true
    // Only detach the destinations. The source's map and trie are dropped as a whole.
    this.#owner.inBackground(forEachInSteps(linksOf(source), (link) => this.#detach(link)))
  }

  removeTo(kind: DestinationKind, name: string): void {
    const destination = this.#destinations[kind].get(name)
    if (destination && sizeOf(destination.links) > SYNC_REMOVAL_LINKS_MAX) {
      this.#destinations[kind].delete(name)
      destination.isDeleted = true
      this.#owner.inBackground(this.#freeing(destination))
    } else this.remove(this.to(kind, name))
  }

  *#freeing(destination: Destination): Steps {
    yield* forEachInSteps(itemsOf(destination.links), (link) => {
      if (link.source.isDeleted) return
      this.remove([link])
      if (link.source.byKey.size === 0) this.#owner.emptied(link.source.name)
    })
  }

  #detach(link: Link): void {
    const { destination } = link
    destination.links = withoutItem(destination.links, link)
    if (!destination.links && !destination.isDeleted)
      this.#destinations[destination.kind].delete(destination.name)
    this.#count--
    this.#owner.changed(link, false)
  }
}

function* linksOf({ byKey }: Source): Iterable<Link> {
  for (const links of byKey.values()) yield* itemsOf(links)
}

function* liveOf(links: SmallSet<Link>): Iterable<Link> {
  for (const link of itemsOf(links)) if (isLive(link)) yield link
}
