import { terminalText } from '../../base/written/terminal-text.ts'
import type { CliEnvironment } from './environment.ts'
import { StyledText, showError } from './screen.ts'

const BAR_WIDTH = 24
const CLEAR_LINE = '\r\u001b[K'

/** A progress bar on standard error. Prints nothing if standard error is not a terminal. */
export class ProgressBar {
  readonly #environment: CliEnvironment
  #isShown = false

  constructor(environment: CliEnvironment) {
    this.#environment = environment
  }

  show(done: number, total: number, about: string): void {
    if (!this.#environment.isErrorTerminal) return
    this.#isShown = true
    showError(
      this.#environment,
      new StyledText(CLEAR_LINE + barText({ done, total, about }, this.#environment.width)),
    )
  }

  /** Erases the progress bar, so that other output can be printed. */
  clear(): void {
    if (this.#isShown) showError(this.#environment, new StyledText(CLEAR_LINE))
    this.#isShown = false
  }
}

/** Formats a progress line such as `[##------]  25 %  32 of 128 messages`. A narrow terminal gets no bar. */
export function barText(
  { done, total, about }: { done: number; total: number; about: string },
  width: number,
): string {
  if (!Number.isFinite(total)) return `${done} ${terminalText(about)}`.slice(0, width - 1)
  const ratio = total > 0 ? Math.min(done / total, 1) : 1
  const filled = Math.floor(ratio * BAR_WIDTH)
  const bar = `[${'#'.repeat(filled)}${'-'.repeat(BAR_WIDTH - filled)}] `
  const words = `${String(Math.floor(ratio * 100)).padStart(3)} %  ${done} of ${total} ${terminalText(about)}`
  return (bar.length + words.length < width ? bar + words : words).slice(0, width - 1)
}
