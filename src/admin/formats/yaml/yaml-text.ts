import { stringify } from 'yaml'
import { terminalText } from '../../../base/written/terminal-text.ts'
import { REPLACEMENT_CHAR } from '../../../base/written/text.ts'

/** Matches strings that never need YAML quotes. The YAML library formats all others. */
const WORD = /^(?!(true|false|null)$)[a-z_][\w.-]*$/i

/**
 * Serializes an object as YAML. The YAML library is several times slower, and writes characters unsafe for terminals.
 */
export function yamlLines(table: object): string[] {
  const lines: string[] = []
  addLines(lines, table, '')
  return lines
}

function addLines(lines: string[], parent: object, indent: string): void {
  for (const [name, value] of Object.entries(parent) as [string, unknown][]) {
    if (value === undefined) continue
    const head = Array.isArray(parent) ? `${indent}-` : `${indent}${scalarOf(name)}:`
    if (typeof value !== 'object' || value === null) lines.push(`${head} ${scalarOf(value)}`)
    else if (Object.values(value).every((each) => each === undefined))
      lines.push(`${head} ${Array.isArray(value) ? '[]' : '{}'}`)
    else {
      lines.push(head)
      addLines(lines, value, `${indent}  `)
    }
  }
}

function scalarOf(value: unknown): string {
  if (typeof value !== 'string' || WORD.test(value)) return String(value)
  if (terminalText(value) !== value || value.includes(REPLACEMENT_CHAR))
    return terminalText(JSON.stringify(value)).replaceAll(REPLACEMENT_CHAR, '\\ufffd')
  return stringify(value, { lineWidth: 0, blockQuote: false }).slice(0, -1)
}
