import { ClientError } from '../../../client/client-error.ts'
import type { ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { refusedBrokers, statusAt } from '../../cluster/refused-brokers.ts'
import type { Survivor } from './recovery-plan.ts'

/**
 * Finds the running members of all groups of a name: at the NameServers, and through each other.
 * @param broker brokerName, or `host:port` of members, separated by commas
 * @throws ClientError notFound, refused
 */
export async function findSurvivors(cluster: Cluster, broker: string): Promise<Survivor[]> {
  const asked = new Set<string>()
  const survivors = new Map<string, Survivor>()
  /** The members known to be running because another member is connected to them. */
  const running = new Set<string>()
  let next = broker.includes(':') ? broker.split(',') : await addressesOfBrokerName(cluster, broker)
  while (next.length > 0) {
    for (const address of next) asked.add(address)
    const found = await Promise.all(
      next.map(async (address) => survivorOf(address, await statusAt(cluster, address))),
    )
    for (const each of found.flat()) survivors.set(each.self.address, each)
    for (const { address, processId } of found.flat().flatMap(({ raft }) => raft.members))
      if (processId > 0) running.add(address)
    next = [...running].filter((address) => !asked.has(address) && !survivors.has(address))
  }
  const silent = [...running].filter((address) => !survivors.has(address))
  if (silent.length > 0)
    throw new ClientError(
      'refused',
      `The member at ${silent.join(', ')} runs, but does not show its store. Try again, or stop it to continue without its messages`,
    )
  const groups = new Set([...survivors.values()].map(({ raft }) => raft.group))
  if (broker.includes(',') && groups.size > 1)
    throw new ClientError('refused', `These members belong to different brokers: ${[...groups].join(', ')}`)
  if (survivors.size > 0) return [...survivors.values()]
  throw new ClientError(
    'notFound',
    `No member of a Raft group responds as ${broker}. Start each member whose store is left, with its usual settings. Without a NameServer, give host:port of a member`,
  )
}

async function addressesOfBrokerName(cluster: Cluster, brokerName: string): Promise<string[]> {
  const { namesrvAddresses } = cluster.client.admin
  const [registered, ...keptOut] = await Promise.all([
    cluster.brokers(),
    ...namesrvAddresses.map((namesrv) => refusedBrokers(cluster, namesrv)),
  ])
  const all = [
    ...registered.map((each) => [each.address, each.brokerName] as const),
    ...keptOut.flatMap((list) => [...list]),
  ]
  return [...new Set(all.filter(([, name]) => name === brokerName).map(([address]) => address))]
}

function survivorOf(address: string, status: ReplicationStatus | undefined): Survivor[] {
  if (!status?.raft) return []
  const { raft, self } = status
  if (raft.store) return [{ address, self, raft, store: raft.store }]
  throw new ClientError(
    'refused',
    `${raft.name} at ${address} cannot show its store. Start it with TernMQ 0.12.0 or newer`,
  )
}
