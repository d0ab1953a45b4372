// The JMS selector parser. Unlike RocketMQ's filters, it has typed values, arithmetic and LIKE, and refuses bad syntax.
import { MqError } from '../../../../base/errors.ts'
import { SelectorTokens } from './selector-tokens.ts'
import {
  calculate,
  combineConditions,
  compare,
  type Evaluate,
  fromText,
  likeTest,
  readerOf,
  type SelectedHead,
  type Value,
} from './selector-values.ts'

const LENGTH_MAX = 32 * 1024
const PATTERN_LENGTH_MAX = 1024
const NESTING_MAX = 100

/** ActiveMQ's selector prefix that converts string properties where a number or boolean is expected. */
export const CONVERTS_STRINGS = 'convert_string_expressions:'

/** A compiled selector, which tests a message's headers and properties. It never throws. */
export type Selector = (head: SelectedHead) => boolean

interface Expression {
  /** The expression's static type. Undefined for a property, whose type is known only at run time. */
  readonly type: 'condition' | 'number' | 'string' | undefined
  readonly evaluate: Evaluate
}

/** Compiles a JMS selector. @throws MqError subscriptionParseFailed */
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
    this.#tokens.consume('the end')
    return this.#requireType('condition', term)
  }

  #or(): Expression {
    return this.#logicalChain('OR', () => this.#logicalChain('AND', () => this.#not()))
  }

  #logicalChain(word: 'AND' | 'OR', operand: () => Expression): Expression {
    const first = operand()
    if (this.#tokens.kind !== word) return first
    const operands = [this.#requireType('condition', first)]
    while (this.#tokens.consumeIf(word)) operands.push(this.#requireType('condition', operand()))
    return condition(combineConditions(operands, word === 'OR'))
  }

  #not(): Expression {
    if (!this.#tokens.consumeIf('NOT')) return this.#comparison()
    return condition(
      negated(
        this.#requireType(
          'condition',
          this.#nested(() => this.#not()),
        ),
      ),
    )
  }

  #comparison(): Expression {
    const tokens = this.#tokens
    const left = this.#sum()
    if (/^[<=>]/.test(tokens.kind)) return condition(this.#comparisonWith(tokens.consume(), left))
    if (tokens.consumeIf('IS')) {
      const wantsNull = !tokens.consumeIf('NOT')
      tokens.consume('NULL')
      return condition((head) => (left.evaluate(head) === null) === wantsNull)
    }
    if (!/^(NOT|BETWEEN|IN|LIKE)$/.test(tokens.kind)) return left
    const isNegated = tokens.consumeIf('NOT')
    return condition(
      tokens.consumeIf('BETWEEN') ? this.#between(left, isNegated) : this.#textTest(left, isNegated),
    )
  }

  #comparisonWith(sign: string, left: Expression): Evaluate {
    const right = this.#sum()
    const type = sign === '=' || sign === '<>' ? (left.type ?? right.type) : 'number'
    const [one, other] = [this.#requireType(type, left), this.#requireType(type, right)]
    return (head) => compare(sign, one(head), other(head))
  }

  #between(left: Expression, isNegated: boolean): Evaluate {
    const low = this.#comparisonWith(isNegated ? '<' : '>=', left)
    this.#tokens.consume('AND')
    return combineConditions([low, this.#comparisonWith(isNegated ? '>' : '<=', left)], isNegated)
  }

  #textTest(left: Expression, isNegated: boolean): Evaluate {
    const read = this.#requireType('string', left)
    const test = this.#tokens.consumeIf('IN') ? this.#list() : this.#like()
    return (head) => {
      const value = read(head)
      return value === null ? null : typeof value === 'string' && test(value) !== isNegated
    }
  }

  #list(): (text: string) => boolean {
    const [tokens, texts] = [this.#tokens, new Set<string>()]
    tokens.consume('(')
    do texts.add(tokens.consume('string'))
    while (tokens.consumeIf(','))
    tokens.consume(')')
    return (text) => texts.has(text)
  }

  #like(): (text: string) => boolean {
    const tokens = this.#tokens
    tokens.consume('LIKE')
    const pattern = tokens.consume('string')
    const escaper = tokens.consumeIf('ESCAPE') ? tokens.consume('string') : undefined
    if (pattern.length > PATTERN_LENGTH_MAX)
      throw tokens.syntaxError(`a pattern has at most ${PATTERN_LENGTH_MAX} characters`)
    if (escaper !== undefined && escaper.length !== 1) throw tokens.syntaxError('ESCAPE needs one character')
    return likeTest(pattern, escaper)
  }

  #sum(): Expression {
    return this.#calculation('+-', () => this.#calculation('*/%', () => this.#unary()))
  }

  #calculation(signs: string, operand: () => Expression): Expression {
    const first = operand()
    const steps: [string, Evaluate][] = []
    while (signs.includes(this.#tokens.kind))
      steps.push([this.#tokens.consume(), this.#requireType('number', operand())])
    if (steps.length === 0) return first
    const start = this.#requireType('number', first)
    return {
      type: 'number',
      evaluate: (head) =>
        steps.reduce((value, [sign, next]) => calculate(sign, value, next(head)), start(head)),
    }
  }

  #unary(): Expression {
    const tokens = this.#tokens
    if (tokens.kind === '+' || tokens.kind === '-') {
      const [sign, read] = [
        tokens.consume(),
        this.#requireType(
          'number',
          this.#nested(() => this.#unary()),
        ),
      ]
      return { type: 'number', evaluate: (head) => calculate(sign, 0n, read(head)) }
    }
    if (!tokens.consumeIf('(')) return this.#value()
    const term = this.#nested(() => this.#or())
    tokens.consume(')')
    return term
  }

  #value(): Expression {
    const tokens = this.#tokens
    const { kind } = tokens
    if (kind === 'name') return { type: undefined, evaluate: readerOf(tokens.consume()) }
    if (kind === 'string') return constant('string', tokens.consume())
    if (kind === 'float') return constant('number', floatOf(tokens.consume()))
    if (tokens.consumeIf('TRUE') || tokens.consumeIf('FALSE')) return constant('condition', kind === 'TRUE')
    if (kind !== 'integer') throw tokens.syntaxError('expected a name or a value')
    const value = BigInt(
      tokens
        .consume()
        .replace(/l$/i, '')
        .replace(/^0(?=\d)/, '0o'),
    )
    if (value > 2n ** 63n) throw tokens.syntaxError('an integer has at most 64 bits')
    return constant('number', value)
  }

  #nested(parse: () => Expression): Expression {
    if (++this.#nesting > NESTING_MAX) throw this.#tokens.syntaxError(`nested deeper than ${NESTING_MAX}`)
    const term = parse()
    this.#nesting--
    return term
  }

  #requireType(wanted: Expression['type'], { evaluate, type }: Expression): Evaluate {
    if (wanted && type && type !== wanted)
      throw this.#tokens.syntaxError(`expected a ${wanted} before this, not a ${type}`)
    if (type || !this.#convertsStrings || !wanted || wanted === 'string') return evaluate
    return (head) => fromText(evaluate(head))
  }
}

function condition(evaluate: Evaluate): Expression {
  return { type: 'condition', evaluate }
}

function constant(type: Expression['type'], value: Value): Expression {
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
