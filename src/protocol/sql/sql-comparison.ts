import { unpooledCopy } from '../../base/own-memory.ts'
import { byteAt } from '../bytes/big-endian.ts'
import { compareDoubles, compareNumbers, compareText, doubleAt, type JavaNumber } from './java-number.ts'
import { type SqlEvaluation, type SqlTest, Truth } from './sql-evaluation.ts'
import type { SqlOrder } from './sql-node.ts'

/** One side of a comparison. */
export type SqlOperand =
  | { readonly kind: 'property'; readonly slot: number }
  | { readonly kind: 'number'; readonly number: JavaNumber }
  | { readonly kind: 'text'; readonly text: string; readonly bytes: Buffer }
  | { readonly kind: 'test'; readonly test: SqlTest }

/** Value of an operand. Undefined means an evaluation error. */
type SqlValue = undefined | null | boolean | string | JavaNumber

/** Results of an operator for less, equal, greater and `NO_NUMBER`, in this order. */
type Outcomes = readonly [Truth, Truth, Truth, Truth]

const { TRUE, FALSE, NULL, FAULT } = Truth

const outcomesByOperator: Readonly<Record<SqlOrder | '=', Outcomes>> = {
  '=': [FALSE, TRUE, FALSE, FAULT],
  '<': [TRUE, FALSE, FALSE, FAULT],
  '<=': [TRUE, TRUE, FALSE, FAULT],
  '>': [FALSE, FALSE, TRUE, FAULT],
  '>=': [FALSE, TRUE, TRUE, FAULT],
}

const mirroredOperators: Readonly<Record<SqlOrder, SqlOrder>> = { '<': '>', '<=': '>=', '>': '<', '>=': '<=' }

/**
 * Compiles `=`, which is not symmetric in RocketMQ (ComparisonExpression.doCreateEqual): NULL on
 * the left gives NULL, on the right FALSE, on both sides TRUE. A condition on the left cannot be
 * compared with text, but text on the left can be compared with a condition.
 */
export function equalTest(left: SqlOperand, right: SqlOperand): SqlTest {
  if (left.kind === 'property') {
    if (right.kind === 'number') return numberTest(left.slot, right.number, outcomesByOperator['='], NULL)
    if (right.kind === 'text') return textTest(left.slot, right.bytes, NULL)
    if (right.kind === 'property') return propertyTest(left.slot, right.slot)
  }
  if (right.kind === 'property') {
    if (left.kind === 'number') return numberTest(right.slot, left.number, outcomesByOperator['='], FALSE)
    if (left.kind === 'text') return textTest(right.slot, left.bytes, FALSE)
  }
  return (message) => equalValues(evaluateOperand(left, message), evaluateOperand(right, message))
}

/** Compiles `<`, `<=`, `>` and `>=`. NULL on either side gives NULL. Two texts are compared as doubles. */
export function orderTest(order: SqlOrder, left: SqlOperand, right: SqlOperand): SqlTest {
  if (left.kind === 'property') {
    if (right.kind === 'number') return numberTest(left.slot, right.number, outcomesByOperator[order], NULL)
    if (right.kind === 'property') return propertyOrderTest(left.slot, right.slot, outcomesByOperator[order])
  }
  if (left.kind === 'number') {
    if (right.kind === 'property')
      return numberTest(right.slot, left.number, outcomesByOperator[mirroredOperators[order]], NULL)
    if (right.kind === 'number') {
      const truth = outcomeOf(outcomesByOperator[order], compareNumbers(left.number, right.number))
      return () => truth
    }
  }
  // Only a unary minus on a non-number remains. It yields NULL, or an error if its operand fails.
  return (message) => {
    if (left.kind === 'test') return left.test(message)
    if (left.kind === 'property' && message.find(left.slot) < 0) return NULL
    return right.kind === 'test' ? right.test(message) : FAULT
  }
}

