import { policyBytesOf } from './estimates.ts'
import { inertSettings } from './rules/inert-settings.ts'
import { hasJmsSetting, hasPerQueueDeadLetters } from './rules/jms-rules.ts'
import { checkPolicy, type PolicyTarget } from './rules/policy-list.ts'
import type { Change, PolicyKind } from './types/change.ts'
import type { Policy } from './types/definitions.ts'
import { isEqual, NO_FIELDS, type Table } from './types/table.ts'
import type { VhostState } from './vhost-state.ts'

/** A policy may grow by this much even when memory is full, so that an operator can still add a limit. */
const SMALL_CHANGE_BYTES = 1024

/** Changes the policies or the operator policies of a virtual host. They apply to existing queues at once. */
export class VhostPolicies {
  readonly #state: VhostState
  readonly #kind: PolicyKind
  readonly #changed: () => void

  constructor(state: VhostState, kind: PolicyKind, changed: () => void) {
    this.#state = state
    this.#kind = kind
    this.#changed = changed
  }

  all(): Policy[] {
    return [...this.#state.rules.lists[this.#kind].all()]
  }

  find(name: string): Policy | undefined {
    return this.#state.rules.lists[this.#kind].find(name)
  }

  /** Returns the two best-matching policies for a name, if their priorities are equal. The first one applies. */
  tiedPolicies(target: PolicyTarget, name: string): string[] {
    const [first, second] = this.#state.rules.lists[this.#kind].matches(target, name)
    return first && second?.priority === first.priority ? [first.name, second.name] : []
  }

  /** Creates or replaces a policy. @returns whether it is new */
  put({ name, pattern, applyTo, priority, definition }: Policy): boolean {
    const policy = { name, pattern, applyTo, priority, definition }
    checkPolicy(this.#kind, policy)
    if (hasJmsSetting(definition)) this.#state.parts.useJms()
    const before = this.find(name)
    if (hasPerQueueDeadLetters(definition) && !(before && hasPerQueueDeadLetters(before.definition)))
      this.#state.parts.useQueueRules()
    if (before && isEqual({ ...before }, policy)) return false
    const addedBytes = policyBytesOf(policy) - (before ? policyBytesOf(before) + SMALL_CHANGE_BYTES : 0)
    if (addedBytes > 0) this.#state.parts.memory.admit('definitions', addedBytes)
    this.#record(['+policy', this.#kind, policy], definition)
    const settings = inertSettings(definition)
    if (settings.length > 0)
      this.#state.parts.log.warn(
        { vhost: this.#state.name, policy: name, settings },
        'some policy keys have no effect',
      )
    return !before
  }

  /** Deletes a policy. @returns whether it existed */
  delete(name: string): boolean {
    if (!this.find(name)) return false
    this.#record(['-policy', this.#kind, name])
    return true
  }

  #record(change: Change, definition: Table = NO_FIELDS): void {
    const { name, parts, rules } = this.#state
    // Existing messages keep their current TTL, which any policy change could otherwise alter.
    if ('message-ttl' in definition || rules.hasKey('message-ttl')) parts.engine.keepTtls(name)
    this.#state.record(change)
    this.#changed()
  }
}
