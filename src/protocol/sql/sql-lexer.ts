import { MqError } from '../../base/errors.ts'

/** Keywords and symbols, in the order in which errors list the expected tokens. */
const wordKinds = [
  'NOT',
  'AND',
  'OR',
  'BETWEEN',
  'IN',
  'TRUE',
  'FALSE',
  'NULL',
  'IS',
  'CONTAINS',
  'STARTSWITH',
  'ENDSWITH',
] as const
const literalKinds = ['integer', 'float', 'string', 'name'] as const
const signKinds = ['=', '<>', '>', '>=', '<', '<=', '(', ',', ')', '-', '+'] as const

export type SqlTokenKind =
  | 'end'
  | (typeof wordKinds)[number]
  | (typeof literalKinds)[number]
  | (typeof signKinds)[number]

/** A token with its position. */
export interface SqlToken {
  readonly kind: SqlTokenKind
  /** The original text. */
  readonly text: string
  /** The token's start position. The end-of-text token uses the last character's position, as errors report that. */
  readonly at: number
}

const words: ReadonlySet<string> = new Set(wordKinds)
/** The symbols of the language. Two-character ones come first, because the longest match wins. */
const signs = ['<>', '>=', '<=', '=', '>', '<', '(', ',', ')', '-', '+'] as const

const blankPattern = /[ \t\n\r\f]+/y
/** A line comment must end with a line break. Without one, its first `-` is a minus, as in RocketMQ's grammar. */
const lineCommentPattern = /--[^\n\r]*(?:\r\n|\n|\r)/y
const blockCommentPattern = /\/\*[^*]*\*(?:\*|[^*/][^*]*\*)*\//y
const numberPattern = /(\d+\.\d*(?:[eE][+-]?\d+)?|\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+)|0|[1-9]\d*[lL]?/y
const namePattern = /[A-Za-z_$][A-Za-z0-9_$]*/y

const QUOTE = "'"

/**
 * Splits an SQL92 expression into tokens, one at a time. Text after the last token that the parser
 * reads may be invalid (docs/protocol/semantics.md#sql92-filter).
 */
export class SqlLexer {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  /** @throws MqError subscriptionParseFailed if no token begins here */
  next(): SqlToken {
    this.#skip()
    const at = this.#at
    if (at >= this.#text.length) return { kind: 'end', text: '', at: Math.max(at - 1, 0) }
    const isString = this.#text[at] === QUOTE
    const token = isString ? this.#string() : (this.#name() ?? this.#number() ?? this.#sign())
    if (!token) throw this.#lexicalError()
    this.#at = at + token.text.length
    return token
  }

  #skip(): void {
    while (
      this.#consumeMatch(blankPattern) !== undefined ||
      this.#consumeMatch(lineCommentPattern) !== undefined ||
      this.#consumeMatch(blockCommentPattern) !== undefined
    );
  }

  #name(): SqlToken | undefined {
    const text = this.#match(namePattern)?.[0]
    if (text === undefined) return undefined
    const word = text.toUpperCase()
    return { kind: isWord(word) ? word : 'name', text, at: this.#at }
  }

  #number(): SqlToken | undefined {
    const match = this.#match(numberPattern)
    return match && { kind: match[1] === undefined ? 'integer' : 'float', text: match[0], at: this.#at }
  }

  #sign(): SqlToken | undefined {
    const text = signs.find((sign) => this.#text.startsWith(sign, this.#at))
    return text && { kind: text, text, at: this.#at }
  }

  /** Reads a string, in which two quotes stand for one. If no closing quote follows, the last one closes it. */
  #string(): SqlToken | undefined {
    const text = this.#text
    let end = -1
    for (let quote = text.indexOf(QUOTE, this.#at + 1); quote >= 0; quote = text.indexOf(QUOTE, quote + 2)) {
      end = quote + 1
      if (text[end] !== QUOTE) break
    }
    return end < 0 ? undefined : { kind: 'string', text: text.slice(this.#at, end), at: this.#at }
  }

  #consumeMatch(pattern: RegExp): string | undefined {
    const text = this.#match(pattern)?.[0]
    this.#at += text?.length ?? 0
    return text
  }

  #match(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#at
    return pattern.exec(this.#text) ?? undefined
  }

  #lexicalError(): MqError {
    const character = String.fromCodePoint(this.#text.codePointAt(this.#at) ?? 0)
    return new MqError(
      'subscriptionParseFailed',
      `Lexical error at ${lineAndColumnOf(this.#text, this.#at)}.  Encountered: ${JSON.stringify(character)}`,
    )
  }
}

/** Returns the value of a string token. */
export function stringValue(token: SqlToken): string {
  return token.text.slice(1, -1).replaceAll("''", QUOTE)
}

/** Returns a position as line and column, both starting at 1. */
export function lineAndColumnOf(text: string, at: number): string {
  const lines = text.slice(0, at).split(/\r\n|\n|\r/)
  return `line ${lines.length}, column ${(lines.at(-1) ?? '').length + 1}`
}

/** Returns the name of a token kind in RocketMQ's errors. */
export function tokenNameOf(kind: SqlTokenKind): string {
  return tokenNames.get(kind) ?? `"${kind}"`
}

/** Compares kinds by their order in RocketMQ's errors. */
export function compareKinds(left: SqlTokenKind, right: SqlTokenKind): number {
  return kindOrder.indexOf(left) - kindOrder.indexOf(right)
}

const tokenNames: ReadonlyMap<SqlTokenKind, string> = new Map([
  ['end', '<EOF>'],
  ['integer', '<DECIMAL_LITERAL>'],
  ['float', '<FLOATING_POINT_LITERAL>'],
  ['string', '<STRING_LITERAL>'],
  ['name', '<ID>'],
])

const kindOrder: readonly SqlTokenKind[] = [...wordKinds, ...literalKinds, ...signKinds]

function isWord(text: string): text is (typeof wordKinds)[number] {
  return words.has(text)
}
