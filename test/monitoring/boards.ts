import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import type { Dashboard } from '@grafana/schema'
import { eventually } from './check.ts'
import type { Prometheus } from './prometheus.ts'

/** A type as JSON has it: with the values of its enums. */
type Plain<Type> = Type extends string
  ? `${Type}`
  : Type extends object
    ? { [Key in keyof Type]: Plain<Type[Key]> }
    : Type

/** Grafana's own model of a board. */
export type GrafanaBoard = Plain<Dashboard>

interface Panel {
  readonly panels?: readonly Panel[]
  readonly targets?: readonly { readonly expr?: string }[]
}

type Board = Panel & Pick<GrafanaBoard, 'title'> & { readonly templating: { readonly list: Variable[] } }

interface Variable {
  readonly name: string
  readonly type: string
  readonly query: string
  readonly includeAll?: boolean
  readonly allValue?: string | null
}

/**
 * Fills the variables of a board as Grafana does, with all values where it allows that, and runs each query.
 * @returns the number of queries
 * @throws AssertionError if a variable has no value, or a query no finite one
 */
export function runBoard(prometheus: Prometheus, file: string): Promise<number> {
  const board: Board = JSON.parse(readFileSync(file, 'utf8'))
  const queries = queriesOf(board)
  return eventually(async () => {
    const values = new Map([['__rate_interval', '1m']])
    const filled = (text: string): string =>
      text.replace(/\$(\w+)/g, (_, name) => values.get(name) ?? assert.fail(name))
    for (const variable of board.templating.list.filter(({ type }) => type === 'query'))
      values.set(variable.name, await valueFor(prometheus, variable, filled(variable.query)))
    const empty: string[] = []
    for (const query of queries.map(filled)) {
      const series = await prometheus.query(query)
      if (series.length === 0 || !series.every(({ value }) => Number.isFinite(Number(value[1]))))
        empty.push(query)
    }
    assert.deepEqual(empty, [], `these queries of ${board.title} have no series:\n${empty.join('\n')}`)
    return queries.length
  })
}

function queriesOf({ panels = [], targets = [] }: Panel): string[] {
  return [...targets.flatMap(({ expr }) => expr ?? []), ...panels.flatMap(queriesOf)]
}

async function valueFor(
  prometheus: Prometheus,
  { allValue, includeAll }: Variable,
  query: string,
): Promise<string> {
  const [, selector = '', label] = /^label_values\((.+),\s*(\w+)\)$/.exec(query) ?? assert.fail(query)
  const found = await prometheus.api<string[]>(`label/${label}/values`, { 'match[]': selector })
  const first = found[0] ?? assert.fail(`the variable ${query} has no value`)
  return includeAll ? (allValue ?? `(${found.join('|')})`) : first
}
