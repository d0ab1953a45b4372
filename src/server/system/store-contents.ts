import type { Disk } from '../../base/host.ts'
import { isMemberStore, replicasIn } from '../../replication/replica-folder.ts'
import { JOURNAL_FOLDER } from '../../store/files/store-layout.ts'
import { hasMessageFiles } from '../../store/message-files.ts'
import { commitLogDirsOf } from '../config/broker-config.ts'
import type { Config } from '../config/settings.ts'
import { withStoreOf } from './store-places.ts'

/** Whether a store has a log, queues or segments. */
export function holdsMessages(disk: Disk, config: Config): boolean {
  return hasMessageFiles(disk, { rootDir: config.storePathRootDir, ...commitLogDirsOf(config) })
}

/** Whether a store holds messages or the state of a Raft group. */
export function isStoreInUse(disk: Disk, config: Config): boolean {
  return holdsOwnData(disk, config) || storedReplicas(disk, config).length > 0
}

/** Whether no broker has run in this store, or in its first shard. */
export function isBlank(disk: Disk, config: Config): boolean {
  const hasRun = (each: Config): boolean =>
    isStoreInUse(disk, each) || JOURNAL_FOLDER.existsIn(disk, each.storePathRootDir)
  return ![config, withStoreOf(config, 'shard', 0)].some(hasRun) && storedShards(disk, config).length === 0
}

/** Returns the shard and replica subfolders of a store, such as `shard-1` or `shard-2/replica-0`. */
export function innerStores(disk: Disk, rootDir: string): string[] {
  const names = disk.listSync(rootDir).filter((name) => /^(shard|replica)-\d+$/.test(name))
  return names.flatMap((name) => {
    const inner = innerStores(disk, `${rootDir}/${name}`).map((each) => `${name}/${each}`)
    return JOURNAL_FOLDER.existsIn(disk, `${rootDir}/${name}`) ? [name, ...inner] : inner
  })
}

/** Returns the numbers of the shards whose stores hold data. */
export function storedShards(disk: Disk, config: Config): number[] {
  const numbers = disk.listSync(config.storePathRootDir).flatMap((name) => {
    const [, digits] = /^shard-(\d{1,6})$/.exec(name) ?? []
    return digits === undefined ? [] : [Number(digits)]
  })
  return numbers
    .filter((index) => isStoreInUse(disk, withStoreOf(config, 'shard', index)))
    .sort((one, other) => one - other)
}

/** Returns the numbers of the `--replicas` members whose stores hold data. */
export function storedReplicas(disk: Disk, config: Config): number[] {
  return replicasIn(disk, config.storePathRootDir).filter((index) =>
    holdsOwnData(disk, withStoreOf(config, 'replica', index)),
  )
}

function holdsOwnData(disk: Disk, config: Config): boolean {
  return holdsMessages(disk, config) || isMemberStore(disk, config.storePathRootDir)
}
