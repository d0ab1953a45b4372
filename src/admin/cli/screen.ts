import { terminalLines, terminalText } from '../../base/written/terminal-text.ts'
import type { CliEnvironment } from './environment.ts'

// Only this file writes CLI output, so that no command can skip the escaping in `terminalText`. A test enforces this.

/** Text with the CLI's own colour or cursor codes. `terminalText` has already escaped the rest of it. */
export class StyledText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** Writes to standard output. */
export function show(environment: CliEnvironment, text: string | StyledText): void {
  environment.write(shownText(text))
}

/** Writes to standard error. */
export function showError(environment: CliEnvironment, text: string | StyledText): void {
  environment.writeError(shownText(text))
}

/** Prints a question and reads a line. */
export function ask(environment: CliEnvironment, question: string): Promise<string> {
  return environment.ask(terminalText(question))
}

/** Prompts for a line without echoing it. Undefined if standard input is not a terminal. */
export function askSecret(environment: CliEnvironment, question: string): Promise<string | undefined> {
  return environment.askSecret(terminalText(question))
}

function shownText(text: string | StyledText): string {
  return text instanceof StyledText ? text.text : terminalLines(text)
}