/** Whether `source` contains these bytes at `at`. The caller checks that it is long enough. */
export function isAt(bytes: Buffer, source: Buffer, at: number): boolean {
  for (let i = 0; i < bytes.length; i++) if (byteAt(bytes, i) !== byteAt(source, at + i)) return false
  return true
}

function numberTest(slot: number, number: JavaNumber, outcome: Outcomes, missing: Truth): SqlTest {
  return (message) => {
    const index = message.find(slot)
    if (index < 0) return missing
    const { buffer } = message.properties
    const at = message.properties.valueAt(index)
    return outcomeOf(outcome, compareText(buffer, at, message.properties.valueEnd(index), number))
  }
}

function textTest(slot: number, bytes: Buffer, missing: Truth): SqlTest {
  return (message) => {
    const index = message.find(slot)
    if (index < 0) return missing
    const { properties } = message
    const at = properties.valueAt(index)
    const isSame = properties.valueEnd(index) - at === bytes.length && isAt(bytes, properties.buffer, at)
    return isSame ? TRUE : FALSE
  }
}

function propertyTest(leftSlot: number, rightSlot: number): SqlTest {
  return (message) => {
    const left = message.find(leftSlot)
    const right = message.find(rightSlot)
    if (left < 0) return right < 0 ? TRUE : NULL
    if (right < 0) return FALSE
    const { properties } = message
    const { buffer } = properties
    const at = properties.valueAt(right)
    const order = buffer.compare(
      buffer,
      at,
      properties.valueEnd(right),
      properties.valueAt(left),
      properties.valueEnd(left),
    )
    return order === 0 ? TRUE : FALSE
  }
}

function propertyOrderTest(leftSlot: number, rightSlot: number, outcome: Outcomes): SqlTest {
  return (message) => {
    const leftIndex = message.find(leftSlot)
    if (leftIndex < 0) return NULL
    const rightIndex = message.find(rightSlot)
    if (rightIndex < 0) return NULL
    const { properties } = message
    const { buffer } = properties
    const left = doubleAt(buffer, properties.valueAt(leftIndex), properties.valueEnd(leftIndex))
    const right = doubleAt(buffer, properties.valueAt(rightIndex), properties.valueEnd(rightIndex))
    if (left === undefined || right === undefined) return FAULT
    return outcomeOf(outcome, compareDoubles(left, right))
  }
}

function outcomeOf(outcome: Outcomes, order: number): Truth {
  return outcome[order + 1] as Truth
}

function evaluateOperand(operand: SqlOperand, message: SqlEvaluation): SqlValue {
  switch (operand.kind) {
    case 'number':
      return operand.number
    case 'text':
      return operand.text
    case 'property': {
      const index = message.find(operand.slot)
      return index < 0 ? null : message.properties.text(index)
    }
    case 'test': {
      const truth = operand.test(message)
      if (truth === FAULT) return undefined
      return truth === NULL ? null : truth === TRUE
    }
  }
}

function equalValues(left: SqlValue, right: SqlValue): Truth {
  if (left === undefined || right === undefined) return FAULT
  if (left === null) return right === null ? TRUE : NULL
  if (right === null) return FALSE
  if (typeof left === 'object') return equalNumber(left, right)
  if (typeof right === 'object') return equalNumber(right, left)
  if (typeof left === 'boolean' && typeof right === 'string') return FAULT
  const value = typeof right === 'boolean' && typeof left === 'string' ? /^true$/i.test(left) : left
  return value === right ? TRUE : FALSE
}

function equalNumber(number: JavaNumber, other: boolean | string | JavaNumber): Truth {
  if (typeof other === 'object') return outcomeOf(outcomesByOperator['='], compareNumbers(number, other))
  if (typeof other === 'boolean') return FALSE
  const bytes = unpooledCopy(other)
  return outcomeOf(outcomesByOperator['='], compareText(bytes, 0, bytes.length, number))
}
