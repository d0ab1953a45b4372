import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { decodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { refusalOf } from '../client-error.ts'
import type { NamesrvList } from './namesrv-list.ts'

/** Masters of all brokers in the cluster, regardless of their topics. */
export class ClusterMasters {
  readonly #namesrv: NamesrvList
  readonly #log: Logger
  #addresses: readonly string[] = []

  constructor(namesrv: NamesrvList, log: Logger) {
    this.#namesrv = namesrv
    this.#log = log
  }

  /** Addresses from the last successful `refresh`. */
  get addresses(): readonly string[] {
    return this.#addresses
  }

  /** Loads the addresses from a NameServer. Keeps the previous addresses after a failure. */
  async refresh(): Promise<void> {
    try {
      const response = await this.#namesrv.invoke({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
      if (response.code !== ResponseCode.SUCCESS) throw refusalOf(response, 'brokers of the cluster')
      const brokers = [...decodeClusterInfo(response.body).brokerAddrTable.values()]
      this.#addresses = brokers.flatMap(({ brokerAddrs }) => brokerAddrs.get(0) ?? [])
    } catch (error) {
      this.#log.debug({ error: messageOf(error) }, 'could not load the brokers of the cluster')
    }
  }
}
