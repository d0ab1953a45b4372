import { DEFAULT_PRIORITY } from '../../../protocol/jms/content.ts'
import type { QueueRules } from '../../queues/model/queue-rules.ts'
import type { AppliedPolicies, QueueType } from '../model/definitions.ts'
import type { Table, Value } from '../model/table.ts'
import { JMS_RETURNS_MAX, type JmsRules, jmsRulesOf, type RuleContext } from './jms-rules.ts'
import type { Declaration } from './queue-arguments.ts'
import { merged, settingOfArgument } from './settings.ts'

const NO_LIMIT = Number.POSITIVE_INFINITY

/** RabbitMQ 4.2's quorum queues have two priorities, which they deliver in the ratio 2:1. */
const QUORUM = { highFrom: 5, overtakesMax: 2, deliveryLimit: 20 } as const

const JMS_PRIORITY_MAX = 9

/** The rules that follow from a declaration and its policies. */
export class EffectiveRules implements QueueRules {
  readonly ttlMs: number
  readonly unusedMsMax: number
  readonly isUsedWhileHeld: boolean
  readonly countMax: number
  readonly bytesMax: number
  readonly overflow: QueueRules['overflow']
  readonly mayOvershoot: boolean
  readonly ignoresPriority: boolean
  readonly overtakesMax: number
  readonly servesOnArrival: boolean
  readonly singleConsumer: QueueRules['singleConsumer']
  readonly countsReturns: boolean
  readonly flagsOnlyReturns: boolean
  readonly returnsMax: number
  readonly hasOwnReturnsMax: boolean
  readonly requeuesAtBack: boolean
  readonly hasDeadLetters: boolean
  /** Whether a dead letter waits until it has destinations, and all of them take it. */
  readonly holdsDeadLetters: boolean
  readonly jms: JmsRules
  readonly policies: AppliedPolicies
  /** Arguments and policies together, by policy key. */
  readonly settings: Table
  readonly #isQuorum: boolean
  /** A JMS queue stores its messages by priority in any case, so that a policy can reorder its backlog. */
  readonly #levels: 'jms' | QueueType
  readonly #priorityMax: number

  constructor(declaration: Declaration, policies: AppliedPolicies, context: RuleContext) {
    const isQuorum = declaration.type === 'quorum'
    const settings = settingsOf(declaration, policies.definition)
    const jms = jmsRulesOf(declaration, settings, context)
    this.jms = jms
    this.#isQuorum = isQuorum
    this.#levels = jms.isJmsQueue || jms.hasPriorities ? 'jms' : declaration.type
    this.#priorityMax = limitOf(settings['max-priority'] ?? (this.#levels === 'jms' ? JMS_PRIORITY_MAX : 0))
    this.ignoresPriority = this.#levels !== 'quorum' && !jms.hasPriorities && !('max-priority' in settings)
    this.policies = policies
    this.settings = settings
    this.ttlMs = limitOf(settings['message-ttl'])
    this.unusedMsMax = limitOf(settings.expires)
    this.isUsedWhileHeld = isQuorum
    this.countMax = limitOf(settings['max-length'])
    this.bytesMax = limitOf(settings['max-length-bytes'])
    this.overflow = overflowOf(settings, isQuorum)
    this.mayOvershoot = isQuorum
    this.overtakesMax = this.#levels === 'quorum' ? QUORUM.overtakesMax : NO_LIMIT
    this.servesOnArrival = !jms.isJmsQueue
    if (settings['single-active-consumer']) this.singleConsumer = isQuorum ? 'highest' : 'oldest'
    this.flagsOnlyReturns = jms.isJmsQueue
    this.returnsMax = returnsMaxOf(settings, jms, isQuorum)
    this.hasOwnReturnsMax = hasOwnLimit(settings, jms, isQuorum)
    this.countsReturns = isQuorum || jms.isJmsQueue || this.returnsMax < NO_LIMIT
    this.requeuesAtBack = isQuorum && this.returnsMax === NO_LIMIT
    this.hasDeadLetters =
      settings['dead-letter-exchange'] !== undefined ||
      (jms.isForAllDeaths && jms.deadLetterQueue !== undefined)
    this.holdsDeadLetters =
      this.hasDeadLetters &&
      settings['dead-letter-strategy'] === 'at-least-once' &&
      this.overflow === 'refuse'
  }

  levelOf(given: number, lacksPriority = false): number {
    const priority = lacksPriority && this.#levels === 'jms' ? DEFAULT_PRIORITY : given
    return this.#levels === 'quorum'
      ? Number(priority >= QUORUM.highFrom)
      : Math.min(priority, this.#priorityMax)
  }

  /** Describes the settings that have no effect in this combination, as in RabbitMQ. */
  conflicts(): string[] {
    const { settings } = this
    const conflicts: string[] = []
    if (settings.overflow === 'reject-publish-dlx' && this.#isQuorum)
      conflicts.push('reject-publish-dlx requires a classic queue')
    if (settings['dead-letter-strategy'] === 'at-least-once' && !this.holdsDeadLetters)
      conflicts.push('at-least-once requires dead-letter-exchange and the overflow reject-publish')
    if (settings['dead-letter-routing-key'] !== undefined && settings['dead-letter-exchange'] === undefined)
      conflicts.push('dead-letter-routing-key requires dead-letter-exchange')
    return conflicts
  }
}

function overflowOf({ overflow }: Table, isQuorum: boolean): QueueRules['overflow'] {
  if (overflow === 'reject-publish-dlx' && !isQuorum) return 'refuseAsDeadLetter'
  return overflow === 'reject-publish' ? 'refuse' : 'dropOldest'
}

function hasOwnLimit(settings: Table, jms: JmsRules, isQuorum: boolean): boolean {
  return (isQuorum && !jms.isJmsQueue) || (settings['delivery-limit'] ?? jms.returnsMax) !== undefined
}

function returnsMaxOf(settings: Table, jms: JmsRules, isQuorum: boolean): number {
  const given = settings['delivery-limit']
  if (given !== undefined) return Math.min(limitOf(given), jms.returnsMax ?? NO_LIMIT)
  if (isQuorum) return jms.returnsMax ?? QUORUM.deliveryLimit
  return jms.returnsMax ?? (jms.isJmsQueue ? JMS_RETURNS_MAX : NO_LIMIT)
}

function settingsOf(declaration: Declaration, policy: Table): Table {
  const own: Record<string, Value> = {}
  for (const [name, value] of Object.entries(declaration.arguments))
    if (settingOfArgument(name)) own[name.slice(2)] = value
  // the only setting in which RabbitMQ prefers the policy to the argument
  if (declaration.type === 'quorum' && policy.overflow) own.overflow = policy.overflow
  return merged(policy, own)
}

function limitOf(value: Value | undefined): number {
  return typeof value === 'number' && value >= 0 ? value : NO_LIMIT
}
