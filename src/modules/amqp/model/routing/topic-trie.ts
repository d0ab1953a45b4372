import { hashOf } from './text-hash.ts'

const WILDCARD = /(^|\.)[*#](\.|$)/

export function hasWildcard(key: string): boolean {
  return WILDCARD.test(key)
}

class TrieNode {
  readonly word: string
  /** The binding pattern whose last word is this node. */
  pattern: string | undefined
  /** The last search step that reached this node. */
  step = 0
  /** A single child, or children by the hash of their word, so that a search needs no substrings of the key. */
  children: TrieNode | Map<number, TrieNode[]> | undefined

  constructor(word: string) {
    this.word = word
  }

  child(key: string, at = 0, end = key.length): TrieNode | undefined {
    const { children } = this
    if (children === undefined) return undefined
    if (children instanceof TrieNode) return children.#hasWord(key, at, end) ? children : undefined
    const list = children.get(hashOf(key, at, end))
    if (list) for (const child of list) if (child.#hasWord(key, at, end)) return child
    return undefined
  }

  add(child: TrieNode): TrieNode {
    if (this.children instanceof TrieNode)
      this.children = new Map([[hashOf(this.children.word), [this.children]]])
    const hash = hashOf(child.word)
    this.children = this.children?.set(hash, this.children.get(hash)?.concat(child) ?? [child]) ?? child
    return child
  }

  remove(child: TrieNode): void {
    if (this.children instanceof Map) {
      const hash = hashOf(child.word)
      const others = this.children.get(hash)?.filter((each) => each !== child) ?? []
      if (others.length > 0) this.children.set(hash, others)
      else this.children.delete(hash)
      if (this.children.size > 0) return
    }
    this.children = undefined
  }

  #hasWord(key: string, at: number, end: number): boolean {
    return this.word.length === end - at && key.startsWith(this.word, at)
  }
}

/**
 * Patterns of words between dots, where `*` is one word and `#` is any number of words. A search follows all
 * branches at once, so it visits a node at most once per word.
 */
export class TopicTrie {
  readonly #root = new TrieNode('')
  #searchStep = 0
  #reachedNodes: TrieNode[] = []
  #spareNodeList: TrieNode[] = []

  add(pattern: string): void {
    let node = this.#root
    for (const word of pattern.split('.')) node = node.child(word) ?? node.add(new TrieNode(word))
    node.pattern = pattern
  }

  delete(pattern: string): void {
    const words = pattern.split('.')
    const isEmptied = (node: TrieNode): boolean => {
      const word = words.shift()
      const child = word === undefined ? undefined : node.child(word)
      if (word === undefined) node.pattern = undefined
      if (child && isEmptied(child)) node.remove(child)
      return node.pattern === undefined && node.children === undefined
    }
    isEmptied(this.#root)
  }

  /** Starts a search for the patterns that match a key. The caller must exhaust `next`. An empty key has no words. */
  search(key: string): void {
    this.#searchStep++
    this.#markReached(this.#root)
    for (let at = key === '' ? 1 : 0; at <= key.length && this.#reachedNodes.length > 0; ) {
      const dot = key.indexOf('.', at)
      const end = dot < 0 ? key.length : dot
      this.#advance(key, at, end)
      at = end + 1
    }
  }

  next(): string | undefined {
    for (let node = this.#reachedNodes.pop(); node; node = this.#reachedNodes.pop())
      if (node.pattern !== undefined) return node.pattern
    return undefined
  }

  #advance(key: string, at: number, end: number): void {
    const before = this.#reachedNodes
    this.#reachedNodes = this.#spareNodeList
    this.#spareNodeList = before
    this.#searchStep++
    for (let node = before.pop(); node; node = before.pop()) {
      if (node.word === '#') this.#markReached(node)
      this.#markReached(node.child('*'))
      this.#markReached(node.child(key, at, end))
    }
  }

  #markReached(first: TrieNode | undefined): void {
    for (let node = first; node && node.step !== this.#searchStep; node = node.child('#')) {
      node.step = this.#searchStep
      this.#reachedNodes.push(node)
    }
  }
}
