import { MqError } from '../errors.ts'

/** Largest file that people write. */
export const WRITTEN_BYTES_MAX = 32 * 1024 * 1024

/** Stands for bytes that are not valid in the encoding. Comments may have it, names and values not. */
export const MISREAD = '\uFFFD'
export const SAVE_AS_UTF8 = 'the file is not UTF-8. Save it as UTF-8'
export const NOT_TEXT = 'this is not text in UTF-8 or UTF-16. Save the whole file as UTF-8'

/** Byte order marks. Files that were joined have several. */
export const MARKS = /^\uFEFF/gm

/** A file that a person has written. */
export interface WrittenFile {
  readonly path: string
  readonly content: Buffer
  /** Kind of its errors. */
  readonly kind: 'badSetting' | 'invalidParameter'
}

/**
 * Decodes UTF-8 and UTF-16, removes byte order marks, and converts line ends to `\n`.
 * @throws MqError if the file is too large, or is not text
 */
export function writtenText({ content, kind, path }: WrittenFile): string {
  if (content.length > WRITTEN_BYTES_MAX)
    throw new MqError(kind, `${path} is larger than ${WRITTEN_BYTES_MAX / 1024 / 1024} MiB: check the path`)
  const text = withPlainLineEnds(new TextDecoder(encodingOf(content)).decode(content)).replace(MARKS, '')
  const at = text.indexOf('\0')
  if (at < 0) return text
  throw new MqError(kind, `${path}:${placeIn(text, at)}: ${NOT_TEXT}`)
}

/** Converts the line ends of all systems to `\n`. */
export function withPlainLineEnds(text: string): string {
  return text.replace(/\r\n?/g, '\n')
}

/** `line:column` of an offset, both from 1. */
export function placeIn(text: string, offset: number): string {
  let [line, lineAt] = [1, 0]
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1))
    [line, lineAt] = [line + 1, at + 1]
  return `${line}:${offset - lineAt + 1}`
}

/** Without a byte order mark, a file begins with a character of ASCII. */
export function encodingOf([first, second]: Buffer): string {
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le'
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8'
}
