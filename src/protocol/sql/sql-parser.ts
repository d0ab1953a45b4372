import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { compareNumbers, type JavaNumber, javaInteger } from './java-number.ts'
import {
  compareKinds,
  lineAndColumnOf,
  SqlLexer,
  type SqlToken,
  type SqlTokenKind,
  stringValue,
  tokenNameOf,
} from './sql-lexer.ts'
import { isCondition, type SqlCondition, type SqlNode, type SqlOrder } from './sql-node.ts'

/** Maximum nesting depth. Counts parentheses, signs, NOTs, and comparisons whose left side is a comparison. */
export const NESTING_MAX = 32

/** Precedence of operators, lowest first. */
const Precedence = { OR: 1, AND: 2, EQUALITY: 3, COMPARISON: 4 } as const

/** Tokens that may follow an operand, or a NOT after an operand. */
const containmentKeywords = ['BETWEEN', 'IN', 'CONTAINS', 'STARTSWITH', 'ENDSWITH'] as const

type Containment = (typeof containmentKeywords)[number]

const infixPowers = {
  OR: Precedence.OR,
  AND: Precedence.AND,
  '=': Precedence.EQUALITY,
  '<>': Precedence.EQUALITY,
  IS: Precedence.EQUALITY,
  '>': Precedence.COMPARISON,
  '>=': Precedence.COMPARISON,
  '<': Precedence.COMPARISON,
  '<=': Precedence.COMPARISON,
  NOT: Precedence.COMPARISON,
  BETWEEN: Precedence.COMPARISON,
  IN: Precedence.COMPARISON,
  CONTAINS: Precedence.COMPARISON,
  STARTSWITH: Precedence.COMPARISON,
  ENDSWITH: Precedence.COMPARISON,
} as const

type Infix = keyof typeof infixPowers

/** Tokens that an operand may begin with. */
const operandStartKinds = [
  'NOT',
  'TRUE',
  'FALSE',
  'NULL',
  'integer',
  'float',
  'string',
  'name',
  '(',
  '-',
  '+',
] as const

/** A node with its position, so that errors can quote the original text. */
interface Operand {
  readonly node: SqlNode
  readonly at: number
  readonly end: number
}

/**
 * Parses an expression with RocketMQ's grammar (SelectorParser.jj), including the checks that
 * RocketMQ makes when it creates an expression. Like RocketMQ, stops at the first token that does
 * not fit: `a > 1)` is read as `a > 1`.
 * @throws MqError subscriptionParseFailed
 */
export function parseSql(text: string): SqlCondition {
  return new SqlParser(text).parse()
}

/** State of parsing one expression. */
class SqlParser {
  readonly #text: string
  readonly #lexer: SqlLexer
  #token: SqlToken | undefined
  /** End of the last consumed token. */
  #end = 0
  #nesting = 0
  /** Token kinds that the parser has tried since the last consumed token, for the error message. */
  readonly #expected: SqlTokenKind[] = []
  /** Precedence ranges of the infix operators tried since the last consumed token, for the error message. */
  readonly #expectedInfixes: { powerMin: number; powerMax: number }[] = []

  constructor(text: string) {
    this.#text = text
    this.#lexer = new SqlLexer(text)
  }

  parse(): SqlCondition {
    return this.#condition(this.#expression(Precedence.OR))
  }

  #expression(power: number): Operand {
    let left = this.#unary()
    let powerMax: number = Precedence.COMPARISON
    for (let links = 0; ; ) {
      const kind = this.#infix(power, powerMax)
      if (!kind) return left
      // after `a IS NULL`, no operator with higher precedence than IS may follow
      powerMax = infixPowers[kind]
      // Count the nesting of all operators except AND and OR, whose chains become one flat node.
      if (powerMax >= Precedence.EQUALITY && ++links > NESTING_MAX) throw this.#nestedTooDeep()
      left = { node: this.#parseInfix(kind, left), at: left.at, end: this.#end }
    }
  }

