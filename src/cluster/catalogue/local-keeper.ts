import { MqError, messageOf } from '../../base/errors.ts'
import { lowestOf } from '../../base/lists.ts'
import type { Scope } from '../../base/scope.ts'
import type { Head, HeadCall, ReachCall, Reached, ReadCall, Report } from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { type Commit, type Committed, writeOf } from '../../protocol/catalogue/commit.ts'
import type { Page } from '../../protocol/catalogue/entry.ts'
import { valueIn } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { Overview } from '../../protocol/catalogue/overview.ts'
import { DELETED_SHARES, TOPICS } from '../../protocol/catalogue/topics.ts'
import { WATCHERS, type WatcherEntry } from '../../protocol/catalogue/watchers.ts'
import { POLL_MS } from './feed.ts'
import type { Followers } from './followers.ts'
import type { Participant } from './participant.ts'
import type { KeeperPort } from './remote-keeper.ts'

/** Connections do not count waiting polls. */
const POLLS_MAX = 10_000

const TIDY_MS = 30_000

/** The machine of a watcher may be gone for good. Changes must not fail forever because of it. */
const WATCHER_SILENT_MS_MAX = 600_000

/** Handles the calls for the keeper at this broker. */
export class LocalKeeper implements KeeperPort {
  readonly #own: Participant
  readonly #followers: Followers
  #pollCount = 0

  constructor(own: Participant, followers: Followers) {
    this.#own = own
    this.#followers = followers
  }

  /** Called when this broker begins to keep the catalogue. */
  start(scope: Scope): void {
    const { log } = this.#own.broker.host
    for (const group of this.#followers.groups()) void group.probe()
    scope.every(TIDY_MS, () =>
      this.#tidy().catch((error) => log.warn({ error: messageOf(error) }, 'could not prune the catalogue')),
    )
  }

  async read({ from, kinds, report, waitMs }: ReadCall): Promise<Page> {
    const { broker, keeper } = this.#own
    this.#checkReader(report)
    if (report && broker.catalogue.isKeeper && keeper.conflictWith(from) === undefined) {
      this.#followers.take(report)
      if (!report.isGroup && report.address !== '')
        await this.#record(report.name, { address: report.address, kinds: kinds ?? [] })
    }
    if (this.#pollCount >= POLLS_MAX) throw new MqError('busy', `${POLLS_MAX} polls are waiting already`)
    this.#pollCount++
    const wish = { kinds, waitMs: Math.max(0, Math.min(waitMs, POLL_MS)) }
    const page = await keeper.page(from, wish).finally(() => this.#pollCount--)
    this.#checkReader(report)
    return page
  }

  async head({ from, group }: HeadCall): Promise<Head> {
    const { keeper } = this.#own
    this.#checkKeeps()
    const removal = this.#removalOf(group)
    const conflict = removal ?? keeper.conflictWith(from) ?? ''
    return { revision: await keeper.head(), conflict, isRemoved: removal !== undefined }
  }

  async commit(commit: Commit): Promise<Committed> {
    this.#checkKeeps()
    for (const { key, kind, text } of commit.writes) {
      const deletion = kind === TOPICS.name && text !== undefined && this.#deletionAt(key)
      if (deletion) await this.#checkDeleted(key, deletion)
    }
    this.#checkKeeperStays(commit)
    return this.#own.keeper.commit(commit)
  }

  async reach(call: ReachCall): Promise<Reached> {
    this.#checkKeeps()
    const reached = await this.#followers.reach(call)
    // after a hand-over, the groups report to the next keeper
    if (reached.missed.length > 0) this.#checkKeeps()
    return reached
  }

  async overview(): Promise<Overview> {
    this.#checkKeeps()
    return this.#followers.overview()
  }

  #checkServes(): void {
    const { broker, clearance, seat } = this.#own
    if (!seat.isLeader) throw new MqError('notLeader', `this broker does not lead ${broker.catalogue.group}`)
    // a former keeper can wait for a successor that still lacks the page with the hand-over
    if (clearance.problem && broker.catalogue.isKeeper) throw new MqError('busy', clearance.problem)
  }

  #checkKeeps(): void {
    const { group, isKeeper } = this.#own.broker.catalogue
    this.#checkServes()
    if (!isKeeper) throw new MqError('notLeader', `${group} does not keep the catalogue`)
  }

  #checkReader(report: Report | undefined): void {
    this.#checkServes()
    const removal = report?.isGroup ? this.#removalOf(report.name) : undefined
    if (removal) throw new MqError('refused', removal)
  }

