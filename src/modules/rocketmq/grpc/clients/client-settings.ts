import type { Broker } from '../../../../broker/broker.ts'
import { liteRulesOf } from '../../../../protocol/model/lite-attributes.ts'
import { LITE_TOPIC_LENGTH_MAX } from '../../../../protocol/model/lite-names.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import type { Draft } from '../codec/codec.ts'
import { Language, type Settings } from '../codec/generated/definition.ts'
import { timeOf } from '../codec/times.ts'
import type { GrpcSettings } from '../grpc-parts.ts'
import { isEarlyNodeClient } from '../node-client.ts'
import { backoffOf, earlyNodePolicyOf, retryPolicyOf } from '../receive/backoff.ts'
import { POLLING_MS_MAX } from '../receive/polling-time.ts'
import { BATCH_SIZE_MAX } from '../receive/receive.ts'
import { isLiteType } from './client-types.ts'

/** The retry policy for producers. Like `RETRY_TIMES` for consumers, it is RocketMQ's default. */
const PRODUCER_POLICY = retryPolicyOf({ initial: 10, max: 1000, multiplier: 2 }, 3)
const RETRY_TIMES = 16

/**
 * Whether a client may miss the response to its first settings. Early Node.js clients send them after their first route
 * lookup, but listen only after the last one. Their start would then take five minutes.
 */
export function mayMissSettings(given: Settings): boolean {
  const topics = given.subscription?.subscriptions ?? given.publishing?.topics ?? []
  return topics.length > 1 && isOfEarlyNode(given)
}

function isOfEarlyNode({ userAgent }: Settings): boolean {
  return userAgent?.language === Language.NODE_JS && isEarlyNodeClient('NODE_JS', userAgent.version)
}

/** Returns a client's settings with the values that the broker decides, such as limits and the retry policy. */
export function completedSettings(given: Settings, broker: Broker, settings: GrpcSettings): Draft<Settings> {
  const { publishing, subscription } = given
  const common = { ...given, metric: { on: false } }
  if (!subscription) {
    const limits = {
      maxBodySize: broker.settings.maxMessageSize,
      validateMessageType: settings.enableTopicMessageTypeCheck,
    }
    return { ...common, backoffPolicy: PRODUCER_POLICY, publishing: { ...publishing, ...limits } }
  }
  const name = subscription.group?.name ?? ''
  const { consumeMessageOrderly: fifo, retryMaxTimes } =
    broker.groups.get(name) ?? subscriptionGroupConfig(name)
  const maxAttempts = Math.min((retryMaxTimes < 0 ? RETRY_TIMES : retryMaxTimes) + 1, 2 ** 31 - 1)
  const policyOf = fifo && isOfEarlyNode(given) ? earlyNodePolicyOf : retryPolicyOf
  return {
    ...common,
    publishing: undefined,
    backoffPolicy: policyOf(backoffOf(name, broker), maxAttempts),
    subscription: {
      ...subscription,
      fifo,
      ...(isLiteType(given.clientType) && {
        liteSubscriptionQuota: liteRulesOf(broker.groups.get(name)).quota,
        maxLiteTopicSize: LITE_TOPIC_LENGTH_MAX,
      }),
      receiveBatchSize: BATCH_SIZE_MAX,
      longPollingTimeout: timeOf(POLLING_MS_MAX),
    },
  }
}
