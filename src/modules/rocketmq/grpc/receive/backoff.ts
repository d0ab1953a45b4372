import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { type Backoff, type Exponential, readBackoff } from '../../../../protocol/model/retry-backoff.ts'
import type { Draft } from '../codec/codec.ts'
import type { RetryPolicy } from '../codec/generated/definition.ts'
import { timeOf } from '../codec/times.ts'

/** Returns a group's retry delays. Policies are stored unchecked, so an invalid one gets the defaults. */
export function backoffOf(group: string, { groups, host }: Broker): Backoff {
  const policy = groups.get(group)?.groupRetryPolicy ?? { type: 'CUSTOMIZED' }
  try {
    return readBackoff(policy)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    host.log.warn(
      { group, error: error.message },
      'the retry policy of a group is invalid; using the default delays',
    )
    return readBackoff({ type: policy.type })
  }
}

export function retryPolicyOf(backoff: Backoff, maxAttempts: number): Draft<RetryPolicy> {
  if ('next' in backoff) return { maxAttempts, customizedBackoff: { next: backoff.next.map(timeOf) } }
  const { initial, max, multiplier } = backoff
  return { maxAttempts, exponentialBackoff: { initial: timeOf(initial), max: timeOf(max), multiplier } }
}

/**
 * Converts a retry policy for early Node.js clients, which know only exponential backoff and read its seconds as
 * milliseconds. With a list of delays they would drop a FIFO message at its first failure, so a list becomes a curve.
 */
export function earlyNodePolicyOf(backoff: Backoff, maxAttempts: number): Draft<RetryPolicy> {
  const { initial, max, multiplier } =
    'next' in backoff ? exponentialBackoffOf(backoff.next, maxAttempts - 1) : backoff
  return retryPolicyOf({ initial: initial * 1000, max: max * 1000, multiplier }, maxAttempts)
}

function exponentialBackoffOf(next: readonly number[], retryCount: number): Exponential {
  const used = next.slice(0, retryCount).map((ms) => Math.max(ms, 1))
  const [initial = 1] = used
  const max = Math.max(used.at(-1) ?? 1, initial)
  return { initial, max, multiplier: (max / initial) ** (1 / Math.max(used.length - 1, 1)) }
}
