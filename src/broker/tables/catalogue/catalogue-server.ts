import { MqError } from '../../../base/errors.ts'
import type { Random } from '../../../base/host.ts'
import { CATALOGUE_FEATURE } from '../../../base/release.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import {
  COMMIT_WRITES_MAX,
  type Commit,
  type CommitResult,
  writeOf,
} from '../../../protocol/catalogue/commit.ts'
import {
  type CataloguePage,
  type CataloguePosition,
  type EntryWrite,
  entryOf,
} from '../../../protocol/catalogue/entry.ts'
import { isPrunable } from '../../../protocol/catalogue/entry-log.ts'
import type { Catalogue } from './catalogue.ts'
import { CatalogueDurability, type CatalogueHolder } from './catalogue-durability.ts'

/** The entry kind that begins each epoch of the catalogue. The entry's key is the epoch id. */
const EPOCH_KIND = 'epoch'

/** This many of the newest tombstones stay, for broker groups that are restored from a backup. */
const TOMBSTONES_KEPT = 10_000

/** Serves a leader's catalogue copy to other groups, and commits changes while its group owns the catalogue. */
export class CatalogueServer {
  readonly #catalogue: Catalogue
  readonly #durable: CatalogueDurability
  readonly #random: Random
  #epoch: string | undefined
  /** The catalogue revision before which pruning is skipped, because there cannot be enough tombstones yet. */
  #pruneAt = 0

  constructor(broker: CatalogueHolder) {
    this.#catalogue = broker.catalogue
    this.#durable = new CatalogueDurability(broker)
    this.#random = broker.host.random
  }

  /**
   * Creates a new catalogue, with this broker group as its keeper.
   * @throws MqError refused, notSupported
   */
  async createCatalogue(writes: readonly EntryWrite[] = [], level = CATALOGUE_FEATURE.level): Promise<void> {
    const { group, isJoined } = this.#catalogue
    if (isJoined) throw new MqError('refused', `${group} is in a catalogue already`)
    const id = this.#newId()
    const cluster = writeOf(CLUSTER, '', { id, keeper: group, level })
    await this.#append([cluster, ...writes], { clusterId: id })
  }

  /**
   * Makes this group the keeper after the old one is lost. Copies that are ahead of this one then conflict with it.
   * @throws MqError refused
   */
  async takeOver(): Promise<void> {
    const { group, table } = this.#catalogue
    const cluster = table.log.get(CLUSTER, '')
    if (!(cluster && table.log.isConsistent))
      throw new MqError('refused', `${group} has no complete copy of the catalogue`)
    await this.#append([writeOf(CLUSTER, '', { ...cluster, keeper: group })])
  }

  /**
   * Returns a revision that includes every change completed before the call.
   * @throws MqError notLeader; as `CatalogueDurability.whenDurable`
   */
  async head(): Promise<number> {
    this.#requireKeeperRole()
    const { revision } = this.#catalogue.position
    await this.#durable.whenDurableAsLeader()
    return revision
  }

