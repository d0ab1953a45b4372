import { MqError } from '../../base/errors.ts'
import { refusedBrokers } from '../cluster/refused-brokers.ts'
import { replicationGroups } from '../topology/replication/replication-groups.ts'
import type { VerbContext } from '../verb.ts'
import type { Call } from './call.ts'

/** Options that name a broker, or give its `host:port`. */
export const ADDRESS_OPTIONS: readonly string[] = ['broker', 'slave']

/**
 * Rejects addresses outside the cluster, so that a caller cannot direct signed requests to a host of its choice.
 * @throws MqError invalidParameter
 */
export async function checkAddresses({ given }: Call, context: VerbContext): Promise<void> {
  for (const name of ADDRESS_OPTIONS) {
    const wanted = given[name]
    if (!wanted?.includes(':') || (await isClusterAddress(wanted, context))) continue
    throw new MqError(
      'invalidParameter',
      `${name}: no server of the cluster has the address ${wanted.slice(0, 100)}. broker replication shows all brokers.`,
    )
  }
}

async function isClusterAddress(wanted: string, { clock, cluster }: VerbContext): Promise<boolean> {
  const { namesrvAddresses } = cluster.client.admin
  if (namesrvAddresses.includes(wanted)) return true
  const isWanted = ({ address }: { readonly address: string }): boolean => address === wanted
  const registered = await cluster.brokers()
  if (registered.some(isWanted)) return true
  for (const namesrv of namesrvAddresses)
    if ((await refusedBrokers(cluster, namesrv)).has(wanted)) return true
  const groups = await replicationGroups(cluster, clock, registered)
  return groups.some(({ members, raft }) => members.some(isWanted) || raft?.members.some(isWanted))
}
