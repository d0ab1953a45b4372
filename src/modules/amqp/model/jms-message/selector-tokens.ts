import { MqError } from '../../../../base/errors.ts'
import { lineAndColumnOf } from '../../../../protocol/sql/sql-lexer.ts'

const KEYWORDS = /^(NOT|AND|OR|BETWEEN|LIKE|ESCAPE|IN|IS|NULL|TRUE|FALSE)$/i
const BLANK = /(?:\s|--[^\n]*\n|\/\*.*?\*\/)*/sy
const PATTERNS = Object.entries({
  string: /'(?:[^']|'')*'/y,
  // Artemis and RabbitMQ allow any name in double quotes.
  name: /[\p{L}\p{Sc}_][\p{L}\p{M}\p{N}\p{Sc}_]*|"(?:[^"]|"")*"/uy,
  float: /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?[fd]?|\d+(?:e[+-]?\d+[fd]?|[fd])/iy,
  integer: /(?:0x[\da-f]+|0[0-7]*|[1-9]\d*)l?/iy,
  sign: /<>|[<>]=?|[=(),*/%+-]/y,
})

/** The tokenizer for JMS selectors. Each keyword and operator is its own token kind. */
export class SelectorTokens {
  kind = ''
  readonly #source: string
  #at = 0
  #text = ''

  constructor(source: string) {
    this.#source = source
    this.consume('')
  }

  /** Consumes a token, which must be of this kind. @returns its text without quotes */
  consume(kind = this.kind): string {
    const text = this.#text
    if (kind !== this.kind) throw this.syntaxError(`expected ${kind}`)
    this.#at += text.length
    this.#at += this.#match(BLANK).length
    this.#read()
    const quote = text.charAt(0)
    return quote === "'" || quote === '"' ? text.slice(1, -1).replaceAll(quote + quote, quote) : text
  }

  consumeIf(kind: string): boolean {
    const isNext = this.kind === kind
    if (isNext) this.consume()
    return isNext
  }

  syntaxError(problem: string): MqError {
    return new MqError(
      'subscriptionParseFailed',
      `invalid selector at ${lineAndColumnOf(this.#source, this.#at)}: ${problem}`,
    )
  }

  #read(): void {
    for (const [kind, pattern] of PATTERNS) {
      this.#text = this.#match(pattern)
      this.kind = kind === 'sign' || KEYWORDS.test(this.#text) ? this.#text.toUpperCase() : kind
      if (this.#text !== '') return
    }
    if (this.#at < this.#source.length) throw this.syntaxError('unexpected character')
    this.kind = 'the end'
  }

  #match(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    return pattern.exec(this.#source)?.[0] ?? ''
  }
}
