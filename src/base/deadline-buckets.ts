/**
 * Groups items by the tick of their deadline, so adding and deleting take constant time. Items are never due early, and
 * at most one tick late. Has no clock: callers pass the time.
 */
export class DeadlineBuckets<Item> {
  readonly #tickMs: number
  readonly #byTick = new Map<number, Set<Item>>()
  readonly #ticks = new Map<Item, number>()
  #lastTick = 0

  constructor(tickMs: number) {
    this.#tickMs = tickMs
  }

  get count(): number {
    return this.#ticks.size
  }

  items(): Iterable<Item> {
    return this.#ticks.keys()
  }

  /** Adds an item, or changes its time. If the time has passed, the item is due in the next tick. */
  add(item: Item, dueMs: number): void {
    this.delete(item)
    const tick = Math.max(Math.ceil(dueMs / this.#tickMs), this.#lastTick + 1)
    this.#ticks.set(item, tick)
    const items = this.#byTick.get(tick)
    if (items) items.add(item)
    else this.#byTick.set(tick, new Set([item]))
  }

  delete(item: Item): void {
    const tick = this.#ticks.get(item)
    if (tick === undefined) return
    this.#ticks.delete(item)
    const items = this.#byTick.get(tick)
    items?.delete(item)
    if (items?.size === 0) this.#byTick.delete(tick)
  }

  /** Time of the next tick with due items. Undefined if there are no items. */
  get nextMs(): number | undefined {
    let next = Number.POSITIVE_INFINITY
    for (const tick of this.#byTick.keys()) if (tick < next) next = tick
    return this.#byTick.size > 0 ? next * this.#tickMs : undefined
  }

  /** Shifts all deadlines after the clock was set by `byMs`, so that the remaining times stay the same. */
  clockSet(byMs: number): void {
    const ticks = [...this.#ticks]
    this.#byTick.clear()
    this.#lastTick += Math.floor(byMs / this.#tickMs)
    for (const [item, tick] of ticks) this.add(item, tick * this.#tickMs + byMs)
  }

  /** Removes and returns the due items. */
  takeDueItems(nowMs: number): Item[] {
    const tick = Math.floor(nowMs / this.#tickMs)
    const due: Item[] = []
    const take = (each: number): void => {
      for (const item of this.#byTick.get(each) ?? []) due.push(item)
    }
    // After a long pause it is cheaper to scan the ticks that have items than all elapsed ticks.
    if (tick - this.#lastTick > this.#byTick.size) {
      for (const each of this.#byTick.keys()) if (each <= tick) take(each)
    } else {
      for (let each = this.#lastTick + 1; each <= tick; each++) take(each)
    }
    this.#lastTick = tick
    for (const item of due) this.delete(item)
    return due
  }
}
