import { ClientError } from '../../../client/client-error.ts'
import { decodeOperations, type OperationStatus } from '../../../protocol/catalogue/operations.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { Cluster, Fields } from '../../cluster/cluster.ts'
import { CatalogueReader, catalogueStatus } from '../catalogue/catalogue-reader.ts'

/** Sends cluster operation requests to the keeper group's leader. After an error, it looks the leader up again. */
export class OperationCalls {
  readonly #cluster: Cluster
  #address: string | undefined

  /** @param address the leader's address, if it is known */
  constructor(cluster: Cluster, address?: string) {
    this.#address = address
    this.#cluster = cluster
  }

  /** @throws ClientError refused if the cluster has no catalogue; busy while its keeper has no leader */
  async ask(code: number, fields?: Fields, body?: Buffer): Promise<Buffer> {
    const address = this.#address ?? (await this.#findLeader())
    this.#address = undefined
    const response = await this.#cluster.broker(address, code, fields, body)
    this.#address = address
    return response.body
  }

  async list(): Promise<OperationStatus[]> {
    return decodeOperations(await this.ask(RequestCode.TERN_GET_OPERATIONS))
  }

  async #findLeader(): Promise<string> {
    const reader = await CatalogueReader.find(this.#cluster)
    if (reader) return reader.address
    // No leader was found. Ask a master directly, so that the user sees its error, which the search has ignored.
    await catalogueStatus(this.#cluster, (await this.#cluster.firstMaster()).address)
    throw new ClientError(
      'refused',
      'No running broker is in a catalogue. To create one, run: ternmq cluster upgrade --keeper <broker>',
    )
  }
}
