import { NamePattern } from '../../../../base/name-pattern.ts'
import type { Policy } from '../types/definitions.ts'
import { fitsDeadLetterRule } from './jms-rules.ts'

/** Matches the policy keys that can drop messages. It omits `overflow`, which can prevent such drops. */
const LIMIT_KEYS = /^(message-ttl|expires|max-length.*)$/
const LIMIT_AND_DLQ_KEYS = /^(message-ttl|expires|max-length.*|.*delivery-limit|jms-dead-letter-queue)$/

/** Finds the policies that name dead-letter queues, and the policy keys that must not apply to those queues. */
export class DeadLetterPolicies {
  readonly #all: readonly Policy[]

  constructor(policies: Iterable<Policy>) {
    this.#all = [...policies].filter((each) => deadLetterRuleIn(each) !== undefined)
  }

  /** Whether a policy with at least this priority sends dead letters to the queue. */
  isDeadLetterTarget(queue: string, priorityMin: number = Number.NEGATIVE_INFINITY): boolean {
    return this.#all.some(
      (each) => each.priority >= priorityMin && fitsDeadLetterRule(queue, deadLetterRuleIn(each)),
    )
  }

  /**
   * Returns the policy keys to skip for a queue, so that a policy drops neither its own dead letters nor, if it matches
   * all queues, those of other policies.
   */
  omittedKeys(policy: Policy, queue: string): RegExp | undefined {
    const rule = deadLetterRuleIn(policy)
    if (rule === undefined) return undefined
    if (fitsDeadLetterRule(queue, rule)) return LIMIT_AND_DLQ_KEYS
    if (!this.isDeadLetterTarget(queue, policy.priority) || !matchesAllNames(policy)) return undefined
    return rule === '' ? LIMIT_AND_DLQ_KEYS : LIMIT_KEYS
  }
}

export function deadLetterRuleIn({ definition }: Pick<Policy, 'definition'>): string | undefined {
  const rule = definition['jms-dead-letter-queue']
  return typeof rule === 'string' ? rule : undefined
}

/** Whether a policy matches every queue. It tests a name that no specific pattern would match. */
function matchesAllNames({ pattern }: Policy): boolean {
  return new NamePattern(pattern).search('\0') === true
}
