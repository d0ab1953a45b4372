import type { SubscriptionGroupConfig } from '../../../../../protocol/model/subscription-group-config.ts'

/** Default retry limit, as in RocketMQ's SubscriptionGroupConfig. */
const RETRY_TIMES_DEFAULT = 16

/** Returns the number of redeliveries before a popped message becomes a dead letter. */
export function retryLimitOf(group: SubscriptionGroupConfig | undefined): number {
  return group && group.retryMaxTimes >= 0 ? group.retryMaxTimes : RETRY_TIMES_DEFAULT
}
