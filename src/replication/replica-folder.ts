import type { Disk } from '../base/host.ts'
import { StoreFile } from '../base/store-file.ts'

export const RAFT_FOLDER = new StoreFile('ternmq/raft/', {
  about:
    '[Raft log](../../src/replication/raft/README.md) of a member: its vote, a snapshot of the tables, and the entries since',
  detectedBy: 'checksums',
  repairedFrom: 'replica',
  backup: 'leftOut',
})

export const SEAL_FILE = new StoreFile('ternmq/raft-seal', {
  about: 'term, vote and durable end of the Raft log. It shows that a journal is short, old or missing',
  detectedBy: 'checksums',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/** The folder of one member started by `--replicas`, inside a configured folder or a shard's folder. */
export function replicaFolder(dir: string, index: number): string {
  return `${dir}/replica-${index}`
}

/** The numbers of the `--replicas` members that have a folder in `dir`, ascending. */
export function replicasIn(disk: Disk, dir: string): number[] {
  const numbers = disk.listSync(dir).flatMap((name) => {
    const [, digits] = /^replica-(\d)$/.exec(name) ?? []
    return digits === undefined ? [] : [Number(digits)]
  })
  return numbers.sort((one, other) => one - other)
}

export function isMemberStore(disk: Disk, rootDir: string): boolean {
  return RAFT_FOLDER.existsIn(disk, rootDir)
}
