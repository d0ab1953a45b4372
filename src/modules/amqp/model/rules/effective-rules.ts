import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { QueueRules } from '../../../../broker/queues/model/queue-rules.ts'
import { DEFAULT_PRIORITY } from '../jms-message/content.ts'
import type { AppliedPolicies, QueueType } from '../types/definitions.ts'
import { DEFAULT_FORMAT } from '../types/message-format.ts'
import type { Table, Value } from '../types/table.ts'
import { type JmsRules, jmsRulesOf, type RuleContext } from './jms-rules.ts'
import type { Declaration } from './queue-arguments.ts'
import { mergeSettings, settingOfArgument } from './settings.ts'

const NO_LIMIT = Number.POSITIVE_INFINITY

/** RabbitMQ 4.2's quorum queues have two priorities, which they deliver in the ratio 2:1. */
const QUORUM_PRIORITIES = { highFrom: 5, overtakesMax: 2 } as const

export const QUORUM_DELIVERY_LIMIT = 20

const JMS_PRIORITY_MAX = 9

/** A queue's effective rules, computed from its declaration and its policies. */
export class EffectiveRules implements QueueRules {
  readonly ttlMs: number
  readonly unusedMsMax: number
  readonly isUsedWhileHeld: boolean
  readonly countMax: number
  readonly bytesMax: number
  readonly overflow: QueueRules['overflow']
  readonly mayOvershoot: boolean
  readonly ignoresPriority: boolean
  readonly hasOwnOrder: boolean
  readonly overtakesMax: number
  readonly servesOnArrival: boolean
  readonly singleConsumer: QueueRules['singleConsumer']
  readonly countsReturns: boolean
  readonly flagsOnlyReturns: boolean
  readonly returnsMax: number
  readonly hasOwnReturnsMax: boolean
  readonly requeuesAtBack: boolean
  readonly hasDeadLetters: boolean
  /** Whether a dead letter is kept until it has a route and all its destinations accept it (at-least-once). */
  readonly holdsDeadLetters: boolean
  readonly jms: JmsRules
  readonly policies: AppliedPolicies
  /** The queue's arguments merged with its policies, keyed as in policies. */
  readonly settings: Table
  readonly #isQuorum: boolean
  readonly #allowsNewRules: boolean
  /** How the queue handles priorities. JMS queues always store by priority, in case a later policy enables them. */
  readonly #priorityScheme: 'jms' | QueueType
  readonly #priorityMax: number

  constructor(declaration: Declaration, policies: AppliedPolicies, context: RuleContext) {
    const isQuorum = declaration.type === 'quorum'
    const settings = settingsOf(declaration, policies.definition)
    const jms = jmsRulesOf(declaration, settings, context)
    this.jms = jms
    this.#isQuorum = isQuorum
    this.#allowsNewRules = context.allowsNewRules
    this.#priorityScheme = jms.isJmsQueue || jms.hasPriorities ? 'jms' : declaration.type
    this.#priorityMax = limitOf(
      settings['max-priority'] ?? (this.#priorityScheme === 'jms' ? JMS_PRIORITY_MAX : 0),
    )
    const hasPriorities = jms.hasPriorities || 'max-priority' in settings
    this.ignoresPriority = !hasPriorities && this.#priorityScheme !== 'quorum'
    this.hasOwnOrder = hasPriorities || !context.allowsNewRules
    this.policies = policies
    this.settings = settings
    this.ttlMs = limitOf(settings['message-ttl'])
    this.unusedMsMax = limitOf(settings.expires)
    this.isUsedWhileHeld = isQuorum
    this.countMax = limitOf(settings['max-length'])
    this.bytesMax = limitOf(settings['max-length-bytes'])
    this.overflow = overflowOf(settings, isQuorum)
    this.mayOvershoot = isQuorum
    this.overtakesMax = this.#priorityScheme === 'quorum' ? QUORUM_PRIORITIES.overtakesMax : NO_LIMIT
    this.servesOnArrival = !jms.isJmsQueue
    this.singleConsumer = singleConsumerOf(settings, isQuorum)
    this.flagsOnlyReturns = jms.isJmsQueue
    const ownReturnsMax = ownReturnsMaxOf(declaration, settings, jms, context)
    this.returnsMax = ownReturnsMax ?? defaultReturnsMax(isQuorum, context)
    this.hasOwnReturnsMax = ownReturnsMax !== undefined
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
    const priority = lacksPriority && this.#priorityScheme === 'jms' ? DEFAULT_PRIORITY : given
    return this.#priorityScheme === 'quorum'
      ? Number(priority >= QUORUM_PRIORITIES.highFrom)
      : Math.min(priority, this.#priorityMax)
  }

  /** Whether an expired message needs dead-letter handling, because a JMS client may have set its TTL. */
  reportsExpired({ format, ttlMs }: QueueMessage): boolean {
    return this.#allowsNewRules && ttlMs >= 0 && format !== DEFAULT_FORMAT
  }

  /** Lists the settings that have no effect in this combination, as in RabbitMQ. */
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

function singleConsumerOf(settings: Table, isQuorum: boolean): QueueRules['singleConsumer'] {
  if (!settings['single-active-consumer']) return undefined
  return isQuorum ? 'highest' : 'oldest'
}

function overflowOf({ overflow }: Table, isQuorum: boolean): QueueRules['overflow'] {
  if (overflow === 'reject-publish-dlx' && !isQuorum) return 'refuseAsDeadLetter'
  return overflow === 'reject-publish' ? 'refuse' : 'dropOldest'
}

function defaultReturnsMax(isQuorum: boolean, { lacksDeliveryLimit }: RuleContext): number {
  return isQuorum && !lacksDeliveryLimit ? QUORUM_DELIVERY_LIMIT : NO_LIMIT
}

function ownReturnsMaxOf(
  declaration: Declaration,
  settings: Table,
  { returnsMax }: JmsRules,
  context: RuleContext,
): number | undefined {
  // A dead-letter queue ignores a policy's delivery limit, which would drop its dead letters.
  const given = context.isDeadLetterQueue
    ? declaration.arguments['x-delivery-limit']
    : settings['delivery-limit']
  return given === undefined ? returnsMax : Math.min(limitOf(given), returnsMax ?? NO_LIMIT)
}

function settingsOf(declaration: Declaration, policy: Table): Table {
  const own: Record<string, Value> = {}
  for (const [name, value] of Object.entries(declaration.arguments))
    if (settingOfArgument(name)) own[name.slice(2)] = value
  // `overflow` is the only setting for which RabbitMQ prefers the policy to the argument.
  if (declaration.type === 'quorum' && policy.overflow) own.overflow = policy.overflow
  return mergeSettings(policy, own)
}

function limitOf(value: Value | undefined): number {
  return typeof value === 'number' && value >= 0 ? value : NO_LIMIT
}
