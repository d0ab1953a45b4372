// What a head of the default format can hold.
import { Sized, type Typed } from '../jms-message/typed.ts'
import type { HeaderValue } from '../types/message-format.ts'

/** Limit of a routing key, a property, and the name of a header. */
const SHORT_BYTES_MAX = 255

/** A head cannot be split, so it must fit into a frame of the usual 128 KiB. */
export const HEADERS_BYTES_MAX = 100 * 1024
const DEPTH_MAX = 32

export function isShort(value: HeaderValue | undefined): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= SHORT_BYTES_MAX
}

/** Collects the headers that fit. */
export class FittingHeaders<Value extends Typed = HeaderValue> {
  readonly all = new Map<string, Value>()
  #room: number

  constructor(room = HEADERS_BYTES_MAX) {
    this.#room = room
  }

  add(name: string, value: Value): void {
    const bytes = fieldBytes(name, value, 0)
    if (bytes > this.#room) return
    this.#room -= bytes
    this.all.set(name, value)
  }
}

/** An upper bound. It is infinite if the format cannot express the field. */
function fieldBytes(name: string, value: Typed, depth: number): number {
  if (!isShort(name) || depth > DEPTH_MAX) return Number.POSITIVE_INFINITY
  let bytes = 6 + Buffer.byteLength(name)
  if (value === null) return bytes
  if (typeof value === 'string' || Buffer.isBuffer(value)) return bytes + Buffer.byteLength(value)
  if (typeof value !== 'object' || value instanceof Sized) return bytes + 4
  for (const [key, each] of value.entries())
    bytes += fieldBytes(typeof key === 'string' ? key : '', each, depth + 1)
  return bytes
}
