/** What has happened since the previous point, and the state after it. All are integers of at least 0. */
export interface Point {
  /** Seconds since 1970. */
  at: number
  inCount: number
  outCount: number
  lag: number
  lagMax: number
  /** `UNKNOWN_BYTES` until it is measured. */
  bytes: number
}

export const UNKNOWN_BYTES = -1

export const ORIGIN: Readonly<Point> = {
  at: 0,
  inCount: 0,
  outCount: 0,
  lag: 0,
  lagMax: 0,
  bytes: UNKNOWN_BYTES,
}

/** Six numbers of at most 8 bytes. */
const POINT_BYTES_MAX = 48

const NOTHING = new Uint8Array(0)

/**
 * The points of one subject, oldest first. A point is six varints:
 *
 *     at - previous at | inCount | outCount | lag - previous lag | lagMax - lag | bytes - previous bytes
 *
 * The differences of lag and bytes have their sign in the lowest bit.
 */
export class Series {
  /** The number of the last sample that has found the subject. */
  seenIn = 0
  #data = NOTHING
  #length = 0
  #at = ORIGIN.at
  #lag = ORIGIN.lag
  #bytes = ORIGIN.bytes

  /** Reads what `encoded` has returned. It ignores an incomplete last point. */
  static decode(encoded: Uint8Array): Series {
    const series = new Series()
    series.replace(pointsIn(encoded))
    return series
  }

  get encoded(): Uint8Array {
    return this.#data.subarray(0, this.#length)
  }

  get capacityBytes(): number {
    return this.#data.length
  }

  /** Whether `replace` must be called before `add`. */
  get isFull(): boolean {
    return this.#length + POINT_BYTES_MAX > this.#data.length
  }

  /** This getter and the next two are about the last point. */
  get at(): number {
    return this.#at
  }

  get lag(): number {
    return this.#lag
  }

  get bytes(): number {
    return this.#bytes
  }

  points(): Point[] {
    return pointsIn(this.encoded)
  }

  add({ at, bytes, inCount, lag, lagMax, outCount }: Point): void {
    this.#write(at - this.#at)
    this.#write(inCount)
    this.#write(outCount)
    this.#write(unsigned(lag - this.#lag))
    this.#write(lagMax - lag)
    this.#write(unsigned(bytes - this.#bytes))
    this.#at = at
    this.#lag = lag
    this.#bytes = bytes
  }

  /** Leaves room for some more points. */
  replace(points: readonly Point[]): void {
    const old = this.#data
    if (scratch.length < points.length * POINT_BYTES_MAX)
      scratch = new Uint8Array(2 * points.length * POINT_BYTES_MAX)
    this.#data = scratch
    this.#length = 0
    this.#at = ORIGIN.at
    this.#lag = ORIGIN.lag
    this.#bytes = ORIGIN.bytes
    for (const point of points) this.add(point)
    const needed = Math.ceil(this.#length * 1.125) + 2 * POINT_BYTES_MAX
    this.#data =
      old.length >= needed && old.length <= needed * 1.25 ? old : new Uint8Array(Math.ceil(needed * 1.1))
    this.#data.set(scratch.subarray(0, this.#length))
  }

  #write(value: number): void {
    let rest = Math.min(Math.max(Math.round(value), 0), Number.MAX_SAFE_INTEGER)
    for (; rest >= 128; rest = Math.floor(rest / 128)) this.#data[this.#length++] = 128 + (rest % 128)
    this.#data[this.#length++] = rest
  }
}

/** Only used during a call of `replace`. */
let scratch = NOTHING

function pointsIn(data: Uint8Array): Point[] {
  const points: Point[] = []
  let index = 0
  const read = (): number => {
    for (let value = 0, factor = 1; ; factor *= 128) {
      const byte = data[index++] ?? 0
      value += (byte & 127) * factor
      if (byte < 128) return value
    }
  }
  let { at, bytes, lag } = ORIGIN
  while (index < data.length) {
    at += read()
    const inCount = read()
    const outCount = read()
    lag += signed(read())
    const lagMax = lag + read()
    bytes += signed(read())
    if (index <= data.length) points.push({ at, inCount, outCount, lag, lagMax, bytes })
  }
  return points
}

function unsigned(value: number): number {
  return value < 0 ? -2 * value - 1 : 2 * value
}

function signed(value: number): number {
  return value % 2 === 1 ? -(value + 1) / 2 : value / 2
}
