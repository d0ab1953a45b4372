import { ShardedMap } from '../../../../base/sharded-map.ts'
import { levelEnd, matches } from '../types/names.ts'

const FIRST_MAP_SIZE_MAX = 16_384

/** The estimated memory of a `Branch`. */
const BRANCH_BYTES = 256

interface Named {
  readonly name: string
}

/** A trie node: a branch, or the item itself if it is the only one below its topic level. */
type Node<Item> = Branch<Item> | Item

class Branch<Item> {
  /** The item whose name ends at this branch. */
  own: Item | undefined
  /** The number of items at and below this branch. */
  count = 0
  readonly #firstChildren = new Map<string, Node<Item>>()
  /** The children that exceed the first map's limit. No child moves between the maps, so iterations survive changes. */
  #overflowChildren: ShardedMap<Node<Item>> | undefined

  child(level: string): Node<Item> | undefined {
    return this.#firstChildren.get(level) ?? this.#overflowChildren?.get(level)
  }

  set(level: string, child: Node<Item>): void {
    if (this.#firstChildren.size === FIRST_MAP_SIZE_MAX) this.#overflowChildren ??= new ShardedMap()
    if (this.#overflowChildren && !this.#firstChildren.has(level)) this.#overflowChildren.set(level, child)
    else this.#firstChildren.set(level, child)
  }

  delete(level: string): void {
    if (!this.#firstChildren.delete(level)) this.#overflowChildren?.delete(level)
  }

  *children(): Generator<Node<Item>> {
    yield* this.#firstChildren.values()
    if (this.#overflowChildren) yield* this.#overflowChildren.values()
  }
}

/** A trie of MQTT topic names or filters. Iterations may span turns, and miss no item that exists throughout. */
export class NameTree<Item extends Named> {
  /** The estimated memory of the trie, without the items. */
  bytes = 0
  readonly #root = new Branch<Item>()

  get count(): number {
    return this.#root.count
  }

  hasFirstLevel(level: string): boolean {
    return this.#root.child(level) !== undefined
  }

  get(name: string): Item | undefined {
    const item = itemOf(this.#nodeOf(name))
    return item?.name === name ? item : undefined
  }

  /** Adds an item. @returns the item with the same name that it replaces */
  put(item: Item): Item | undefined {
    return this.#put(this.#root, item, 0)
  }

  delete(name: string): Item | undefined {
    const item = this.get(name)
    if (item) this.#remove(this.#root, name, 0)
    return item
  }

  /**
   * Adds the filters that match a name to `found`.
   * @param isLiteral skips those that begin with a wildcard
   */
  filtersOf(name: string, isLiteral: boolean, found: Item[]): void {
    if (isLiteral || name[0] === '$') {
      const end = levelEnd(name, 0)
      collectMatchingFilters(this.#root.child(name.slice(0, end)), name, end + 1, found)
    } else collectMatchingFilters(this.#root, name, 0, found)
  }

  /** Yields the items that match a filter (default: all). It yields undefined in between, so that callers can pause. */
  *matching(filter?: string): Generator<Item | undefined, undefined> {
    const levels = (filter ?? '#').split('/')
    const rest = levels.at(-1) === '#' ? '#' : undefined
    const path: Iterator<Node<Item> | undefined>[] = [[this.#root].values()]
    for (let last = path[0]; last; last = path.at(-1)) {
      const node: Node<Item> | undefined = last.next().value
      const item = itemOf(node)
      if (node instanceof Branch) path.push(childrenOf(node, levels[path.length - 1] ?? rest))
      else if (!node) path.pop()
      yield item && (filter === undefined || matches(filter, item.name)) ? item : undefined
    }
  }

  /** Lists the levels directly below `above`, or the first levels, with their item counts. */
  *branches(above: string | undefined): Generator<{ name: string; count: number }> {
    const prefix = above === undefined ? '' : `${above}/`
    const node = above === undefined ? this.#root : this.#nodeOf(above)
    for (const child of node instanceof Branch ? node.children() : [node]) {
      const name = anyItemOf(child)?.name
      const count = child instanceof Branch ? child.count : 1
      if (name?.startsWith(prefix)) yield { name: name.slice(0, levelEnd(name, prefix.length)), count }
    }
  }

  #put(branch: Branch<Item>, item: Item, at: number): Item | undefined {
    let before = branch.own
    if (at > item.name.length) branch.own = item
    else before = this.#putChild(branch, item, at)
    if (!before) branch.count++
    return before
  }

  #putChild(branch: Branch<Item>, item: Item, at: number): Item | undefined {
    const end = levelEnd(item.name, at)
    const level = item.name.slice(at, end)
    const child = branch.child(level)
    if (child instanceof Branch) return this.#put(child, item, end + 1)
    if (!child || child.name === item.name) {
      branch.set(level, item)
      return child
    }
    const fork = new Branch<Item>()
    this.bytes += BRANCH_BYTES
    branch.set(level, fork)
    this.#put(fork, child, end + 1)
    return this.#put(fork, item, end + 1)
  }

  /** Removes an item below a branch. @returns whether the branch is empty now */
  #remove(branch: Branch<Item>, name: string, at: number): boolean {
    if (at > name.length) branch.own = undefined
    else {
      const end = levelEnd(name, at)
      const level = name.slice(at, end)
      const child = branch.child(level)
      if (!(child instanceof Branch) || this.#remove(child, name, end + 1)) branch.delete(level)
    }
    if (--branch.count === 0 && branch !== this.#root) this.bytes -= BRANCH_BYTES
    return branch.count === 0
  }

  #nodeOf(name: string): Node<Item> | undefined {
    let node: Node<Item> | undefined = this.#root
    for (let at = 0, end = 0; at <= name.length && node instanceof Branch; at = end + 1) {
      end = levelEnd(name, at)
      node = node.child(name.slice(at, end))
    }
    return node
  }
}

function itemOf<Item>(node: Node<Item> | undefined): Item | undefined {
  return node instanceof Branch ? node.own : node
}

function anyItemOf<Item>(node: Node<Item> | undefined): Item | undefined {
  return node instanceof Branch ? (node.own ?? anyItemOf<Item>(node.children().next().value)) : node
}

function childrenOf<Item>(branch: Branch<Item>, level: string | undefined): Iterator<Node<Item> | undefined> {
  if (level === '+' || level === '#') return branch.children()
  return (level === undefined ? [] : [branch.child(level)]).values()
}

function collectMatchingFilters<Item extends Named>(
  node: Node<Item> | undefined,
  name: string,
  at: number,
  found: Item[],
): void {
  if (!(node instanceof Branch)) {
    if (node && (node.name === name || matches(node.name, name))) found.push(node)
    return
  }
  const rest = itemOf(node.child('#'))
  if (rest) found.push(rest)
  if (at <= name.length) {
    const end = levelEnd(name, at)
    collectMatchingFilters(node.child('+'), name, end + 1, found)
    collectMatchingFilters(node.child(name.slice(at, end)), name, end + 1, found)
  } else if (node.own) found.push(node.own)
}
