import { messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import { endpointText } from '../../base/written/address.ts'
import { Applier } from '../../broker/tables/catalogue/applier.ts'
import { DurableCopy } from '../../broker/tables/catalogue/durable-copy.ts'
import { SharedChanges } from '../../broker/tables/catalogue/shared-changes.ts'
import type { ReadCall, Report } from '../../protocol/catalogue/calls.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { Feed, POLL_MS } from './feed.ts'
import { awaitUnrecorded } from './members.ts'
import type { Participant } from './participant.ts'

/** A report waits so long for the tables. An entry that fails must not hold up the next page. */
export const APPLY_MS = 500

/** All groups together search about five times per second. */
const SEARCH_SPREAD_MS_PER_GROUP = 400
const GROUPS_WITHOUT_SPREAD = 8

/** Keeps the copy and the tables of a group current while this broker leads it. */
export class Leading {
  /** Undefined at the keeper. */
  feed: Feed | undefined
  readonly #own: Participant
  readonly #durable: DurableCopy
  #applier: Applier | undefined
  /** A revision that the group's next leader has applied too. */
  #confirmed = 0

  constructor(own: Participant) {
    this.#own = own
    this.#durable = new DurableCopy(own.broker)
    own.broker.catalogue.observer = {
      isWaiting: () => !own.clearance.isCleared,
      keeperProblem: () => this.feed?.problem,
      overview: () => own.overview(),
      operations: () => [],
    }
  }

  get problem(): string | undefined {
    return this.#applier?.problem ?? this.feed?.problem ?? this.#own.groups.linkProblem
  }

  start(scope: Scope): void {
    const { broker, link } = this.#own
    this.#applier ??= new Applier(broker)
    broker.catalogue.changes = new SharedChanges(broker, link)
    scope.onClose(() => {
      broker.catalogue.changes = undefined
    })
  }

  follow(scope: Scope): void {
    const { broker, remote } = this.#own
    const { catalogue, host } = broker
    this.feed = new Feed({
      ...{ host, scope, remote },
      next: () => this.#nextCall(),
      take: (page) => catalogue.table.take(page),
      search: () => remote.search(catalogue.group),
      searchDelayMs: () => this.#searchDelayMs(),
      refused: () => this.#checkRemoval(scope),
    })
    scope.onClose(() => {
      this.feed = undefined
      remote.use(undefined)
    })
  }

  /** Waits briefly until a revision is applied. Never rejects. */
  async report(revision: number): Promise<Report> {
    const { broker, clearance } = this.#own
    const { catalogue, settings } = broker
    await catalogue.until(() => catalogue.applied >= revision, APPLY_MS)
    const { applied } = catalogue
    let problem = this.#applier?.problem
    try {
      if (applied > this.#confirmed) {
        await this.#durable.confirmed()
        await awaitUnrecorded(this.#own, applied, 2 * APPLY_MS)
      }
      this.#confirmed = applied
    } catch (error) {
      problem = messageOf(error)
    }
    return {
      name: catalogue.group,
      isGroup: true,
      address: endpointText(settings.advertised),
      applied: this.#confirmed,
      isCleared: clearance.isCleared,
      problem: problem ?? clearance.problem ?? this.#own.groups.linkProblem ?? '',
    }
  }

  async #nextCall(): Promise<ReadCall> {
    const { catalogue } = this.#own.broker
    const report = await this.report(catalogue.table.log.isWhole ? catalogue.position.revision : 0)
    const from = catalogue.table.fetchFrom
    // the next report is due soon
    const isBusy = !report.isCleared || report.applied < from.revision
    return { from, report, waitMs: isBusy ? APPLY_MS : POLL_MS }
  }

  /** All groups lose the keeper at once, and each search lists all brokers. Few need one, because a new keeper probes all. */
  #searchDelayMs(): number {
    const { catalogue, host } = this.#own.broker
    const count =
      [...catalogue.table.log.entriesOf(GROUPS.name)].filter(({ text }) => text).length -
      GROUPS_WITHOUT_SPREAD
    return count > 0 ? host.random.u32() % (count * SEARCH_SPREAD_MS_PER_GROUP) : 0
  }

  /** A removed group would miss all revocations, and no command would name it. */
  async #checkRemoval(scope: Scope): Promise<void> {
    const { broker, clearance, remote, seat } = this.#own
    if (!clearance.isCleared || seat.settings.startWithoutCatalogue) return
    const { conflict, isRemoved } = await remote.head({
      from: broker.catalogue.position,
      group: broker.catalogue.group,
    })
    if (isRemoved && !scope.isClosed) clearance.hold(conflict)
  }
}
