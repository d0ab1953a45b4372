import { MqError, messageOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import type { Broker } from '../../broker/broker.ts'
import { Keeper } from '../../broker/tables/catalogue/keeper.ts'
import { SharedDraft } from '../../broker/tables/catalogue/shared-draft.ts'
import {
  COMMIT,
  HEAD,
  handlerOf,
  LIST,
  OVERVIEW,
  PROBE,
  type Probe,
  REACH,
  READ,
} from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { writeOf } from '../../protocol/catalogue/commit.ts'
import { NOWHERE, type Page } from '../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { isCancelledGroup, OPERATIONS } from '../../protocol/catalogue/operations.ts'
import type { Overview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { HandlerFamily, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Clearance } from '../clearance.ts'
import type { Cluster } from '../cluster.ts'
import { Admission } from './admission.ts'
import { Followers } from './followers.ts'
import type { GroupCalls } from './group-calls.ts'
import { APPLY_MS, Leading } from './leading.ts'
import { hasKind, Link } from './link.ts'
import { LocalKeeper } from './local-keeper.ts'
import { groupFacts } from './members.ts'
import type { Extensions, Participant, Seat } from './participant.ts'
import { RemoteKeeper } from './remote-keeper.ts'
import { checkRestored } from './restored-copy.ts'

/** A master that has waited for its name becomes the leader without an event. */
const UPDATE_MS = 1000

/** Starts and stops the catalogue's work at one broker as its role changes, and handles the requests. */
export class Participation implements Participant {
  readonly seat: Seat
  readonly broker: Broker
  readonly cluster: Cluster
  readonly clearance: Clearance
  readonly groups: GroupCalls
  readonly keeper: Keeper
  readonly remote: RemoteKeeper
  readonly link: Link
  readonly #extensions: Extensions
  readonly #leading: Leading
  readonly #followers: Followers
  readonly #local: LocalKeeper
  readonly #handlers: HandlerFamily
  readonly #running = new Map<string, Scope>()
  #hasJoined = false

  constructor(seat: Seat, extensions: Extensions) {
    const { broker, cluster, peers, scope } = seat
    const { catalogue } = broker
    this.seat = seat
    this.broker = broker
    this.cluster = cluster
    this.clearance = cluster.clearance
    this.#extensions = extensions
    this.keeper = new Keeper(broker)
    this.remote = new RemoteKeeper(peers, () => catalogue.table.log)
    this.groups = this.remote.groups
    this.link = new Link({
      ...peers,
      keeper: () => this.#presentKeeper,
      caller: () => ({ from: catalogue.position, group: catalogue.group }),
    })
    this.#leading = new Leading(this)
    this.#followers = new Followers(this, (revision) => this.#leading.report(revision))
    this.#local = new LocalKeeper(this, this.#followers)
    this.#handlers = this.#ownHandlers()
    for (const handlers of extensions.handlers) Object.assign(this.#handlers, handlers(this))
    scope.every(UPDATE_MS, () => this.update())
    scope.onClose(() => this.update())
  }

  get keeperName(): string {
    return this.remote.name
  }

  get problem(): string | undefined {
    return this.#leading.problem
  }

  update(): void {
    const { applied, isKeeper, table } = this.broker.catalogue
    this.#runWhile('restored', table.isRestored, (scope) => void checkRestored(this, scope))
    const isJoined = this.broker.catalogue.isJoined && !table.isRestored
    const { isCleared } = this.clearance
    const { whenJoined, whileKeeping, whileLeading } = this.#extensions
    if (isJoined && !this.#hasJoined) {
      this.#hasJoined = true
      this.cluster.groups = this.groups
      for (const attach of whenJoined) attach(this)
    }
    if (isCleared) this.cluster.registration.cleared()
    const leads = isJoined && this.seat.isLeader
    const serves = leads && isCleared && applied > 0
    this.#runWhile('leading', leads, (scope) => this.#leading.start(scope))
    this.#runWhile('following', leads && !isKeeper, (scope) => this.#leading.follow(scope))
    this.#runWhile(
      'waiting',
      this.seat.isOpen && !isCleared && !table.isRestored,
      (scope) => void new Admission(this, scope).run(),
    )
    this.#runWhile('serving', serves, (scope) => {
      for (const start of whileLeading) start(this, scope)
    })
    this.#runWhile('keeping', serves && isKeeper, (scope) => {
      this.#local.start(scope)
      for (const start of whileKeeping) start(this, scope)
    })
  }

  respond(request: Request): Response | Promise<Response> {
    const handler = this.#handlers[request.code]
    if (!handler) throw new MqError('notSupported', `request type ${request.code} not supported`)
    return handler(request)
  }

  async overview(): Promise<Overview> {
    if (!this.broker.catalogue.isJoined) throw new MqError('notFound', 'this broker is in no catalogue')
    return this.#presentKeeper
      .overview()
      .catch((error) => this.#followers.overview(`the keeper is unavailable (${messageOf(error)})`))
  }

  async found(level: number): Promise<void> {
    const { catalogue, host } = this.broker
    const facts = await groupFacts(this)
    if (!this.#mayBegin()) return
    await this.keeper.found([writeOf(GROUPS, catalogue.group, { state: 'active', ...facts })], level)
    host.log.info({ clusterId: catalogue.position.clusterId }, 'founded the catalogue of this cluster')
  }

  async join(keeperGroup: string): Promise<void> {
    const { catalogue, host } = this.broker
    const facts = await groupFacts(this)
    if (!this.#mayBegin()) return
    this.remote.use(keeperGroup)
    // the entry comes first, so that each later change waits for this group
    const log = new EntryLog()
    do
      log.take(
        await this.remote.read({
          from: log.position,
          kinds: [CLUSTER.name, GROUPS.name, OPERATIONS.name],
          waitMs: 0,
        }),
      )
    while (!log.isWhole)
    if (isCancelledGroup(log.all(OPERATIONS), catalogue.group))
      throw new MqError(
        'refused',
        `adding ${catalogue.group} was cancelled. Run ternmq cluster add-group again, or choose another brokerName`,
      )
    const draft = new SharedDraft(log)
    draft.set(GROUPS, catalogue.group, { state: 'active', ...draft.get(GROUPS, catalogue.group), ...facts })
    if ((await this.link.commit(draft.commit)).isConflict)
      throw new MqError('busy', `the entry of ${catalogue.group} has just changed. Try again`)
    const page = await this.remote.read({ from: NOWHERE, waitMs: 0 })
    if (!this.#mayBegin()) return
    catalogue.table.take(page)
    host.log.info(
      { clusterId: page.position.clusterId, keeper: keeperGroup },
      'joined the catalogue of this cluster',
    )
  }

  get #presentKeeper(): LocalKeeper | RemoteKeeper {
    return this.seat.isLeader && this.broker.catalogue.isKeeper ? this.#local : this.remote
  }

  #mayBegin(): boolean {
    const { group, isJoined } = this.broker.catalogue
    if (!this.seat.isLeader) throw new MqError('notLeader', `this broker does not lead ${group}`)
    return !isJoined
  }

  #runWhile(name: string, isWanted: boolean, start: (scope: Scope) => void): void {
    const running = this.#running.get(name)
    if (!isWanted || this.seat.scope.isClosed) {
      this.#running.delete(name)
      running?.close()
    } else if (!running) {
      const scope = new Scope(this.broker.host.clock)
      this.#running.set(name, scope)
      start(scope)
    }
  }

  #ownHandlers(): HandlerFamily {
    const local = this.#local
    return {
      ...handlerOf(READ, (call) => local.read(call).catch(markRefusal)),
      ...handlerOf(COMMIT, (commit) => local.commit(commit).catch(markRefusal)),
      ...handlerOf(HEAD, (call) => local.head(call)),
      ...handlerOf(REACH, (call) => local.reach(call)),
      ...handlerOf(PROBE, (probe) => this.#probed(probe)),
      ...handlerOf(OVERVIEW, ({ isForwarded }) => (isForwarded ? local : this).overview()),
      ...handlerOf(LIST, ({ after, kind }) => this.#list(kind, after)),
      [RequestCode.TERN_CALL_GROUP]: (request) => this.cluster.groupCallHandler(request),
    }
  }

  async #probed({ address, clusterId, keeper, revision }: Probe): Promise<CatalogueStatus> {
    const { clearance, seat } = this
    const { catalogue } = this.broker
    if (clusterId !== catalogue.position.clusterId) return seat.status()
    this.#leading.feed?.redirect(keeper, address)
    // the keeper does not wait for this broker
    if (!clearance.isCleared) clearance.floor = Math.max(clearance.floor, revision)
    else if (!seat.isLeader) await catalogue.until(() => catalogue.applied >= revision, APPLY_MS)
    if (!clearance.isCleared || !seat.isLeader) return seat.status()
    const { applied } = await this.#leading.report(revision)
    return { ...seat.status(), applied }
  }

  #list(kind: string, after: number): Page {
    if (this.#extensions.openKinds.some(({ name }) => name === kind))
      return this.broker.catalogue.table.log.pageAfter(after, [kind])
    throw new MqError('noPermission', `entries of the kind ${kind} can have secrets, and are not listed`)
  }
}

/** The response code of `refused` is also that of errors with an unknown outcome. */
function markRefusal(cause: unknown): never {
  throw hasKind(cause, 'refused') ? new MqError('invalidParameter', messageOf(cause), { cause }) : cause
}
