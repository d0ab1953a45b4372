// Finds what the format feature `queue-rules` would change for existing queues, for an upgrade's dry run.
import { MqError } from '../../../base/errors.ts'
import type { Steps } from '../../../base/steps.ts'
import { mayOverflow } from '../../../broker/queues/delivery/expiry.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { EffectiveRules } from './rules/effective-rules.ts'
import { deadLetterQueueOf } from './rules/jms-rules.ts'
import { textOf } from './types/table.ts'
import { titleOf } from './types/vhost-error.ts'
import type { VirtualHost } from './virtual-host.ts'

/** The size limit of the list of changes, which must fit into a response header. */
const BYTES_MAX = 100_000

const LIMITS = ['ttlMs', 'unusedMsMax', 'countMax', 'bytesMax'] as const

/** @returns a sentence for each queue @throws MqError refused if a change would drop stored messages */
export function* findingRuleChanges(hosts: readonly VirtualHost[]): Steps<string[]> {
  const lines: string[] = []
  let [bytes, unlisted] = [0, 0]
  for (const { name, queues, state } of hosts)
    for (const queue of queues.all()) {
      const [before, after] = [state.rules.rulesOf(queue, false), state.rules.rulesOf(queue, true)]
      const changes = changesOf(queue, before, after)
      if (hasMessages(queue) && mayDropMore(before, after)) throw messageLossError(queue, after)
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

function hasMessages(queue: Queue): boolean {
  return queue.lists().some(({ count }) => count > 0)
}

function mayDropMore(before: EffectiveRules, after: EffectiveRules): boolean {
  return LIMITS.some((limit) => after[limit] < before[limit]) || (mayOverflow(after) && !mayOverflow(before))
}

function messageLossError({ name, shape }: Queue, { policies }: EffectiveRules): MqError {
  return new MqError(
    'refused',
    `the policy ${textOf(policies.definition)} would begin to apply to ${titleOf('queue', name, shape.space)}, and could drop its messages. Set its apply-to to classic_queues, also in amqpDefinitionsFile if that has the policy, or empty the queue`,
  )
}

function changesOf(queue: Queue, before: EffectiveRules, after: EffectiveRules): string[] {
  const changes: string[] = []
  const { jms, policies, returnsMax } = after
  const [policy, policyBefore] = [textOf(policies.definition), textOf(before.policies.definition)]
  if (policy !== policyBefore) changes.push(`its policy changes from ${policyBefore} to ${policy}`)
  if (hasMessages(queue) && 'message-ttl' in policies.definition)
    changes.push('its stored messages keep their time to live if the policy changes')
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
