import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import {
  type ClusterInfo,
  decodeClusterInfo,
  SAME_NAME_INFO,
  UNREGISTERED_INFO,
} from '../../protocol/body/cluster-info.ts'
import { DOWN_GROUPS_FIELD } from '../../protocol/frame/group-state.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { adviceForMaster, mostCompleteSlave } from '../cluster/master-advice.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { hasLeader } from '../cluster/raft-leader.ts'
import { refusedBrokers, statusAt, statusOfRefused } from '../cluster/refused-brokers.ts'
import { runtimeInfo } from '../cluster/runtime-info.ts'
import type { Report } from './report.ts'

/** Checks that each broker has a master, as producers only send to masters. */
export async function checkMasters(
  cluster: Cluster,
  all: readonly BrokerAddress[],
  report: Report,
): Promise<void> {
  for (const brokerName of new Set(all.map((broker) => broker.brokerName))) {
    const addresses = all.filter((broker) => broker.brokerName === brokerName)
    if (addresses.some(({ brokerId }) => brokerId === 0)) continue
    const best = await mostCompleteSlave(cluster, addresses)
    const raft = (await statusAt(cluster, best.address))?.raft
    // A Raft group without a leader is reported by the check of its members.
    if (raft && !hasLeader(raft)) continue
    const found = addresses.map(({ address, brokerId }) => `${address} with id ${brokerId}`).join(', ')
    report(
      `master of ${brokerName}`,
      `no master, only ${found}. Clients cannot send to this broker`,
      await adviceForMaster(cluster, best),
    )
  }
}

/** Checks that all NameServers list the same brokers, as clients may use any NameServer. */
export async function checkNamesrvs(cluster: Cluster, report: Report): Promise<void> {
  const known = new Map<string, string>()
  const down = new Set<string>()
  for (const address of cluster.client.admin.namesrvAddresses) {
    try {
      const { body, extFields } = await cluster.broker(address, RequestCode.GET_BROKER_CLUSTER_INFO)
      for (const name of extFields[DOWN_GROUPS_FIELD]?.split(' ') ?? []) down.add(name)
      known.set(address, brokersIn(decodeClusterInfo(body)))
      report(`NameServer ${address}`, 'responds')
    } catch (error) {
      report(
        `NameServer ${address}`,
        messageOf(error),
        'check that it is running and listens on this address',
      )
    }
  }
  for (const name of down)
    report(
      `group ${name}`,
      'is down and keeps its queues in the routes, so sends with their keys fail',
      `start it. If it is gone for good, run ternmq namesrv wipe-write ${name}`,
    )
  if (new Set(known.values()).size <= 1) return
  const finding = [...known].map(([address, brokers]) => `${address}: ${brokers || 'none'}`).join('; ')
  const todo =
    'if a server has just started, run this command again. ' +
    'Otherwise set namesrvAddr of every broker to all NameServers, joined by ";"'
  report('NameServers', `have different brokers (${finding})`, todo)
}

/**
 * Reports the NameServers at which a broker says that it cannot register, even if this command can reach them.
 * @param info the broker's runtime information
 */
export function checkRegistrations(name: string, info: ReadonlyMap<string, string>, report: Report): void {
  for (const [key, reason] of info) {
    if (!key.startsWith(UNREGISTERED_INFO)) continue
    report(
      `registration of ${name}`,
      `fails at NameServer ${key.slice(UNREGISTERED_INFO.length)}, so its clients may not find this broker: ${reason}`,
      'check that NameServer, and namesrvAddr of the broker',
    )
  }
}

function brokersIn({ brokerAddrTable }: ClusterInfo): string {
  const addresses = [...brokerAddrTable].flatMap(([name, { brokerAddrs }]) =>
    [...brokerAddrs].map(([id, address]) => `${name}/${id} ${address}`),
  )
  return addresses.sort().join(', ')
}

/** Reports two brokers with the same name: `at.holder` is registered, and `at.out` was refused. */
export async function reportNameConflict(
  cluster: Cluster,
  brokerName: string,
  at: { readonly holder: string; readonly out: string; readonly brokerId?: number },
  report: Report,
): Promise<void> {
  const refused = (await statusOfRefused(cluster, at.out))?.self
  if (refused?.brokerId === 0) {
    const { advice, reason } = partsOfProblem(refused.problem)
    report(`name of ${brokerName}`, `${at.out} waits: ${reason}`, advice ?? 'check its log')
    return
  }
  const brokerId = refused?.brokerId ?? at.brokerId
  if (brokerId) {
    report(
      `id ${brokerId} of ${brokerName}`,
      `is used by the slave at ${at.holder} and by the one at ${at.out}. The second one is not registered. It may copy nothing, and clients do not find it`,
      `set another brokerId for the broker at ${at.out}, and restart it`,
    )
    return
  }
  report(
    `name of ${brokerName}`,
    `is used by the broker at ${at.holder} and by the one at ${at.out}. Clients cannot find the second one and its messages`,
    `if the broker at ${at.out} was the master before, or should copy the other one, set brokerRole=SLAVE and a brokerId from 1 there. If not, give it its own brokerName. Then restart it`,
  )
}

/**
 * Reports brokers that could not register because of a name conflict. They record it on the NameServers, as the
 * registered broker may not have noticed them.
 */
export async function checkNameConflicts(
  cluster: Cluster,
  known: Set<string>,
  report: Report,
): Promise<void> {
  for (const namesrv of cluster.client.admin.namesrvAddresses) {
    for (const [address, brokerName] of await refusedBrokers(cluster, namesrv)) {
      if (known.has(address)) continue
      known.add(address)
      const holder = await holderOfName(cluster, address)
      if (holder !== undefined)
        await reportNameConflict(cluster, brokerName, { holder, out: address }, report)
    }
  }
}

/** Asks a broker that could not register which address has taken its name. Undefined if that broker is gone. */
async function holderOfName(cluster: Cluster, address: string): Promise<string | undefined> {
  try {
    return (await runtimeInfo(cluster, address)).get(SAME_NAME_INFO)
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}
