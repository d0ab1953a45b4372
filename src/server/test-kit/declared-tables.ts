import { StoreFile } from '../../base/store-file.ts'
import type { FeatureFactory } from '../../broker/broker.ts'
import type { StoredTable } from '../../broker/tables/metadata/metadata.ts'
import { TABLE_PROTECTION } from '../../broker/tables/metadata/table-files.ts'
import { BrokerFixture } from '../../broker/test-kit/broker-fixture.ts'
import { modules } from '../modules.ts'

/** The tables of a broker with all protocols. Each declares its file in `config/`. */
export function declaredTables(): readonly StoredTable[] {
  const features = modules.flatMap((module): readonly FeatureFactory[] => module.features)
  // only a Raft member has all tables
  return BrokerFixture.make({ features, settings: { isRaftMember: true } }).broker.metadata.tables
}

/** The files of these tables, declared like the other files of a store. */
export function declaredTableFiles(): StoreFile[] {
  return declaredTables().map(
    ({ about = '', fileName }) => new StoreFile(`config/${fileName}`, { about, ...TABLE_PROTECTION }),
  )
}
