import type { BackupSettings } from '../../backup/backup-settings.ts'
import { lockFolder } from '../../backup/folder-lock.ts'
import { refuseUnfinishedRestore } from '../../backup/restore-mark.ts'
import { type BackupSource, refuseIncomplete, sourcesOf } from '../../backup/store-layout.ts'
import { readFile } from '../../base/atomic-file.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import type { LockedDisk } from '../../base/locked-disk.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { BROKER_NAME_FILE } from '../../broker/broker-name.ts'
import { TIER_IDENTITY_FILE } from '../../broker/tables/tier/tier-state.ts'
import { replicaFolder, replicasIn } from '../../replication/replica-folder.ts'
import { checkStoreFormat } from '../../store/store-format.ts'
import { probeBucket } from '../owner/probe.ts'
import type { BrokerFolder, OpenFolder } from './broker-folders.ts'
import { fenceOwner, writeTierIdentity } from './fence.ts'
import { StoppedStore } from './stopped-store.ts'
import { surveyManifests } from './survey.ts'
import { planTakeOver, type TakeOverPlan } from './take-over-plan.ts'

export interface TakeOverOptions {
  readonly config: BackupSettings
  readonly open: OpenFolder
  /** Whether content of the bucket may be given up. */
  readonly acceptsLoss: boolean
  readonly isDryRun?: boolean
  readonly isSingleWriter?: boolean
}

export interface TakenStore extends Pick<TakeOverPlan, 'fault' | 'losses'> {
  readonly brokerName: string
  readonly url: string
  readonly rootDir: string
}

/** The stores of one broker name on this machine. */
interface LocalStoreGroup {
  readonly folder: BrokerFolder
  /** The store with the newest log. */
  readonly store: StoppedStore
  readonly rootDirs: readonly string[]
  plan: TakeOverPlan
}

/**
 * Gives the bucket to the stopped stores of a machine.
 * @throws MqError; the disk's error. The take-over can then be repeated
 */
export async function takeOver(host: Host, order: TakeOverOptions): Promise<TakenStore[]> {
  const { config, isDryRun } = order
  refuseUnfinishedRestore(host.disk, config.storePathRootDir)
  const sources = sourcesOf(host.disk, config).filter(({ hasBroker }) => hasBroker)
  if (sources.length === 0)
    throw new MqError(
      'notFound',
      `there is no store in ${config.storePathRootDir}. Give the settings of the broker with -c. For an empty folder, run ternmq tier restore`,
    )
  const locks: LockedDisk[] = []
  try {
    for (const dir of sources.flatMap((source) => rootDirsOf(host.disk, config, source)))
      locks.push(await lockFolder(host, dir, `a broker uses ${dir}: stop it first`))
    const groups = await mapConcurrently(sources, 1, (source) => groupOf(host.disk, order, source))
    if (!isDryRun) {
      refuseLosses(order, groups)
      for (const group of groups) await takeOverGroup(host, order, group)
    }
    return groups.map(({ folder, plan: { fault, losses }, store }) => ({
      brokerName: folder.name,
      url: folder.bucket.url,
      rootDir: store.settings.rootDir,
      fault,
      losses,
    }))
  } finally {
    for (const lock of locks) lock.release()
  }
}

/** Returns the store folders that may claim the bucket. With `--replicas`, all members', since any can lead next. */
function rootDirsOf(disk: Disk, config: BackupSettings, { dir, settings }: BackupSource): string[] {
  if (!dir.endsWith('replica-0')) return [settings.rootDir]
  const { rootDir } = config.storeAt(dir.replace(/\/?replica-0$/, ''))
  const members = replicasIn(disk, rootDir).map((index) => replicaFolder(rootDir, index))
  return members.filter((member) => member === settings.rootDir || TIER_IDENTITY_FILE.existsIn(disk, member))
}

async function groupOf(
  disk: Disk,
  { config, open }: TakeOverOptions,
  source: BackupSource,
): Promise<LocalStoreGroup> {
  const { rootDir } = source.settings
  checkStoreFormat({ disk }, rootDir)
  refuseIncomplete(disk, rootDir)
  const name = readFile(disk, BROKER_NAME_FILE.pathIn(rootDir))?.toString().trim()
  if (!name)
    throw new MqError(
      'storeUnreadable',
      `${BROKER_NAME_FILE.pathIn(rootDir)} is missing: start and stop the broker first`,
    )
  const store = new StoppedStore(disk, source.settings, config.files)
  const bucket = open(name)
  const folder = { name, bucket, survey: await surveyManifests(bucket) }
  return {
    folder,
    store,
    rootDirs: rootDirsOf(disk, config, source),
    plan: await planTakeOver(folder, store),
  }
}

function refuseLosses({ acceptsLoss }: TakeOverOptions, groups: readonly LocalStoreGroup[]): void {
  const texts = groups.flatMap(({ folder, plan: { fault, losses } }) =>
    losses.length > 0
      ? `${fault ? `${fault}. A` : 'a'} take-over of ${folder.bucket.url} would give up: ${losses.join('; ')}`
      : [],
  )
  if (texts.length > 0 && !acceptsLoss)
    throw new MqError(
      'refused',
      `${texts.join('; ')}. To keep the newest state, run ternmq tier restore with an empty folder. To give it up, add --accept-loss`,
    )
}

async function takeOverGroup(
  { disk, random }: Host,
  order: TakeOverOptions,
  group: LocalStoreGroup,
): Promise<void> {
  const { folder, rootDirs, store } = group
  const { bucket } = folder
  await probeBucket(bucket, random, order.isSingleWriter ?? false)
  const { manifest } = await fenceOwner({ bucket, random }, folder.survey, async (survey) => {
    group.plan = await planTakeOver({ ...folder, survey }, store)
    refuseLosses(order, [group])
    store.forgetObjects(group.plan.local)
    return group.plan.published
  })
  for (const dir of rootDirs)
    writeTierIdentity(disk, dir, { storeId: store.claim?.storeId ?? '', grant: manifest.storeId })
}
