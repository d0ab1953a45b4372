/** A node of a `LinkedList`. */
export class ListNode<Value> {
  readonly value: Value
  chain: LinkedList<Value> | undefined
  before: ListNode<Value> | undefined
  after: ListNode<Value> | undefined

  constructor(value: Value) {
    this.value = value
  }

  remove(): void {
    this.chain?.remove(this)
  }
}

/**
 * A doubly linked list, for values that are added and removed with each message. A `Set` would hash them, and
 * reallocate its table often.
 */
export class LinkedList<Value> {
  size = 0
  #first: ListNode<Value> | undefined
  #last: ListNode<Value> | undefined

  get first(): Value | undefined {
    return this.#first?.value
  }

  get firstNode(): ListNode<Value> | undefined {
    return this.#first
  }

  get lastNode(): ListNode<Value> | undefined {
    return this.#last
  }

  /** Appends a node that is in no list. */
  add(link: ListNode<Value>): void {
    this.insert(link, this.#last)
  }

  /** Inserts a node that is in no list after `before`, or at the head if `before` is undefined. */
  insert(link: ListNode<Value>, before: ListNode<Value> | undefined): void {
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

  /** Removes a node, which must be in this list. */
  remove(link: ListNode<Value>): void {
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
