import { NamePattern } from '../../../../base/name-pattern.ts'
import type { Policy } from '../types/definitions.ts'
import { fitsDeadLetterRule } from './jms-rules.ts'

/** Keys of a policy. Without `overflow` or a dead-letter exchange, the limit of an operator policy would drop messages. */
const LIMITS = /^(message-ttl|expires|max-length.*)$/
const LIMITS_AND_RULE = /^(message-ttl|expires|max-length.*|.*delivery-limit|jms-dead-letter-queue)$/

/** The policies of a virtual host that name dead-letter queues, and what those queues are spared. */
export class DeadLetterPolicies {
  readonly #all: readonly Policy[]

  constructor(policies: Iterable<Policy>) {
    this.#all = [...policies].filter((each) => deadLetterRuleIn(each) !== undefined)
  }

  /** Whether a policy of at least this priority sends dead letters to the queue. */
  names(queue: string, priorityMin: number = Number.NEGATIVE_INFINITY): boolean {
    return this.#all.some(
      (each) => each.priority >= priorityMin && fitsDeadLetterRule(queue, deadLetterRuleIn(each)),
    )
  }

  /** A policy that asks for dead letters must not destroy its own. One for all queues must not destroy those of others either. */
  omittedKeys(policy: Policy, queue: string): RegExp | undefined {
    const rule = deadLetterRuleIn(policy)
    if (rule === undefined) return undefined
    if (fitsDeadLetterRule(queue, rule)) return LIMITS_AND_RULE
    if (!this.names(queue, policy.priority) || !matchesAllNames(policy)) return undefined
    return rule === '' ? LIMITS_AND_RULE : LIMITS
  }
}

export function deadLetterRuleIn({ definition }: Pick<Policy, 'definition'>): string | undefined {
  const rule = definition['jms-dead-letter-queue']
  return typeof rule === 'string' ? rule : undefined
}

/** Tries a name that no pattern for certain queues has in mind. */
function matchesAllNames({ pattern }: Policy): boolean {
  return new NamePattern(pattern).search('\0') === true
}
