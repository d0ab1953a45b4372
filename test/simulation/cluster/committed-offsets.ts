import type { Broker } from '#ternmq/broker/broker.ts'
import type { ClusterLedger } from './cluster-ledger.ts'

const GROUPS = new Set(['pushed', 'popped', 'ordered'])

/**
 * I4: checks the offsets that the groups have committed at a broker.
 * @param rules `hasChanged` is whether a slave has become the master, so that consumers can be ahead of it.
 *   Offsets are compared with earlier ones of the same `place`
 */
export function checkCommitted(
  ledger: ClusterLedger,
  broker: Broker,
  { hasChanged = false, place = 'the broker' }: { hasChanged?: boolean; place?: string },
): void {
  const endOf = (topic: string, queueId: number): number => {
    // a member that copies a snapshot has its offsets before its messages
    if (broker.role.isSlave) return Number.POSITIVE_INFINITY
    const queue = broker.store.queues.existing(topic, queueId)
    return (hasChanged ? queue?.nextOffset : queue?.maxOffset) ?? 0
  }
  for (const { group, topic, offsets } of broker.offsets.all()) {
    if (!GROUPS.has(group)) continue
    for (const [queueId, offset] of offsets.entries()) {
      const rules = { maxOffset: endOf(topic, queueId), mayFall: group !== 'ordered' || hasChanged }
      if (offset >= 0) ledger.committed(`${topic}/${queueId} by ${group} at ${place}`, offset, rules)
    }
  }
}
