import { terminalLines, terminalMessage, terminalText } from '../../base/written/terminal-text.ts'

const LEVELS: Readonly<Record<number, string>> = { 20: 'DEBUG', 30: 'INFO ', 40: 'WARN ', 50: 'ERROR' }

export type LogFormat = 'auto' | 'json' | 'text'

/** Writes log lines as JSON objects, as pino formats them, or as text. */
export class LogOutput {
  readonly #write: (text: string) => void
  readonly #isTerminal: boolean
  #isText: boolean
  #isEnded = false
  /** The lines that are buffered until `setFormat` is called. */
  #bufferedLines: string[] | undefined

  /** @param isTerminal whether the output is a terminal, for which the format `auto` means text */
  constructor(write: (text: string) => void, isTerminal: boolean) {
    this.#write = write
    this.#isTerminal = isTerminal
    this.#isText = isTerminal
  }

  get isText(): boolean {
    return this.#isText
  }

  /** Holds lines back until `setFormat` is called. */
  hold(): void {
    this.#bufferedLines ??= []
  }

  setFormat(format: LogFormat): void {
    this.#isText = format === 'auto' ? this.#isTerminal : format === 'text'
    const held = this.#bufferedLines ?? []
    this.#bufferedLines = undefined
    for (const line of held) this.write(line)
  }

  /** Drops all further lines. */
  end(): void {
    this.#isEnded = true
  }

  /** Writes human-readable text, such as the startup banner, between the log lines. */
  print(text: string): void {
    this.#write(text)
  }

  /** Writes a line from pino. */
  write(line: string): void {
    if (this.#bufferedLines) this.#bufferedLines.push(line)
    else if (!this.#isEnded) this.#write(this.#isText ? textOf(line) : terminalLines(line))
  }
}

/** Formats a JSON log line as text, such as `12:00:01 INFO  broker registered brokerName=broker-a topics=10`. */
function textOf(line: string): string {
  const { level, time, msg, err, ...fields }: Record<string, unknown> = JSON.parse(line)
  const clock = new Date(Number(time)).toTimeString().slice(0, 8)
  const pairs = Object.entries(fields).map(([name, value]) => ` ${name}=${valueText(value)}`)
  const stack =
    typeof err === 'object' && err !== null && 'stack' in err ? `\n${terminalMessage(String(err.stack))}` : ''
  // Escape control characters: client-supplied names must not control the terminal or forge a log line.
  const text = terminalText(`${msg}${pairs.join('')}`)
  return `${clock} ${LEVELS[Number(level)] ?? level} ${text}${stack}\n`
}

function valueText(value: unknown): string {
  return typeof value === 'string' && /^[^\s\p{Cc}]+$/u.test(value) ? value : JSON.stringify(value)
}
