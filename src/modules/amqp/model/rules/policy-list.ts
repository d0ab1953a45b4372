import type { Logger } from '../../../../base/host.ts'
import { NamePattern } from '../../../../base/name-pattern.ts'
import type { PolicyKind } from '../types/change.ts'
import { type Policy, QUEUE_TYPES, type QueueType } from '../types/definitions.ts'
import { textOf } from '../types/table.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import { isSettingOf, SETTINGS } from './settings.ts'
import { checkName } from './value-checks.ts'

export type PolicyTarget = QueueType | 'exchange'

const TARGETS = new Map<string, readonly PolicyTarget[]>([
  ['queues', QUEUE_TYPES],
  ['classic_queues', ['classic']],
  ['quorum_queues', ['quorum']],
  ['streams', ['stream']],
  ['exchanges', ['exchange']],
  ['all', [...QUEUE_TYPES, 'exchange']],
])

interface Entry {
  readonly policy: Policy
  readonly pattern: NamePattern
  readonly targets: readonly PolicyTarget[]
}

/** The policies or the operator policies of a virtual host. */
export class PolicyList {
  readonly #log: Logger
  readonly #byName = new Map<string, Entry>()
  #ranked: Entry[] | undefined

  constructor(log: Logger) {
    this.#log = log
  }

  find(name: string): Policy | undefined {
    return this.#byName.get(name)?.policy
  }

  *all(): Iterable<Policy> {
    for (const { policy } of this.#byName.values()) yield policy
  }

  put(policy: Policy): void {
    const targets = targetsOf(policy)
    this.#byName.set(policy.name, { policy, pattern: new NamePattern(policy.pattern), targets })
    this.#ranked = undefined
  }

  delete(name: string): void {
    this.#byName.delete(name)
    this.#ranked = undefined
  }

  /** Yields the policies that match a name, ordered by descending priority and then by name. */
  *matches(target: PolicyTarget, name: string): Iterable<Policy> {
    this.#ranked ??= [...this.#byName.values()].sort(
      ({ policy: a }, { policy: b }) => b.priority - a.priority || (a.name < b.name ? -1 : 1),
    )
    for (const { pattern, policy, targets } of this.#ranked) {
      if (!targets.includes(target)) continue
      const isFound = pattern.search(name)
      if (isFound) yield policy
      if (isFound === undefined)
        this.#log.warn(
          { policy: policy.name, skipped: name },
          'a policy is skipped for one name because its pattern is too slow; simplify it',
        )
    }
  }
}

/** Returns the types that a policy can match. A queue type that does not support one of its keys is excluded. */
export function targetsOf({ applyTo, definition }: Pick<Policy, 'applyTo' | 'definition'>): PolicyTarget[] {
  // RabbitMQ lets a policy with `queue-version` match all queue types.
  const keys = Object.keys(definition).filter((key) => key !== 'queue-version')
  const fits = (target: PolicyTarget): boolean =>
    target === 'exchange' || keys.every((key) => isSettingOf(target, key))
  return TARGETS.get(applyTo)?.filter(fits) ?? []
}

/** Validates a policy. @throws MqError invalidParameter */
export function checkPolicy(kind: PolicyKind, policy: Policy): void {
  checkName('the policy name', policy.name)
  if (!TARGETS.has(policy.applyTo))
    throw invalidRequest(
      `apply-to '${policy.applyTo}' unrecognised; should be one of: ${[...TARGETS.keys()].join(', ')}`,
    )
  if (!Number.isFinite(policy.priority)) throw invalidRequest('priority must be a number')
  if (new NamePattern(policy.pattern).search('') === undefined)
    throw invalidRequest('the pattern is too slow')
  const entries = Object.entries(policy.definition)
  if (entries.length === 0) throw invalidRequest('no policy provided')
  const unknown: string[] = []
  for (const [key, value] of entries) {
    const setting = SETTINGS.get(key)
    if (!setting?.policy || (kind === 'operatorPolicy' && setting.policy === 'user')) unknown.push(key)
    else if (setting.check(value)) throw invalidRequest(`${textOf(value)} is not a valid ${key} value`)
  }
  if (unknown.length > 0) throw invalidRequest(`${textOf(unknown)} are not recognised policy settings`)
}
