import { Chain, Link } from '../../../base/chain.ts'
import type { QueueRules } from '../model/queue-rules.ts'
import type { Receiver } from '../model/receiver.ts'

/** Decides which consumer of a queue gets the next message. */
export class Consumers {
  /** In the order of their arrival. Each has its link for `#line`. */
  readonly #all = new Map<Receiver, Link<Receiver>>()
  /** Those that may have credit: the highest priority first, and within it the one that has waited longest. */
  readonly #line = new Chain<Receiver>()
  /** Those that have skipped all ready messages. */
  #resting: Set<Receiver> | undefined
  #exclusiveCount = 0
  #grouper: Receiver | undefined
  readonly #single: QueueRules['singleConsumer']
  /** The single consumer, and the one that should be. */
  #active: Receiver | undefined
  #chosen: Receiver | undefined

  constructor(single: QueueRules['singleConsumer']) {
    this.#single = single
  }

  get count(): number {
    return this.#all.size
  }

  get all(): Iterable<Receiver> {
    return this.#all.keys()
  }

  /** How many messages all of them take now, without those that have a selector. */
  get credit(): number {
    if (this.#active) return sureCreditOf(this.#active)
    let sum = 0
    for (let link = this.#line.firstLink; link; link = link.after) sum += sureCreditOf(link.value)
    return sum
  }

  get hasResting(): boolean {
    return this.#resting !== undefined
  }

  /** The one whose `groupOf` applies to all. A single consumer needs no groups. */
  get grouper(): Receiver | undefined {
    return this.#active ? undefined : this.#grouper
  }

  has(receiver: Receiver): boolean {
    return this.#all.has(receiver)
  }

  isWaiting(receiver: Receiver): boolean {
    return this.#all.get(receiver)?.chain !== undefined && receiver.credit > 0
  }

  isActive(receiver: Receiver): boolean {
    return this.#active ? receiver === this.#active : !this.#single
  }

  add(receiver: Receiver): void {
    this.#all.set(receiver, new Link(receiver))
    if (receiver.isExclusive) this.#exclusiveCount++
    if (receiver.groupOf) this.#grouper ??= receiver
    this.resume(receiver)
    this.#choose()
  }

  /** @returns whether it was a consumer */
  remove(receiver: Receiver): boolean {
    this.#all.get(receiver)?.remove()
    this.#resting?.delete(receiver)
    if (!this.#all.delete(receiver)) return false
    if (receiver.isExclusive) this.#exclusiveCount--
    if (receiver === this.#grouper) this.#grouper = [...this.all].findLast((each) => each.groupOf)
    if (receiver === this.#active) this.#active = undefined
    this.#choose()
    return true
  }

  /** Leaves the result of `next` out until `wake`. */
  rest(receiver: Receiver): void {
    this.#all.get(receiver)?.remove()
    this.#resting ??= new Set()
    this.#resting.add(receiver)
  }

  /** The resting consumers have waited longest, so they get the next new groups. */
  wake(): void {
    if (!this.#resting) return
    const all = [...this.#resting, ...this.#line].sort((one, other) => other.priority - one.priority)
    this.#resting = undefined
    while (this.#line.firstLink) this.#line.firstLink.remove()
    for (const receiver of all) this.resume(receiver)
  }

  resume(receiver: Receiver): void {
    const link = this.#all.get(receiver)
    if (link && !link.chain && !this.#resting?.has(receiver)) this.#enter(link)
  }

  /** @param isSettled whether no consumer holds a message. Only then can a single consumer be displaced */
  next(isSettled: boolean): Receiver | undefined {
    if (this.#active) {
      if (isSettled) this.#active = this.#chosen
      const active = this.#active
      return active && active === this.#chosen && active.credit > 0 && !this.#resting?.has(active)
        ? active
        : undefined
    }
    let link = this.#line.firstLink
    for (; link && link.value.credit <= 0; link = this.#line.firstLink) link.remove()
    return link?.value
  }

  /** Called when a waiting consumer has had its turn. */
  rotate(receiver: Receiver): void {
    if (this.#line.size < 2 || this.#active) return
    const link = this.#line.first === receiver ? this.#line.firstLink : this.#all.get(receiver)
    if (!link?.chain) return
    link.remove()
    this.#enter(link)
  }

  #enter(link: Link<Receiver>): void {
    let before = this.#line.lastLink
    while (before && before.value.priority < link.value.priority) before = before.before
    this.#line.insert(link, before)
  }

  #choose(): void {
    this.#chosen = this.#active
    if (!this.#single && this.#exclusiveCount === 0) return
    for (const each of this.all) if (!this.#chosen || this.#displaces(each, this.#chosen)) this.#chosen = each
    this.#active ??= this.#chosen
  }

  #displaces(one: Receiver, other: Receiver): boolean {
    if (Boolean(one.isExclusive) !== Boolean(other.isExclusive)) return !other.isExclusive
    return this.#single === 'highest' && one.priority > other.priority
  }
}

function sureCreditOf({ accepts, credit }: Receiver): number {
  return accepts ? 0 : credit
}
