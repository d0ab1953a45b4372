/** Stands for a position that the journal has not restated yet, or has lost. */
export const UNKNOWN = -1

/** `push` reserves room for 16 more entries, which a million short lists cannot afford. */
const EXACT_LENGTH_MAX = 16

/** A lite topic or an LMQ: the log positions of some messages of ordinary topics, numbered from 0. */
export class LightQueue {
  readonly name: string
  /** Offset of the first message that has not expired. */
  first = 0
  /** Store time of the last message. */
  lastMs = 0
  #positions: number[] = []

  constructor(name: string) {
    this.name = name
  }

  get count(): number {
    return this.#positions.length
  }

  get end(): number {
    return this.first + this.count
  }

  positionAt(offset: number): number {
    return this.#positions[offset - this.first] ?? UNKNOWN
  }

  put(offset: number, position: number): void {
    while (this.end < offset) this.#push(UNKNOWN)
    if (offset === this.end) this.#push(position)
    else this.#positions[offset - this.first] = position
  }

  /** A lower offset is that of a new queue with this name, after a deletion that the journal has lost. */
  beginAt(first: number): void {
    if (first !== this.first)
      this.#positions = first > this.first ? this.#positions.slice(first - this.first) : []
    this.first = first
  }

  /** Offset of the first message at or after a log position. */
  offsetFrom(position: number): number {
    const index = this.#positions.findIndex((each) => each >= position)
    return index < 0 ? this.end : this.first + index
  }

  #push(position: number): void {
    if (this.count < EXACT_LENGTH_MAX) this.#positions = this.#positions.concat(position)
    else this.#positions.push(position)
  }
}
