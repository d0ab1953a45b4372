/** The place of a value in a `Chain`. */
export class Link<Value> {
  readonly value: Value
  chain: Chain<Value> | undefined
  before: Link<Value> | undefined
  after: Link<Value> | undefined

  constructor(value: Value) {
    this.value = value
  }

  remove(): void {
    this.chain?.remove(this)
  }
}

/**
 * A doubly linked list, for values that come and go with each message. A `Set` would hash them, and
 * allocate its table again and again.
 */
export class Chain<Value> {
  size = 0
  #first: Link<Value> | undefined
  #last: Link<Value> | undefined

  get first(): Value | undefined {
    return this.#first?.value
  }

  get firstLink(): Link<Value> | undefined {
    return this.#first
  }

  get lastLink(): Link<Value> | undefined {
    return this.#last
  }

  /** Appends a link that is in no chain. */
  add(link: Link<Value>): void {
    this.insert(link, this.#last)
  }

  /** Puts a link that is in no chain after one of this chain, or else first. */
  insert(link: Link<Value>, before: Link<Value> | undefined): void {
    const after = before ? before.after : this.#first
    link.chain = this
    link.before = before
    link.after = after
    if (before) before.after = link
    else this.#first = link
    if (after) after.before = link
    else this.#last = link
    this.size++
  }

  /** Removes a link of this chain. */
  remove(link: Link<Value>): void {
    const { after, before } = link
    if (before) before.after = after
    else this.#first = after
    if (after) after.before = before
    else this.#last = before
    link.chain = undefined
    link.before = undefined
    link.after = undefined
    this.size--
  }

  *[Symbol.iterator](): Iterator<Value> {
    for (let link = this.#first; link; link = link.after) yield link.value
  }
}
