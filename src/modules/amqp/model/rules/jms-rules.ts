import { JMS_ARGUMENT } from '../types/jms-format.ts'
import { NO_FIELDS, type Table, type Value } from '../types/table.ts'
import type { Declaration } from './queue-arguments.ts'

export const DEAD_LETTER_QUEUE_ARGUMENT = 'x-jms-dead-letter-queue'

/** The default dead-letter queue, named as in ActiveMQ Classic. */
export const DEFAULT_DEAD_LETTER_QUEUE = 'ActiveMQ.DLQ'

/** The default redelivery limit for JMS consumers: ten deliveries in total, as in Artemis. */
export const JMS_RETURNS_MAX = 9

/** In a dead-letter queue's name, this is replaced by the name of the queue where the message died. */
const PLACEHOLDER = '{queue}'

const NAME_BYTES_MAX = 255

/** A queue's rules from its `jms-` settings. */
export interface JmsRules {
  /** Whether a JMS or STOMP client has created the queue. */
  readonly isJmsQueue: boolean
  readonly isSubscription: boolean
  readonly dropsExpired: boolean
  /** The dead-letter queue's name, which can contain `{queue}`. Undefined: dead messages are dropped. */
  readonly deadLetterQueue: string | undefined
  /** Whether the dead-letter queue gets all dead letters, not only those that JMS or STOMP rejected or gave a TTL. */
  readonly isForAllDeaths: boolean
  /** The most redeliveries of a message. Undefined if `jms-delivery-limit` is not set. */
  readonly returnsMax: number | undefined
  readonly hasPriorities: boolean
}

export interface RuleContext {
  /** Whether the feature level allows the queue rules that differ from version 0.12.0. */
  readonly allowsNewRules: boolean
  /** Whether the virtual host turns off the default delivery limit of quorum queues. */
  readonly lacksDeliveryLimit?: boolean
  /** Whether this is a dead-letter queue. It then has no delivery limit, and dead-letters to the default such queue. */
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
  // Non-durable queues use the default dead-letter queue, or each would leave its own behind.
  return name.includes(PLACEHOLDER) && !isDurable ? DEFAULT_DEAD_LETTER_QUEUE : name || undefined
}

function returnsMaxOf(deliveryLimit: Value | undefined): number | undefined {
  if (typeof deliveryLimit !== 'number') return undefined
  return deliveryLimit < 0 ? Number.POSITIVE_INFINITY : deliveryLimit - 1
}

/** Returns the name of a queue's dead-letter queue. @param rule the name, which can contain `{queue}` */
export function deadLetterQueueOf(queue: string, rule: string): string {
  const name = rule.replace(PLACEHOLDER, () => queue)
  return Buffer.byteLength(name) > NAME_BYTES_MAX ? DEFAULT_DEAD_LETTER_QUEUE : name
}

/**
 * Whether a queue is a dead-letter queue. Its name decides, because a consumer can create it before the first dead
 * letter. @param rule the configured name, which can contain `{queue}`
 */
export function fitsDeadLetterRule(name: string, rule = ''): boolean {
  const at = rule.indexOf(PLACEHOLDER)
  if (name === DEFAULT_DEAD_LETTER_QUEUE || name === rule) return true
  return at >= 0 && name.startsWith(rule.slice(0, at)) && name.endsWith(rule.slice(at + PLACEHOLDER.length))
}

/** Whether queue arguments or policy keys give each queue its own dead-letter queue. */
export function hasPerQueueDeadLetters(table: Table, prefix = ''): boolean {
  return String(table[`${prefix}jms-dead-letter-queue`]).includes(PLACEHOLDER)
}

/** Whether queue arguments or policy keys need the format feature `jms`. */
export function hasJmsSetting(table: Table, prefix = ''): boolean {
  return ['jms', 'jms-dead-letter-queue', 'jms-delivery-limit'].some(
    (key) => table[prefix + key] !== undefined,
  )
}
