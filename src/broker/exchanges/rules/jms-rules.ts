import { JMS_ARGUMENT } from '../model/jms-format.ts'
import type { Table } from '../model/table.ts'
import type { Declaration } from './queue-arguments.ts'

export const DEAD_LETTER_QUEUE_ARGUMENT = 'x-jms-dead-letter-queue'

/** The name is that of ActiveMQ Classic, and the limit that of Artemis. */
const DEFAULTS = { deadLetterQueue: 'ActiveMQ.DLQ', deliveryLimit: 10 } as const

export interface JmsRules {
  /** Undefined: dead messages are dropped. */
  readonly deadLetterQueue: string | undefined
  readonly returnsMax: number
  readonly isSubscription: boolean
  readonly dropsExpired: boolean
}

/** Undefined for a queue without `JMS_ARGUMENT`. */
export function jmsRulesOf(declaration: Declaration, settings: Table, isLast: boolean): JmsRules | undefined {
  const kind = declaration.arguments[JMS_ARGUMENT]
  if (kind === undefined || declaration.type !== 'classic') return undefined
  const limit = Number(settings['jms-delivery-limit'] ?? DEFAULTS.deliveryLimit)
  const name = String(settings['jms-dead-letter-queue'] ?? DEFAULTS.deadLetterQueue)
  const isSubscription = kind === 'subscription' || kind === 'shared'
  return {
    deadLetterQueue: isLast || name === '' ? undefined : name,
    returnsMax: isLast || limit < 0 ? Number.POSITIVE_INFINITY : limit - 1,
    isSubscription,
    dropsExpired: kind === 'temporary' || (isSubscription && !declaration.isDurable),
  }
}

/** Whether dead letters end in this queue. The name decides, because a consumer can create it before the first one. */
export function isLastQueue(name: string, rules: JmsRules): boolean {
  return name === DEFAULTS.deadLetterQueue || name === rules.deadLetterQueue
}

/** Whether queue arguments or policy keys need the feature `jms`. */
export function hasJmsSetting(table: Table, prefix = ''): boolean {
  return ['jms', 'jms-dead-letter-queue', 'jms-delivery-limit'].some(
    (key) => table[prefix + key] !== undefined,
  )
}
