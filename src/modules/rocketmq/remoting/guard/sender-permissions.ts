import type { AccessControl } from '../../../../access/access-control.ts'
import { Caller, type CallerSource } from '../../../../access/caller.ts'
import { groupAccess, topicAccess } from '../../../../auth/accesses.ts'
import { ACTIONS, type Action } from '../../../../auth/policy.ts'
import type { Principal } from '../../../../auth/principal.ts'
import { senderOf } from '../../../../auth/request-sender.ts'
import { READ_ACTIONS } from '../../../../auth/requests/rights.ts'
import type { VisibleNames } from '../../../../broker/tables/metadata/visible-names.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { SourceAddresses } from './source-addresses.ts'

const ANY_ACTION = ACTIONS.filter((action) => action !== 'All')

interface CachedPermit {
  readonly origin: RemotingConnection['origin']
  readonly principal: Principal | undefined
  readonly permit: ReadPermit
}

/** Decides what a request's sender may see in the response. The guard has already checked the signature. */
export class SenderPermissions {
  readonly #access: AccessControl
  readonly #sources: SourceAddresses
  readonly #clusterName: string
  readonly #permits = new WeakMap<RemotingConnection, CachedPermit>()

  constructor({
    access,
    clusterName,
    sources,
  }: { access: AccessControl; sources: SourceAddresses; clusterName: string }) {
    this.#access = access
    this.#sources = sources
    this.#clusterName = clusterName
  }

  /** Returns a read permit for a request that may wait. It stays bound to this request's user, whoever sends later. */
  permitOf(connection: RemotingConnection, header: HeaderScan): ReadPermit | undefined {
    const { authority, quotas } = this.#access
    if (!authority && !quotas?.has('pull')) return undefined
    const { address, origin } = connection
    const principal = senderOf(authority, header, connection)
    const known = this.#permits.get(connection)
    if (known && known.principal === principal && known.origin === origin) return known.permit
    // Without users, quotas are counted by the connection's own address.
    const source = authority ? this.#sources.of(connection) : { ip: connection.remote.host }
    const permit = new Caller(this.#access, { address, ...source }, principal)
    this.#permits.set(connection, { origin, principal, permit })
    return permit
  }

  /** Returns a test of whether the sender may see a topic's message keys and ids, for responses about many topics. */
  readableTopics(request: Request): (topic: string) => boolean {
    const caller = this.callerOf(request)
    return (topic) => caller.mayDo(topicAccess(topic, READ_ACTIONS), true)
  }

  /** Returns a test of whether the sender may send to a topic. The test follows later policy changes. */
  writableTopics(request: Request): (topic: string) => boolean {
    const caller = this.callerOf(request)
    return (topic) => caller.mayDo(topicAccess(topic, ['Pub']), true)
  }

  /** Returns the topics and groups that the sender may see in lists. Undefined: all. */
  visibleInLists(request: Request): VisibleNames | undefined {
    return this.#visible(request, ['Get', 'List'], ANY_ACTION)
  }

  /** Returns the topics and groups that the sender may see in reports with offsets and rates. Undefined: all. */
  visibleInReports(request: Request): VisibleNames | undefined {
    return this.#visible(request, ['Get'], READ_ACTIONS)
  }

  #visible(
    request: Request,
    onCluster: readonly Action[],
    onName: readonly Action[],
  ): VisibleNames | undefined {
    const caller = this.callerOf(request)
    if (caller.mayDo({ resource: { type: 'Cluster', name: this.#clusterName }, anyOf: onCluster }, true))
      return undefined
    return {
      hasTopic: (name) => caller.mayDo(topicAccess(name, onName), true),
      hasGroup: (name) => caller.mayDo(groupAccess(name, onName), true),
    }
  }

  sourceOf(request: Request): CallerSource {
    return { address: request.peer.address, ...this.#sources.ofRequest(request) }
  }

  callerOf(request: Request): Caller {
    const source = this.sourceOf(request)
    return new Caller(this.#access, source, senderOf(this.#access.authority, request, request.peer))
  }
}
