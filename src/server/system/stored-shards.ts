import { availableParallelism } from 'node:os'
import { dirname } from 'node:path'
import { errnoOf, MqError } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { hasFiles } from '../../store/files/file-folders.ts'
import { LOG_FOLDER, QUEUES_FOLDER } from '../../store/files/store-layout.ts'
import type { SettingSource } from '../config/config.ts'
import type { Config } from '../config/settings.ts'
import { holdsMessages, isStoreInUse, storedShards } from './store-contents.ts'

const SHARDS_MAX = 256

/**
 * Number of shards for `--shards`: a number, or `auto` for one per core.
 * @throws MqError badSetting
 */
export function shardCount(text: string): number {
  if (text === 'auto') return availableParallelism()
  const count = /^\d{1,3}$/.test(text) ? Number(text) : 0
  if (count >= 1 && count <= SHARDS_MAX) return count
  throw new MqError('badSetting', `--shards must be auto or a number from 1 to ${SHARDS_MAX}, got "${text}"`)
}

/** Whether RocketMQ's default log folder in `homeDir` is readable. In a container it may belong to another user. */
function isHomeLogReadable(disk: Disk, homeDir: string): boolean {
  try {
    disk.listSync(`${homeDir}/store/commitlog`)
    return true
  } catch (error) {
    if (errnoOf(error) === undefined) throw error
    return false
  }
}

/**
 * Number of shards to start. Undefined for one broker in this process. `auto` means as many as the
 * store has, or one per core in a new store.
 * @param shardsOption value of `--shards`
 * @throws MqError badSetting when messages would be left out without acceptFewerShards
 */
export function shardsToStart(
  disk: Disk,
  config: Config,
  shardsOption: string | undefined,
): number | undefined {
  const stored = storedShards(disk, config)
  const storedCount = (stored.at(-1) ?? -1) + 1
  const count =
    shardsOption === 'auto' && storedCount > 0 ? storedCount : shardsOption && shardCount(shardsOption)
  if (config.acceptFewerShards) return count || undefined
  const { storePathRootDir } = config
  const leftOut = stored.filter((index) => index >= (count || 0))
  if (leftOut.length > 0) {
    const names = leftOut.map((index) => `shard-${index}`).join(', ')
    throw new MqError(
      'badSetting',
      `${storePathRootDir} has messages in ${names}, which this start would leave out: add --shards ${storedCount}. If the messages are ` +
        'no longer needed, add --accept-fewer-shards true',
    )
  }
  if (count && isStoreInUse(disk, config)) {
    const owner = holdsMessages(disk, config) ? 'broker' : 'Raft group'
    throw new MqError(
      'badSetting',
      `${storePathRootDir} has messages of a single ${owner}, which shards would leave out: start without --shards. ` +
        'Then ternmq cluster add-group makes it the first shard. If the messages are no longer needed, add --accept-fewer-shards true',
    )
  }
  return count || undefined
}

/**
 * Detects a commit log in the home folder, where RocketMQ up to 4.9.3 puts it if only the store root is set.
 * @throws MqError badSetting when the log is only there; the start would otherwise fail without naming it
 */
export function checkForLogAtHome(disk: Disk, config: Config, homeDir: string): void {
  const { storePathRootDir: rootDir, storePathCommitLog, acceptLostLog } = config
  const home = `${homeDir}/store/commitlog`
  if (storePathCommitLog !== '' || acceptLostLog) return
  if (!isHomeLogReadable(disk, homeDir) || !hasFiles(disk, home)) return
  if (hasFiles(disk, LOG_FOLDER.pathIn(rootDir)) || disk.listSync(QUEUES_FOLDER.pathIn(rootDir)).length === 0)
    return
  throw new MqError(
    'badSetting',
    `${rootDir} has queues, but no log. Without storePathCommitLog, RocketMQ up to 4.9.3 stores the log in ${home}, which exists. ` +
      `To use it, add --store-path-commit-log ${home}`,
  )
}

/**
 * Warns if this start creates an empty store although another exists: RocketMQ's default `~/store` (if storePathRootDir
 * is not set), or a store directly above or below the configured folder.
 */
export function warnOfOtherStore(
  disk: Disk,
  { values, sources }: { readonly values: Config; readonly sources: ReadonlyMap<string, SettingSource> },
  homeDir: string,
  log: Logger,
): void {
  const { storePathRootDir: rootDir } = values
  if (isStoreInUse(disk, values) || storedShards(disk, values).length > 0) return
  const isDefault = sources.get('storePathRootDir') === 'default'
  const atHome = isDefault && isHomeLogReadable(disk, homeDir) ? [`${homeDir}/store`] : []
  const found = [...atHome, `${rootDir}/store`, `${rootDir}/data`, dirname(rootDir)].find((dir) => {
    const place = { storePathRootDir: dir, storePathCommitLog: '', readOnlyCommitLogStorePaths: '' }
    try {
      return holdsMessages(disk, { ...values, ...place })
    } catch (error) {
      // These paths may be unreadable or not folders; for example, `ternmq` may be the executable.
      if (['ENOTDIR', 'EACCES'].includes(errnoOf(error) ?? '')) return false
      throw error
    }
  })
  if (found === undefined) return
  log.warn(
    { store: rootDir, found },
    `creating an empty store in ${rootDir}, but there is a store in ${found}: to use that, add --store-path-root-dir ${found}`,
  )
}
