import { AcceptedDamage } from '../../backup/accepted-damage.ts'
import type { Job } from '../../backup/job.ts'
import { bytesIn } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import { RestoreRun, type RestoreRunOptions, type RestoreSummary } from '../../backup/restore-run.ts'
import { messageContentsOf, type SourceStore } from '../../backup/restore-source.ts'
import { RestoreTarget } from '../../backup/restore-target.ts'
import { readTable, replaceTable } from '../../backup/saved-table.ts'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { CLAIM_KEY, newClaimTable } from '../../broker/tables/tier/tier-state.ts'
import { writeManifest } from '../format/manifest-log.ts'
import { readBase } from '../format/spares.ts'
import type { LoadedManifest, Snapshot } from '../format/tier-manifest.ts'
import { withoutLostVolumes } from '../history/unfold.ts'
import { probeBucket } from '../owner/probe.ts'
import {
  type BrokerFolder,
  findFolders,
  isOneMachine,
  type OpenFolder,
  restoreSubdirFor,
} from './broker-folders.ts'
import { fenceOwner, withHistory, writeTierIdentity } from './fence.ts'
import { checkSpace } from './restore-space.ts'
import { isRemoteEntry, SnapshotSource, snapshotOf } from './snapshot-source.ts'
import { type ManifestSurvey, surveyManifests } from './survey.ts'

export interface TierRestoreOptions extends RestoreRunOptions {
  readonly open: OpenFolder
  /** Names of the brokers to restore; a sharded broker's name selects all shards. Default: the bucket's only broker. */
  readonly brokerNames?: readonly string[]
  readonly isDryRun?: boolean
  readonly isSingleWriter?: boolean
  /** Called once the old broker of this name can no longer write to the bucket. */
  readonly onFenced?: (brokerName: string) => void
}

export interface TierRestoreResult extends Pick<RestoreSummary, 'problems' | 'warnings'> {
  readonly stores: readonly {
    readonly brokerName: string
    /** The store's folder below `storePathRootDir`: empty, `shard-1`, `replica-0` or `shard-1/replica-0`. */
    readonly dir: string
    readonly snapshot: Snapshot
    /** Number of bytes to download. */
    readonly bytes: number
  }[]
}

/** One store to restore. */
interface StoreRestorePlan extends BrokerFolder {
  readonly published: LoadedManifest
  readonly source: SnapshotSource
  readonly store: SourceStore
}

/**
 * Restores brokers from their snapshots into an empty store. The old brokers are fenced only after all checks.
 * @throws MqError; the disk's error. The restore can then be repeated
 */
export async function restoreFromTier(
  host: Host,
  job: Job,
  order: TierRestoreOptions,
): Promise<TierRestoreResult> {
  const { brokerNames = [], open } = order
  const folders = await findFolders(open, brokerNames)
  if (brokerNames.length === 0 && !isOneMachine(folders))
    throw new MqError(
      'invalidParameter',
      `the bucket has the brokers ${namesOf(folders)}: choose with --broker-name`,
    )
  return new TierRestore(host, job, order).run(folders)
}

class TierRestore {
  readonly #host: Host
  readonly #job: Job
  readonly #options: TierRestoreOptions
  readonly #damage: AcceptedDamage

  constructor(host: Host, job: Job, order: TierRestoreOptions) {
    this.#host = host
    this.#job = job
    this.#options = order
    this.#damage = new AcceptedDamage(order.acceptsDamage, damageMessageOf)
  }

  async run(folders: readonly BrokerFolder[]): Promise<TierRestoreResult> {
    const { config, configFile, isDryRun, isSingleWriter = false } = this.#options
    const host = this.#host
    const plans = await mapConcurrently(folders, 1, async (folder) => {
      const published = await this.#intactManifestIn(folder.bucket, folder.survey)
      const { rootDir } = snapshotOf(folder.bucket, published.manifest)
      return this.#plan(folder, published, restoreSubdirFor(rootDir, config.storePathRootDir))
    })
    const dirs = plans.map(({ store }) => store.dir)
    if (new Set(dirs).size < dirs.length)
      throw new MqError(
        'invalidParameter',
        `${namesOf(plans)} need the same folder: restore each into its own store, with one --broker-name`,
      )
    const target = new RestoreTarget(config, dirs, configFile)
    const bytes = plans.reduce((sum, { store }) => sum + bytesOf(store), 0)
    target.checkEmpty(host.disk)
    if (!target.hasUnfinishedRestore(host.disk)) checkSpace(host.disk, config, bytes)
    const checked = await this.#createCheckedRun(plans)
    if (isDryRun) return this.#resultOf(plans, checked.findings)
    for (const { bucket } of plans) await probeBucket(bucket, host.random, isSingleWriter)
    return target.fill(host, async (disk) => {
      checkSpace(disk, config, bytes)
      const fenced = await mapConcurrently(plans, 1, (plan) => this.#fence(plan))
      const isSame = fenced.every(({ source }, index) => source === plans[index]?.source)
      const run = isSame ? checked : await this.#createCheckedRun(fenced)
      const result = this.#resultOf(fenced, await run.write(disk))
      for (const plan of fenced) {
        await this.#confirmOwnership(plan, result.problems.length > 0)
        this.#writeGrant(disk, plan)
      }
      return result
    })
  }

  /** Returns the newest intact manifest. If its history list is lost, uses the segment list of its snapshot. */
  async #intactManifestIn(
    bucket: Bucket,
    { fault, history, manifest }: ManifestSurvey,
  ): Promise<LoadedManifest> {
    if (!manifest)
      throw new MqError(
        'storeUnreadable',
        `${bucket.url} has no intact manifest. Put one back. If a store or a backup is left, run with it: ternmq tier take-over`,
      )
    this.#damage.add(fault)
    const snapshot = snapshotOf(bucket, manifest)
    const listed =
      history ?? (await readBase(bucket, snapshot)).segments?.segments.filter(isRemoteEntry) ?? []
    return { manifest, history: await withoutLostVolumes(bucket, listed) }
  }

