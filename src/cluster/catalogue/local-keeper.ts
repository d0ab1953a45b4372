import { MqError, messageOf } from '../../base/errors.ts'
import { lowestOf } from '../../base/lists.ts'
import type { Scope } from '../../base/scope.ts'
import type {
  AwaitCall,
  AwaitResult,
  CatalogueHead,
  FollowerReport,
  HeadCall,
  ReadCall,
} from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { type Commit, type CommitResult, writeOf } from '../../protocol/catalogue/commit.ts'
import type { CataloguePage } from '../../protocol/catalogue/entry.ts'
import { valueIn } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import { DELETED_SHARES, TOPICS } from '../../protocol/catalogue/topics.ts'
import { WATCHERS, type WatcherEntry } from '../../protocol/catalogue/watchers.ts'
import { POLL_MS } from './feed.ts'
import type { CatalogueFollowers } from './followers.ts'
import type { CatalogueParticipant } from './participant.ts'
import type { KeeperPort } from './remote-keeper.ts'

/** Maximum number of waiting catalogue long polls. They need their own limit, as per-connection limits skip them. */
const POLLS_MAX = 10_000

const PRUNE_INTERVAL_MS = 30_000

/** A catalogue watcher (such as a NameServer) that is silent this long is dropped, so it stops failing changes. */
const WATCHER_SILENT_MS_MAX = 600_000

/** Handles the calls to the catalogue keeper when that is this broker's group. */
export class LocalKeeper implements KeeperPort {
  readonly #participant: CatalogueParticipant
  readonly #followers: CatalogueFollowers
  #pollCount = 0

  constructor(own: CatalogueParticipant, followers: CatalogueFollowers) {
    this.#participant = own
    this.#followers = followers
  }

  /** Called when this broker becomes the leader of the catalogue keeper. */
  start(scope: Scope): void {
    const { log } = this.#participant.broker.host
    for (const group of this.#followers.groups()) void group.probe()
    scope.every(PRUNE_INTERVAL_MS, () =>
      this.#dropSilentWatchers().catch((error) =>
        log.warn({ error: messageOf(error) }, 'could not prune the catalogue'),
      ),
    )
  }

  async read({ from, kinds, report, waitMs }: ReadCall): Promise<CataloguePage> {
    const { broker, keeper } = this.#participant
    this.#checkReader(report)
    if (report && broker.catalogue.isKeeper && keeper.conflictWith(from) === undefined) {
      this.#followers.recordReport(report)
      if (!report.isGroup && report.address !== '')
        await this.#recordWatcher(report.name, { address: report.address, kinds: kinds ?? [] })
    }
    if (this.#pollCount >= POLLS_MAX) throw new MqError('busy', `${POLLS_MAX} polls are waiting already`)
    this.#pollCount++
    const wish = { kinds, waitMs: Math.max(0, Math.min(waitMs, POLL_MS)) }
    const page = await keeper.page(from, wish).finally(() => this.#pollCount--)
    this.#checkReader(report)
    return page
  }

  async head({ from, group }: HeadCall): Promise<CatalogueHead> {
    const { keeper } = this.#participant
    this.#checkIsKeeper()
    const removal = this.#removalReasonOf(group)
    const conflict = removal ?? keeper.conflictWith(from) ?? ''
    return { revision: await keeper.head(), conflict, isRemoved: removal !== undefined }
  }

  async commit(commit: Commit): Promise<CommitResult> {
    this.#checkIsKeeper()
    for (const { key, kind, text } of commit.writes) {
      const deletion = kind === TOPICS.name && text !== undefined && this.#deletionAt(key)
      if (deletion) await this.#checkDeleted(key, deletion)
    }
    this.#checkKeeperStays(commit)
    return this.#participant.keeper.commit(commit)
  }

  async reach(call: AwaitCall): Promise<AwaitResult> {
    this.#checkIsKeeper()
    const reached = await this.#followers.reach(call)
    // Check that this group is still the keeper: after a handover, the groups report to the next one.
    if (reached.missed.length > 0) this.#checkIsKeeper()
    return reached
  }

  async overview(): Promise<CatalogueOverview> {
    this.#checkIsKeeper()
    return this.#followers.overview()
  }

  #checkServes(): void {
    const { broker, clearance, membership } = this.#participant
    if (!membership.isLeader)
      throw new MqError('notLeader', `this broker does not lead ${broker.catalogue.group}`)
    // Refuse only as the keeper: a former keeper must still serve the handover page to its successor.
    if (clearance.problem && broker.catalogue.isKeeper) throw new MqError('busy', clearance.problem)
  }

  #checkIsKeeper(): void {
    const { group, isKeeper } = this.#participant.broker.catalogue
    this.#checkServes()
    if (!isKeeper) throw new MqError('notLeader', `${group} does not keep the catalogue`)
  }

