import { AcceptedDamage } from '../../backup/accepted-damage.ts'
import type { Job } from '../../backup/job.ts'
import { bytesIn } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import { type Restored, RestoreRun, type RunOrder } from '../../backup/restore-run.ts'
import { bulkOf, type SourceStore } from '../../backup/restore-source.ts'
import { RestoreTarget } from '../../backup/restore-target.ts'
import { readTable, replaceTable } from '../../backup/saved-table.ts'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import { CLAIM_KEY, newClaimTable } from '../../broker/tables/tier/tier-state.ts'
import { writeManifest } from '../format/manifest-log.ts'
import { readBase } from '../format/spares.ts'
import type { Published, Snapshot } from '../format/tier-manifest.ts'
import { withoutLostVolumes } from '../history/unfold.ts'
import { probeBucket } from '../owner/probe.ts'
import { type BrokerFolder, dirFor, findFolders, isOneMachine, type OpenFolder } from './broker-folders.ts'
import { fence, withHistory, writeSeat } from './fence.ts'
import { checkSpace } from './restore-space.ts'
import { isRemoteEntry, SnapshotSource, snapshotOf } from './snapshot-source.ts'
import { type Survey, surveyOf } from './survey.ts'

export interface TierRestoreOrder extends RunOrder {
  readonly open: OpenFolder
  /** See `findFolders`. Default: the only machine in the bucket. */
  readonly brokerNames?: readonly string[]
  readonly isDryRun?: boolean
  readonly isSingleWriter?: boolean
  /** Called when the old broker of a name has lost the bucket. */
  readonly onFenced?: (brokerName: string) => void
}

export interface TierRestoreResult extends Pick<Restored, 'problems' | 'warnings'> {
  readonly stores: readonly {
    readonly brokerName: string
    /** See `SavedStore.dir`. */
    readonly dir: string
    readonly snapshot: Snapshot
    /** What is downloaded. */
    readonly bytes: number
  }[]
}

/** One store to restore. */
interface Plan extends BrokerFolder {
  readonly published: Published
  readonly source: SnapshotSource
  readonly store: SourceStore
}

/**
 * Replaces brokers by their snapshots, in an empty store. The old brokers lose the bucket only after all checks.
 * @throws MqError; the disk's error. It can be repeated then
 */
