import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { NothingDeletedError } from '../verb.ts'
import type { Cluster, Fields } from './cluster.ts'

/**
 * Deletes a key of a namespace on all NameServers, which report success even for a missing key.
 * @param missing the error text for a key that no NameServer has
 * @throws NothingDeletedError
 */
export async function deleteKey(cluster: Cluster, fields: Fields, missing: string): Promise<void> {
  const mayHave = await Promise.all(
    cluster.client.admin.namesrvAddresses.map((address) =>
      cluster.broker(address, RequestCode.GET_KV_CONFIG, fields).then(
        () => true,
        // Only `notFound` matters here. The delete request reports all other errors.
        (error: unknown) => !(error instanceof ClientError && error.code === 'notFound'),
      ),
    ),
  )
  await cluster.eachNamesrv(RequestCode.DELETE_KV_CONFIG, fields)
  if (!mayHave.includes(true)) throw new NothingDeletedError('notFound', missing)
}
