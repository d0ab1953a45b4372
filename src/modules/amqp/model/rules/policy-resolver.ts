import type { Logger } from '../../../../base/host.ts'
import type { Queue, QueueShape } from '../../../../broker/queues/model/queue.ts'
import type { PolicyKind } from '../types/change.ts'
import type { AppliedPolicies, ExchangeDefinition, Policy, VhostSettings } from '../types/definitions.ts'
import { NO_FIELDS, type Table } from '../types/table.ts'
import { DeadLetterPolicies, deadLetterRuleIn } from './dead-letter-policies.ts'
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
import { mergeSettings } from './settings.ts'

interface Match {
  readonly applied: AppliedPolicies
  /** The cached rules per queue shape, indexed by `allowsNewRules` (0 or 1). */
  readonly rules: readonly WeakMap<QueueShape, EffectiveRules>[]
}

/** Applies the policies of a virtual host. Queues with the same shape and policies share their rules. */
export class PolicyResolver {
  readonly lists: Readonly<Record<PolicyKind, PolicyList>>
  readonly #log: Logger
  readonly #level: Pick<RuleContext, 'allowsNewRules'>
  readonly #settingsOf: () => VhostSettings
  /** The cached policy combinations, by policy name and then by operator policy name. */
  readonly #matches = new Map<string | undefined, Map<string | undefined, Match>>()
  #byExchange = new WeakMap<ExchangeDefinition, AppliedPolicies>()
  #deadLetterPolicies: DeadLetterPolicies | undefined

  constructor(log: Logger, level: Pick<RuleContext, 'allowsNewRules'>, settingsOf: () => VhostSettings) {
    this.lists = { policy: new PolicyList(log), operatorPolicy: new PolicyList(log) }
    this.#log = log
    this.#level = level
    this.#settingsOf = settingsOf
  }

  /** Clears the caches. Call this after a policy or the virtual host's default delivery limit has changed. */
  refresh(): void {
    this.#matches.clear()
    this.#byExchange = new WeakMap()
    this.#deadLetterPolicies = undefined
  }

  hasKey(key: string): boolean {
    return Object.values(this.lists).some((list) =>
      [...list.all()].some(({ definition }) => key in definition),
    )
  }

  /** Returns a queue's effective rules. @param allowsNewRules default: as the feature level says */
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
    const isNamed = allowsNewRules && this.#deadLetters.isDeadLetterTarget(name)
    if (!isNamed && !fitsDeadLetterRule(name, rules.jms.deadLetterQueue)) return rules
    const ownRule = allowsNewRules ? deadLetterRuleIn(match.applied) : undefined
    // An argument that names the queue as its own dead-letter queue is only a marker, so a policy overrides it.
    const { [DEAD_LETTER_QUEUE_ARGUMENT]: mark, ...others } = declaration.arguments
    const unmarked =
      ownRule !== undefined && mark === name ? { ...declaration, arguments: others } : declaration
    // A queue whose policy names another dead-letter queue keeps its limits, because they then lose no messages.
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

  get #deadLetters(): DeadLetterPolicies {
    this.#deadLetterPolicies ??= new DeadLetterPolicies(this.lists.policy.all())
    return this.#deadLetterPolicies
  }

  #match(target: PolicyTarget, name: string, allowsNewRules = true): Match {
    const { operatorPolicy, policy } = this.lists
    // In 0.12.0, a policy with a JMS key matches no quorum queue.
    const skipsJms = !allowsNewRules && target === 'quorum'
    const find = (list: PolicyList): Policy | undefined => {
      for (const each of list.matches(target, name))
        if (!(skipsJms && hasJmsSetting(each.definition))) return each
      return undefined
    }
    const [user, operator] = [find(policy), find(operatorPolicy)]
    const omitted =
      user && allowsNewRules && target !== 'exchange' ? this.#deadLetters.omittedKeys(user, name) : undefined
    const key = user && `${omitted?.source}:${user.name}`
    const matches = this.#matches.get(key) ?? new Map<string | undefined, Match>()
    let match = matches.get(operator?.name)
    if (!match) {
      const definition = mergeSettings(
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

function without(definition: Table, keys: RegExp | undefined): Table {
  return Object.fromEntries(Object.entries(definition).filter(([key]) => !keys?.test(key)))
}
