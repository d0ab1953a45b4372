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
  /** A single position has no array, which would double the size of its queue. */
  #positions: number[] | number = []

  constructor(name: string) {
    this.name = name
  }

  get count(): number {
    return typeof this.#positions === 'number' ? 1 : this.#positions.length
  }

  get end(): number {
    return this.first + this.count
  }

  positionAt(offset: number): number {
    return listOf(this.#positions)[offset - this.first] ?? UNKNOWN
  }

  put(offset: number, position: number): void {
    while (this.end < offset) this.#positions = pushed(this.#positions, UNKNOWN)
    if (offset === this.end) this.#positions = pushed(this.#positions, position)
    else if (typeof this.#positions === 'number') this.#positions = position
    else this.#positions[offset - this.first] = position
  }

  /** A lower offset is that of a new queue with this name, after a deletion that the journal has lost. */
  beginAt(first: number): void {
    if (first !== this.first)
      this.#positions = first > this.first ? listOf(this.#positions).slice(first - this.first) : []
    this.first = first
  }

  /** Offset of the first message at or after a log position. */
  offsetFrom(position: number): number {
    const index = listOf(this.#positions).findIndex((each) => each >= position)
    return index < 0 ? this.end : this.first + index
  }
}

function listOf(positions: number[] | number): number[] {
  return typeof positions === 'number' ? [positions] : positions
}

function pushed(positions: number[] | number, position: number): number[] | number {
  const list = listOf(positions)
  if (list.length < EXACT_LENGTH_MAX) return list.length === 0 ? position : list.concat(position)
  list.push(position)
  return list
}
