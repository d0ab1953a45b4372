import { Packer, Unpacker } from '../../broker/queues/model/packing.ts'

/**
 * One point of a time series: the traffic since the previous point, and the state after it, as non-negative integers.
 */
export interface Point {
  /** Seconds since 1970. */
  at: number
  inCount: number
  outCount: number
  lag: number
  lagMax: number
  /** The stored size, or `UNKNOWN_BYTES` until it is measured. */
  bytes: number
}

export const UNKNOWN_BYTES = -1

export const INITIAL_POINT: Readonly<Point> = {
  at: 0,
  inCount: 0,
  outCount: 0,
  lag: 0,
  lagMax: 0,
  bytes: UNKNOWN_BYTES,
}

const POINT_NUMBERS = 6
const POINT_BYTES_MAX = 8 * POINT_NUMBERS

/** Upper limit of a point's values, so that twice a value is a safe integer. Some network disks report larger sizes. */
const NUMBER_MAX = 2 ** 52 - 1

const EMPTY_BYTES = new Uint8Array(0)

const packer = new Packer()

/**
 * The points of one subject, oldest first. A point is six numbers of `Packer`:
 *
 *     at - previous at | inCount | outCount | lag - previous lag | lagMax - lag | bytes - previous bytes
 *
 * The differences of lag and bytes are signed.
 */
export class Series {
  /** The number of the last sample in which this series' topic, group or queue still existed. */
  seenIn = 0
  #data = EMPTY_BYTES
  #length = 0
  #at = INITIAL_POINT.at
  #lag = INITIAL_POINT.lag
  #bytes = INITIAL_POINT.bytes

  /** Decodes the bytes that `encoded` returned. Ignores an incomplete last point. */
  static decode(encoded: Uint8Array): Series {
    const series = new Series()
    // Count the encoded numbers: each variable-length number ends with a byte below 128.
    const numbers = encoded.reduce((count, byte) => count + Number(byte < 128), 0)
    series.replace(pointsIn(encoded, Math.floor(numbers / POINT_NUMBERS)))
    return series
  }

  get encoded(): Uint8Array {
    return this.#data.subarray(0, this.#length)
  }

  get capacityBytes(): number {
    return this.#data.length
  }

  /** Whether the buffer has no room for another point, so that `replace` must be called before `add`. */
  get isFull(): boolean {
    return this.#length + POINT_BYTES_MAX > this.#data.length
  }

  /** Time of the series' last point, in seconds since 1970. */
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

  add(point: Point): void {
    packer.clear()
    this.#pack(point)
    this.#length += packer.buffer.copy(this.#data, this.#length, 0, packer.end)
  }

  /** Replaces all points, and leaves room in the buffer for a few more. */
  replace(points: readonly Point[]): void {
    this.#at = INITIAL_POINT.at
    this.#lag = INITIAL_POINT.lag
    this.#bytes = INITIAL_POINT.bytes
    packer.clear()
    for (const point of points) this.#pack(point)
    const needed = Math.ceil(packer.end * 1.125) + 2 * POINT_BYTES_MAX
    if (this.#data.length < needed || this.#data.length > needed * 1.25)
      this.#data = new Uint8Array(Math.ceil(needed * 1.1))
    this.#length = packer.buffer.copy(this.#data, 0, 0, packer.end)
  }

  #pack({ at, bytes, inCount, lag, lagMax, outCount }: Point): void {
    packer
      .number(clamped(at - this.#at))
      .number(clamped(inCount))
      .number(clamped(outCount))
    packer.signed(clamped(lag - this.#lag, -NUMBER_MAX)).number(clamped(lagMax - lag))
    packer.signed(clamped(bytes - this.#bytes, -NUMBER_MAX))
    this.#at = at
    this.#lag = lag
    this.#bytes = bytes
  }
}

function clamped(value: number, min = 0): number {
  return Math.min(Math.max(Math.round(value), min), NUMBER_MAX)
}

function pointsIn(data: Uint8Array, countMax = Number.POSITIVE_INFINITY): Point[] {
  const input = new Unpacker(data)
  const points: Point[] = []
  let { at, bytes, lag } = INITIAL_POINT
  while (!input.isAtEnd && points.length < countMax) {
    at += input.number()
    const inCount = input.number()
    const outCount = input.number()
    lag += input.signed()
    const lagMax = lag + input.number()
    bytes += input.signed()
    points.push({ at, inCount, outCount, lag, lagMax, bytes })
  }
  return points
}