  /** Returns the operator that follows, if its precedence is within this range. */
  #infix(powerMin: number, powerMax: number): Infix | undefined {
    const { kind } = this.#peek()
    if (isInfix(kind) && infixPowers[kind] >= powerMin && infixPowers[kind] <= powerMax) return kind
    this.#expectedInfixes.push({ powerMin, powerMax })
    return undefined
  }

  #parseInfix(kind: Infix, left: Operand): SqlCondition {
    this.#consumeToken()
    switch (kind) {
      case 'OR':
      case 'AND':
        return this.#parseAndOr(kind, left)
      case '=':
        return this.#equal(left)
      case '<>':
        return { kind: 'not', operand: this.#equal(left) }
      case 'IS':
        return this.#isNull(left)
      case '<':
      case '<=':
      case '>':
      case '>=':
        return this.#order(kind, left, this.#unary())
      case 'NOT':
        return this.#containment(this.#containmentKind(), left, true)
      default:
        return this.#containment(kind, left, false)
    }
  }

  #parseAndOr(kind: 'OR' | 'AND', left: Operand): SqlCondition {
    const right = this.#expression(Precedence[kind] + 1)
    const first = this.#condition(left)
    const next = this.#condition(right)
    if (first.kind !== kind) return { kind, operands: [first, next] }
    first.operands.push(next)
    return first
  }

  #equal(left: Operand): SqlCondition {
    const right = this.#expression(Precedence.COMPARISON)
    for (const { node } of [left, right]) {
      if (node.kind === 'constant' && node.value === null) throw parseError(`'NULL' cannot be compared.`)
    }
    if (left.node.kind === 'constant' && right.node.kind === 'literal') {
      throw parseError(`'${this.#sourceTextOf(left)}' cannot be compared with '${this.#sourceTextOf(right)}'`)
    }
    return { kind: 'equal', left: left.node, right: right.node }
  }

  #isNull({ node }: Operand): SqlCondition {
    const isNegated = this.#consumeIf('NOT')
    this.#require('NULL')
    const operand: SqlCondition = { kind: 'equal', left: node, right: { kind: 'constant', value: null } }
    return isNegated ? { kind: 'not', operand } : operand
  }

  #order(order: SqlOrder, left: Operand, right: Operand): SqlCondition {
    for (const operand of [left, right]) {
      const { node } = operand
      const isText = node.kind === 'literal' && typeof node.value === 'string'
      if (isText || isCondition(node))
        throw parseError(`Value '${this.#sourceTextOf(operand)}' cannot be compared.`)
    }
    return { kind: 'order', order, left: left.node, right: right.node }
  }

  #containmentKind(): Containment {
    const kind = containmentKeywords.find((each) => this.#isNext(each))
    if (!kind) throw this.#unexpected()
    this.#consumeToken()
    return kind
  }

  #containment(kind: Containment, left: Operand, isNegated: boolean): SqlCondition {
    if (kind === 'BETWEEN') return this.#between(left, isNegated)
    if (kind === 'IN') return this.#in(left, isNegated)
    return { kind: 'search', search: kind, isNegated, operand: left.node, text: this.#string() }
  }

  #between(value: Operand, isNegated: boolean): SqlCondition {
    const low = this.#unary()
    this.#require('AND')
    const high = this.#unary()
    if (isNegated)
      return { kind: 'OR', operands: [this.#order('<', value, low), this.#order('>', value, high)] }
    const operands = [this.#order('>=', value, low), this.#order('<=', value, high)]
    const [lowest, highest] = [numberOf(low.node), numberOf(high.node)]
    if (lowest && highest && compareNumbers(highest, lowest) < 0) {
      throw parseError(
        `Illegal values of between, left value(${this.#sourceTextOf(low)}) must less than or equal to ` +
          `right value(${this.#sourceTextOf(high)})`,
      )
    }
    return { kind: 'AND', operands }
  }

  #in(left: Operand, isNegated: boolean): SqlCondition {
    this.#require('(')
    const values = [this.#string()]
    while (this.#consumeIf(',')) values.push(this.#string())
    this.#require(')')
    const { node } = left
    if (node.kind !== 'property')
      throw parseError(`Expected a property for In expression, got: ${this.#sourceTextOf(left)}`)
    return { kind: 'in', isNegated, name: node.name, values }
  }

  #unary(): Operand {
    if (this.#nesting > NESTING_MAX) throw this.#nestedTooDeep()
    this.#nesting++
    const { at } = this.#peek()
    const node = this.#parsePrefix()
    this.#nesting--
    return { node, at, end: this.#end }
  }

  #parsePrefix(): SqlNode {
    const { kind, text } = this.#peek()
    switch (kind) {
      case 'NOT':
        this.#consumeToken()
        return { kind: 'not', operand: this.#condition(this.#unary()) }
      case 'TRUE':
      case 'FALSE':
        this.#consumeToken()
        return { kind: 'constant', value: kind === 'TRUE' }
      case 'NULL':
        this.#consumeToken()
        return { kind: 'constant', value: null }
      case 'integer':
        this.#consumeToken()
        return { kind: 'literal', value: integerOf(text) }
      case 'float':
        this.#consumeToken()
        return { kind: 'literal', value: floatOf(text) }
      case 'string':
        return { kind: 'literal', value: this.#string() }
      case 'name':
        this.#consumeToken()
        return { kind: 'property', name: text }
      case '(':
        return this.#parenthesized()
      case '-':
        this.#consumeToken()
        return { kind: 'minus', operand: this.#unary().node }
      case '+':
        this.#consumeToken()
        return this.#unary().node
      default:
        pushAll(this.#expected, operandStartKinds)
        throw this.#unexpected()
    }
  }

  #parenthesized(): SqlNode {
    this.#consumeToken()
    const { node } = this.#expression(Precedence.OR)
    this.#require(')')
    return node
  }

  #condition(operand: Operand): SqlCondition {
    const { node } = operand
    if (isCondition(node)) return node
    if (node.kind === 'property') return { kind: 'cast', name: node.name }
    throw parseError(`Expression will not result in a boolean value: ${this.#sourceTextOf(operand)}`)
  }

  #string(): string {
    return stringValue(this.#require('string'))
  }

  #peek(): SqlToken {
    this.#token ??= this.#lexer.next()
    return this.#token
  }

  #isNext(kind: SqlTokenKind): boolean {
    if (this.#peek().kind === kind) return true
    this.#expected.push(kind)
    return false
  }

  #consumeToken(): SqlToken {
    const token = this.#peek()
    this.#token = undefined
    this.#end = token.at + token.text.length
    this.#expected.length = 0
    this.#expectedInfixes.length = 0
    return token
  }

  #consumeIf(kind: SqlTokenKind): boolean {
    if (!this.#isNext(kind)) return false
    this.#consumeToken()
    return true
  }

  #require(kind: SqlTokenKind): SqlToken {
    if (!this.#isNext(kind)) throw this.#unexpected()
    return this.#consumeToken()
  }

  #sourceTextOf({ at, end }: Operand): string {
    return this.#text.slice(at, end)
  }

  #unexpected(): MqError {
    const { kind, text, at } = this.#peek()
    const encountered = kind === 'end' ? tokenNameOf(kind) : ` ${tokenNameOf(kind)} "${text} "`
    const infixes = Object.keys(infixPowers)
      .filter(isInfix)
      .filter((each) =>
        this.#expectedInfixes.some(
          ({ powerMin, powerMax }) => infixPowers[each] >= powerMin && infixPowers[each] <= powerMax,
        ),
      )
    const kinds = [...new Set([...this.#expected, ...infixes])].sort(compareKinds)
    const expecting = kinds.length > 1 ? 'Was expecting one of:' : 'Was expecting:'
    return parseError(
      `Encountered "${encountered}" at ${lineAndColumnOf(this.#text, at)}.\n${expecting}\n    ` +
        kinds.map((each) => `${tokenNameOf(each)} ...\n    `).join(''),
    )
  }

  #nestedTooDeep(): MqError {
    return parseError(`nested deeper than ${NESTING_MAX} at ${lineAndColumnOf(this.#text, this.#end)}`)
  }
}

function isInfix(kind: string): kind is Infix {
  return Object.hasOwn(infixPowers, kind)
}

function numberOf(node: SqlNode): JavaNumber | undefined {
  return node.kind === 'literal' && typeof node.value === 'object' ? node.value : undefined
}

function integerOf(text: string): JavaNumber {
  const number = javaInteger(text.replace(/[lL]$/, ''))
  if (!number) throw parseError(`For input string: "${text}"`)
  return number
}

/** Parses a floating point literal. Rejects infinity, and zero, which RocketMQ compares with the smallest double. */
function floatOf(text: string): JavaNumber {
  const value = Number(text)
  if (value > Number.MAX_VALUE) throw parseError(`${text} is greater than 1.7976931348623157E308`)
  if (value < Number.MIN_VALUE) throw parseError(`${text} is less than 4.9E-324`)
  return { type: 'double', value }
}

/** Creates a parse error with RocketMQ's message text, which users search for, but without exception names. */
function parseError(message: string): MqError {
  return new MqError('subscriptionParseFailed', message)
}
