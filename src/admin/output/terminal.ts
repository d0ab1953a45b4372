import { styleText } from 'node:util'
import type { CheckState } from '../verb.ts'

/** Describes standard output, which may be a terminal, a pipe or a file. */
export interface Terminal {
  readonly variables: Readonly<Record<string, string | undefined>>
  /**
   * Whether standard output is a terminal. Then tables fit its width and have colours, and
   * dangerous verbs ask for confirmation.
   */
  readonly isTerminal: boolean
  /** Columns of the terminal. */
  readonly width: number
}

/** Whether to print colours: on a terminal that has them, unless `NO_COLOR` is set (no-color.org). */
function isColoured({ isTerminal, variables }: Terminal): boolean {
  return isTerminal && !variables.NO_COLOR && variables.TERM !== 'dumb'
}

/**
 * Columns of the first terminal that reports them. Default: 80. Some terminals report 0, such as
 * serial consoles and containers.
 */
export function terminalWidth(...streams: readonly { readonly columns?: number | undefined }[]): number {
  return streams.find(({ columns = 0 }) => columns > 0)?.columns ?? 80
}

export function bold(text: string, environment: Terminal): string {
  return isColoured(environment) ? styleText('bold', text, { validateStream: false }) : text
}

const colours = { OK: 'green', WARNING: 'yellow', CRITICAL: 'red', UNKNOWN: 'magenta' } as const

/** Formats a check state (OK, WARNING, ...) in its terminal colour. */
export function stateText(state: CheckState, environment: Terminal): string {
  return isColoured(environment) ? styleText(colours[state], state, { validateStream: false }) : state
}
