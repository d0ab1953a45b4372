// What the feature `queue-rules` changes for existing queues, for the dry run of an upgrade.
import type { Steps } from '../../base/steps.ts'
import type { Queue } from '../queues/model/queue.ts'
import { titleOf } from './model/host-error.ts'
import type { EffectiveRules } from './rules/effective-rules.ts'
import { deadLetterQueueOf } from './rules/jms-rules.ts'
import type { VirtualHost } from './virtual-host.ts'

/** The list must fit into the header of a response. */
const BYTES_MAX = 100_000

/** @returns a sentence for each queue */
export function* findingRuleChanges(hosts: readonly VirtualHost[]): Steps<string[]> {
  const lines: string[] = []
  let [bytes, unlisted] = [0, 0]
  for (const { name, queues, state } of hosts)
    for (const queue of queues.all()) {
      const changes = changesOf(queue, state.rules.rulesOf(queue, false), state.rules.rulesOf(queue, true))
      yield
      if (changes.length === 0) continue
      const line = `${titleOf('queue', queue.name, name)}: ${changes.join('; ')}.`
      bytes += Buffer.byteLength(JSON.stringify(line))
      if (bytes <= BYTES_MAX) lines.push(line)
      else unlisted++
    }
  lines.sort()
  return unlisted > 0 ? [...lines, `${unlisted} more queues change.`] : lines
}

function changesOf(queue: Queue, before: EffectiveRules, after: EffectiveRules): string[] {
  const changes: string[] = []
  const { jms, policies, returnsMax } = after
  for (const kind of ['policy', 'operatorPolicy'] as const)
    if (policies[kind] !== before.policies[kind])
      changes.push(
        `the policy ${policies[kind] ?? 'none'} applies instead of ${before.policies[kind] ?? 'none'}`,
      )
  const [keys, keysBefore] = [after, before].map((each) => Object.keys(each.policies.definition).join(', '))
  if (keys !== keysBefore) changes.push(`its policy keys change from [${keysBefore}] to [${keys}]`)
  if (queue.lists().some(({ count }) => count > 0) && 'message-ttl' in policies.definition)
    changes.push('its stored messages keep their present time to live, whatever a policy sets')
  if (queue.shape.lifetime === 'durable' && after.ignoresPriority && !before.ignoresPriority)
    changes.push('it delivers in the order of arrival, unless a policy sets jms-priorities')
  if (jms.isForAllDeaths && !before.jms.isForAllDeaths && jms.deadLetterQueue !== undefined)
    changes.push(
      `dead letters without an exchange go to ${deadLetterQueueOf(queue.name, jms.deadLetterQueue)}`,
    )
  if (returnsMax !== before.returnsMax)
    changes.push(
      Number.isFinite(returnsMax)
        ? `a message dies after ${returnsMax + 1} deliveries`
        : 'its delivery limit ends',
    )
  return changes
}
