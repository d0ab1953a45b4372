import { ClientError } from '../../../client/client-error.ts'
import { GET_CATALOGUE_OVERVIEW, LIST_CATALOGUE } from '../../../protocol/catalogue/calls.ts'
import type { EntryKind } from '../../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../../protocol/catalogue/entry-log.ts'
import type { CatalogueOverview } from '../../../protocol/catalogue/overview.ts'
import { type CatalogueStatus, readStatus } from '../../../protocol/catalogue/status.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { PeerCall } from '../../../protocol/peer/peer-call.ts'
import { type BrokerChoice, type Cluster, isForbidden, isUnreachableError } from '../../cluster/cluster.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'

/** Reads the catalogue from one broker that has joined it. All methods throw ClientError. */
export class CatalogueReader {
  readonly address: string
  readonly status: CatalogueStatus
  readonly #cluster: Cluster

  constructor(cluster: Cluster, address: string, status: CatalogueStatus) {
    this.#cluster = cluster
    this.address = address
    this.status = status
  }

  /**
   * Finds the leader of the catalogue's keeper group, or else the broker with the best copy.
   * @returns undefined if no selected broker reports a catalogue to this user
   */
  static async find(cluster: Cluster, choice: BrokerChoice = {}): Promise<CatalogueReader | undefined> {
    const brokers = await cluster.selectedBrokers(choice)
    return new Promise((resolve, reject) => {
      let best: CatalogueReader | undefined
      mapConcurrently(brokers, async ({ address }) => {
        if (best?.isKeeper) return
        const status = await catalogueStatus(cluster, address).catch(skipUnavailable)
        if (status?.isJoined && (!best || hasBetterCopy(status, best.status)))
          best = new CatalogueReader(cluster, address, status)
        // Resolve as soon as the keeper answers, so that an unresponsive broker does not delay the command.
        if (best?.isKeeper) resolve(best)
      }).then(() => resolve(best), reject)
    })
  }

  /** Whether this broker leads the group that keeps the catalogue. If not, its copy can be out of date. */
  get isKeeper(): boolean {
    return isKeeperLeader(this.status)
  }

  overview(): Promise<CatalogueOverview> {
    return this.call(GET_CATALOGUE_OVERVIEW, { isForwarded: false })
  }

  /** Names the broker groups that are down or waiting, and so get catalogue changes when they start. */
  async downGroups(): Promise<string[]> {
    const { groups } = await this.overview()
    return groups.flatMap(({ liveness, name }) => (liveness === 'down' || liveness === 'waiting' ? name : []))
  }

  /** Reads all catalogue entries of one kind. Brokers refuse this for kinds that can contain secrets. */
  async all<Value>(kind: EntryKind<Value>): Promise<Map<string, Value>> {
    const log = new EntryLog()
    for (let after = -1; after < 0 || (!log.isConsistent && after < log.position.revision); ) {
      after = log.position.revision
      log.applyPage(await this.call(LIST_CATALOGUE, { kind: kind.name, after }))
    }
    return new Map(log.all(kind))
  }

  async call<Call, Result>(kind: PeerCall<Call, Result>, call: Call): Promise<Result> {
    const { body, extFields } = kind.encode(call)
    return kind.decodeResult((await this.#cluster.broker(this.address, kind.code, extFields, body)).body)
  }
}

/** Fetches a broker's catalogue status. Undefined for RocketMQ or an earlier TernMQ release. */
export async function catalogueStatus(
  cluster: Cluster,
  address: string,
): Promise<CatalogueStatus | undefined> {
  try {
    const { body } = await cluster.broker(address, RequestCode.TERN_GET_CATALOGUE_STATUS)
    return readStatus(JsonFields.ofBody(body, 'catalogue status'))
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notSupported') return undefined
    throw error
  }
}

/** A `catch` handler that ignores brokers that are busy, unreachable or deny the request, as older releases may. */
function skipUnavailable(error: unknown): undefined {
  const isBusy = error instanceof ClientError && error.code === 'busy'
  if (isBusy || isForbidden(error) || isUnreachableError(error)) return undefined
  throw error
}

function isKeeperLeader({ group, isCleared, isLeader, keeper }: CatalogueStatus): boolean {
  return isCleared && isLeader && group === keeper
}

function hasBetterCopy(one: CatalogueStatus, other: CatalogueStatus): boolean {
  const rankOf = (status: CatalogueStatus): number =>
    [isKeeperLeader(status), status.isCleared, status.isLeader].filter(Boolean).length
  return (rankOf(one) - rankOf(other) || one.applied - other.applied) > 0
}
