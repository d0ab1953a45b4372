import type { StoredTable } from '../../broker/metadata/metadata.ts'
import { BrokerFixture } from '../../broker/test-kit/broker-fixture.ts'
import { protocols } from '../protocols.ts'

/** The tables of a broker with all protocols. Each declares its file in `config/`. */
export function declaredTables(): readonly StoredTable[] {
  const features = protocols.flatMap((protocol) => protocol.features ?? [])
  // only a Raft member has all tables
  return BrokerFixture.make({ features, settings: { isRaftMember: true } }).broker.tables
}
