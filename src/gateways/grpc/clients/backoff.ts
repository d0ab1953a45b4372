import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { JsonFields, readInteger } from '../../../protocol/json/json-fields.ts'
import type { GroupRetryPolicy } from '../../../protocol/model/subscription-group-config.ts'
import type { Draft } from '../codec/codec.ts'
import type { RetryPolicy } from '../codec/generated/definition.ts'
import { timeOf } from '../codec/times.ts'

/** The defaults are those of RocketMQ. */
const EXPONENTIAL = { initial: 5000, max: 7_200_000, multiplier: 2 }
const DELAYS_MS = [1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200].map(
  (seconds) => seconds * 1000,
)

type Exponential = Readonly<typeof EXPONENTIAL>

/** The delays of retries in ms. The last one of a list holds for all further retries. */
export type Backoff = Exponential | { readonly next: readonly number[] }

/** The broker stores the parameters of a policy as they were given, so they can be invalid. */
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

/** @param attempt the one that has failed, from 1 */
export function delayMsOf(backoff: Backoff, attempt: number): number {
  if ('next' in backoff) return backoff.next[Math.min(attempt, backoff.next.length) - 1] ?? 0
  return Math.min(backoff.initial * backoff.multiplier ** (attempt - 1), backoff.max)
}

export function retryPolicyOf(backoff: Backoff, maxAttempts: number): Draft<RetryPolicy> {
  if ('next' in backoff) return { maxAttempts, customizedBackoff: { next: backoff.next.map(timeOf) } }
  const { initial, max, multiplier } = backoff
  return { maxAttempts, exponentialBackoff: { initial: timeOf(initial), max: timeOf(max), multiplier } }
}

/**
 * Early clients for Node.js know only exponential backoff, and read its seconds as milliseconds. With a list they would
 * give up a FIFO message at its first failure. So a list becomes the curve from its first delay to its last one.
 */
export function earlyNodePolicyOf(backoff: Backoff, maxAttempts: number): Draft<RetryPolicy> {
  const { initial, max, multiplier } = 'next' in backoff ? curveOf(backoff.next, maxAttempts - 1) : backoff
  return retryPolicyOf({ initial: initial * 1000, max: max * 1000, multiplier }, maxAttempts)
}

function curveOf(next: readonly number[], retryCount: number): Exponential {
  const used = next.slice(0, retryCount).map((ms) => Math.max(ms, 1))
  const [initial = 1] = used
  const max = Math.max(used.at(-1) ?? 1, initial)
  return { initial, max, multiplier: (max / initial) ** (1 / Math.max(used.length - 1, 1)) }
}

/** @throws MqError badBody */
function readBackoff({ customizedRetryPolicy, exponentialRetryPolicy, type }: GroupRetryPolicy): Backoff {
  if (type === 'EXPONENTIAL') {
    const fields = new JsonFields(exponentialRetryPolicy ?? {}, 'exponentialRetryPolicy')
    const read = (name: keyof Exponential): number => fields.number(name, EXPONENTIAL[name])
    return { initial: read('initial'), max: read('max'), multiplier: read('multiplier') }
  }
  const own = new JsonFields(customizedRetryPolicy ?? {}, 'customizedRetryPolicy').list('next', readInteger)
  return { next: own.length > 0 ? own : DELAYS_MS }
}
