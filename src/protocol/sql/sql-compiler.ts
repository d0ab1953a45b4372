import { unpooledCopy } from '../../base/own-memory.ts'
import { negated } from './java-number.ts'
import { longSearch } from './long-search.ts'
import { equalTest, isAt, orderTest, type SqlOperand } from './sql-comparison.ts'
import { type SqlTest, Truth } from './sql-evaluation.ts'
import type { SqlCondition, SqlNode, SqlSearch } from './sql-node.ts'

/** Whether text is found in the bytes of the value at `[at, end)`. */
type BytesSearch = (bytes: Buffer, source: Buffer, at: number, end: number) => boolean

const { TRUE, FALSE, NULL, FAULT } = Truth

/** For property values longer than this, Node.js's native search is faster than a loop. */
const LONG_VALUE_BYTES = 256

/** Search texts longer than this use the linear-time `longSearch`. */
const LONG_TEXT_BYTES = 200

const searches: Readonly<Record<SqlSearch, BytesSearch>> = {
  CONTAINS: contains,
  STARTSWITH: (bytes, source, at, end) => bytes.length <= end - at && isAt(bytes, source, at),
  ENDSWITH: (bytes, source, at, end) => bytes.length <= end - at && isAt(bytes, source, end - bytes.length),
}

/**
 * Compiles an expression into one function. The types of operands are known at this point, so each
 * comparison becomes a specialised closure that reads the bytes of a property in place.
 */
export class SqlCompiler {
  /** Names of the properties that the conditions use. The index of a name is its slot. */
  readonly names: string[] = []

  /** Compiles a condition. */
  test(condition: SqlCondition): SqlTest {
    switch (condition.kind) {
      case 'constant': {
        const truth = condition.value === null ? NULL : condition.value ? TRUE : FALSE
        return () => truth
      }
      case 'cast': {
        const slot = this.#slotOf(condition.name)
        return (message) => (message.find(slot) < 0 ? NULL : FALSE)
      }
      case 'not':
        return not(this.test(condition.operand))
      case 'AND':
        return joinConditions(this.#tests(condition.operands), FALSE, TRUE)
      case 'OR':
        return joinConditions(this.#tests(condition.operands), TRUE, FALSE)
      case 'equal':
        return equalTest(this.#operand(condition.left), this.#operand(condition.right))
      case 'order':
        return orderTest(condition.order, this.#operand(condition.left), this.#operand(condition.right))
      case 'search':
        return searchTest(condition, this.#operand(condition.operand))
      case 'in':
        return inTest(this.#slotOf(condition.name), condition.values, condition.isNegated)
    }
  }

  #tests(conditions: readonly SqlCondition[]): SqlTest[] {
    return conditions.map((condition) => this.test(condition))
  }

  #operand(node: SqlNode): SqlOperand {
    switch (node.kind) {
      case 'property':
        return { kind: 'property', slot: this.#slotOf(node.name) }
      case 'literal': {
        const { value } = node
        if (typeof value !== 'string') return { kind: 'number', number: value }
        return { kind: 'text', text: value, bytes: unpooledCopy(value) }
      }
      case 'minus':
        return minus(this.#operand(node.operand))
      default:
        return { kind: 'test', test: this.test(node) }
    }
  }

  #slotOf(name: string): number {
    const slot = this.names.indexOf(name)
    return slot < 0 ? this.names.push(name) - 1 : slot
  }
}

function not(test: SqlTest): SqlTest {
  return (message) => {
    const truth = test(message)
    return truth === TRUE ? FALSE : truth === FALSE ? TRUE : truth
  }
}

/**
 * Evaluates conditions from left to right until one decides the result or fails. If none decides,
 * the result is NULL if any condition is NULL.
 */
function joinConditions(tests: readonly SqlTest[], deciding: Truth, otherwise: Truth): SqlTest {
  return (message) => {
    let result = otherwise
    for (const test of tests) {
      const truth = test(message)
      if (truth === deciding || truth === FAULT) return truth
      if (truth === NULL) result = NULL
    }
    return result
  }
}

function minus(operand: SqlOperand): SqlOperand {
  if (operand.kind === 'number') return { kind: 'number', number: negated(operand.number) }
  if (operand.kind !== 'test') return { kind: 'test', test: () => NULL }
  return { kind: 'test', test: (message) => (operand.test(message) === FAULT ? FAULT : NULL) }
}

/**
 * Compiles a text search. False for NULL, for values that are not text, and for an empty search
 * text, even if the search is negated.
 */
function searchTest(
  { search, isNegated, text }: Extract<SqlCondition, { kind: 'search' }>,
  operand: SqlOperand,
): SqlTest {
  if (text === '') return () => FALSE
  const bytes = unpooledCopy(text)
  const found = isNegated ? FALSE : TRUE
  const notFound = isNegated ? TRUE : FALSE
  const long = search === 'CONTAINS' && bytes.length > LONG_TEXT_BYTES ? longSearch(bytes) : undefined
  const isFound: BytesSearch = long ? (_, source, at, end) => long(source, at, end) : searches[search]
  switch (operand.kind) {
    case 'property':
      return (message) => {
        const { properties } = message
        const index = message.find(operand.slot)
        if (index < 0) return FALSE
        const at = properties.valueAt(index)
        return isFound(bytes, properties.buffer, at, properties.valueEnd(index)) ? found : notFound
      }
    case 'text': {
      const truth = isFound(bytes, operand.bytes, 0, operand.bytes.length) ? found : notFound
      return () => truth
    }
    case 'number':
      return () => FALSE
    case 'test':
      return (message) => (operand.test(message) === FAULT ? FAULT : FALSE)
  }
}

function contains(bytes: Buffer, source: Buffer, at: number, end: number): boolean {
  if (end - at > LONG_VALUE_BYTES) return source.subarray(at, end).includes(bytes)
  const last = end - bytes.length
  for (let from = at; from <= last; from++) {
    if (source[from] === bytes[0] && isAt(bytes, source, from)) return true
  }
  return false
}

function inTest(slot: number, values: readonly string[], isNegated: boolean): SqlTest {
  const byLength = new Map<number, Buffer[]>()
  for (const value of new Set(values)) {
    const bytes = unpooledCopy(value)
    const known = byLength.get(bytes.length)
    if (known) known.push(bytes)
    else byLength.set(bytes.length, [bytes])
  }
  const found = isNegated ? FALSE : TRUE
  const notFound = isNegated ? TRUE : FALSE
  return (message) => {
    const { properties } = message
    const index = message.find(slot)
    if (index < 0) return NULL
    const at = properties.valueAt(index)
    const candidates = byLength.get(properties.valueEnd(index) - at)
    if (candidates) for (const bytes of candidates) if (isAt(bytes, properties.buffer, at)) return found
    return notFound
  }
}
