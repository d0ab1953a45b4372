import { TextDecoder } from 'node:util'
import { MqError } from '../errors.ts'
import {
  BYTE_ORDER_MARKS,
  encodingOf,
  NOT_TEXT,
  REPLACEMENT_CHAR,
  SAVE_AS_UTF8,
  USER_FILE_BYTES_MAX,
  withPlainLineEnds,
} from './text.ts'

/** Ctrl+Z, with which some programs on Windows end a file. */
const END_OF_FILE = '\u001a'

/** First bytes of .xlsx and .ods files, and of .xls if it is read as UTF-8. */
const SPREADSHEETS = ['PK\u0003\u0004', `${REPLACEMENT_CHAR}${REPLACEMENT_CHAR}\u0011\u0871\u001a`]

/** A line of a file, without its end. */
export interface Line {
  /** Line number, from 1. */
  readonly number: number
  readonly text: string
  /** Why the line could not be decoded, such as a wrong encoding. Undefined if it is valid. */
  readonly problem: string | undefined
}

/** An error in one line of a file. The message omits the file and line, which the caller adds. */
export class LineError extends MqError {
  readonly line: number

  constructor(line: number, problem: string) {
    super('invalidParameter', problem)
    this.line = line
  }
}

/**
 * Reads a file of any size line by line, by the rules of `decodeUserText`.
 * @returns the lines that each part completes
 * @throws LineError for a line that is too long
 */
export async function* readUserLines(parts: AsyncIterable<Buffer>): AsyncGenerator<Line[]> {
  let first: Buffer = Buffer.alloc(0)
  let splitter: LineSplitter | undefined
  for await (const part of parts) {
    if (splitter) {
      yield splitter.add(part)
      continue
    }
    // Collect at least two bytes, which are needed to detect the encoding.
    first = Buffer.concat([first, part])
    if (first.length < 2) continue
    splitter = new LineSplitter(encodingOf(first))
    yield splitter.add(first)
  }
  yield splitter ? splitter.add(Buffer.alloc(0), true) : new LineSplitter('utf-8').add(first, true)
}

class LineSplitter {
  readonly #decoder: TextDecoder
  /** Strict decoder, to distinguish invalid bytes from a real U+FFFD in the file. Undefined after invalid bytes. */
  #strict: TextDecoder | undefined
  #partialLine = ''
  #lineCount = 0
  #endsWithCr = false

  constructor(encoding: string) {
    this.#decoder = new TextDecoder(encoding)
    this.#strict = new TextDecoder(encoding, { fatal: true })
  }

  add(part: Buffer, isLast = false): Line[] {
    if (this.#partialLine.length > USER_FILE_BYTES_MAX)
      throw new LineError(
        this.#lineCount + 1,
        `the line is longer than ${USER_FILE_BYTES_MAX / 1024 / 1024} MiB`,
      )
    const text = this.#decode(part, !isLast)
    const [first = '', ...others] = withPlainLineEnds(
      this.#endsWithCr ? text.replace(/^\n/, '') : text,
    ).split('\n')
    if (text !== '') this.#endsWithCr = text.endsWith('\r')
    const texts = [this.#partialLine + first, ...others]
    if (isLast && texts.at(-1)?.endsWith(END_OF_FILE)) texts.push((texts.pop() ?? '').slice(0, -1))
    if (!isLast || texts.at(-1) === '') this.#partialLine = texts.pop() ?? ''
    return texts.map((each) => ({
      number: ++this.#lineCount,
      text: each.replace(BYTE_ORDER_MARKS, ''),
      problem: this.#problemOf(each),
    }))
  }

  #decode(part: Buffer, stream: boolean): string {
    try {
      this.#strict?.decode(part, { stream })
    } catch {
      this.#strict = undefined // the lines with these bytes report it
    }
    return this.#decoder.decode(part, { stream })
  }

  #problemOf(text: string): string | undefined {
    if (this.#lineCount === 1 && SPREADSHEETS.some((start) => text.startsWith(start)))
      return 'this is not text, but a spreadsheet or an archive. Save it as CSV'
    if (text.includes('\0')) return NOT_TEXT
    return !this.#strict && text.includes(REPLACEMENT_CHAR) ? SAVE_AS_UTF8 : undefined
  }
}
