import { resolve } from 'node:path'
import { errnoOf, MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import { runToEnd } from '../base/steps.ts'
import { hasMetadata } from '../broker/tables/metadata/metadata.ts'
import { type Found, RaftFolder } from '../replication/raft/log/raft-folder.ts'
import { isMemberStore, replicasIn } from '../replication/replica-folder.ts'
import { TRUNCATION_FILE } from '../store/copy/log-truncation.ts'
import { JOURNAL_FOLDER } from '../store/files/store-layout.ts'
import { hasMessageFiles } from '../store/message-files.ts'
import { POSITIONS_FILE } from '../store/recovery/recovery-positions.ts'
import { lacksSorted } from '../store/sorted-inspection.ts'
import { allLogDirs, type StorePlace, type StoreSettings } from '../store/store-settings.ts'
import type { BackupSettings } from './backup-settings.ts'
import type { SavedStore } from './manifest.ts'

const READS_MAX = 5

/** A store to back up. */
export interface Source {
  /** See `SavedStore.dir`. */
  readonly dir: string
  readonly settings: StoreSettings
  readonly hasBroker: boolean
}

/**
 * The stores below `storePathRootDir`: its own, those of its shards, and one of each group of `--replicas`.
 * That one is restored as the first member, which begins the group again.
 */
export function sourcesOf(disk: Disk, config: BackupSettings): Source[] {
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

function hasBroker(disk: Disk, place: StorePlace): boolean {
  const { rootDir } = place
  const signs = [POSITIONS_FILE.path, JOURNAL_FOLDER.path, 'config/topics.json']
  return hasMessageFiles(disk, place) || signs.some((path) => disk.statSync(`${rootDir}/${path}`))
}

/**
 * Orders members: by the term of their last entry, then the leader of that term, whose tables are the newest,
 * then by the index of that entry. The first has all that is committed.
 * @returns an empty list if the member is damaged, or has not copied its group yet
 */
function rankOf(disk: Disk, rootDir: string): number[] {
  const found = raftStateOf(disk, rootDir)
  // a restored store before its group has begun
  if (found.kind === 'nothing') return hasMetadata(disk, rootDir) ? [0] : []
  if (found.kind === 'damaged' || found.journaled.snapshot.index === 0) return []
  const { entries, snapshot, state } = found.journaled
  const { index, term } = entries.at(-1) ?? snapshot
  return [term, Number(state.term === term && state.vote === state.node), index]
}

/** Reads again if the member has begun a new journal, and deleted the old one. */
function raftStateOf(disk: Disk, rootDir: string): Found {
  for (let attempt = 1; ; attempt++) {
    try {
      return runToEnd(new RaftFolder(disk, rootDir).read())
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT' || attempt === READS_MAX) throw error
    }
  }
}

/** The place of a member's store in the history of its group. Empty for other stores. */
export function raftPlaceOf(disk: Disk, rootDir: string): Pick<SavedStore, 'raftGroup' | 'raftTerm'> {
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
 * Refuses a folder of backups that is in a folder of the store, or contains one.
 * @param backupDir see `BackupPlace.dir`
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
