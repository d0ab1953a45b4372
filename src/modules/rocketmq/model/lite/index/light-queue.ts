/** Placeholder for a log position that the journal has lost, or whose checkpoint entry is not replayed yet. */
export const UNKNOWN_POSITION = -1

/** Lists up to this length are copied to grow: `push` reserves 16 more entries, too much for a million lists. */
const COPY_GROWTH_LENGTH_MAX = 16

/** A lite topic or LMQ: a list of log positions of messages in ordinary topics, with offsets counted from 0. */
export class LightQueue {
  readonly name: string
  /** Offset of the first message that has not expired. */
  first = 0
  /** Store time of the last message. */
  lastMs = 0
  /** The messages' log positions. A single one is stored without an array, which would double the queue's size. */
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
    return listOf(this.#positions)[offset - this.first] ?? UNKNOWN_POSITION
  }

  put(offset: number, position: number): void {
    while (this.end < offset) this.#positions = withPosition(this.#positions, UNKNOWN_POSITION)
    if (offset === this.end) this.#positions = withPosition(this.#positions, position)
    else if (typeof this.#positions === 'number') this.#positions = position
    else this.#positions[offset - this.first] = position
  }

  /** Sets the first offset, and drops earlier messages. Drops all if the offset fell: the queue was recreated. */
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

function withPosition(positions: number[] | number, position: number): number[] | number {
  const list = listOf(positions)
  if (list.length < COPY_GROWTH_LENGTH_MAX) return list.length === 0 ? position : list.concat(position)
  list.push(position)
  return list
}
