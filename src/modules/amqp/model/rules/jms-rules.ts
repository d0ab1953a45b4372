import { JMS_ARGUMENT } from '../types/jms-format.ts'
import { NO_FIELDS, type Table, type Value } from '../types/table.ts'
import type { Declaration } from './queue-arguments.ts'

export const DEAD_LETTER_QUEUE_ARGUMENT = 'x-jms-dead-letter-queue'

/** The name is that of ActiveMQ Classic. */
const DEFAULT_DEAD_LETTER_QUEUE = 'ActiveMQ.DLQ'

/** For consumers that set no limit themselves: ten deliveries, as in Artemis. */
export const JMS_RETURNS_MAX = 9

/** In the name of a dead-letter queue, it stands for the queue in which the message has died. */
const PLACEHOLDER = '{queue}'

const NAME_BYTES_MAX = 255

/** What the keys with the prefix `jms-` mean for a queue. */
export interface JmsRules {
  /** Whether a client of JMS or STOMP has created it. */
  readonly isJmsQueue: boolean
  readonly isSubscription: boolean
  readonly dropsExpired: boolean
  /** Can have the placeholder. Undefined: dead messages are dropped. */
  readonly deadLetterQueue: string | undefined
  /** Otherwise the dead-letter queue gets only what clients of JMS or STOMP give up, or have sent with an expiry. */
  readonly isForAllDeaths: boolean
  /** Undefined if no key sets it. */
  readonly returnsMax: number | undefined
  readonly hasPriorities: boolean
}

export interface RuleContext {
  /** See `QueueEngine.allowsNewRules`. */
  readonly allowsNewRules: boolean
  /** See `HostSettings`. */
  readonly lacksDeliveryLimit?: boolean
  /** See `fitsDeadLetterRule`. Such a queue has no delivery limit, and passes what dies in it to the default one. */
  readonly isDeadLetterQueue?: boolean
}

export function jmsRulesOf(declaration: Declaration, settings: Table, context: RuleContext): JmsRules {
  const { allowsNewRules, isDeadLetterQueue = false } = context
  const kind = declaration.arguments[JMS_ARGUMENT]
  const isJmsQueue = kind !== undefined
  const keys = isJmsQueue || allowsNewRules ? settings : NO_FIELDS
  const { 'jms-dead-letter-queue': name, 'jms-delivery-limit': limit, 'jms-priorities': hasPriorities } = keys
  return {
    isJmsQueue,
    isSubscription: kind === 'subscription' || kind === 'shared',
    dropsExpired: !declaration.isDurable && kind !== 'queue',
    deadLetterQueue: deadLetterRuleOf(
      name === undefined || (isDeadLetterQueue && name !== '') ? DEFAULT_DEAD_LETTER_QUEUE : String(name),
      declaration,
    ),
    isForAllDeaths: isDeadLetterQueue || isJmsQueue || (name ?? limit) !== undefined,
    returnsMax: returnsMaxOf(isDeadLetterQueue ? -1 : limit),
    hasPriorities: allowsNewRules ? hasPriorities === true : isJmsQueue,
  }
}

function deadLetterRuleOf(name: string, { isDurable }: Declaration): string | undefined {
  // short-lived queues would leave ever more dead-letter queues behind
  return name.includes(PLACEHOLDER) && !isDurable ? DEFAULT_DEAD_LETTER_QUEUE : name || undefined
}

function returnsMaxOf(deliveryLimit: Value | undefined): number | undefined {
  if (typeof deliveryLimit !== 'number') return undefined
  return deliveryLimit < 0 ? Number.POSITIVE_INFINITY : deliveryLimit - 1
}

/** The dead-letter queue of one queue. @param rule see `JmsRules.deadLetterQueue` */
export function deadLetterQueueOf(queue: string, rule: string): string {
  const name = rule.replace(PLACEHOLDER, () => queue)
  return Buffer.byteLength(name) > NAME_BYTES_MAX ? DEFAULT_DEAD_LETTER_QUEUE : name
}

/** Whether a queue gets dead letters. Its name decides, because a consumer can create it before the first dead letter. @param rule see `JmsRules.deadLetterQueue` */
export function fitsDeadLetterRule(name: string, rule = ''): boolean {
  const at = rule.indexOf(PLACEHOLDER)
  if (name === DEFAULT_DEAD_LETTER_QUEUE || name === rule) return true
  return at >= 0 && name.startsWith(rule.slice(0, at)) && name.endsWith(rule.slice(at + PLACEHOLDER.length))
}

/** Whether queue arguments or policy keys give each queue its own dead-letter queue. */
export function namesOwnQueues(table: Table, prefix = ''): boolean {
  return String(table[`${prefix}jms-dead-letter-queue`]).includes(PLACEHOLDER)
}

/** Whether queue arguments or policy keys need the feature `jms`. */
export function hasJmsSetting(table: Table, prefix = ''): boolean {
  return ['jms', 'jms-dead-letter-queue', 'jms-delivery-limit'].some(
    (key) => table[prefix + key] !== undefined,
  )
}
