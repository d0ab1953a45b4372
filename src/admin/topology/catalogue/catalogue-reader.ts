import { ClientError } from '../../../client/client-error.ts'
import { LIST, OVERVIEW } from '../../../protocol/catalogue/calls.ts'
import type { Kind } from '../../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../../protocol/catalogue/entry-log.ts'
import type { Overview } from '../../../protocol/catalogue/overview.ts'
import { type CatalogueStatus, readStatus } from '../../../protocol/catalogue/status.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { PeerCall } from '../../../protocol/peer/peer-call.ts'
import { type BrokerChoice, type Cluster, isForbidden, isSilence } from '../../cluster/cluster.ts'
import { mapTogether } from '../../cluster/many-requests.ts'

/** Reads the catalogue at one joined broker. All methods throw ClientError. */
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
   * Chooses the keeper's leader, or else the best copy.
   * @returns undefined if no chosen broker reports a catalogue to this user
   */
  static async find(cluster: Cluster, choice: BrokerChoice = {}): Promise<CatalogueReader | undefined> {
    const brokers = await cluster.chosen(choice)
    return new Promise((resolve, reject) => {
      let best: CatalogueReader | undefined
      mapTogether(brokers, async ({ address }) => {
        if (best?.isKeeper) return
        const status = await catalogueStatus(cluster, address).catch(skipUnavailable)
        if (status?.isJoined && (!best || isBetter(status, best.status)))
          best = new CatalogueReader(cluster, address, status)
        // a silent broker must not delay the command
        if (best?.isKeeper) resolve(best)
      }).then(() => resolve(best), reject)
    })
  }

  /** Otherwise, its copy can be behind. */
  get isKeeper(): boolean {
    return keeps(this.status)
  }

  overview(): Promise<Overview> {
    return this.call(OVERVIEW, { isForwarded: false })
  }

  /** The groups that get changes at their start. */
  async downGroups(): Promise<string[]> {
    const { groups } = await this.overview()
    return groups.flatMap(({ liveness, name }) => (liveness === 'down' || liveness === 'waiting' ? name : []))
  }

  /** Brokers refuse kinds that can have secrets. */
  async all<Value>(kind: Kind<Value>): Promise<Map<string, Value>> {
    const log = new EntryLog()
    for (let after = -1; after < 0 || (!log.isWhole && after < log.position.revision); ) {
      after = log.position.revision
      log.take(await this.call(LIST, { kind: kind.name, after }))
    }
    return new Map(log.all(kind))
  }

  async call<Call, Result>(kind: PeerCall<Call, Result>, call: Call): Promise<Result> {
    const { body, extFields } = kind.encode(call)
    return kind.decodeResult((await this.#cluster.broker(this.address, kind.code, extFields, body)).body)
  }
}

/** Undefined for a RocketMQ broker or an earlier release. */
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

/** With users, an earlier release forbids a request that it does not know. */
function skipUnavailable(error: unknown): undefined {
  const isBusy = error instanceof ClientError && error.code === 'busy'
  if (isBusy || isForbidden(error) || isSilence(error)) return undefined
  throw error
}

function keeps({ group, isCleared, isLeader, keeper }: CatalogueStatus): boolean {
  return isCleared && isLeader && group === keeper
}

function isBetter(one: CatalogueStatus, other: CatalogueStatus): boolean {
  const rankOf = (status: CatalogueStatus): number =>
    [keeps(status), status.isCleared, status.isLeader].filter(Boolean).length
  return (rankOf(one) - rankOf(other) || one.applied - other.applied) > 0
}
