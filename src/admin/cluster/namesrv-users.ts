import { ClientError } from '../../client/client-error.ts'
import { FEATURE_LEVEL_SETTING, OWN_USERS_SETTING } from '../../protocol/body/cluster-info.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, Cluster } from './cluster.ts'

/** Whether a NameServer has users of its own, instead of those of a broker in its process. */
export async function namesrvHasUsers(cluster: Cluster, address: string): Promise<boolean> {
  return (await settingsOf(cluster, address)).get(OWN_USERS_SETTING) === 'true'
}

/** Names the NameServers with users that may be unable to follow a catalogue of this feature level. */
export async function namesrvsBelow(cluster: Cluster, level: number): Promise<string[]> {
  const names: string[] = []
  for (const { address, brokerName } of await namesrvsWithUsers(cluster, (name) => names.push(name)))
    if (Number((await settingsOf(cluster, address)).get(FEATURE_LEVEL_SETTING) ?? 0) < level)
      names.push(brokerName)
  return names
}

async function settingsOf(cluster: Cluster, address: string): Promise<ReadonlyMap<string, string>> {
  return parseJavaProperties((await cluster.broker(address, RequestCode.GET_NAMESRV_CONFIG)).body.toString())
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
