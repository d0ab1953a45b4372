import type { Logger } from '#ternmq/base/host.ts'
import type { Tally } from './tally.ts'

const DISK_FAILURE = /EIO|ENOSPC|crashed/

interface Watch {
  /** Lines that show which paths a run has taken. */
  readonly counted?: readonly string[]
  /** Lines that report a bug, unless the disk has failed. */
  readonly failure: RegExp
  readonly tally: Tally
  readonly failed: (error: Error) => void
}

/** Looks for lines in the logs of the brokers. */
export function watchedLog(log: Logger, { counted, failed, failure, tally }: Watch): Logger {
  const watching =
    (level: 'info' | 'warn' | 'error'): Logger['warn'] =>
    (fields, text) => {
      const line = counted?.find((each) => text.includes(each))
      if (line) tally.add(line)
      const whole = `${text} ${(fields as { err?: Error }).err?.stack ?? ''}`
      if (failure.test(text) && !DISK_FAILURE.test(whole)) failed(new Error(whole))
      log[level](fields, text)
    }
  return { ...log, info: watching('info'), warn: watching('warn'), error: watching('error') }
}
