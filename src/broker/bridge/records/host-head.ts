// What the head of a message in a virtual host can hold.
import type { HeaderValue } from '../../exchanges/model/message-format.ts'

/** Limit of a routing key, a property, and the name of a header. */
const SHORT_BYTES_MAX = 255

/** A head cannot be split, so it must fit into a frame of the usual 128 KiB. */
const HEADERS_BYTES_MAX = 100 * 1024
const HEADER_OVERHEAD_BYTES = 6

export function isShort(value: HeaderValue | undefined): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= SHORT_BYTES_MAX
}

/** Collects the headers that fit. */
export class FittingHeaders {
  readonly all = new Map<string, HeaderValue>()
  #room = HEADERS_BYTES_MAX

  add(name: string, value: string | Buffer | null): void {
    const bytes = HEADER_OVERHEAD_BYTES + Buffer.byteLength(name) + Buffer.byteLength(value ?? '')
    if (bytes > this.#room || !isShort(name)) return
    this.#room -= bytes
    this.all.set(name, value)
  }
}
