import { shardFolder } from '../../cluster/shard-folder.ts'
import { replicaFolder } from '../../replication/replica-folder.ts'
import { foldersOf } from '../config/broker-config.ts'
import type { Config } from '../config/settings.ts'

/** Returns one config per shard, with that shard's folders. Without shards, returns just `config`. */
export function groupConfigs(config: Config, shards: number | undefined): Config[] {
  if (shards === undefined) return [config]
  return Array.from({ length: shards }, (_, shard) => withStoreOf(config, 'shard', shard))
}

/** Returns the config with its store paths pointing to a shard's or replica's subfolder. */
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

/** Returns the config with its store paths pointing to a subfolder such as `shard-1/replica-0`. */
export function configForFolder(config: Config, dir: string): Config {
  return [...dir.matchAll(/(shard|replica)-(\d+)/g)].reduce(
    (outer, [, kind, index]) => withStoreOf(outer, kind === 'shard' ? 'shard' : 'replica', Number(index)),
    config,
  )
}
