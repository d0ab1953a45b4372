/** Maximum length of a cached text. Longer texts are rarely repeated, and must not stay in memory. */
const CACHED_LENGTH_MAX = 255

/**
 * Decodes UTF-8 that is often the same as before, such as the topic in the requests of a client. The
 * earlier string is then returned: it needs no call into Node.js, and V8 knows its hash already.
 */
export class DecodedTextCache {
  readonly #texts: (string | undefined)[] = []

  /** Decodes `[at, end)`. @param slot a small cache index for this text, such as the index of its field */
  at(slot: number, buffer: Buffer, at: number, end: number): string {
    const before = this.#texts[slot]
    if (before !== undefined && before.length === end - at && equalsAscii(buffer, at, before)) return before
    const text = buffer.toString('utf8', at, end)
    if (text.length <= CACHED_LENGTH_MAX) this.#texts[slot] = text
    return text
  }
}

/** Whether the bytes from `at` on equal this text, and it is ASCII. Compares from the end, where ids differ. */
export function equalsAscii(buffer: Buffer, at: number, text: string): boolean {
  for (let i = text.length - 1; i >= 0; i--) {
    const code = text.charCodeAt(i)
    if (buffer[at + i] !== code || code > 127) return false
  }
  return true
}
