import { MqError } from '../errors.ts'

/** Maximum size of a file that a user has written, such as a settings file. */
export const USER_FILE_BYTES_MAX = 32 * 1024 * 1024

/** What a decoder puts in place of invalid bytes. Allowed in comments, but not in names and values. */
export const REPLACEMENT_CHAR = '\uFFFD'
export const SAVE_AS_UTF8 = 'the file is not UTF-8. Save it as UTF-8'
export const NOT_TEXT = 'this is not text in UTF-8 or UTF-16. Save the whole file as UTF-8'

/** Byte order marks at line starts. Concatenated files have several. */
export const BYTE_ORDER_MARKS = /^\uFEFF/gm

/** Characters that indicate a binary file. A tenth of random bytes decode to them, in UTF-8 and in UTF-16. */
const BINARY_CHARS = /(?![\t\n\f])[\p{Cc}\p{Co}]/gu
const SAMPLE_LENGTH = 4096

/** A text file that a user has written, such as a settings file. */
export interface UserFile {
  readonly path: string
  readonly content: Buffer
  /** The `MqError` kind for errors about this file. */
  readonly kind: 'badSetting' | 'invalidParameter'
}

/**
 * Decodes UTF-8 and UTF-16, removes byte order marks, and converts line ends to `\n`.
 * @throws MqError if the file is too large, or is not text
 */
export function decodeUserText({ content, kind, path }: UserFile): string {
  if (content.length > USER_FILE_BYTES_MAX)
    throw new MqError(kind, `${path} is larger than ${USER_FILE_BYTES_MAX / 1024 / 1024} MiB: check the path`)
  const text = withPlainLineEnds(new TextDecoder(encodingOf(content)).decode(content)).replace(
    BYTE_ORDER_MARKS,
    '',
  )
  const at = binaryAt(text)
  if (at < 0) return text
  throw new MqError(kind, `${path}:${new LineIndex(text).of(at)}: ${NOT_TEXT}`)
}

/** Converts the line ends of all systems to `\n`. */
export function withPlainLineEnds(text: string): string {
  return text.replace(/\r\n?/g, '\n')
}

/** Converts offsets in a text to line and column. */
export class LineIndex {
  readonly #lineStarts = [0]

  constructor(text: string) {
    for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) this.#lineStarts.push(at + 1)
  }

  /** `line:column`, both from 1. */
  of(offset: number): string {
    let [line, end] = [0, this.#lineStarts.length]
    while (end - line > 1) {
      const middle = (line + end) >> 1
      if ((this.#lineStarts[middle] ?? 0) <= offset) line = middle
      else end = middle
    }
    return `${line + 1}:${offset - (this.#lineStarts[line] ?? 0) + 1}`
  }
}

/** Offset of the first sign that a file is not text; -1 if it is text. */
function binaryAt(text: string): number {
  const zeroAt = text.indexOf('\0')
  if (zeroAt >= 0) return zeroAt
  const sample = text.slice(0, SAMPLE_LENGTH)
  const signs = [...sample.matchAll(BINARY_CHARS)]
  return signs.length > Math.max(2, sample.length / 50) ? (signs[0]?.index ?? 0) : -1
}

/** Detects the encoding from a byte order mark, or else by assuming that the first character is ASCII. */
export function encodingOf([first, second]: Buffer): string {
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le'
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8'
}