  /** The revision that has deleted a topic, unless it exists again. */
  #deletionAt(topic: string): number | undefined {
    const entry = this.#own.broker.catalogue.table.log.entry(TOPICS.name, topic)
    return entry?.text === undefined ? entry?.revision : undefined
  }

  /** A group that still serves a deleted topic would accept messages for a new one of that name, and delete them later. */
  async #checkDeleted(topic: string, revision: number): Promise<void> {
    const { log } = this.#own.broker.catalogue.table
    const hadShare = (group: string, applied: number): boolean =>
      [...log.entriesOf(DELETED_SHARES.name)].some(
        (each) =>
          each.revision > applied && each.key.startsWith(`${topic} `) && each.key.endsWith(` ${group}`),
      )
    const behind = this.#followers
      .groups()
      .filter(({ applied, state }) => applied < revision && hadShare(state.name, applied))
    const [missed] = (await Promise.all(behind.map((each) => each.reach(revision, true)))).filter(Boolean)
    if (missed)
      throw new MqError(
        'refused',
        `cannot create topic ${topic} yet, because ${missed} may still serve the deleted topic of that name. ` +
          'Reconnect or stop that group. If it is lost, remove it with ternmq cluster remove-group',
      )
  }

  /** Without a group as its keeper, nobody could change the catalogue again. */
  #checkKeeperStays({ writes }: Commit): void {
    const { log } = this.#own.broker.catalogue.table
    const after = (kind: string, key: string) =>
      writes.findLast((each) => each.kind === kind && each.key === key) ?? log.entry(kind, key)
    const keeper = valueIn(CLUSTER, after(CLUSTER.name, ''))?.keeper ?? ''
    if (after(GROUPS.name, keeper)?.text === undefined)
      throw new MqError('refused', `the keeper must be a group of the cluster, and "${keeper}" would be none`)
  }

  #removalOf(group: string): string | undefined {
    const entry = this.#own.broker.catalogue.table.log.entry(GROUPS.name, group)
    if (!entry || entry.text !== undefined) return undefined
    return `the group ${group} was removed from the cluster. Stop its brokers, or start them with new stores`
  }

  async #record(name: string, watcher: WatcherEntry | undefined): Promise<void> {
    const { log } = this.#own.broker.catalogue.table
    const write = writeOf(WATCHERS, name, watcher)
    if (write.text !== log.entry(WATCHERS.name, name)?.text)
      await this.commit({ position: log.position, reads: [], writes: [write] })
  }

  async #tidy(): Promise<void> {
    const { broker, keeper } = this.#own
    const { watchers } = this.#followers
    for (const [name] of broker.catalogue.all(WATCHERS)) this.#followers.watcher(name)
    for (const [name, watcher] of watchers) {
      if (watcher.isHeard) continue
      const isDown = (await watcher.probe()).liveness === 'down'
      if (watcher.isHeard || (!isDown && watcher.silentMs < WATCHER_SILENT_MS_MAX)) continue
      if (!isDown)
        broker.host.log.warn({ watcher: name }, 'changes of the catalogue no longer wait for a silent server')
      watchers.delete(name)
      await this.#record(name, undefined)
    }
    const others = this.#followers.groups().filter(({ state }) => state.name !== broker.catalogue.group)
    await keeper.prune(lowestOf([broker.catalogue, ...others].map(({ applied }) => applied)))
  }
}
