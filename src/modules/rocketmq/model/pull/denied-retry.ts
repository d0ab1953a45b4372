import type { Role } from '../../../../broker/role.ts'
import { hiddenCopyError } from '../../../../broker/topics/retries/copy-filter.ts'
import { retryTopicOf } from '../../../../protocol/model/names.ts'
import type { MessageRetry } from '../retry/message-retry.ts'
import type { PullRequest } from './message-puller.ts'

/**
 * Reschedules a retry that an access policy hides from its consumer, so that a pull can skip it. Otherwise it would
 * block the retries of the group's other topics.
 * @throws MqError if no copy was stored. The pull must not advance then
 */
export async function postponeDeniedRetry(
  { retry, role }: { readonly retry: MessageRetry; readonly role: Role },
  { group, topic }: PullRequest,
  physicalOffset: number,
): Promise<void> {
  if (role.isSlave || topic !== retryTopicOf(group)) throw hiddenCopyError(topic)
  const result = await retry.sendBack({
    group,
    physicalOffset,
    delayLevel: 0,
    reconsumeTimesMax: undefined,
    isUnitMode: false,
    cause: 'denied',
  })
  if (result !== 'retry' && result !== 'deadLetter') throw hiddenCopyError(topic)
}
