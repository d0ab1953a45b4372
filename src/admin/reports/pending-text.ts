import { ClientError } from '../../client/client-error.ts'
import { decodePendingCounts, type PendingCounts } from '../../protocol/body/pending-counts.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import type { ReportScope } from './reporting-cluster.ts'

const PENDING_KIND_LABELS = [
  ['delayed', 'delayed message', 'delayed messages'],
  ['half', 'uncommitted message', 'uncommitted messages'],
  ['held', 'unacknowledged message', 'unacknowledged messages'],
  ['retries', 'retry', 'retries'],
] as const

/** Counts a broker's delayed, uncommitted, unacknowledged and retry messages. Undefined if unsupported or denied. */
export async function pendingAt(
  cluster: Cluster,
  { address }: BrokerAddress,
  { group, topic }: ReportScope,
): Promise<PendingCounts | undefined> {
  try {
    return decodePendingCounts(
      (await cluster.broker(address, RequestCode.TERN_COUNT_PENDING, { group, topic })).body,
    )
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}

/** Adds up the counts of several brokers. */
export function pendingSum(counts: readonly (PendingCounts | undefined)[]): PendingCounts {
  const sum = (kind: (typeof PENDING_KIND_LABELS)[number][0]): number =>
    counts.reduce((total, each) => total + (each?.[kind] ?? 0), 0)
  const isPartial = counts.some((each) => each?.isPartial !== false)
  return { delayed: sum('delayed'), half: sum('half'), held: sum('held'), retries: sum('retries'), isPartial }
}

/**
 * Describes the summed pending counts, as in "2 delayed messages, 1 retry".
 * @returns empty if it is certain that nothing is pending
 */
export function pendingText(counts: readonly (PendingCounts | undefined)[]): string {
  const sums = pendingSum(counts)
  const text = PENDING_KIND_LABELS.flatMap(([kind, one, many]) => {
    const sum = sums[kind]
    return sum === 0 ? [] : [`${sum} ${sum === 1 ? one : many}`]
  }).join(', ')
  if (!sums.isPartial) return text
  return text === '' ? 'an unknown number of messages' : `at least ${text}`
}