  #checkReader(report: FollowerReport | undefined): void {
    this.#checkServes()
    const removal = report?.isGroup ? this.#removalReasonOf(report.name) : undefined
    if (removal) throw new MqError('refused', removal)
  }

  /** Returns the revision in which a topic was deleted, unless the topic exists again. */
  #deletionAt(topic: string): number | undefined {
    const entry = this.#participant.broker.catalogue.table.log.entry(TOPICS.name, topic)
    return entry?.text === undefined ? entry?.revision : undefined
  }

  /** Refuses to recreate a topic while a group may still serve the deleted one, and later delete the new messages. */
  async #checkDeleted(topic: string, revision: number): Promise<void> {
    const { log } = this.#participant.broker.catalogue.table
    const hadShare = (group: string, applied: number): boolean =>
      [...log.entriesOf(DELETED_SHARES.name)].some(
        (each) =>
          each.revision > applied && each.key.startsWith(`${topic} `) && each.key.endsWith(` ${group}`),
      )
    const behind = this.#followers
      .groups()
      .filter(({ applied, state }) => applied < revision && hadShare(state.name, applied))
    const [missed] = (await Promise.all(behind.map((each) => each.awaitRevision(revision, true)))).filter(
      Boolean,
    )
    if (missed)
      throw new MqError(
        'refused',
        `cannot create topic ${topic} yet, because ${missed} may still serve the deleted topic of that name. ` +
          'Reconnect or stop that group. If it is lost, remove it with ternmq cluster remove-group',
      )
  }

  /** Refuses a commit after which the keeper is not a group of the cluster. Nobody could change the catalogue again. */
  #checkKeeperStays({ writes }: Commit): void {
    const { log } = this.#participant.broker.catalogue.table
    const after = (kind: string, key: string) =>
      writes.findLast((each) => each.kind === kind && each.key === key) ?? log.entry(kind, key)
    const keeper = valueIn(CLUSTER, after(CLUSTER.name, ''))?.keeper ?? ''
    if (after(GROUPS.name, keeper)?.text === undefined)
      throw new MqError('refused', `the keeper must be a group of the cluster, and "${keeper}" would be none`)
  }

  #removalReasonOf(group: string): string | undefined {
    const entry = this.#participant.broker.catalogue.table.log.entry(GROUPS.name, group)
    if (!entry || entry.text !== undefined) return undefined
    return `the group ${group} was removed from the cluster. Stop its brokers, or start them with new stores`
  }

  async #recordWatcher(name: string, watcher: WatcherEntry | undefined): Promise<void> {
    const { log } = this.#participant.broker.catalogue.table
    const write = writeOf(WATCHERS, name, watcher)
    if (write.text !== log.entry(WATCHERS.name, name)?.text)
      await this.commit({ position: log.position, reads: [], writes: [write] })
  }

  async #dropSilentWatchers(): Promise<void> {
    const { broker, keeper } = this.#participant
    const { watchers } = this.#followers
    for (const [name] of broker.catalogue.all(WATCHERS)) this.#followers.watcher(name)
    for (const [name, watcher] of watchers) {
      if (watcher.hasPolledRecently) continue
      const isDown = (await watcher.probe()).liveness === 'down'
      if (watcher.hasPolledRecently || (!isDown && watcher.silentMs < WATCHER_SILENT_MS_MAX)) continue
      if (!isDown)
        broker.host.log.warn({ watcher: name }, 'changes of the catalogue no longer wait for a silent server')
      watchers.delete(name)
      await this.#recordWatcher(name, undefined)
    }
    const others = this.#followers.groups().filter(({ state }) => state.name !== broker.catalogue.group)
    await keeper.prune(lowestOf([broker.catalogue, ...others].map(({ applied }) => applied)))
  }
}
