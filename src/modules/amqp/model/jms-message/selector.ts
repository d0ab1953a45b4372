// The dialect of JMS. Unlike RocketMQ's, it has typed values, arithmetic and LIKE, and refuses any text that it cannot parse.
import { MqError } from '../../../../base/errors.ts'
import { SelectorTokens } from './selector-tokens.ts'
import {
  calculate,
  compare,
  type Evaluate,
  fromText,
  joined,
  likeTest,
  readerOf,
  type SelectedHead,
  type Value,
} from './selector-values.ts'

const LENGTH_MAX = 32 * 1024
const PATTERN_LENGTH_MAX = 1024
const NESTING_MAX = 100

/** ActiveMQ's prefix of a selector. A text property then counts as a number or a boolean where one is expected. */
export const CONVERTS_STRINGS = 'convert_string_expressions:'

/** It never throws. */
export type Selector = (head: SelectedHead) => boolean

interface Term {
  /** That of a property is not known. */
  readonly type: 'condition' | 'number' | 'string' | undefined
  readonly evaluate: Evaluate
}

/** @throws MqError subscriptionParseFailed */
export function compileSelector(text: string): Selector {
  if (text.length > LENGTH_MAX)
    throw new MqError('subscriptionParseFailed', `a selector has at most ${LENGTH_MAX} characters`)
  const evaluate = new SelectorParser(text).parse()
  return (head) => evaluate(head) === true
}

class SelectorParser {
  readonly #tokens: SelectorTokens
  readonly #convertsStrings: boolean
  #nesting = 0

  constructor(text: string) {
    this.#convertsStrings = text.startsWith(CONVERTS_STRINGS)
    this.#tokens = new SelectorTokens(this.#convertsStrings ? text.slice(CONVERTS_STRINGS.length) : text)
  }

  parse(): Evaluate {
    const term = this.#or()
    this.#tokens.take('the end')
    return this.#as('condition', term)
  }