  async #plan(folder: BrokerFolder, published: LoadedManifest, dir: string): Promise<StoreRestorePlan> {
    const source = await SnapshotSource.read(folder.bucket, this.#job, published, this.#damage)
    await mapConcurrently(source.newerDirectories, DOWNLOADS, async (directory) =>
      this.#damage.add(await directory.read()),
    )
    return { ...folder, published, source, store: source.storeAt(dir) }
  }

  #createCheckedRun(plans: readonly StoreRestorePlan[]): Promise<RestoreRun> {
    const stores = withNameServerUsers(plans.map(({ store }) => store))
    return RestoreRun.createChecked(this.#host, this.#job, this.#options, {
      stores,
      settingFiles: [],
      streams: DOWNLOADS,
      damage: this.#damage,
    })
  }

  async #fence(plan: StoreRestorePlan): Promise<StoreRestorePlan> {
    const { bucket, survey } = plan
    await this.#job.yieldToEventLoop()
    const published = await fenceOwner({ bucket, random: this.#host.random }, survey, (last) =>
      this.#intactManifestIn(bucket, last),
    )
    this.#options.onFenced?.(plan.name)
    return published.manifest.number === survey.number + 1
      ? { ...plan, published }
      : this.#plan(plan, published, plan.store.dir)
  }

  /** Checks that this restore still owns the bucket. After damage, drops lost segments and marks the snapshot stale. */
  async #confirmOwnership(
    { bucket, published, source }: StoreRestorePlan,
    isDamaged: boolean,
  ): Promise<void> {
    const { history, manifest } = published
    if (isDamaged) {
      const next = {
        ...manifest,
        number: manifest.number + 1,
        snapshot: { ...source.snapshot, isOutdated: true },
      }
      const left = history.filter(({ object }) => !source.lost.has(object))
      await writeManifest(bucket, await withHistory({ bucket, random: this.#host.random }, next, left))
    }
    const last = await surveyManifests(bucket, { number: manifest.number, manifest, history })
    if (last.manifest?.storeId !== manifest.storeId)
      throw new MqError(
        'refused',
        `another restore or take-over has taken ${bucket.url} meanwhile. Use that store, or run this command again`,
      )
  }

  /** Lets the restored store claim the bucket. Also writes that to a replicated table, as another member may lead. */
  #writeGrant(disk: Disk, { published: { manifest }, source, store }: StoreRestorePlan): void {
    const { rootDir } = this.#options.config.storeAt(store.dir)
    const { formerIds, owner, storeId: grant } = manifest
    const table = readTable(disk, rootDir, newClaimTable) ?? newClaimTable()
    const { owners, storeId } = table.get(CLAIM_KEY) ?? {
      storeId: formerIds.at(-1) ?? '',
      owners: source.snapshot.isOutdated ? [] : [{ id: owner }],
    }
    table.set(CLAIM_KEY, { storeId, owners, grant, isReplaced: false })
    replaceTable(disk, rootDir, table)
    writeTierIdentity(disk, rootDir, { storeId, grant })
  }

  #resultOf(
    plans: readonly StoreRestorePlan[],
    { problems, warnings }: RestoreRun['findings'],
  ): TierRestoreResult {
    const stores = plans.map(({ name, source, store }) => ({
      brokerName: name,
      dir: store.dir,
      snapshot: source.snapshot,
      bytes: bytesOf(store),
    }))
    return { stores, warnings, problems }
  }
}

/** Gives the NameServer a copy of the first store's users. It has no snapshot, and would otherwise refuse clients. */
function withNameServerUsers(stores: readonly SourceStore[]): readonly SourceStore[] {
  if (stores.some(({ dir }) => dir === '')) return stores
  const users = stores[0]?.files.filter(({ path }) => path.startsWith('auth/')) ?? []
  return [...stores, { dir: '', files: users.map((file) => ({ ...file, path: `namesrv/${file.path}` })) }]
}

function damageMessageOf(problem: string): string {
  return `the bucket is damaged: ${problem}. Add --accept-damage to restore all that is intact. ternmq tier verify --full lists all damage`
}

function bytesOf(store: SourceStore): number {
  return bytesIn([...store.files, ...messageContentsOf(store)])
}

function namesOf(folders: readonly BrokerFolder[]): string {
  return folders.map(({ name }) => name).join(', ')
}
