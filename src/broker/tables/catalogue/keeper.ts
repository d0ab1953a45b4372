import { MqError } from '../../../base/errors.ts'
import type { Random } from '../../../base/host.ts'
import { CATALOGUE } from '../../../base/release.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import {
  COMMIT_WRITES_MAX,
  type Commit,
  type Committed,
  writeOf,
} from '../../../protocol/catalogue/commit.ts'
import { entryOf, type Page, type Position, type Write } from '../../../protocol/catalogue/entry.ts'
import { isPrunable } from '../../../protocol/catalogue/entry-log.ts'
import type { Catalogue } from './catalogue.ts'
import { type CatalogueHolder, DurableCopy } from './durable-copy.ts'

/** The kind of the first entry of each epoch. Its key is the epoch. */
const EPOCHS = 'epoch'

/** So many of the newest tombstones stay, for groups that are restored from a backup. */
const TOMBSTONES_KEPT = 10_000

/** Serves the copy of a leading broker to others, and decides changes while its group is the keeper. */
export class Keeper {
  readonly #catalogue: Catalogue
  readonly #durable: DurableCopy
  readonly #random: Random
  #epoch: string | undefined
  /** Too few tombstones exist for pruning before this revision. */
  #pruneAt = 0

  constructor(broker: CatalogueHolder) {
    this.#catalogue = broker.catalogue
    this.#durable = new DurableCopy(broker)
    this.#random = broker.host.random
  }

  /**
   * Begins a catalogue that this group keeps.
   * @throws MqError refused, notSupported
   */
  async found(writes: readonly Write[] = [], level = CATALOGUE.level): Promise<void> {
    const { group, isJoined } = this.#catalogue
    if (isJoined) throw new MqError('refused', `${group} is in a catalogue already`)
    const id = this.#newId()
    const cluster = writeOf(CLUSTER, '', { id, keeper: group, level })
    await this.#append([cluster, ...writes], { clusterId: id })
  }

  /**
   * Continues with this group's copy after the loss of the keeper. Copies that are ahead have another history then.
   * @throws MqError refused
   */
  async takeOver(): Promise<void> {
    const { group, table } = this.#catalogue
    const cluster = table.log.get(CLUSTER, '')
    if (!(cluster && table.log.isWhole))
      throw new MqError('refused', `${group} has no complete copy of the catalogue`)
    await this.#append([writeOf(CLUSTER, '', { ...cluster, keeper: group })])
  }

  /**
   * Returns a revision that includes each change that had ended before the call.
   * @throws MqError notLeader; as `DurableCopy.reached`
   */
  async head(): Promise<number> {
    this.#checkKeeps()
    const { revision } = this.#catalogue.position
    await this.#durable.confirmed()
    return revision
  }

  /**
   * @throws MqError notLeader, refused, invalidParameter if nothing was written. After another error, the outcome is unknown
   */
  async commit({ position, reads, writes }: Commit): Promise<Committed> {
    const { log } = this.#catalogue.table
    this.#checkKeeps()
    this.#checkHistory(position)
    checkWrites(writes)
    if (reads.some(({ key, kind, revision }) => (log.entry(kind, key)?.revision ?? 0) !== revision))
      return { revision: await this.head(), isConflict: true }
    return { revision: await this.#append(writes), isConflict: false }
  }

  /**
   * Returns what follows a position. A former keeper does so too: its last entry names the next one.
   * @param wish `waitMs`: for a change, if there is none
   * @throws MqError refused if the position is of another cluster or history; notLeader; as `DurableCopy.reached`
   */
  async page(
    from: Position,
    wish: { readonly kinds?: readonly string[] | undefined; readonly waitMs?: number } = {},
  ): Promise<Page> {
    const catalogue = this.#catalogue
    if (!catalogue.table.log.isWhole || from.revision >= catalogue.position.revision) this.#checkKeeps()
    this.#checkHistory(from)
    await catalogue.until(() => catalogue.position.revision !== from.revision, wish.waitMs ?? 0)
    this.#checkHistory(from)
    const hasMissedDeletions = catalogue.position.pruned > Math.max(from.revision, from.pruned)
    const page = catalogue.table.log.pageAfter(hasMissedDeletions ? 0 : from.revision, wish.kinds)
    await this.#durable.reached()
    return page
  }

  /** Explains why a copy cannot continue with this one. Undefined if it can. */
  conflictWith({ clusterId, epoch, head }: Position): string | undefined {
    const { group, position, table } = this.#catalogue
    if (head === 0) return undefined
    if (clusterId !== position.clusterId)
      return `the copy belongs to the cluster ${clusterId}, but ${group} has the catalogue of ${position.clusterId}`
    const begin = table.log.entry(EPOCHS, epoch)?.revision
    if (begin !== undefined && head <= this.#endOfEpoch(begin)) return undefined
    return `the copy has a revision ${head} that the catalogue at ${group} lacks, as after a restore of ${group}`
  }

  /** Whether another copy has continued this one. A copy that a take-over has left behind does not count. */
  isBehind({ epoch, head }: Position): boolean {
    const { position, table } = this.#catalogue
    return epoch === position.epoch ? head > position.head : !table.log.entry(EPOCHS, epoch)
  }

  /**
   * Forgets old tombstones, if there are many. Most calls cost nothing.
   * @param applied the lowest revision of all groups, including those that are down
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
    for (const { revision } of log.entriesOf(EPOCHS)) if (revision > begin) return revision - 1
    return log.position.revision
  }

  #checkKeeps(): void {
    if (!this.#catalogue.isKeeper)
      throw new MqError('notLeader', `${this.#catalogue.group} does not keep the catalogue`)
  }

  #checkHistory(position: Position): void {
    const conflict = this.conflictWith(position)
    if (conflict === undefined) return
    // any other group can just be behind
    this.#checkKeeps()
    throw new MqError('refused', conflict)
  }

  /** @returns the last revision */
  async #append(writes: readonly Write[], changes: Partial<Position> = {}): Promise<number> {
    const { position, table } = this.#catalogue
    const epoch = this.#epoch === position.epoch ? position.epoch : this.#newId()
    const all = epoch === position.epoch ? writes : [{ kind: EPOCHS, key: epoch, text: '{}' }, ...writes]
    const after = position.revision
    const revision = after + Math.max(all.length, 1)
    const entries = all.map((write, index) => entryOf(write, after + 1 + index))
    this.#epoch = epoch
    table.take({ after, entries, position: { ...position, ...changes, epoch, revision, head: revision } })
    await this.#durable.reached()
    return revision
  }

  #newId(): string {
    return this.#random.bytes(12).toString('hex')
  }
}

function checkWrites(writes: readonly Write[]): void {
  if (writes.length > COMMIT_WRITES_MAX)
    throw new MqError(
      'invalidParameter',
      `a change of the catalogue can have ${COMMIT_WRITES_MAX} entries, got ${writes.length}`,
    )
  if (writes.some(({ kind }) => kind === EPOCHS))
    throw new MqError('invalidParameter', 'only the keeper writes epochs')
}
