import type { Disk } from '../base/host.ts'

/** Folder of a member of `--replicas` in a folder of the settings, or in that of its shard. */
export function replicaFolder(dir: string, index: number): string {
  return `${dir}/replica-${index}`
}

/** Numbers of the members of `--replicas` that have a folder in this one, ascending. */
export function replicasIn(disk: Disk, dir: string): number[] {
  const numbers = disk.listSync(dir).flatMap((name) => {
    const [, digits] = /^replica-(\d)$/.exec(name) ?? []
    return digits === undefined ? [] : [Number(digits)]
  })
  return numbers.sort((one, other) => one - other)
}

/** The folder that only the store of a member of a Raft group has. */
export function raftFolder(rootDir: string): string {
  return `${rootDir}/ternmq/raft`
}

export function isMemberStore(disk: Disk, rootDir: string): boolean {
  return disk.statSync(raftFolder(rootDir)) !== undefined
}
