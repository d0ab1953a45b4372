import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import type { Broker } from '../broker.ts'
import { retentionRuleOf } from '../retention/retention-rule.ts'

/** Leaves the feature level and the present settings of topics as TernMQ 0.2.0 would have stored them. */
export function asOlderSettings({ policies, store }: Broker): void {
  store.features.adopt(FIRST_LEVEL)
  for (const [topic, policy] of policies.table.all)
    policies.table.set(topic, { ...policy, ...retentionRuleOf(policy.configs, []), adopted: [] })
}
