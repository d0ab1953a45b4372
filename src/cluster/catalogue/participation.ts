import { MqError, messageOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import type { Broker } from '../../broker/broker.ts'
import { CatalogueServer } from '../../broker/tables/catalogue/catalogue-server.ts'
import { SharedDraft } from '../../broker/tables/catalogue/shared-draft.ts'
import {
  AWAIT_CATALOGUE,
  COMMIT_CATALOGUE,
  GET_CATALOGUE_HEAD,
  GET_CATALOGUE_OVERVIEW,
  handlerOf,
  LIST_CATALOGUE,
  PROBE_CATALOGUE,
  type ProbeCall,
  READ_CATALOGUE,
} from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { writeOf } from '../../protocol/catalogue/commit.ts'
import { type CataloguePage, EMPTY_POSITION } from '../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { isCancelledGroup, OPERATIONS } from '../../protocol/catalogue/operations.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { ServingClearance } from '../clearance.ts'
import type { Cluster } from '../cluster.ts'
import { CatalogueAdmission } from './admission.ts'
import { CatalogueFollowers } from './followers.ts'
import type { GroupCalls } from './group-calls.ts'
import { APPLY_MS, LeaderCatalogueSync } from './leading.ts'
import { isErrorOfKind, RetryingKeeperLink } from './link.ts'
import { LocalKeeper } from './local-keeper.ts'
import { groupEntryFields } from './members.ts'
import type { CatalogueExtensions, CatalogueParticipant, Membership } from './participant.ts'
import { RemoteKeeper } from './remote-keeper.ts'
import { checkRestored } from './restored-copy.ts'

/** Interval for polling the broker's role, as no event fires when a name conflict ends and a master starts to lead. */
const UPDATE_MS = 1000

/** Starts and stops a broker's catalogue services as its role changes, and handles catalogue requests. */
export class CatalogueParticipation implements CatalogueParticipant {
  readonly membership: Membership
  readonly broker: Broker
  readonly cluster: Cluster
  readonly clearance: ServingClearance
  readonly groups: GroupCalls
  readonly keeper: CatalogueServer
  readonly remote: RemoteKeeper
  readonly link: RetryingKeeperLink
  readonly #extensions: CatalogueExtensions
  readonly #leaderSync: LeaderCatalogueSync
  readonly #followers: CatalogueFollowers
  readonly #localKeeper: LocalKeeper
  readonly #handlers: HandlersByCode
  readonly #serviceScopes = new Map<string, Scope>()
  #hasJoined = false

  constructor(membership: Membership, extensions: CatalogueExtensions) {
    const { broker, cluster, peers, scope } = membership
    const { catalogue } = broker
    this.membership = membership
    this.broker = broker
    this.cluster = cluster
    this.clearance = cluster.clearance
    this.#extensions = extensions
    this.keeper = new CatalogueServer(broker)
    this.remote = new RemoteKeeper(peers, () => catalogue.table.log)
    this.groups = this.remote.groups
    this.link = new RetryingKeeperLink({
      ...peers,
      keeper: () => this.#currentKeeper,
      caller: () => ({ from: catalogue.position, group: catalogue.group }),
    })
    this.#leaderSync = new LeaderCatalogueSync(this)
    this.#followers = new CatalogueFollowers(this, (revision) => this.#leaderSync.report(revision))
    this.#localKeeper = new LocalKeeper(this, this.#followers)
    this.#handlers = this.#ownHandlers()
    for (const handlers of extensions.handlers) Object.assign(this.#handlers, handlers(this))
    scope.every(UPDATE_MS, () => this.update())
    scope.onClose(() => this.update())
  }

  get keeperName(): string {
    return this.remote.name
  }

  get problem(): string | undefined {
    return this.#leaderSync.problem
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
    if (isCleared) this.cluster.registration.onServingAllowed()
    const leads = isJoined && this.membership.isLeader
    const serves = leads && isCleared && applied > 0
    this.#runWhile('leading', leads, (scope) => this.#leaderSync.start(scope))
    this.#runWhile('following', leads && !isKeeper, (scope) => this.#leaderSync.follow(scope))
    this.#runWhile(
      'waiting',
      this.membership.isOpen && !isCleared && !table.isRestored,
      (scope) => void new CatalogueAdmission(this, scope).run(),
    )
    this.#runWhile('serving', serves, (scope) => {
      for (const start of whileLeading) start(this, scope)
    })
    this.#runWhile('keeping', serves && isKeeper, (scope) => {
      this.#localKeeper.start(scope)
      for (const start of whileKeeping) start(this, scope)
    })
  }

  respond(request: Request): Response | Promise<Response> {
    const handler = this.#handlers[request.code]
    if (!handler) throw new MqError('notSupported', `request type ${request.code} not supported`)
    return handler(request)
  }

  async overview(): Promise<CatalogueOverview> {
    if (!this.broker.catalogue.isJoined) throw new MqError('notFound', 'this broker is in no catalogue')
    return this.#currentKeeper
      .overview()
      .catch((error) => this.#followers.overview(`the keeper is unavailable (${messageOf(error)})`))
  }

  async found(level: number): Promise<void> {
    const { catalogue, host } = this.broker
    const facts = await groupEntryFields(this)
    if (!this.#mayFoundOrJoin()) return
    await this.keeper.createCatalogue(
      [writeOf(GROUPS, catalogue.group, { state: 'active', ...facts })],
      level,
    )
    host.log.info({ clusterId: catalogue.position.clusterId }, 'founded the catalogue of this cluster')
  }

  async join(keeperGroup: string): Promise<void> {
    const { catalogue, host } = this.broker
    const facts = await groupEntryFields(this)
    if (!this.#mayFoundOrJoin()) return
    this.remote.useKeeperGroup(keeperGroup)
    // Commit the group's entry before copying the catalogue, so that every later change waits for this group.
    const log = new EntryLog()
    do
      log.applyPage(
        await this.remote.read({
          from: log.position,
          kinds: [CLUSTER.name, GROUPS.name, OPERATIONS.name],
          waitMs: 0,
        }),
      )
    while (!log.isConsistent)
    if (isCancelledGroup(log.all(OPERATIONS), catalogue.group))
      throw new MqError(
        'refused',
        `adding ${catalogue.group} was cancelled. Run ternmq cluster add-group again, or choose another brokerName`,
      )
    const draft = new SharedDraft(log)
    draft.set(GROUPS, catalogue.group, { state: 'active', ...draft.get(GROUPS, catalogue.group), ...facts })
    if ((await this.link.commit(draft.commit)).isConflict)
      throw new MqError('busy', `the entry of ${catalogue.group} has just changed. Try again`)
    const page = await this.remote.read({ from: EMPTY_POSITION, waitMs: 0 })
    if (!this.#mayFoundOrJoin()) return
    catalogue.table.addPage(page)
    host.log.info(
      { clusterId: page.position.clusterId, keeper: keeperGroup },
      'joined the catalogue of this cluster',
    )
  }

  get #currentKeeper(): LocalKeeper | RemoteKeeper {
    return this.membership.isLeader && this.broker.catalogue.isKeeper ? this.#localKeeper : this.remote
  }

  #mayFoundOrJoin(): boolean {
    const { group, isJoined } = this.broker.catalogue
    if (!this.membership.isLeader) throw new MqError('notLeader', `this broker does not lead ${group}`)
    return !isJoined
  }

  #runWhile(name: string, isWanted: boolean, start: (scope: Scope) => void): void {
    const running = this.#serviceScopes.get(name)
    if (!isWanted || this.membership.scope.isClosed) {
      this.#serviceScopes.delete(name)
      running?.close()
    } else if (!running) {
      const scope = new Scope(this.broker.host.clock)
      this.#serviceScopes.set(name, scope)
      start(scope)
    }
  }

  #ownHandlers(): HandlersByCode {
    const local = this.#localKeeper
    return {
      ...handlerOf(READ_CATALOGUE, (call) => local.read(call).catch(markRefusal)),
      ...handlerOf(COMMIT_CATALOGUE, (commit) => local.commit(commit).catch(markRefusal)),
      ...handlerOf(GET_CATALOGUE_HEAD, (call) => local.head(call)),
      ...handlerOf(AWAIT_CATALOGUE, (call) => local.reach(call)),
      ...handlerOf(PROBE_CATALOGUE, (probe) => this.#handleProbe(probe)),
      ...handlerOf(GET_CATALOGUE_OVERVIEW, ({ isForwarded }) => (isForwarded ? local : this).overview()),
      ...handlerOf(LIST_CATALOGUE, ({ after, kind }) => this.#listEntries(kind, after)),
      [RequestCode.TERN_CALL_GROUP]: (request) => this.cluster.groupCallHandler(request),
    }
  }

  async #handleProbe({ address, clusterId, keeper, revision }: ProbeCall): Promise<CatalogueStatus> {
    const { clearance, membership } = this
    const { catalogue } = this.broker
    if (clusterId !== catalogue.position.clusterId) return membership.status()
    this.#leaderSync.feed?.redirect(keeper, address)
    // The keeper does not wait for a broker that is not serving, so this one must apply the revision before it serves.
    if (!clearance.isCleared) clearance.requiredRevision = Math.max(clearance.requiredRevision, revision)
    else if (!membership.isLeader) await catalogue.until(() => catalogue.applied >= revision, APPLY_MS)
    if (!clearance.isCleared || !membership.isLeader) return membership.status()
    const { applied } = await this.#leaderSync.report(revision)
    return { ...membership.status(), applied }
  }

  #listEntries(kind: string, after: number): CataloguePage {
    if (this.#extensions.openKinds.some(({ name }) => name === kind))
      return this.broker.catalogue.table.log.pageAfter(after, [kind])
    throw new MqError('noPermission', `entries of the kind ${kind} can have secrets, and are not listed`)
  }
}

/** Rethrows `refused` as `invalidParameter`, because errors with an unknown outcome share the code of `refused`. */
function markRefusal(cause: unknown): never {
  throw isErrorOfKind(cause, 'refused') ? new MqError('invalidParameter', messageOf(cause), { cause }) : cause
}
