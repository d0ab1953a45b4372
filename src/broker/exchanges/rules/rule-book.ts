import type { Logger } from '../../../base/host.ts'
import type { Queue, QueueShape } from '../../queues/model/queue.ts'
import type { PolicyKind } from '../model/change.ts'
import type { AppliedPolicies, ExchangeDefinition } from '../model/definitions.ts'
import { NO_FIELDS } from '../model/table.ts'
import { EffectiveRules } from './effective-rules.ts'
import { inertSettings } from './inert-settings.ts'
import { isLastQueue } from './jms-rules.ts'
import { PolicyList, type PolicyTarget } from './policy-list.ts'
import { declarationOf } from './queue-arguments.ts'
import { merged } from './settings.ts'

interface Match {
  readonly applied: AppliedPolicies
  readonly rules: WeakMap<QueueShape, EffectiveRules>
}

/** Applies the policies of a virtual host. Queues with the same shape and policies share their rules. */
export class RuleBook {
  readonly lists: Readonly<Record<PolicyKind, PolicyList>>
  readonly #log: Logger
  /** By the names of the policy and the operator policy. */
  readonly #matches = new Map<string | undefined, Map<string | undefined, Match>>()
  #byExchange = new WeakMap<ExchangeDefinition, AppliedPolicies>()

  constructor(log: Logger) {
    this.lists = { policy: new PolicyList(log), operatorPolicy: new PolicyList(log) }
    this.#log = log
  }

  /** Call this after a change of a list. */
  refresh(): void {
    this.#matches.clear()
    this.#byExchange = new WeakMap()
  }

  rulesOf({ name, shape }: Queue): EffectiveRules {
    const declaration = declarationOf(shape)
    const match = this.#match(declaration.type, name)
    let rules = match.rules.get(shape)
    if (!rules) {
      rules = new EffectiveRules(declaration, match.applied)
      match.rules.set(shape, rules)
      const settings = [...inertSettings(declaration.arguments, 'x-'), ...rules.conflicts()]
      if (settings.length > 0)
        this.#log.warn({ vhost: shape.space, queue: name, settings }, 'some queue settings have no effect')
    }
    return rules.jms && isLastQueue(name, rules.jms)
      ? new EffectiveRules(declaration, match.applied, true)
      : rules
  }

  policiesOf(exchange: ExchangeDefinition): AppliedPolicies {
    let applied = this.#byExchange.get(exchange)
    if (!applied) {
      applied = this.#match('exchange', exchange.name).applied
      this.#byExchange.set(exchange, applied)
    }
    return applied
  }

  #match(target: PolicyTarget, name: string): Match {
    const user = this.lists.policy.match(target, name)
    const operator = this.lists.operatorPolicy.match(target, name)
    const matches = this.#matches.get(user?.name) ?? new Map<string | undefined, Match>()
    let match = matches.get(operator?.name)
    if (!match) {
      const definition = merged(user?.definition ?? NO_FIELDS, operator?.definition ?? NO_FIELDS)
      match = {
        applied: { policy: user?.name, operatorPolicy: operator?.name, definition },
        rules: new WeakMap(),
      }
      this.#matches.set(user?.name, matches.set(operator?.name, match))
    }
    return match
  }
}
