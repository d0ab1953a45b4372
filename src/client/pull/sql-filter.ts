import { check, text } from '../checks.ts'
import { ClientError } from '../client-error.ts'

/** Values for an `sql` template: literals, lists of strings for IN, and other filters. */
export type SqlValue = string | number | bigint | boolean | readonly string[] | SqlFilter

/** A filter by message properties, in the broker's SQL92 (docs/clients/client.md). Created by `sql`. */
export class SqlFilter {
  readonly expression: string

  /** @throws ClientError subscriptionParseFailed for an empty expression */
  constructor(expression: string) {
    check('expression', expression, text)
    this.expression = expression.trim()
    if (this.expression === '') throw new ClientError('subscriptionParseFailed', 'the SQL filter is empty')
  }
}

/**
 * Creates a filter by message properties: sql`price > ${5} AND region IN (${['north', 'south']})`.
 * Values are quoted, so they cannot inject SQL.
 * @throws ClientError subscriptionParseFailed for a value that cannot be written as a literal
 */
export function sql(texts: TemplateStringsArray, ...values: readonly SqlValue[]): SqlFilter {
  if (!Array.isArray(texts))
    throw new ClientError('invalidParameter', 'sql must be used as a template: sql`price > 5`')
  let expression = texts[0] ?? ''
  for (const [index, value] of values.entries()) expression += literalOf(value) + (texts[index + 1] ?? '')
  return new SqlFilter(expression)
}

function literalOf(value: SqlValue): string {
  if (value instanceof SqlFilter) return `(${value.expression})`
  switch (typeof value) {
    case 'string':
      return `'${value.replaceAll("'", "''")}'`
    case 'bigint':
      return String(value)
    case 'boolean':
      return value ? 'TRUE' : 'FALSE'
    case 'number':
      // Refuse exponents such as 1e21, which not every RocketMQ release can parse.
      if (Number.isFinite(value) && /^-?\d+(\.\d+)?$/.test(String(value))) return String(value)
      break
    case 'object':
      if (Array.isArray(value) && value.length > 0) return value.map(literalOf).join(', ')
  }
  throw new ClientError('subscriptionParseFailed', `an SQL filter cannot contain the value ${String(value)}`)
}
