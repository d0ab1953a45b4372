import type { QueueRules } from '../model/queue-rules.ts'
import type { Receiver } from '../model/receiver.ts'

/** Decides which consumer of a queue gets the next message. */
export class Consumers {
  /** In the order of their arrival. The value tells whether one is in `#line`. */
  readonly #all = new Map<Receiver, boolean>()
  /** Those that may have credit: the highest priority first, and within it the one that has waited longest. */
  readonly #line: Receiver[] = []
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

  /** How many messages all of them take now. */
  get credit(): number {
    return this.#active?.credit ?? this.#line.reduce((sum, { credit }) => sum + credit, 0)
  }

  isActive(receiver: Receiver): boolean {
    return !this.#single || receiver === this.#active
  }

  add(receiver: Receiver): void {
    this.#all.set(receiver, false)
    this.resume(receiver)
    this.#choose()
  }

  /** @returns whether it was a consumer */
  remove(receiver: Receiver): boolean {
    if (this.#all.get(receiver)) this.#line.splice(this.#line.indexOf(receiver), 1)
    const wasThere = this.#all.delete(receiver)
    if (receiver === this.#active) this.#active = undefined
    this.#choose()
    return wasThere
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
      return this.#active === this.#chosen && (this.#active?.credit ?? 0) > 0 ? this.#active : undefined
    }
    const line = this.#line
    while (line.length > 0 && (line[0] as Receiver).credit <= 0)
      this.#all.set(line.shift() as Receiver, false)
    return line.length > 0 ? line[0] : undefined
  }

  /** Called when the result of `next` gets a message. */
  rotate(): void {
    if (this.#line.length > 1) this.#enter(this.#line.shift() as Receiver)
  }

  #enter(receiver: Receiver): void {
    const line = this.#line
    let at = line.length
    for (; at > 0 && (line[at - 1] as Receiver).priority < receiver.priority; at--)
      line[at] = line[at - 1] as Receiver
    line[at] = receiver
  }

  #choose(): void {
    if (!this.#single) return
    this.#chosen = this.#active
    for (const each of this.all)
      if (!this.#chosen || (this.#single === 'highest' && each.priority > this.#chosen.priority))
        this.#chosen = each
    this.#active ??= this.#chosen
  }
}
