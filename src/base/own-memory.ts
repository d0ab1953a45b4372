/** V8 copies shorter substrings anyway, instead of referring to the original string. */
const SHARED_LENGTH_MIN = 13

/**
 * Copies a text that is part of a larger one. V8 keeps the larger text in memory as long as a part
 * of it exists, which may be a body of several megabytes. Strings that are stored for longer than
 * their request must therefore be copied.
 */
export function copiedString(text: string): string {
  // The concatenation makes V8 allocate a new string, of which the slice is then taken.
  return text.length < SHARED_LENGTH_MIN ? text : ` ${text}`.slice(1)
}

/**
 * Copies bytes, or a text as UTF-8, that are kept for long. A result of `Buffer.from` is a part of
 * a shared buffer of 8 KiB, and keeps all of it in memory.
 */
export function unpooledCopy(content: string | Buffer): Buffer {
  const bytes = Buffer.alloc(Buffer.byteLength(content))
  if (typeof content === 'string') bytes.write(content)
  else bytes.set(content)
  return bytes
}
