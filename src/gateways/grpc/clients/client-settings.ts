import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { JsonFields, readInteger } from '../../../protocol/json/json-fields.ts'
import {
  type GroupRetryPolicy,
  subscriptionGroupConfig,
} from '../../../protocol/model/subscription-group-config.ts'
import type { Draft } from '../codec/codec.ts'
import type { RetryPolicy, Settings } from '../codec/generated/definition.ts'
import { timeOf } from '../codec/times.ts'
import type { GrpcSettings } from '../grpc-parts.ts'
import { POLLING_MS_MAX } from '../receive/polling-time.ts'
import { BATCH_SIZE_MAX } from '../receive/receive.ts'

/** All defaults are those of RocketMQ. */
const PRODUCER_POLICY: Draft<RetryPolicy> = {
  maxAttempts: 3,
  exponentialBackoff: { initial: timeOf(10), max: timeOf(1000), multiplier: 2 },
}
const EXPONENTIAL = { initial: 5000, max: 7_200_000, multiplier: 2 }
const DELAYS_MS = [1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200].map(
  (seconds) => seconds * 1000,
)
const RETRY_TIMES = 16

/** Adds what the broker decides to the settings of a client. */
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
  const {
    consumeMessageOrderly: fifo,
    groupRetryPolicy,
    retryMaxTimes,
  } = broker.groups.get(name) ?? subscriptionGroupConfig(name)
  const maxAttempts = Math.min((retryMaxTimes < 0 ? RETRY_TIMES : retryMaxTimes) + 1, 2 ** 31 - 1)
  return {
    ...common,
    publishing: undefined,
    backoffPolicy: { maxAttempts, ...usableBackoffOf(groupRetryPolicy, name, broker) },
    subscription: {
      ...subscription,
      fifo,
      receiveBatchSize: BATCH_SIZE_MAX,
      longPollingTimeout: timeOf(POLLING_MS_MAX),
    },
  }
}

/** The broker stores the parameters of a policy as they were given. */
function usableBackoffOf(policy: GroupRetryPolicy, group: string, { host }: Broker): Draft<RetryPolicy> {
  try {
    return backoffOf(policy)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    host.log.warn(
      { group, error: error.message },
      'the retry policy of a group is invalid; using the default delays',
    )
    return backoffOf({ type: policy.type })
  }
}

/** @throws MqError badBody */
function backoffOf({
  customizedRetryPolicy,
  exponentialRetryPolicy,
  type,
}: GroupRetryPolicy): Draft<RetryPolicy> {
  if (type === 'EXPONENTIAL') {
    const fields = new JsonFields(exponentialRetryPolicy ?? {}, 'exponentialRetryPolicy')
    const read = (name: keyof typeof EXPONENTIAL): number => fields.number(name, EXPONENTIAL[name])
    return {
      exponentialBackoff: {
        initial: timeOf(read('initial')),
        max: timeOf(read('max')),
        multiplier: read('multiplier'),
      },
    }
  }
  const own = new JsonFields(customizedRetryPolicy ?? {}, 'customizedRetryPolicy').list('next', readInteger)
  return { customizedBackoff: { next: (own.length > 0 ? own : DELAYS_MS).map(timeOf) } }
}
