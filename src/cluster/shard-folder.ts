/** Returns a shard's folder below a configured folder. Shards are counted from 0. */
export function shardFolder(dir: string, index: number): string {
  return `${dir}/shard-${index}`
}

/** Whether the store of a broker is that of a shard, which shares its settings with the others. */
export function isShardFolder(rootDir: string): boolean {
  return /[\\/]shard-\d{1,6}$/.test(rootDir)
}

/** Returns a warning about shards, to append to any advice that says to configure a broker as a slave. */
export function shardWarningText(rootDir: string): string {
  if (!isShardFolder(rootDir)) return ''
  return ' This makes all shards with these settings slaves: run ternmq broker promote for each that should be the master.'
}
