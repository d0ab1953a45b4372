import { ClientError } from '../../../client/client-error.ts'
import { decodeOperations, type OperationStatus } from '../../../protocol/catalogue/operations.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { Cluster, Fields } from '../../cluster/cluster.ts'
import { CatalogueReader, catalogueStatus } from '../catalogue/catalogue-reader.ts'

/** Sends requests to the leader of the keeper. After an error, the next request looks for it again. */
export class OperationCalls {
  readonly #cluster: Cluster
  #address: string | undefined

  /** @param address of the leader, if it is known */
  constructor(cluster: Cluster, address?: string) {
    this.#address = address
    this.#cluster = cluster
  }

  /** @throws ClientError refused if the cluster has no catalogue; busy while its keeper has no leader */
  async ask(code: number, fields?: Fields, body?: Buffer): Promise<Buffer> {
    const address = this.#address ?? (await this.#find())
    this.#address = undefined
    const response = await this.#cluster.broker(address, code, fields, body)
    this.#address = address
    return response.body
  }

  async list(): Promise<OperationStatus[]> {
    return decodeOperations(await this.ask(RequestCode.TERN_GET_OPERATIONS))
  }

  async #find(): Promise<string> {
    const reader = await CatalogueReader.find(this.#cluster)
    if (reader) return reader.address
    // the search skips brokers that are silent or refuse this user, and that is the better reason
    await catalogueStatus(this.#cluster, (await this.#cluster.firstMaster()).address)
    throw new ClientError(
      'refused',
      'No running broker is in a catalogue. To create one, run: ternmq cluster upgrade --keeper <broker>',
    )
  }
}
