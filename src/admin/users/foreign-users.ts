import { ClientError } from '../../client/client-error.ts'
import { type BrokerAddress, type Cluster, isMaster, slavesWithoutMaster } from '../cluster/cluster.ts'
import { fetchAcl } from '../cluster-file/acl-file.ts'

/**
 * Lists the NameServer users that another cluster may need: all except those that only the brokers of cluster `name`
 * have. Empty if no other cluster is registered.
 * @throws ClientError if the NameServer fails
 */
export async function foreignUsers(cluster: Cluster, namesrv: string, name: string): Promise<string[]> {
  const brokers = await cluster.brokers()
  if (brokers.every((each) => each.cluster === name)) return []
  const namesAt = async (address: string): Promise<string[]> =>
    Object.keys((await fetchAcl(cluster, address))?.users ?? {})
  const all = await namesAt(namesrv)
  const namesOrAll = ({ address }: BrokerAddress): Promise<string[]> =>
    namesAt(address).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
      return all
    })
  const asked = [...brokers.filter(isMaster), ...slavesWithoutMaster(brokers)]
  const namesOf = async (some: readonly BrokerAddress[]): Promise<Set<string>> =>
    new Set((await Promise.all(some.map(namesOrAll))).flat())
  const own = await namesOf(asked.filter((each) => each.cluster === name))
  const others = await namesOf(asked.filter((each) => each.cluster !== name))
  return all.filter((user) => others.has(user) || !own.has(user))
}