export async function restoreFromTier(
  host: Host,
  job: Job,
  order: TierRestoreOrder,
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
  readonly #order: TierRestoreOrder
  readonly #damage: AcceptedDamage

  constructor(host: Host, job: Job, order: TierRestoreOrder) {
    this.#host = host
    this.#job = job
    this.#order = order
    this.#damage = new AcceptedDamage(order.acceptsDamage, refusalOf)
  }

  async run(folders: readonly BrokerFolder[]): Promise<TierRestoreResult> {
    const { config, configFile, isDryRun, isSingleWriter = false } = this.#order
    const host = this.#host
    const plans = await sideBySide(folders, 1, async (folder) => {
      const published = await this.#publishedIn(folder.bucket, folder.survey)
      const { rootDir } = snapshotOf(folder.bucket, published.manifest)
      return this.#plan(folder, published, dirFor(rootDir, config.storePathRootDir))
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
    if (!target.isBegun(host.disk)) checkSpace(host.disk, config, bytes)
    const checked = await this.#checked(plans)
    if (isDryRun) return this.#resultOf(plans, checked.findings)
    for (const { bucket } of plans) await probeBucket(bucket, host.random, isSingleWriter)
    return target.fill(host, async (disk) => {
      checkSpace(disk, config, bytes)
      const fenced = await sideBySide(plans, 1, (plan) => this.#fence(plan))
      const isSame = fenced.every(({ source }, index) => source === plans[index]?.source)
      const run = isSame ? checked : await this.#checked(fenced)
      const result = this.#resultOf(fenced, await run.write(disk))
      for (const plan of fenced) {
        await this.#confirm(plan, result.problems.length > 0)
        this.#grant(disk, plan)
      }
      return result
    })
  }

  /** After damage, this is the newest intact manifest, if necessary with the history that its snapshot knows. */
  async #publishedIn(bucket: Bucket, { fault, history, manifest }: Survey): Promise<Published> {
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

  async #plan(folder: BrokerFolder, published: Published, dir: string): Promise<Plan> {
    const source = await SnapshotSource.read(folder.bucket, this.#job, published, this.#damage)
    await sideBySide(source.newer, DOWNLOADS, async (directory) => this.#damage.add(await directory.read()))
    return { ...folder, published, source, store: source.storeAt(dir) }
  }

  #checked(plans: readonly Plan[]): Promise<RestoreRun> {
    const stores = withNameServer(plans.map(({ store }) => store))
    return RestoreRun.checked(this.#host, this.#job, this.#order, {
      stores,
      settingFiles: [],
      streams: DOWNLOADS,
      damage: this.#damage,
    })
  }

  async #fence(plan: Plan): Promise<Plan> {
    const { bucket, survey } = plan
    await this.#job.breathe()
    const published = await fence({ bucket, random: this.#host.random }, survey, (last) =>
      this.#publishedIn(bucket, last),
    )
    this.#order.onFenced?.(plan.name)
    return published.manifest.number === survey.number + 1
      ? { ...plan, published }
      : this.#plan(plan, published, plan.store.dir)
  }

  /** After damage, the new owner must upload its log again, and must not wait for lost history. */
  async #confirm({ bucket, published, source }: Plan, isDamaged: boolean): Promise<void> {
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
    const last = await surveyOf(bucket, { number: manifest.number, manifest, history })
    if (last.manifest?.storeId !== manifest.storeId)
      throw new MqError(
        'refused',
        `another restore or take-over has taken ${bucket.url} meanwhile. Use that store, or run this command again`,
      )
  }

  /** The table has the grant too, because another member can be the first leader of a new Raft group. */
  #grant(disk: Disk, { published: { manifest }, source, store }: Plan): void {
    const { rootDir } = this.#order.config.storeAt(store.dir)
    const { formerIds, owner, storeId: grant } = manifest
    const table = readTable(disk, rootDir, newClaimTable) ?? newClaimTable()
    const { owners, storeId } = table.get(CLAIM_KEY) ?? {
      storeId: formerIds.at(-1) ?? '',
      owners: source.snapshot.isOutdated ? [] : [{ id: owner }],
    }
    table.set(CLAIM_KEY, { storeId, owners, grant, isReplaced: false })
    replaceTable(disk, rootDir, table)
    writeSeat(disk, rootDir, { storeId, grant })
  }

  #resultOf(plans: readonly Plan[], { problems, warnings }: RestoreRun['findings']): TierRestoreResult {
    const stores = plans.map(({ name, source, store }) => ({
      brokerName: name,
      dir: store.dir,
      snapshot: source.snapshot,
      bytes: bytesOf(store),
    }))
    return { stores, warnings, problems }
  }
}

/** The NameServer above shards or members has its own users, but no snapshot. Without them, it would refuse the clients. */
function withNameServer(stores: readonly SourceStore[]): readonly SourceStore[] {
  if (stores.some(({ dir }) => dir === '')) return stores
  const users = stores[0]?.files.filter(({ path }) => path.startsWith('auth/')) ?? []
  return [...stores, { dir: '', files: users.map((file) => ({ ...file, path: `namesrv/${file.path}` })) }]
}

function refusalOf(problem: string): string {
  return `the bucket is damaged: ${problem}. Add --accept-damage to restore all that is intact. ternmq tier verify --full lists all damage`
}

function bytesOf(store: SourceStore): number {
  return bytesIn([...store.files, ...bulkOf(store)])
}

function namesOf(folders: readonly BrokerFolder[]): string {
  return folders.map(({ name }) => name).join(', ')
}
