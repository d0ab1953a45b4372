import { Code, type Duration } from '../codec/generated/definition.ts'
import { msOf } from '../codec/times.ts'
import { Refusal } from '../status.ts'

/** Longest long poll, as in RocketMQ's proxy. */
export const POLLING_MS_MAX = 20_000

/** RocketMQ's proxy refuses every receive whose deadline is shorter than this. */
const DEADLINE_MS_MIN = 5000

/** A long poll ends this long before the call's deadline, but not before half of the time has passed. */
const MARGIN_MS = 1500

/** The fraction of a call's deadline that a long poll uses if the client states no polling time. */
const DEADLINE_SHARE_MAX = 3 / 4

const MS_BY_UNIT: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
}

/** Converts the `grpc-timeout` header to milliseconds. Infinity if there is none. */
export function timeoutMsOf(header: string | undefined): number {
  const [, amount, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(header ?? '') ?? []
  return amount === undefined ? Number.POSITIVE_INFINITY : Number(amount) * (MS_BY_UNIT[unit] ?? 0)
}

/**
 * Returns how long a receive waits for messages. Some clients state only a deadline, and some leave no margin between
 * polling time and deadline.
 * @throws Refusal
 */
export function pollingMsOf(requested: Duration | undefined, timeoutMs: number): number {
  const wantedMs = requested ? msOf(requested) : 0
  if (wantedMs < 0)
    throw new Refusal(
      Code.ILLEGAL_POLLING_TIME,
      `long_polling_timeout must not be negative, got ${wantedMs} ms`,
    )
  if (timeoutMs < DEADLINE_MS_MIN && wantedMs > timeoutMs + MARGIN_MS)
    throw new Refusal(
      Code.ILLEGAL_POLLING_TIME,
      `long_polling_timeout is ${wantedMs} ms, but the deadline of the call is in ${Math.round(timeoutMs)} ms. Allow at least ${DEADLINE_MS_MIN} ms`,
    )
  return Math.min(
    wantedMs || timeoutMs * DEADLINE_SHARE_MAX,
    POLLING_MS_MAX,
    Math.max(timeoutMs - MARGIN_MS, timeoutMs / 2),
  )
}
