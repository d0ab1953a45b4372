import { backupFiles } from '../../backup/backup-files.ts'
import { FileCatalogue } from '../../base/file-catalogue.ts'
import { brokerFiles } from '../../broker/broker-files.ts'
import { clusterFiles } from '../../cluster/cluster-files.ts'
import type { Module } from '../../modules/contract/module.ts'
import { nameServerFiles } from '../../nameserver/name-server-files.ts'
import { replicationFiles } from '../../replication/replication-files.ts'
import { securityFiles } from '../../security/security-files.ts'
import { storeFiles } from '../../store/store-files.ts'
import { serverFiles } from '../config/server-files.ts'

/** Lists all kinds of store files. They are imported statically, so backups do not depend on which code is loaded. */
export function fileCatalogueOf(modules: readonly Pick<Module, 'features'>[]): FileCatalogue {
  return new FileCatalogue([
    ...[storeFiles, replicationFiles, brokerFiles, clusterFiles].flat(),
    ...[nameServerFiles, securityFiles, backupFiles, serverFiles].flat(),
    ...modules.flatMap(({ features }) => features).flatMap(({ files = [] }) => files),
  ])
}
