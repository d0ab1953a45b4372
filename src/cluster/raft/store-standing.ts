import type { StoreSummary } from '../../protocol/body/replication-status.ts'
import { NO_POSITION } from '../../replication/raft/log/entry.ts'
import type { MemberBroker } from './member-broker.ts'

/** Returns the summary by which a group recovery compares stores. Without a Raft log, the seal file gives its end. */
export function storeStandingOf({ broker, damage, fitness, node, seal }: MemberBroker): StoreSummary {
  const place = node?.report ?? seal
  const { index, term } = place?.last ?? NO_POSITION
  return {
    groupId: place?.groupId ?? '',
    lastTerm: term,
    lastIndex: index,
    newestMs: broker.store.lastStoreTimestampMs,
    isDamaged: damage !== undefined || fitness.handicap?.kind === 'incomplete',
  }
}
