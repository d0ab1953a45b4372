import type { BackupSettings } from '../../backup/backup-settings.ts'
import { errnoOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { storeSettingsOf } from '../config/broker-config.ts'
import type { Config } from '../config/settings.ts'
import { protocols } from '../protocols.ts'
import { withStoreOf } from '../system/broker-plans.ts'
import { catalogueOf } from '../system/catalogue.ts'

const FILE_SETTING = /^(tls\w+Path|(amqp|mqtt)\w+File)$/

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
        ...Object.fromEntries(
          Object.entries(config)
            .filter(([name]) => FILE_SETTING.test(name))
            .map(([name, path]) => [name, filesAt(disk, String(path))]),
        ),
      }
    },
    storeAt: (dir) => storeSettingsOf(configAt(config, dir), { memoryBytes, processId: 0 }),
  }
}

/** Definitions can be a folder of JSON files. */
function filesAt(disk: Disk, path: string): string | string[] {
  try {
    if (path === '' || !disk.statSync(path)?.isDirectory) return path
    return disk
      .listSync(path)
      .filter((name) => /^[^.].*\.json$/i.test(name))
      .map((name) => `${path}/${name}`)
  } catch (error) {
    if (!errnoOf(error)) throw error
    // the backup reports a path that it cannot open
    return path
  }
}

/** The settings with the store in a `SavedStore.dir`. */
function configAt(config: Config, dir: string): Config {
  return [...dir.matchAll(/(shard|replica)-(\d+)/g)].reduce(
    (outer, [, kind, index]) => withStoreOf(outer, kind === 'shard' ? 'shard' : 'replica', Number(index)),
    config,
  )
}
