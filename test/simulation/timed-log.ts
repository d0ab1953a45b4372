import type { Clock, Logger } from '#ternmq/base/host.ts'

/** Adds the simulated time to each log line. */
export function timedLog(log: Logger, clock: Pick<Clock, 'monoMs'>): Logger {
  return labelledLog(log, () => ({ atMs: Math.round(clock.monoMs()) }))
}

/** Adds fields to each log line. `label` must return a new object. */
export function labelledLog(log: Logger, label: () => object): Logger {
  const at = (fields: object): object => Object.assign(label(), fields)
  return {
    debug: (fields, text) => log.debug(at(fields), text),
    info: (fields, text) => log.info(at(fields), text),
    warn: (fields, text) => log.warn(at(fields), text),
    error: (fields, text) => log.error(at(fields), text),
  }
}
