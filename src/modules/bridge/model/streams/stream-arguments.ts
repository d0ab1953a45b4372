import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { isList, type Table, Timestamp, textOf, type Value } from '../../../amqp/model/types/table.ts'
import { invalidRequest } from '../../../amqp/model/types/vhost-error.ts'
import type { TailStart } from '../topics/topic-tail.ts'
import type { RetentionLimits } from '../topics/vhost-topics.ts'

export const OFFSET_FIELD = 'x-stream-offset'

const DAY_SECONDS = 86_400
const UNIT_SECONDS: Readonly<Record<string, number>> = {
  Y: 365 * DAY_SECONDS,
  M: 30 * DAY_SECONDS,
  D: DAY_SECONDS,
  h: 3600,
  m: 60,
  s: 1,
}

/** Reads an age such as `7D`. Undefined if it is invalid. */
function ageMsOf(value: Value | undefined): number | undefined {
  const [, count, unit = ''] = /^(\d+)(.)$/.exec(typeof value === 'string' ? value : '') ?? []
  const ms = 1000 * Number(count) * (UNIT_SECONDS[unit] ?? 0)
  return ms > 0 ? Math.min(ms, Number.MAX_SAFE_INTEGER) : undefined
}

/** Returns a stream's retention limits. @param settings its arguments, merged with its policies */
export function retentionLimitsOf({ 'max-age': age, 'max-length-bytes': bytes }: Table): RetentionLimits {
  return { ms: ageMsOf(age) ?? -1, bytes: typeof bytes === 'number' ? bytes : -1 }
}

/**
 * Returns where a stream consumer starts, from its `x-stream-offset` argument.
 * @throws HostError preconditionFailed
 */
export function startOffsetOf(
  { [OFFSET_FIELD]: value = 'next' }: Table,
  view: QueueView,
  nowMs: number,
  title: string,
): TailStart {
  const { maxOffset, nextOffset } = view.queue
  if (value === 'first') return view.start
  if (value === 'last') return Math.max(nextOffset - 1, view.start)
  if (value === 'next') return nextOffset
  if (typeof value === 'number' && Number.isInteger(value)) return Math.max(value, view.start)
  const timeMs = value instanceof Timestamp ? 1000 * value.seconds : nowMs - (ageMsOf(value) ?? Number.NaN)
  if (Number.isNaN(timeMs))
    throw invalidRequest(
      `invalid arg '${OFFSET_FIELD}' for ${title}: {invalid_stream_offset_arg,${textOf(value)}}`,
    )
  return async () => Math.min(await view.offsetAt(Math.max(timeMs, 0)), maxOffset)
}

/** Returns a header test from a consumer's `x-stream-filter` argument, or undefined if it has none. */
export function filterOf(table: Table): ((headers: Table) => boolean) | undefined {
  const { 'x-stream-filter': wanted, 'x-stream-match-unfiltered': wantsOthers } = table
  if (wanted === undefined) return undefined
  const values = new Set(isList(wanted) ? wanted : [wanted])
  return ({ 'x-stream-filter-value': value }) =>
    value === undefined ? wantsOthers === true : values.has(value)
}