  #or(): Term {
    return this.#joined('OR', () => this.#joined('AND', () => this.#not()))
  }

  #joined(word: 'AND' | 'OR', operand: () => Term): Term {
    const first = operand()
    if (this.#tokens.kind !== word) return first
    const operands = [this.#as('condition', first)]
    while (this.#tokens.takeIf(word)) operands.push(this.#as('condition', operand()))
    return condition(joined(operands, word === 'OR'))
  }

  #not(): Term {
    if (!this.#tokens.takeIf('NOT')) return this.#comparison()
    return condition(
      negated(
        this.#as(
          'condition',
          this.#nested(() => this.#not()),
        ),
      ),
    )
  }

  #comparison(): Term {
    const tokens = this.#tokens
    const left = this.#sum()
    if (/^[<=>]/.test(tokens.kind)) return condition(this.#compared(tokens.take(), left))
    if (tokens.takeIf('IS')) {
      const wantsNull = !tokens.takeIf('NOT')
      tokens.take('NULL')
      return condition((head) => (left.evaluate(head) === null) === wantsNull)
    }
    if (!/^(NOT|BETWEEN|IN|LIKE)$/.test(tokens.kind)) return left
    const isNegated = tokens.takeIf('NOT')
    return condition(
      tokens.takeIf('BETWEEN') ? this.#between(left, isNegated) : this.#textTest(left, isNegated),
    )
  }

  #compared(sign: string, left: Term): Evaluate {
    const right = this.#sum()
    const type = sign === '=' || sign === '<>' ? (left.type ?? right.type) : 'number'
    const [one, other] = [this.#as(type, left), this.#as(type, right)]
    return (head) => compare(sign, one(head), other(head))
  }

  #between(left: Term, isNegated: boolean): Evaluate {
    const low = this.#compared(isNegated ? '<' : '>=', left)
    this.#tokens.take('AND')
    return joined([low, this.#compared(isNegated ? '>' : '<=', left)], isNegated)
  }

  #textTest(left: Term, isNegated: boolean): Evaluate {
    const read = this.#as('string', left)
    const test = this.#tokens.takeIf('IN') ? this.#list() : this.#like()
    return (head) => {
      const value = read(head)
      return value === null ? null : typeof value === 'string' && test(value) !== isNegated
    }
  }

  #list(): (text: string) => boolean {
    const [tokens, texts] = [this.#tokens, new Set<string>()]
    tokens.take('(')
    do texts.add(tokens.take('string'))
    while (tokens.takeIf(','))
    tokens.take(')')
    return (text) => texts.has(text)
  }

  #like(): (text: string) => boolean {
    const tokens = this.#tokens
    tokens.take('LIKE')
    const pattern = tokens.take('string')
    const escaper = tokens.takeIf('ESCAPE') ? tokens.take('string') : undefined
    if (pattern.length > PATTERN_LENGTH_MAX)
      throw tokens.fault(`a pattern has at most ${PATTERN_LENGTH_MAX} characters`)
    if (escaper !== undefined && escaper.length !== 1) throw tokens.fault('ESCAPE needs one character')
    return likeTest(pattern, escaper)
  }

  #sum(): Term {
    return this.#calculation('+-', () => this.#calculation('*/%', () => this.#unary()))
  }

  #calculation(signs: string, operand: () => Term): Term {
    const first = operand()
    const steps: [string, Evaluate][] = []
    while (signs.includes(this.#tokens.kind)) steps.push([this.#tokens.take(), this.#as('number', operand())])
    if (steps.length === 0) return first
    const start = this.#as('number', first)
    return {
      type: 'number',
      evaluate: (head) =>
        steps.reduce((value, [sign, next]) => calculate(sign, value, next(head)), start(head)),
    }
  }

  #unary(): Term {
    const tokens = this.#tokens
    if (tokens.kind === '+' || tokens.kind === '-') {
      const [sign, read] = [
        tokens.take(),
        this.#as(
          'number',
          this.#nested(() => this.#unary()),
        ),
      ]
      return { type: 'number', evaluate: (head) => calculate(sign, 0n, read(head)) }
    }
    if (!tokens.takeIf('(')) return this.#value()
    const term = this.#nested(() => this.#or())
    tokens.take(')')
    return term
  }

  #value(): Term {
    const tokens = this.#tokens
    const { kind } = tokens
    if (kind === 'name') return { type: undefined, evaluate: readerOf(tokens.take()) }
    if (kind === 'string') return constant('string', tokens.take())
    if (kind === 'float') return constant('number', floatOf(tokens.take()))
    if (tokens.takeIf('TRUE') || tokens.takeIf('FALSE')) return constant('condition', kind === 'TRUE')
    if (kind !== 'integer') throw tokens.fault('expected a name or a value')
    const value = BigInt(
      tokens
        .take()
        .replace(/l$/i, '')
        .replace(/^0(?=\d)/, '0o'),
    )
    if (value > 2n ** 63n) throw tokens.fault('an integer has at most 64 bits')
    return constant('number', value)
  }

  #nested(parse: () => Term): Term {
    if (++this.#nesting > NESTING_MAX) throw this.#tokens.fault(`nested deeper than ${NESTING_MAX}`)
    const term = parse()
    this.#nesting--
    return term
  }

  #as(wanted: Term['type'], { evaluate, type }: Term): Evaluate {
    if (wanted && type && type !== wanted)
      throw this.#tokens.fault(`expected a ${wanted} before this, not a ${type}`)
    if (type || !this.#convertsStrings || !wanted || wanted === 'string') return evaluate
    return (head) => fromText(evaluate(head))
  }
}

function condition(evaluate: Evaluate): Term {
  return { type: 'condition', evaluate }
}

function constant(type: Term['type'], value: Value): Term {
  return { type, evaluate: () => value }
}

function negated(evaluate: Evaluate): Evaluate {
  return (head) => {
    const value = evaluate(head)
    return typeof value === 'boolean' ? !value : null
  }
}

function floatOf(text: string): number {
  return /f$/i.test(text) ? Math.fround(Number.parseFloat(text)) : Number.parseFloat(text)
}
