import type { Clock, Logger } from './host.ts'

const INTERVAL_MS = 1000

/** Limit of tracked log texts. They should be constants, so this only guards against a variable one. */
const TRACKED_TEXTS_MAX = 256

/**
 * A rate-limited logger for events that a client can cause without limit. It writes each text at most once per second.
 * The field `count` is the number of events since the last line with this text.
 */
export class RateLimitedLog implements Logger {
  readonly #log: Logger
  readonly #clock: Pick<Clock, 'monoMs'>
  readonly #byText = new Map<string, { count: number; loggedMs: number }>()

  constructor(log: Logger, clock: Pick<Clock, 'monoMs'>) {
    this.#log = log
    this.#clock = clock
  }

  debug(fields: object, text: string): void {
    this.#log.debug(fields, text)
  }

  info(fields: object, text: string): void {
    this.#write('info', fields, text)
  }

  warn(fields: object, text: string): void {
    this.#write('warn', fields, text)
  }

  error(fields: object, text: string): void {
    this.#write('error', fields, text)
  }

  #write(level: keyof Logger, fields: object, text: string): void {
    const nowMs = this.#clock.monoMs()
    const last = this.#byText.get(text)
    if (last && nowMs - last.loggedMs < INTERVAL_MS) {
      last.count++
      return
    }
    if (this.#byText.size >= TRACKED_TEXTS_MAX) this.#byText.clear()
    this.#byText.set(text, { count: 0, loggedMs: nowMs })
    this.#log[level]({ ...fields, count: (last?.count ?? 0) + 1 }, text)
  }
}
