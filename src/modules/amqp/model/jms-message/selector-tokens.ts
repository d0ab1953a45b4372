import { MqError } from '../../../../base/errors.ts'
import { placeOf } from '../../../../protocol/sql/sql-lexer.ts'

const WORDS = /^(NOT|AND|OR|BETWEEN|LIKE|ESCAPE|IN|IS|NULL|TRUE|FALSE)$/i
const BLANK = /(?:\s|--[^\n]*\n|\/\*.*?\*\/)*/sy
const PATTERNS = Object.entries({
  string: /'(?:[^']|'')*'/y,
  // Artemis and RabbitMQ allow any name in double quotes
  name: /[\p{L}\p{Sc}_][\p{L}\p{M}\p{N}\p{Sc}_]*|"(?:[^"]|"")*"/uy,
  float: /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?[fd]?|\d+(?:e[+-]?\d+[fd]?|[fd])/iy,
  integer: /(?:0x[\da-f]+|0[0-7]*|[1-9]\d*)l?/iy,
  sign: /<>|[<>]=?|[=(),*/%+-]/y,
})

/** The tokens of a JMS selector. Keywords and signs are their own kinds. */
export class SelectorTokens {
  kind = ''
  readonly #source: string
  #at = 0
  #text = ''

  constructor(source: string) {
    this.#source = source
    this.take('')
  }

  /** @returns the text of the token, without its quotes */
  take(kind = this.kind): string {
    const text = this.#text
    if (kind !== this.kind) throw this.fault(`expected ${kind}`)
    this.#at += text.length
    this.#at += this.#match(BLANK).length
    this.#read()
    const quote = text.charAt(0)
    return quote === "'" || quote === '"' ? text.slice(1, -1).replaceAll(quote + quote, quote) : text
  }

  takeIf(kind: string): boolean {
    const isNext = this.kind === kind
    if (isNext) this.take()
    return isNext
  }

  fault(problem: string): MqError {
    return new MqError(
      'subscriptionParseFailed',
      `invalid selector at ${placeOf(this.#source, this.#at)}: ${problem}`,
    )
  }

  #read(): void {
    for (const [kind, pattern] of PATTERNS) {
      this.#text = this.#match(pattern)
      this.kind = kind === 'sign' || WORDS.test(this.#text) ? this.#text.toUpperCase() : kind
      if (this.#text !== '') return
    }
    if (this.#at < this.#source.length) throw this.fault('unexpected character')
    this.kind = 'the end'
  }

  #match(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    return pattern.exec(this.#source)?.[0] ?? ''
  }
}
