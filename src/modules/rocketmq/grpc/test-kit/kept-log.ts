import type { Logger } from '../../../../base/host.ts'

/** Keeps each line as a text with its level, its message and its error. */
export class KeptLog implements Logger {
  readonly lines: string[] = []
  readonly debug = (): void => undefined
  readonly info = this.#writer('info')
  readonly warn = this.#writer('warn')
  readonly error = this.#writer('error')

  matching(pattern: RegExp): string[] {
    return this.lines.filter((line) => pattern.test(line))
  }

  #writer(level: string): Logger['info'] {
    return ({ err, error }: { err?: Error; error?: string }, text) =>
      void this.lines.push(`${level} ${text}: ${err?.stack ?? error ?? ''}`)
  }
}
