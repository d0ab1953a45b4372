// The size limits of AMQP 0-9-1 properties and headers, for converted messages.
import { JavaNumber, type JmsValue } from '../jms-message/jms-value.ts'
import type { HeaderValue } from '../types/message-format.ts'

/** The longest routing key, text property or header name. */
const SHORT_BYTES_MAX = 255

/** The limit for all headers together. They must fit into one frame, which usually has 128 KiB. */
export const HEADERS_BYTES_MAX = 100 * 1024
const DEPTH_MAX = 32

export function isShort(value: HeaderValue | undefined): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= SHORT_BYTES_MAX
}

/** Collects headers up to a size limit, and skips those that do not fit. */
export class FittingHeaders<Value extends JmsValue = HeaderValue> {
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

/** Returns an upper bound for a field's encoded size, or infinity if AMQP 0-9-1 cannot encode it. */
function fieldBytes(name: string, value: JmsValue, depth: number): number {
  if (!isShort(name) || depth > DEPTH_MAX) return Number.POSITIVE_INFINITY
  let bytes = 6 + Buffer.byteLength(name)
  if (value === null) return bytes
  if (typeof value === 'string' || Buffer.isBuffer(value)) return bytes + Buffer.byteLength(value)
  if (typeof value !== 'object' || value instanceof JavaNumber) return bytes + 4
  for (const [key, each] of value.entries())
    bytes += fieldBytes(typeof key === 'string' ? key : '', each, depth + 1)
  return bytes
}
