import { ClientError } from '../../client/client-error.ts'
import { OWN_USERS_SETTING } from '../../protocol/body/cluster-info.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'

/** Whether a NameServer has users of its own, instead of those of a broker in its process. */
export async function namesrvHasUsers(cluster: Cluster, address: string): Promise<boolean> {
  const config = await cluster.broker(address, RequestCode.GET_NAMESRV_CONFIG)
  return parseJavaProperties(config.body.toString()).get(OWN_USERS_SETTING) === 'true'
}

/**
 * Lists the NameServers that have their own users. A user whom they do not know gets no routes.
 * @param onFailure called for each NameServer that does not respond or refuses
 */
export async function namesrvsWithUsers(
  cluster: Cluster,
  onFailure: (name: string, error: ClientError) => void,
): Promise<BrokerAddress[]> {
  const found = cluster.client.admin.namesrvAddresses.map(async (address) => {
    const server = { cluster: '', brokerName: `NameServer ${address}`, brokerId: 0, address }
    try {
      return (await namesrvHasUsers(cluster, address)) ? [server] : []
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      onFailure(server.brokerName, error)
      return []
    }
  })
  return (await Promise.all(found)).flat()
}
