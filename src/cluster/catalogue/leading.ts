import { messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import { endpointText } from '../../base/written/address.ts'
import { CatalogueApplier } from '../../broker/tables/catalogue/catalogue-applier.ts'
import { CatalogueDurability } from '../../broker/tables/catalogue/catalogue-durability.ts'
import { SharedChanges } from '../../broker/tables/catalogue/shared-changes.ts'
import type { FollowerReport, ReadCall } from '../../protocol/catalogue/calls.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { CatalogueFeed, POLL_MS } from './feed.ts'
import { awaitUnrecordedReplicas } from './members.ts'
import type { CatalogueParticipant } from './participant.ts'

/** How long a report to the keeper waits for a revision to be applied. A failing entry must not block later ones. */
export const APPLY_MS = 500

/** Spreads keeper searches over time, so that all groups together search about five times per second. */
const SEARCH_SPREAD_MS_PER_GROUP = 400
const GROUPS_WITHOUT_SPREAD = 8

/** Keeps a group's catalogue copy and tables current while this broker leads the group. */
export class LeaderCatalogueSync {
  /** Fetches changes from the catalogue keeper. Undefined if this group is the keeper. */
  feed: CatalogueFeed | undefined
  readonly #participant: CatalogueParticipant
  readonly #durability: CatalogueDurability
  #applier: CatalogueApplier | undefined
  /** A catalogue revision that the group's next leader is sure to have applied too. */
  #confirmedRevision = 0

  constructor(own: CatalogueParticipant) {
    this.#participant = own
    this.#durability = new CatalogueDurability(own.broker)
    own.broker.catalogue.observer = {
      isWaiting: () => !own.clearance.isCleared,
      keeperProblem: () => this.feed?.problem,
      overview: () => own.overview(),
      operations: () => [],
    }
  }

  get problem(): string | undefined {
    return this.#applier?.problem ?? this.feed?.problem ?? this.#participant.groups.linkProblem
  }

  start(scope: Scope): void {
    const { broker, link } = this.#participant
    this.#applier ??= new CatalogueApplier(broker)
    broker.catalogue.changes = new SharedChanges(broker, link)
    scope.onClose(() => {
      broker.catalogue.changes = undefined
    })
  }

  follow(scope: Scope): void {
    const { broker, remote } = this.#participant
    const { catalogue, host } = broker
    this.feed = new CatalogueFeed({
      ...{ host, scope, remote },
      next: () => this.#nextCall(),
      take: (page) => catalogue.table.addPage(page),
      search: () => remote.search(catalogue.group),
      searchDelayMs: () => this.#searchDelayMs(),
      refused: () => this.#checkRemoval(scope),
    })
    scope.onClose(() => {
      this.feed = undefined
      remote.useKeeperGroup(undefined)
    })
  }

  /** Returns this group's report for the keeper, after waiting briefly until a revision is applied. Never rejects. */
  async report(revision: number): Promise<FollowerReport> {
    const { broker, clearance } = this.#participant
    const { catalogue, settings } = broker
    await catalogue.until(() => catalogue.applied >= revision, APPLY_MS)
    const { applied } = catalogue
    let problem = this.#applier?.problem
    try {
      if (applied > this.#confirmedRevision) {
        await this.#durability.whenDurableAsLeader()
        await awaitUnrecordedReplicas(this.#participant, applied, 2 * APPLY_MS)
      }
      this.#confirmedRevision = applied
    } catch (error) {
      problem = messageOf(error)
    }
    return {
      name: catalogue.group,
      isGroup: true,
      address: endpointText(settings.advertised),
      applied: this.#confirmedRevision,
      isCleared: clearance.isCleared,
      problem: problem ?? clearance.problem ?? this.#participant.groups.linkProblem ?? '',
    }
  }

  async #nextCall(): Promise<ReadCall> {
    const { catalogue } = this.#participant.broker
    const report = await this.report(catalogue.table.log.isConsistent ? catalogue.position.revision : 0)
    const from = catalogue.table.fetchFrom
    // Poll only briefly while catching up, because the next report is due soon.
    const isBusy = !report.isCleared || report.applied < from.revision
    return { from, report, waitMs: isBusy ? APPLY_MS : POLL_MS }
  }

  /**
   * Returns a random delay for a keeper search: all groups lose the keeper at once, and each search lists all brokers.
   * Few need to search, as a new keeper probes all groups.
   */
  #searchDelayMs(): number {
    const { catalogue, host } = this.#participant.broker
    const count =
      [...catalogue.table.log.entriesOf(GROUPS.name)].filter(({ text }) => text).length -
      GROUPS_WITHOUT_SPREAD
    return count > 0 ? host.random.u32() % (count * SEARCH_SPREAD_MS_PER_GROUP) : 0
  }

  /**
   * Stops serving if this group was removed from the cluster: it would miss all revocations, unnoticed by any command.
   */
  async #checkRemoval(scope: Scope): Promise<void> {
    const { broker, clearance, remote, membership } = this.#participant
    if (!clearance.isCleared || membership.settings.startWithoutCatalogue) return
    const { conflict, isRemoved } = await remote.head({
      from: broker.catalogue.position,
      group: broker.catalogue.group,
    })
    if (isRemoved && !scope.isClosed) clearance.refuseClients(conflict)
  }
}
