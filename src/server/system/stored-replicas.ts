import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { isMemberStore, replicaFolder, replicasIn } from '../../replication/replica-folder.ts'
import { checkRaftSecret } from '../config/raft-config.ts'
import type { Config } from '../config/settings.ts'
import { holdsMessages, storedReplicas } from './store-contents.ts'
import { groupConfigs } from './store-places.ts'

const REPLICAS_MAX = 9

/**
 * Parses `--replicas`, the number of members in each Raft group.
 * @throws MqError badSetting
 */
export function replicaCount(text: string): number {
  const count = /^\d{1,3}$/.test(text) ? Number(text) : 0
  if (count >= 1 && count <= REPLICAS_MAX) return count
  throw new MqError('badSetting', `--replicas must be a number from 1 to ${REPLICAS_MAX}, got "${text}"`)
}

/**
 * Number of members to start for each group. Undefined for brokers without `--replicas`.
 * @param options value of `--replicas`, and the number of shards that start
 * @throws MqError badSetting when the start would leave out a store
 */
export function replicasToStart(
  disk: Disk,
  config: Config,
  options: { readonly replicas: string | undefined; readonly shards: number | undefined },
): number | undefined {
  const count = options.replicas === undefined ? undefined : replicaCount(options.replicas)
  if (count !== undefined) {
    refuseConflictingSettings(config)
    // The secret is checked here, or every member process would report the same error.
    checkRaftSecret(config)
  }
  for (const group of groupConfigs(config, options.shards)) {
    refuseTooFewReplicas(disk, group, count)
    if (count !== undefined) refuseSingleStore(disk, group)
  }
  return count
}

/** Refuses `dLegerPeers` and a slave role, because `--replicas` sets the members and their roles itself. */
function refuseConflictingSettings({ brokerRole, dLegerPeers }: Config): void {
  const setting = dLegerPeers === '' ? brokerRole === 'SLAVE' && 'brokerRole=SLAVE' : 'dLegerPeers'
  if (!setting) return
  throw badSettingError(
    `--replicas starts a whole group on this machine, but ${setting} is for a broker of another group: remove one of them`,
  )
}

function refuseTooFewReplicas(disk: Disk, group: Config, count: number | undefined): void {
  const stored = storedReplicas(disk, group)
  const leftOut = stored.filter((index) => index >= (count ?? 0))
  if (leftOut.length === 0) return
  const { storePathRootDir: rootDir } = group
  // Empty folders count too, because the last member's folder may have been emptied.
  const all = (replicasIn(disk, rootDir).at(-1) ?? 0) + 1
  const names = leftOut.map((index) => `replica-${index}`).join(', ')
  const smaller =
    count === undefined
      ? ''
      : '. For a smaller group, start it so, remove the last members with ternmq broker remove-member, stop it, and move their folders away'
  throw badSettingError(
    `${rootDir} has members of a Raft group in ${names}, which this start would leave out: start with --replicas ${all}${smaller}`,
  )
}

function refuseSingleStore(disk: Disk, group: Config): void {
  const { storePathCommitLog, storePathRootDir: rootDir } = group
  if (isMemberStore(disk, rootDir))
    throw badSettingError(
      `${rootDir} is the store of one member of a Raft group, which --replicas would leave out: start without --replicas, and with the dLegerPeers and dLegerSelfId of that member`,
    )
  if (!holdsMessages(disk, group)) return
  const log = storePathCommitLog === '' ? '' : `, and do the same in ${storePathCommitLog}`
  throw badSettingError(
    `${rootDir} has messages of a single broker, which --replicas would leave out: start without --replicas. ` +
      `To continue with them as a group, move everything in ${rootDir} into a new folder ${replicaFolder(rootDir, 0)}${log}`,
  )
}

function badSettingError(message: string): MqError {
  return new MqError('badSetting', message)
}
