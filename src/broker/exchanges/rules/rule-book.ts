import type { Logger } from '../../../base/host.ts'
import { NamePattern } from '../../../base/name-pattern.ts'
import type { Queue, QueueShape } from '../../queues/model/queue.ts'
import type { PolicyKind } from '../model/change.ts'
import type { AppliedPolicies, ExchangeDefinition, HostSettings, Policy } from '../model/definitions.ts'
import { NO_FIELDS, type Table } from '../model/table.ts'
import { EffectiveRules } from './effective-rules.ts'
import { inertSettings } from './inert-settings.ts'
import {
  DEAD_LETTER_QUEUE_ARGUMENT,
  fitsDeadLetterRule,
  hasJmsSetting,
  type RuleContext,
} from './jms-rules.ts'
import { PolicyList, type PolicyTarget } from './policy-list.ts'
import { declarationOf } from './queue-arguments.ts'
import { merged } from './settings.ts'

/** Keys of a policy. Without `overflow` or a dead-letter exchange, the limit of an operator policy would drop messages. */
const LIMITS = /^(message-ttl|expires|max-length.*)$/
const LIMITS_AND_RULE = /^(message-ttl|expires|max-length.*|.*delivery-limit|jms-dead-letter-queue)$/

interface Match {
  readonly applied: AppliedPolicies
  /** By `RuleContext.allowsNewRules`. */
  readonly rules: readonly WeakMap<QueueShape, EffectiveRules>[]
}

/** Applies the policies of a virtual host. Queues with the same shape and policies share their rules. */
export class RuleBook {
  readonly lists: Readonly<Record<PolicyKind, PolicyList>>
  readonly #log: Logger
  readonly #level: Pick<RuleContext, 'allowsNewRules'>
  readonly #settingsOf: () => HostSettings
  /** By the names of the policy and the operator policy. */
  readonly #matches = new Map<string | undefined, Map<string | undefined, Match>>()
  #byExchange = new WeakMap<ExchangeDefinition, AppliedPolicies>()
  /** The policies with `jms-dead-letter-queue`. */
  #naming: Policy[] | undefined

  constructor(log: Logger, level: Pick<RuleContext, 'allowsNewRules'>, settingsOf: () => HostSettings) {
    this.lists = { policy: new PolicyList(log), operatorPolicy: new PolicyList(log) }
    this.#log = log
    this.#level = level
    this.#settingsOf = settingsOf
  }

  /** Call this after a change of a list, or of the host's default delivery limit. */
  refresh(): void {
    this.#matches.clear()
    this.#byExchange = new WeakMap()
    this.#naming = undefined
  }

  hasKey(key: string): boolean {
    return Object.values(this.lists).some((list) =>
      [...list.all()].some(({ definition }) => key in definition),
    )
  }

  /** @param allowsNewRules default: as the feature level says */
  rulesOf({ name, shape }: Queue, allowsNewRules: boolean = this.#level.allowsNewRules): EffectiveRules {
    const declaration = declarationOf(shape)
    const match = this.#match(declaration.type, name, allowsNewRules)
    const shared = match.rules[Number(allowsNewRules)] as WeakMap<QueueShape, EffectiveRules>
    const context = { allowsNewRules, lacksDeliveryLimit: this.#settingsOf().lacksDeliveryLimit === true }
    let rules = shared.get(shape)
    if (!rules) {
      rules = new EffectiveRules(declaration, match.applied, context)
      shared.set(shape, rules)
      const settings = [...inertSettings(declaration.arguments, 'x-'), ...rules.conflicts()]
      if (settings.length > 0)
        this.#log.warn({ vhost: shape.space, queue: name, settings }, 'some queue settings have no effect')
    }
    const isNamed = allowsNewRules && this.#namersOf(name).length > 0
    if (!isNamed && !fitsDeadLetterRule(name, rules.jms.deadLetterQueue)) return rules
    const ownRule = allowsNewRules ? deadLetterRuleIn(match.applied) : undefined
    // that argument only marks a queue that the broker has created
    const { [DEAD_LETTER_QUEUE_ARGUMENT]: mark, ...others } = declaration.arguments
    const unmarked =
      ownRule !== undefined && mark === name ? { ...declaration, arguments: others } : declaration
    // with a further dead-letter queue, its limits drop nothing
    return new EffectiveRules(unmarked, match.applied, { ...context, isDeadLetterQueue: !ownRule })
  }

  policiesOf(exchange: ExchangeDefinition): AppliedPolicies {
    let applied = this.#byExchange.get(exchange)
    if (!applied) {
      applied = this.#match('exchange', exchange.name).applied
      this.#byExchange.set(exchange, applied)
    }
    return applied
  }

  #namersOf(queue: string): Policy[] {
    this.#naming ??= [...this.lists.policy.all()].filter((each) => deadLetterRuleIn(each) !== undefined)
    return this.#naming.filter((each) => fitsDeadLetterRule(queue, deadLetterRuleIn(each)))
  }

  /** A policy that asks for dead letters must not destroy its own. One for all queues must not destroy those of others either. */
  #omittedKeys(policy: Policy, queue: string): RegExp | undefined {
    const rule = deadLetterRuleIn(policy)
    if (rule === undefined) return undefined
    if (fitsDeadLetterRule(queue, rule)) return LIMITS_AND_RULE
    const isNamed = this.#namersOf(queue).some(({ priority }) => priority >= policy.priority)
    if (!isNamed || !new NamePattern(policy.pattern).search('\0')) return undefined
    return rule === '' ? LIMITS_AND_RULE : LIMITS
  }

  #match(target: PolicyTarget, name: string, allowsNewRules = true): Match {
    const { operatorPolicy, policy } = this.lists
    const find = (list: PolicyList): Policy | undefined => {
      for (const each of list.matches(target, name)) {
        // in 0.12.0, a policy with a key of JMS matches no quorum queue
        if (!allowsNewRules && target === 'quorum' && hasJmsSetting(each.definition)) continue
        return each
      }
      return undefined
    }
    const [user, operator] = [find(policy), find(operatorPolicy)]
    const omitted =
      user && allowsNewRules && target !== 'exchange' ? this.#omittedKeys(user, name) : undefined
    const key = user && `${omitted?.source}:${user.name}`
    const matches = this.#matches.get(key) ?? new Map<string | undefined, Match>()
    let match = matches.get(operator?.name)
    if (!match) {
      const definition = merged(
        without(user?.definition ?? NO_FIELDS, omitted),
        operator?.definition ?? NO_FIELDS,
      )
      match = {
        applied: { policy: user?.name, operatorPolicy: operator?.name, definition },
        rules: [new WeakMap(), new WeakMap()],
      }
      this.#matches.set(key, matches.set(operator?.name, match))
    }
    return match
  }
}

function deadLetterRuleIn({
  definition: { 'jms-dead-letter-queue': rule },
}: Pick<Policy, 'definition'>): string | undefined {
  return typeof rule === 'string' ? rule : undefined
}

function without(definition: Table, keys: RegExp | undefined): Table {
  return Object.fromEntries(Object.entries(definition).filter(([key]) => !keys?.test(key)))
}
