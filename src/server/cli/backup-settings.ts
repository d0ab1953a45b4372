import type { BackupSettings } from '../../backup/backup-settings.ts'
import { errnoOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { KV_FILE } from '../../nameserver/kv-config.ts'
import { CATALOGUE_NAMESPACE } from '../../protocol/catalogue/status.ts'
import { storeSettingsOf } from '../config/broker-config.ts'
import type { Config } from '../config/settings.ts'
import { type MachineState, readMachineState } from '../machine/machine-state.ts'
import { modules } from '../modules.ts'
import { fileCatalogueOf } from '../system/catalogue.ts'
import { configForFolder } from '../system/store-places.ts'

const FILE_SETTING_PATTERN = /^(tls\w+Path|(amqp|mqtt)\w+File)$/

export function backupSettingsOf({ disk, memoryBytes }: Host, config: Config): BackupSettings {
  const { aclEnable, kvConfigPath, plainAclFile, storePathCommitLog, storePathRootDir } = config
  return {
    storePathRootDir,
    storePathCommitLog,
    files: fileCatalogueOf(modules),
    get namedFiles() {
      return {
        plainAclFile: aclEnable ? plainAclFile : '',
        // Back up the NameServer's key-value file only if it exists: it is created with the first key.
        kvConfigPath: kvConfigPath && disk.statSync(kvConfigPath) ? kvConfigPath : '',
        ...Object.fromEntries(
          Object.entries(config)
            .filter(([name]) => FILE_SETTING_PATTERN.test(name))
            .map(([name, path]) => [name, filesAt(disk, String(path))]),
        ),
      }
    },
    unmarkNamesrv(target, settingFiles) {
      const outside = settingFiles.find(({ setting }) => setting === 'kvConfigPath')
      const file = KV_FILE.at(target, outside?.path ?? KV_FILE.pathIn(storePathRootDir))
      const namespaces = file.read()
      if (namespaces?.has(CATALOGUE_NAMESPACE))
        file.replaceSync(namespaces.set(CATALOGUE_NAMESPACE, new Map()))
    },
    fateOf: (dir) => storeAssignmentOf(readMachineState(disk, storePathRootDir), dir),
    storeAt: (dir) => storeSettingsOf(configForFolder(config, dir), { memoryBytes, processId: 0 }),
  }
}

/** Whether a backed-up store is assigned to this machine or was removed from it. Replicas share one backup folder. */
function storeAssignmentOf(
  machine: MachineState | undefined,
  dir: string,
): 'assigned' | 'removed' | undefined {
  const isThere = (folder: string): boolean => folder.replace(/replica-\d+$/, 'replica-0') === dir
  const member = machine?.members.find(({ folder }) => isThere(folder))
  if (member) return member.serial > 0 ? 'assigned' : undefined
  return machine?.formerFolders.some(isThere) ? 'removed' : undefined
}

/**
 * Expands a folder to its JSON files, as a setting for definitions can name a folder. Returns other paths as they are.
 */
function filesAt(disk: Disk, path: string): string | string[] {
  try {
    if (path === '' || !disk.statSync(path)?.isDirectory) return path
    return disk
      .listSync(path)
      .filter((name) => /^[^.].*\.json$/i.test(name))
      .map((name) => `${path}/${name}`)
  } catch (error) {
    if (!errnoOf(error)) throw error
    // Keep an unreadable path, so that the backup reports the error.
    return path
  }
}
