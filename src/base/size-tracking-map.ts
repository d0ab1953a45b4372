/** A map that tracks the total estimated bytes of its entries. A value's estimate must not change after `set`. */
export class SizeTrackingMap<Key, Value> extends Map<Key, Value> {
  bytes = 0
  readonly #bytesOf: (value: Value, key: Key) => number

  constructor(bytesOf: (value: Value, key: Key) => number) {
    super()
    this.#bytesOf = bytesOf
  }

  override set(key: Key, value: Value): this {
    this.bytes += this.#bytesOf(value, key) - this.#bytesAt(key)
    return super.set(key, value)
  }

  override delete(key: Key): boolean {
    this.bytes -= this.#bytesAt(key)
    return super.delete(key)
  }

  override clear(): void {
    this.bytes = 0
    super.clear()
  }

  #bytesAt(key: Key): number {
    const value = this.get(key)
    return value === undefined ? 0 : this.#bytesOf(value, key)
  }
}
