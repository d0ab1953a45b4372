import type { QueueRules } from '../model/queue-rules.ts'
import type { Receiver } from '../model/receiver.ts'

/** Decides which consumer of a queue gets the next message. */
export class Consumers {
  /** In the order of their arrival. The value tells whether one is in `#line` or `#resting`. */
  readonly #all = new Map<Receiver, boolean>()
  /** Those that may have credit: the highest priority first, and within it the one that has waited longest. */
  #line: Receiver[] = []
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
    return this.#active
      ? sureCreditOf(this.#active)
      : this.#line.reduce((sum, each) => sum + sureCreditOf(each), 0)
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
    return this.#all.get(receiver) === true && !this.#resting?.has(receiver) && receiver.credit > 0
  }

  isActive(receiver: Receiver): boolean {
    return this.#active ? receiver === this.#active : !this.#single
  }

  add(receiver: Receiver): void {
    this.#all.set(receiver, false)
    if (receiver.isExclusive) this.#exclusiveCount++
    if (receiver.groupOf) this.#grouper ??= receiver
    this.resume(receiver)
    this.#choose()
  }

  /** @returns whether it was a consumer */
  remove(receiver: Receiver): boolean {
    if (this.#all.get(receiver) && !this.#resting?.delete(receiver)) this.#leave(receiver)
    if (!this.#all.delete(receiver)) return false
    if (receiver.isExclusive) this.#exclusiveCount--
    if (receiver === this.#grouper) this.#grouper = [...this.all].findLast((each) => each.groupOf)
    if (receiver === this.#active) this.#active = undefined
    this.#choose()
    return true
  }

  /** Leaves the result of `next` out until `wake`. */
  rest(receiver: Receiver): void {
    if (this.#all.get(receiver)) this.#leave(receiver)
    this.#all.set(receiver, true)
    this.#resting ??= new Set()
    this.#resting.add(receiver)
  }

  /** The resting consumers have waited longest, so they get the next new groups. */
  wake(): void {
    if (!this.#resting) return
    this.#line = [...this.#resting, ...this.#line].sort((one, other) => other.priority - one.priority)
    this.#resting = undefined
  }

  resume(receiver: Receiver): void {
    if (this.#all.get(receiver) !== false) return
    this.#all.set(receiver, true)
    this.#enter(receiver)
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
    const line = this.#line
    while (line.length > 0 && (line[0] as Receiver).credit <= 0)
      this.#all.set(line.shift() as Receiver, false)
    return line.length > 0 ? line[0] : undefined
  }

  /** Called when a waiting consumer has had its turn. */
  rotate(receiver: Receiver): void {
    if (this.#line.length < 2 || this.#active) return
    this.#leave(receiver)
    this.#enter(receiver)
  }

  #enter(receiver: Receiver): void {
    const line = this.#line
    let at = line.length
    for (; at > 0 && (line[at - 1] as Receiver).priority < receiver.priority; at--)
      line[at] = line[at - 1] as Receiver
    line[at] = receiver
  }

  #leave(receiver: Receiver): void {
    if (this.#line[0] === receiver) this.#line.shift()
    else this.#line.splice(this.#line.indexOf(receiver), 1)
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
