import { ClientError } from '../../client/client-error.ts'
import { DUPLICATE_BROKERS_NAMESPACE } from '../../protocol/body/cluster-info.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import { decodeReplicationStatus, type ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, Servers } from './servers.ts'

/**
 * Maps address to name for brokers that could not register because another broker has their name and id. The entry of
 * such a broker stays after it crashes.
 */
export async function refusedBrokers(
  cluster: Servers,
  namesrv: string,
): Promise<ReadonlyMap<string, string>> {
  const fields = { namespace: DUPLICATE_BROKERS_NAMESPACE }
  try {
    return decodeKvTable((await cluster.broker(namesrv, RequestCode.GET_KVLIST_BY_NAMESPACE, fields)).body)
  } catch (error) {
    // Either there are no entries, or the NameServer does not respond, which is reported elsewhere.
    if (error instanceof ClientError) return new Map()
    throw error
  }
}

/** Finds running brokers that failed to register although they share a broker group with a registered one. */
export async function unregisteredMembers(
  cluster: Servers,
  registered: readonly BrokerAddress[],
): Promise<BrokerAddress[]> {
  const { namesrvAddresses } = cluster.client.admin
  const lists = await Promise.all(namesrvAddresses.map((namesrv) => refusedBrokers(cluster, namesrv)))
  const refused = new Map(lists.flatMap((list) => [...list]))
  const members = await Promise.all(
    [...refused].map(async ([address, brokerName]) => {
      const other = registered.find((broker) => broker.brokerName === brokerName)
      if (!other || registered.some((broker) => broker.address === address)) return []
      const brokerId = (await statusOfRefused(cluster, address))?.self.brokerId
      return brokerId === undefined ? [] : [{ ...other, address, brokerId }]
    }),
  )
  return members.flat()
}

/** Finds running Raft members that are fenced (kept out of the routes), even if their group is not registered. */
export async function fencedMembers(
  cluster: Servers,
  known: readonly BrokerAddress[],
): Promise<BrokerAddress[]> {
  const { namesrvAddresses } = cluster.client.admin
  const lists = await Promise.all(namesrvAddresses.map((namesrv) => refusedBrokers(cluster, namesrv)))
  const members = await Promise.all(
    [...new Map(lists.flatMap((list) => [...list]))].map(async ([address, brokerName]) => {
      if (known.some((broker) => broker.address === address)) return []
      const status = await statusOfRefused(cluster, address)
      return status?.raft ? [{ cluster: '', brokerName, address, brokerId: status.self.brokerId }] : []
    }),
  )
  return members.flat()
}

/**
 * Why a broker of this name runs but is not registered. Undefined if there is none.
 * @param brokerName default: any
 */
export async function unregisteredBrokerReason(
  cluster: Servers,
  brokerName: string | undefined,
): Promise<string | undefined> {
  for (const namesrv of cluster.client.admin.namesrvAddresses)
    for (const [address, name] of await refusedBrokers(cluster, namesrv)) {
      const status =
        brokerName === undefined || name === brokerName ? await statusOfRefused(cluster, address) : undefined
      if (status) return unregisteredText(address, status)
    }
  return undefined
}

export function unregisteredText(address: string, { self }: ReplicationStatus): string {
  return `The broker at ${address} is not registered: ${self.problem}`
}

/** Fetches the status of a broker that could not register. Undefined if it is gone or reports no problem. */
export async function statusOfRefused(
  cluster: Servers,
  address: string,
): Promise<ReplicationStatus | undefined> {
  const status = await statusAt(cluster, address)
  return status?.self.problem === '' ? undefined : status
}

/** Fetches a broker's replication status. Undefined if no TernMQ broker responds, as during a restart. */
export async function statusAt(cluster: Servers, address: string): Promise<ReplicationStatus | undefined> {
  const status = await statusIfSupported(cluster, address)
  return status === 'notSupported' ? undefined : status
}

/** Fetches the replication status: `notSupported` for RocketMQ, undefined if the broker is down or denies access. */
export async function statusIfSupported(
  cluster: Servers,
  address: string,
): Promise<ReplicationStatus | 'notSupported' | undefined> {
  try {
    return decodeReplicationStatus((await cluster.broker(address, RequestCode.TERN_GET_REPLICATION)).body)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return error.code === 'notSupported' ? error.code : undefined
  }
}
