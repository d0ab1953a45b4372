import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { decidingEntry, hasDeny, isDenied, type Policies } from '../../../../auth/policy.ts'
import type { Principal } from '../../../../auth/principal.ts'
import { VHOST_OPERATIONS } from '../../../../auth/vhost-policies.ts'
import { topicOfKey } from '../../../../protocol/model/topic-spellings.ts'
import type { DenialTest } from '../../../amqp/model/types/vhost-extension.ts'
import { decidingRule, NO_RULES, ownDenialsIn, sectionOf } from '../../../mqtt/model/devices/device-rules.ts'
import type { DeviceTables } from '../../../mqtt/model/devices/device-tables.ts'
import { nameOfRoutingKey } from '../../../mqtt/model/types/foreign.ts'
import type { TopicAccess } from '../topics/topic-access.ts'

type Action = 'read' | 'write'

interface CachedTests extends Readonly<Record<Action, DenialTest | undefined>> {
  readonly user: Principal
  readonly policies: Principal['policies']
  readonly revision: number
}

/** Applies a user's Deny for a topic or an MQTT topic to the messages of `amq.topic`, which the three share. */
export class MessageDenials {
  readonly #access: TopicAccess
  readonly #devices: DeviceTables
  readonly #byLogin = new WeakMap<VhostLogin, CachedTests>()

  constructor(access: TopicAccess, devices: DeviceTables) {
    this.#access = access
    this.#devices = devices
  }

  /** Returns a test of routing keys. Undefined if the user has no such Deny, as most have not. */
  testFor(login: VhostLogin, action: Action): DenialTest | undefined {
    const { user } = login
    if (!user) return undefined
    const { policies } = user
    const revision = this.#devices.rules.revision + this.#devices.passwords.revision
    const known = this.#byLogin.get(login)
    if (known?.user === user && known.policies === policies && known.revision === revision)
      return known[action]
    const { ip } = login.caller.source
    const tests = {
      user,
      policies,
      revision,
      read: this.#compile(user, 'read', ip),
      write: this.#compile(user, 'write', ip),
    }
    this.#byLogin.set(login, tests)
    return tests[action]
  }

  /** A Deny with a pattern applies only to topics that exist, or `Topic:*` would stop all of `amq.topic` and MQTT. */
  isTopicDenied(policies: Policies, name: string, ip: string): boolean {
    const entry = decidingEntry(
      policies,
      { resource: { type: 'Topic', name }, anyOf: VHOST_OPERATIONS.read.anyOf },
      ip,
    )?.entry
    return (
      entry?.decision === 'Deny' &&
      (entry.resource.kind === 'literal' || this.#access.destination(name) !== undefined)
    )
  }

  #compile(user: Principal, action: Action, ip: string): DenialTest | undefined {
    const { name, policies } = user
    const { anyOf } = VHOST_OPERATIONS[action]
    const { passwords, rules } = this.#devices
    const hasOwnRules =
      !user.isSuper && user.token?.hasExternalUser !== false && passwords.get(name) === undefined
    const denials = hasOwnRules ? ownDenialsIn(rules.get(sectionOf(name))) : NO_RULES
    // A publish to a topic has its own check.
    const ofTopics =
      action === 'read' && policies && hasDeny(policies, 'Topic', anyOf, ip) ? policies : undefined
    const ofMqtt = policies && hasDeny(policies, 'Mqtt', anyOf, ip) ? policies : undefined
    if (denials.length === 0 && !ofTopics && !ofMqtt) return undefined
    return (key) => {
      if (ofTopics && this.isTopicDenied(ofTopics, topicOfKey(key), ip)) return true
      if (denials.length === 0 && !ofMqtt) return false
      const name = nameOfRoutingKey(key)
      if (decidingRule(denials, action, name)) return true
      return ofMqtt !== undefined && isDenied(ofMqtt, { resource: { type: 'Mqtt', name }, anyOf }, ip)
    }
  }
}
