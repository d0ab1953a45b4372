import { MqError } from '../../base/errors.ts'
import type { Steps } from '../../base/steps.ts'
import { FAST_JSON_LIMITS, type FastJson, type FastJsonLimits, lineAt, readFastJson } from './fastjson.ts'

/** Parser limits for files. A file written by this program is never rejected because of its size. */
const NO_LIMITS = { depthMax: 64, valuesMax: Number.POSITIVE_INFINITY }

/** Bytes to parse in one step. */
const PIECE_BYTES = 16 * 1024

const [DOUBLE_QUOTE, SINGLE_QUOTE, COMMA, COLON, BACKSLASH] = [0x22, 0x27, 0x2c, 0x3a, 0x5c]
const [OPEN_BRACKET, CLOSE_BRACKET, OPEN_BRACE, CLOSE_BRACE] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Receives a batch of entries of a large top-level field. Returns whether the parse result may omit them. */
export type PieceConsumer = (field: string, entries: FastJson) => boolean

/**
 * Reads a file written by this program or by a RocketMQ broker on this machine. Like
 * `readFastJson`, but without a size limit: objects and arrays with many entries are parsed in
 * pieces, one per step.
 * @throws MqError badBody if the content is not a single value
 */
export function readFastJsonFile(
  content: Buffer,
  pieceBytes: number = PIECE_BYTES,
  take: PieceConsumer = () => false,
): Steps<FastJson> {
  return new PieceReader(content, pieceBytes, NO_LIMITS).whole(take)
}

/**
 * Like `readFastJsonFile`, for a body from a connection.
 * @throws MqError badBody
 */
export function readFastJsonBody(body: Buffer): Steps<FastJson> {
  return new PieceReader(body, PIECE_BYTES, FAST_JSON_LIMITS).whole(() => false)
}

/**
 * Reads the object that begins at `at` within a body. Yields objects with some of its fields each.
 * @returns the position after the object
 * @throws MqError badBody
 */
export function readObjectPieces(
  body: Buffer,
  at: number,
  pieceBytes: number,
  limits: FastJsonLimits,
): Generator<FastJson, number> {
  return new PieceReader(body, pieceBytes, limits).objectPieces(at)
}

/** A value, and the position of the first byte after it that is no white space. */
type ParsedValue = readonly [value: FastJson, end: number]

/** Where a large value is nested in the document. */
interface Nesting {
  readonly depth: number
  readonly take: PieceConsumer
  /** The field's name, if the value is a field of the outermost object. */
  readonly field?: string | undefined
}

class PieceReader {
  readonly #content: Buffer
  readonly #pieceBytes: number
  readonly #limits: FastJsonLimits

  constructor(content: Buffer, pieceBytes: number, limits: FastJsonLimits) {
    this.#limits = limits
    this.#content = content
    this.#pieceBytes = pieceBytes
  }

