import type { BackupSettings } from '../../backup/backup-settings.ts'
import type { Host } from '../../base/host.ts'
import { storeSettingsOf } from '../config/broker-config.ts'
import type { Config } from '../config/settings.ts'
import { protocols } from '../protocols.ts'
import { withStoreOf } from '../system/broker-plans.ts'
import { catalogueOf } from '../system/catalogue.ts'

export function backupSettingsOf({ disk, memoryBytes }: Host, config: Config): BackupSettings {
  const { aclEnable, kvConfigPath, plainAclFile, storePathCommitLog, storePathRootDir } = config
  return {
    storePathRootDir,
    storePathCommitLog,
    files: catalogueOf(protocols),
    get namedFiles() {
      return {
        plainAclFile: aclEnable ? plainAclFile : '',
        // the NameServer creates it with its first key
        kvConfigPath: kvConfigPath && disk.statSync(kvConfigPath) ? kvConfigPath : '',
        ...Object.fromEntries(Object.entries(config).filter(([name]) => /^tls\w+Path$/.test(name))),
      }
    },
    storeAt: (dir) => storeSettingsOf(configAt(config, dir), { memoryBytes, processId: 0 }),
  }
}

/** The settings with the store in a `SavedStore.dir`. */
function configAt(config: Config, dir: string): Config {
  return [...dir.matchAll(/(shard|replica)-(\d+)/g)].reduce(
    (outer, [, kind, index]) => withStoreOf(outer, kind === 'shard' ? 'shard' : 'replica', Number(index)),
    config,
  )
}
