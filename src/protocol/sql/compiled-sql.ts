import { MqError } from '../../base/errors.ts'
import type { PropertyScan } from '../message/property-scan.ts'
import { SqlCompiler } from './sql-compiler.ts'
import { SqlEvaluation, type SqlTest, Truth } from './sql-evaluation.ts'
import { parseSql } from './sql-parser.ts'

/** Maximum number of characters of an expression. */
export const EXPRESSION_LENGTH_MAX = 4096

/** Result of an expression. 'error' if RocketMQ's evaluation throws, or if the maximum number of steps is reached. */
export type SqlResult = 'true' | 'false' | 'null' | 'error'

const results: Readonly<Record<Truth, SqlResult>> = {
  [Truth.TRUE]: 'true',
  [Truth.FALSE]: 'false',
  [Truth.NULL]: 'null',
  [Truth.FAULT]: 'error',
}

/** A compiled SQL92 expression (docs/protocol/semantics.md#sql92-filter). Created by `compileSql`. */
export class CompiledSql {
  readonly expression: string
  readonly #test: SqlTest
  readonly #evaluation: SqlEvaluation

  constructor(expression: string, test: SqlTest, evaluation: SqlEvaluation) {
    this.expression = expression
    this.#test = test
    this.#evaluation = evaluation
  }

  /** The work that the last evaluation took, in steps. Each condition counts by its length, even without a property. */
  get steps(): number {
    return this.#evaluation.steps + (this.expression.length >> 2)
  }

  /** Whether a message with these properties is delivered, which requires that the expression is true. */
  matches(properties: PropertyScan): boolean {
    this.#evaluation.begin(properties)
    return this.#test(this.#evaluation) === Truth.TRUE && !this.#evaluation.isOutOfSteps
  }

  /** Evaluates the expression for a message's properties: true, false, null or an error. */
  evaluate(properties: PropertyScan): SqlResult {
    this.#evaluation.begin(properties)
    const truth = this.#test(this.#evaluation)
    return this.#evaluation.isOutOfSteps ? 'error' : results[truth]
  }
}

/**
 * Compiles an SQL92 expression.
 * @throws MqError subscriptionParseFailed with RocketMQ's message, or if the expression is too long
 *   or nested too deeply
 */
export function compileSql(expression: string): CompiledSql {
  if (expression.length > EXPRESSION_LENGTH_MAX) {
    throw new MqError(
      'subscriptionParseFailed',
      `the filter expression has ${expression.length} characters, at most ${EXPRESSION_LENGTH_MAX} are allowed`,
    )
  }
  const compiler = new SqlCompiler()
  const test = compiler.test(parseSql(expression))
  return new CompiledSql(expression, test, new SqlEvaluation(compiler.names))
}
