import { terminalText } from '../../base/written/terminal-text.ts'
import { displayed } from '../output/displayed.ts'
import { proseText, recordText, tableText } from '../output/table-text.ts'
import { stateText } from '../output/terminal.ts'
import type { Lines, Output, Row } from '../verb.ts'
import type { CliEnvironment } from './environment.ts'
import { StyledText, show } from './screen.ts'

/** How a result is printed. */
interface PrintOptions {
  readonly isJson: boolean
  readonly environment: CliEnvironment
  /** The sentence to print if the result table has no rows. */
  readonly empty?: string | undefined
  /** Whether to print JSON on one line, because the command has already streamed other JSON lines. */
  readonly isLine?: boolean
}

/** Prints the result of a verb, as JSON or for people. */
export function printOutput(
  output: Output,
  { isJson, environment, empty = 'No results.', isLine = false }: PrintOptions,
): void {
  if (isJson) show(environment, `${JSON.stringify(jsonOf(output), undefined, isLine ? 0 : 2)}\n`)
  else {
    const text = textOf(output, environment, empty)
    if (text !== '') show(environment, new StyledText(`${text}\n`))
  }
}

/** Joins output lines into one text. A line break inside a line is escaped. */
export function linesText(lines: Lines): string {
  return [lines].flat().map(terminalText).join('\n')
}

function jsonOf(output: Output): unknown {
  if (output.kind === 'table') return output.jsonRows ?? output.rows
  if (output.kind === 'record') return output.record
  if (output.kind === 'check') return { state: output.state, text: output.text, ...output.figures }
  return { done: [output.text].flat().join('\n'), ...output.record }
}

function textOf(output: Output, environment: CliEnvironment, empty: string): string {
  if (output.kind === 'done') return linesText(output.text)
  if (output.kind === 'check') return checkResultText(output, environment)
  if (output.kind === 'record') return recordText(displayed(output.record), environment)
  const rows = output.rows.map(displayed)
  const body =
    rows.length === 0 ? terminalText(output.empty ?? empty) : tableText({ ...output, rows }, environment)
  const note = linesText(output.note ?? '')
  return note === '' ? body : `${body}\n${proseText(note, environment)}`
}

function checkResultText(
  { state, text, figures }: Output & { kind: 'check' },
  environment: CliEnvironment,
): string {
  const after = figuresText(figures)
  return `${stateText(state, environment)}: ${terminalText(after === '' ? text : `${text} | ${after}`)}`
}

/** Formats figures as the performance data of Nagios plugins. */
function figuresText(figures: Row): string {
  return Object.entries(figures)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')
}
