import { shardFolder } from '../../cluster/shard-folder.ts'
import { replicaFolder } from '../../replication/replica-folder.ts'
import { foldersOf } from '../config/broker-config.ts'
import type { Config } from '../config/settings.ts'

/** The settings with the folders of each shard; without shards, the settings themselves. */
export function groupConfigs(config: Config, shards: number | undefined): Config[] {
  if (shards === undefined) return [config]
  return Array.from({ length: shards }, (_, shard) => withStoreOf(config, 'shard', shard))
}

/** The settings with the store of a shard, or of a member of `--replicas`, in place of their own. */
export function withStoreOf(config: Config, kind: 'shard' | 'replica', index: number): Config {
  const folderIn = kind === 'shard' ? shardFolder : replicaFolder
  const inEach = (text: string): string =>
    foldersOf(config, text)
      .map((dir) => folderIn(dir, index))
      .join(',')
  return {
    ...config,
    storePathRootDir: folderIn(config.storePathRootDir, index),
    storePathCommitLog: inEach(config.storePathCommitLog),
    readOnlyCommitLogStorePaths: inEach(config.readOnlyCommitLogStorePaths),
  }
}

/** The settings with the store in a folder such as `shard-1/replica-0`. */
export function configAt(config: Config, dir: string): Config {
  return [...dir.matchAll(/(shard|replica)-(\d+)/g)].reduce(
    (outer, [, kind, index]) => withStoreOf(outer, kind === 'shard' ? 'shard' : 'replica', Number(index)),
    config,
  )
}
