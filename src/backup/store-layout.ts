import { resolve } from 'node:path'
import { errnoOf, MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import { runToEnd } from '../base/steps.ts'
import { hasMetadata } from '../broker/tables/metadata/metadata.ts'
import { RaftFolder, type RaftFolderContent } from '../replication/raft/log/raft-folder.ts'
import { isMemberStore, replicasIn } from '../replication/replica-folder.ts'
import { TRUNCATION_FILE } from '../store/copy/log-truncation.ts'
import { JOURNAL_FOLDER } from '../store/files/store-layout.ts'
import { hasMessageFiles } from '../store/message-files.ts'
import { POSITIONS_FILE } from '../store/recovery/recovery-positions.ts'
import { lacksSorted } from '../store/sorted-inspection.ts'
import { allLogDirs, type StoreDirs, type StoreSettings } from '../store/store-settings.ts'
import type { BackupSettings } from './backup-settings.ts'
import type { SavedStore } from './manifest.ts'

const RAFT_STATE_READS_MAX = 5

/** A store to back up. */
export interface BackupSource {
  /** The store's folder, relative to `storePathRootDir`. */
  readonly dir: string
  readonly settings: StoreSettings
  readonly hasBroker: boolean
}

/**
 * Returns the stores to back up: the root store, its shards, and the best member of each `--replicas` group. That
 * member is restored as the first member, which restarts the group.
 */
export function sourcesOf(disk: Disk, config: BackupSettings): BackupSource[] {
  const shards = disk.listSync(config.storePathRootDir).filter((name) => /^shard-\d{1,6}$/.test(name))
  return ['', ...shards].flatMap((dir) => {
    const group = config.storeAt(dir)
    const memberDir = (index: number): string => `${dir && `${dir}/`}replica-${index}`
    const own = {
      dir,
      settings: group,
      hasBroker: config.fateOf?.(dir) !== 'removed' && hasBroker(disk, group),
    }
    const members = replicasIn(disk, group.rootDir)
      .map((index) => config.storeAt(memberDir(index)))
      .filter((member) => hasBroker(disk, member))
      .map((member) => ({ member, rank: rankOf(disk, member.rootDir) }))
      .sort((one, other) => compareRanks(other.rank, one.rank))
    const best = members[0]?.member
    return best ? [own, { dir: memberDir(0), settings: best, hasBroker: true }] : [own]
  })
}

function hasBroker(disk: Disk, place: StoreDirs): boolean {
  const { rootDir } = place
  const signs = [POSITIONS_FILE.path, JOURNAL_FOLDER.path, 'config/topics.json']
  return hasMessageFiles(disk, place) || signs.some((path) => disk.statSync(`${rootDir}/${path}`))
}

/**
 * Returns a Raft member's sort key: the term of its last entry, whether it led that term (the leader has the newest
 * tables), and the entry's index. The best member has all committed data.
 * @returns an empty list if the member is damaged, or has not copied its group yet
 */
function rankOf(disk: Disk, rootDir: string): number[] {
  const found = raftStateOf(disk, rootDir)
  // Metadata without Raft state means a restored store whose group has not started yet.
  if (found.kind === 'nothing') return hasMetadata(disk, rootDir) ? [0] : []
  if (found.kind === 'damaged' || found.journaled.snapshot.index === 0) return []
  const { entries, snapshot, state } = found.journaled
  const { index, term } = entries.at(-1) ?? snapshot
  return [term, Number(state.term === term && state.vote === state.node), index]
}

/** Reads a member's Raft state. Retries if the member has just replaced its journal. */
function raftStateOf(disk: Disk, rootDir: string): RaftFolderContent {
  for (let attempt = 1; ; attempt++) {
    try {
      return runToEnd(new RaftFolder(disk, rootDir).read())
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT' || attempt === RAFT_STATE_READS_MAX) throw error
    }
  }
}

/** Returns the Raft group id and last term of a member's store. Empty for other stores. */
export function raftPositionOf(disk: Disk, rootDir: string): Pick<SavedStore, 'raftGroup' | 'raftTerm'> {
  const found = raftStateOf(disk, rootDir)
  if (found.kind !== 'journal') return {}
  const { entries, snapshot, state } = found.journaled
  return { raftGroup: state.groupId, raftTerm: (entries.at(-1) ?? snapshot).term }
}

function compareRanks(one: readonly number[], other: readonly number[]): number {
  const orders = [0, 1, 2].map((at) => (one[at] ?? -1) - (other[at] ?? -1))
  return orders.find((order) => order !== 0) ?? 0
}

/** Whether a slave or a member is known to lack messages. */
export function isIncomplete(disk: Disk, rootDir: string): boolean {
  if (TRUNCATION_FILE.existsIn(disk, rootDir) || lacksSorted(disk, rootDir)) return true
  return isMemberStore(disk, rootDir) && rankOf(disk, rootDir).length === 0
}

/**
 * Refuses an incomplete store. Its backups would replace complete ones.
 * @throws MqError storeUnreadable
 */
export function refuseIncomplete(disk: Disk, rootDir: string): void {
  if (!isIncomplete(disk, rootDir)) return
  throw new MqError(
    'storeUnreadable',
    `${rootDir} is incomplete: its broker has to copy its master or its Raft group first. Wait until ternmq broker replication shows it in sync, or back up another broker of the group`,
  )
}

/**
 * Refuses a backup folder that is inside a store folder, or contains one.
 * @param backupDir as in `BackupLocation.dir`
 * @throws MqError invalidParameter
 */
export function refuseNested(disk: Disk, config: BackupSettings, backupDir: string): void {
  if (backupDir === '') return
  const real = (path: string): string => `${(disk.realPathSync?.(resolve(path)) ?? path).replace(/\/$/, '')}/`
  const backups = real(backupDir)
  const dirs = [config.storePathRootDir, ...allLogDirs(config.storeAt(''))]
  const dir = dirs.find((each) => backups.startsWith(real(each)) || real(each).startsWith(backups))
  if (dir === undefined) return
  throw new MqError(
    'invalidParameter',
    `${backupDir} and ${dir} are inside of each other: keep backups apart from the store, on another disk`,
  )
}
