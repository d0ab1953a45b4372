import type { StoreStanding } from '../../protocol/body/replication-status.ts'
import { NO_POSITION } from '../../replication/raft/log/entry.ts'
import type { MemberBroker } from './member-broker.ts'

/** What a recovery compares. Without a Raft log, the seal tells how far the store has come. */
export function storeStandingOf({ broker, damage, fitness, node, seal }: MemberBroker): StoreStanding {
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
