import type { Logger } from '#ternmq/base/host.ts'
import { type Occurrence, STEPS } from './steps.ts'

/** Reports the steps that brokers log. */
export function stepLog(log: Logger, onStep: (occurrence: Occurrence) => void): Logger {
  /** By role and transactional id: the host of the last step. */
  const hosts = new Map<string, string>()
  return {
    ...log,
    debug: (fields, text) => {
      log.debug(fields, text)
      if (text !== 'Kafka transaction step') return
      const {
        on: host,
        step: name,
        transactionalId: id,
      } = fields as Record<'on' | 'step' | 'transactionalId', string>
      const at = STEPS.find((step) => step.name === name)?.at
      hosts.set(`${at} ${id}`, host)
      onStep({
        name,
        host,
        other: hosts.get(`${at === 'coordinator' ? 'participant' : 'coordinator'} ${id}`),
      })
    },
    info: (fields, text) => {
      log.info(fields, text)
      if (text === 'took over coordinator slots')
        onStep({ name: 'slots switched', host: (fields as { on: string }).on })
    },
  }
}
