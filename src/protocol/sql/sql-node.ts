import type { JavaNumber } from './java-number.ts'

/** Ordering operators. */
export type SqlOrder = '<' | '<=' | '>' | '>='

/** Operators that search a value for a text. */
export type SqlSearch = 'CONTAINS' | 'STARTSWITH' | 'ENDSWITH'

/** A node of an SQL92 expression. BETWEEN, IS NULL and `<>` are expressed by the other kinds. */
export type SqlNode =
  | { readonly kind: 'property'; readonly name: string }
  | { readonly kind: 'literal'; readonly value: string | JavaNumber }
  /** Unary minus. NULL if the operand is not a number. */
  | { readonly kind: 'minus'; readonly operand: SqlNode }
  | SqlCondition

/** A node whose value is true, false or NULL. */
export type SqlCondition =
  | { readonly kind: 'constant'; readonly value: boolean | null }
  /** A bare property name used as a condition. It is never true, whatever the property's text. */
  | { readonly kind: 'cast'; readonly name: string }
  | { readonly kind: 'not'; readonly operand: SqlCondition }
  /** AND or OR, with its operands from left to right. A chain such as `a AND b AND c` is one node. */
  | { readonly kind: 'AND' | 'OR'; readonly operands: SqlCondition[] }
  | { readonly kind: 'equal'; readonly left: SqlNode; readonly right: SqlNode }
  | { readonly kind: 'order'; readonly order: SqlOrder; readonly left: SqlNode; readonly right: SqlNode }
  | {
      readonly kind: 'search'
      readonly search: SqlSearch
      readonly isNegated: boolean
      readonly operand: SqlNode
      readonly text: string
    }
  | {
      readonly kind: 'in'
      readonly isNegated: boolean
      readonly name: string
      readonly values: readonly string[]
    }

/** Whether a node can be used as a condition without a cast. */
export function isCondition(node: SqlNode): node is SqlCondition {
  return node.kind !== 'property' && node.kind !== 'literal' && node.kind !== 'minus'
}