  *whole(take: PieceConsumer): Steps<FastJson> {
    const { length } = this.#content
    const at = this.#skipSpace(0)
    if (length <= this.#pieceBytes || !this.#canSplit(at)) return this.#parse(0, length)
    const [value, end] = yield* this.#readLargeValue(at, { depth: 1, take })
    if (end < length) throw this.#syntaxError(end, 'unexpected text after the value')
    return value
  }

  *objectPieces(at: number): Generator<FastJson, number> {
    let end = at
    do {
      const from = end + 1
      end = this.#pieceEnd(from, this.#pieceBytes) ?? this.#entryEnd(from)
      if (this.#skipSpace(from) < end) yield this.#parse(from, end, '{', '}')
    } while (this.#content[end] === COMMA)
    return end + 1
  }

  /** Whether the value at `at` can be parsed in pieces: an array or an object with plain keys. */
  #canSplit(at: number): boolean {
    const first = this.#content[at]
    if (first === OPEN_BRACKET) return true
    return first === OPEN_BRACE && this.#content[this.#skipSpace(at + 1)] !== OPEN_BRACE
  }

  /** Reads the array or object that begins here. */
  *#readLargeValue(at: number, nesting: Nesting): Steps<ParsedValue> {
    const { depth, field, take } = nesting
    if (depth > this.#limits.depthMax) throw this.#syntaxError(at, `nested deeper than ${depth - 1} levels`)
    const isArray = this.#content[at] === OPEN_BRACKET
    const items: FastJson[] = []
    const object: Record<string, FastJson> = Object.create(null)
    let end = at
    do {
      const from = end + 1
      const [piece, next] = yield* this.#readPiece(from, isArray, nesting)
      end = next
      this.#checkCommas(from, end)
      if (isArray) for (const item of piece as readonly FastJson[]) items.push(item)
      else if (field === undefined || !take(field, piece)) Object.assign(object, piece)
      yield
    } while (this.#content[end] === COMMA)
    if (this.#content[end] !== (isArray ? CLOSE_BRACKET : CLOSE_BRACE))
      throw this.#syntaxError(end, 'expected "," or the end of the value')
    return [isArray ? items : object, this.#skipSpace(end + 1)]
  }

  /** Rejects an empty piece next to a comma, which parsing piece by piece would miss. */
  #checkCommas(from: number, end: number): void {
    const hasComma = this.#content[from - 1] === COMMA || this.#content[end] === COMMA
    if (hasComma && this.#skipSpace(from) === end) throw this.#syntaxError(end, 'expected a value')
  }

  /** Reads the next items as an array, or the next fields as an object: as many as fit, or a large one. */
  *#readPiece(from: number, isArray: boolean, { depth, take }: Nesting): Steps<ParsedValue> {
    const parsed = (end: number): ParsedValue => [
      isArray ? this.#parse(from, end, '[', ']') : this.#parse(from, end, '{', '}'),
      end,
    ]
    const pieceEnd = this.#pieceEnd(from, this.#pieceBytes)
    if (pieceEnd !== undefined) return parsed(pieceEnd)
    const first = this.#skipSpace(from)
    if (depthChangeOf(this.#content[first] ?? 0) < 0) return parsed(first)
    const colon = isArray ? from - 1 : this.#keyEnd(from)
    const at = this.#skipSpace(colon + 1)
    if (!this.#canSplit(at)) return parsed(this.#entryEnd(from))
    // Yield here, because the search for the end of the piece may have crossed a long string.
    yield
    const [key] = isArray ? [] : Object.keys(this.#parse(from, colon, '{', ':0}') as object)
    const [value, end] = yield* this.#readLargeValue(at, {
      depth: depth + 1,
      take,
      field: depth === 1 ? key : undefined,
    })
    return [key === undefined ? [value] : { [key]: value }, end]
  }

  /** Returns the position of the comma or bracket after the field or item that begins here. */
  #entryEnd(from: number): number {
    return this.#pieceEnd(from, Number.POSITIVE_INFINITY, true) as number
  }

  /**
   * Returns the position of the comma or bracket after the last field or item that fits into a piece.
   * @returns undefined if the first one is larger
   */
  #pieceEnd(from: number, bytesMax: number, isOne = false): number | undefined {
    const content = this.#content
    const end = Math.min(content.length, from + bytesMax + 1)
    let last: number | undefined
    let depth = 0
    for (let i = from; i < end; i++) {
      const byte = content[i] as number
      if (byte === DOUBLE_QUOTE || byte === SINGLE_QUOTE) i = this.#stringEnd(i)
      else if (byte === COMMA && depth === 0) last = i
      else depth += depthChangeOf(byte)
      if (depth < 0 || (isOne && last !== undefined)) return i
    }
    if (end === content.length) throw this.#syntaxError(end, 'the text ends within a value')
    return last
  }

  /** Returns the position of the closing quote of the string that begins here. */
  #stringEnd(at: number): number {
    const content = this.#content
    const quote = content[at]
    for (let i = at + 1; i < content.length; i++) {
      if (content[i] === quote) return i
      if (content[i] === BACKSLASH) i++
    }
    throw this.#syntaxError(content.length, 'the text ends within a string')
  }

  /** Returns the position of the colon after the key of a field. */
  #keyEnd(from: number): number {
    const at = this.#skipSpace(from)
    const first = this.#content[at]
    const keyEnd = first === DOUBLE_QUOTE || first === SINGLE_QUOTE ? this.#stringEnd(at) : at
    const colon = this.#content.indexOf(COLON, keyEnd)
    if (colon < 0) throw this.#syntaxError(keyEnd, '":" expected')
    return colon
  }

  #skipSpace(from: number): number {
    let at = from
    while (at < this.#content.length && (this.#content[at] as number) <= 0x20) at++
    return at
  }

  #parse(from: number, end: number, before = '', behind = ''): FastJson {
    const text = before + this.#content.toString('utf8', from, end) + behind
    return readFastJson(text, this.#limits, undefined, () => lineAt(this.#content, from))
  }

  #syntaxError(at: number, what: string): MqError {
    return new MqError('badBody', `invalid JSON in line ${lineAt(this.#content, at)}, at byte ${at}: ${what}`)
  }
}

function depthChangeOf(byte: number): number {
  if (byte === OPEN_BRACE || byte === OPEN_BRACKET) return 1
  return byte === CLOSE_BRACE || byte === CLOSE_BRACKET ? -1 : 0
}