  /**
   * Commits writes unless what they read has changed.
   * @throws MqError notLeader, refused, invalidParameter if nothing was written. Otherwise the outcome is unknown
   */
  async commit({ position, reads, writes }: Commit): Promise<CommitResult> {
    const { log } = this.#catalogue.table
    this.#requireKeeperRole()
    this.#checkHistory(position)
    checkWrites(writes)
    if (reads.some(({ key, kind, revision }) => (log.entry(kind, key)?.revision ?? 0) !== revision))
      return { revision: await this.head(), isConflict: true }
    return { revision: await this.#append(writes), isConflict: false }
  }

  /**
   * Returns the entries after a position. A former keeper does so too, as its last entry names the next keeper.
   * @param wish `waitMs`: how long to wait for a change if there is none
   * @throws MqError refused for another cluster or history; notLeader; as `CatalogueDurability.whenDurable`
   */
  async page(
    from: CataloguePosition,
    wish: { readonly kinds?: readonly string[] | undefined; readonly waitMs?: number } = {},
  ): Promise<CataloguePage> {
    const catalogue = this.#catalogue
    if (!catalogue.table.log.isConsistent || from.revision >= catalogue.position.revision)
      this.#requireKeeperRole()
    this.#checkHistory(from)
    await catalogue.until(() => catalogue.position.revision !== from.revision, wish.waitMs ?? 0)
    this.#checkHistory(from)
    const hasMissedDeletions = catalogue.position.pruned > Math.max(from.revision, from.pruned)
    const page = catalogue.table.log.pageAfter(hasMissedDeletions ? 0 : from.revision, wish.kinds)
    await this.#durable.whenDurable()
    return page
  }

  /** Explains why a catalogue copy at this position has diverged from this one. Undefined if it has not. */
  conflictWith({ clusterId, epoch, head }: CataloguePosition): string | undefined {
    const { group, position, table } = this.#catalogue
    if (head === 0) return undefined
    if (clusterId !== position.clusterId)
      return `the copy belongs to the cluster ${clusterId}, but ${group} has the catalogue of ${position.clusterId}`
    const begin = table.log.entry(EPOCH_KIND, epoch)?.revision
    if (begin !== undefined && head <= this.#endOfEpoch(begin)) return undefined
    return `the copy has a revision ${head} that the catalogue at ${group} lacks, as after a restore of ${group}`
  }

  /** Whether another catalogue copy at this position is ahead of this one. One that a new keeper dropped is not. */
  isBehind({ epoch, head }: CataloguePosition): boolean {
    const { position, table } = this.#catalogue
    return epoch === position.epoch ? head > position.head : !table.log.entry(EPOCH_KIND, epoch)
  }

  /**
   * Forgets old tombstones, if there are many. Most calls cost nothing.
   * @param applied the lowest applied revision of all broker groups, including those that are down
   */
  async prune(applied: number): Promise<void> {
    if (applied < this.#pruneAt || !this.#catalogue.isKeeper) return
    this.#pruneAt = applied + TOMBSTONES_KEPT
    const old = this.#catalogue.table.log
      .entries()
      .filter((each) => isPrunable(each) && each.revision <= applied)
    const last = old.at(-1 - TOMBSTONES_KEPT)
    if (last) await this.#append([], { pruned: last.revision })
  }

  #endOfEpoch(begin: number): number {
    const { log } = this.#catalogue.table
    for (const { revision } of log.entriesOf(EPOCH_KIND)) if (revision > begin) return revision - 1
    return log.position.revision
  }

  #requireKeeperRole(): void {
    if (!this.#catalogue.isKeeper)
      throw new MqError('notLeader', `${this.#catalogue.group} does not keep the catalogue`)
  }

  #checkHistory(position: CataloguePosition): void {
    const conflict = this.conflictWith(position)
    if (conflict === undefined) return
    // Only the keeper group may report a conflict. Any other group may simply be behind.
    this.#requireKeeperRole()
    throw new MqError('refused', conflict)
  }

  /** Appends entries and waits until they are durable. @returns the last revision */
  async #append(writes: readonly EntryWrite[], changes: Partial<CataloguePosition> = {}): Promise<number> {
    const { position, table } = this.#catalogue
    const epoch = this.#epoch === position.epoch ? position.epoch : this.#newId()
    const all = epoch === position.epoch ? writes : [{ kind: EPOCH_KIND, key: epoch, text: '{}' }, ...writes]
    const after = position.revision
    const revision = after + Math.max(all.length, 1)
    const entries = all.map((write, index) => entryOf(write, after + 1 + index))
    this.#epoch = epoch
    table.addPage({ after, entries, position: { ...position, ...changes, epoch, revision, head: revision } })
    await this.#durable.whenDurable()
    return revision
  }

  #newId(): string {
    return this.#random.bytes(12).toString('hex')
  }
}

function checkWrites(writes: readonly EntryWrite[]): void {
  if (writes.length > COMMIT_WRITES_MAX)
    throw new MqError(
      'invalidParameter',
      `a change of the catalogue can have ${COMMIT_WRITES_MAX} entries, got ${writes.length}`,
    )
  if (writes.some(({ kind }) => kind === EPOCH_KIND))
    throw new MqError('invalidParameter', 'only the keeper writes epochs')
}
