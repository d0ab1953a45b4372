import { type Cluster, isMaster } from '../../../../admin/cluster/cluster.ts'
import { isUnsupportedRequest } from '../../../../admin/cluster/unsupported-request.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import type { VhostLocation } from '../../model/types/vhost-reports.ts'
import { amqpCalls } from '../calls.ts'

/** Asks a broker which group has a virtual host. The result is empty if the broker does not support the request. */
export async function locateVhost(cluster: Cluster, address: string, vhost: string): Promise<VhostLocation> {
  try {
    return decodeJsonReport((await cluster.broker(address, amqpCalls.TERN_LOCATE_VHOST, { vhost })).body)
  } catch (error) {
    if (isUnsupportedRequest(error)) return {}
    throw error
  }
}

/** Returns the address of a broker group's master, or undefined if the group is down. */
export async function masterOf(cluster: Cluster, group: string): Promise<string | undefined> {
  return (await cluster.brokers()).find((each) => each.brokerName === group && isMaster(each))?.address
}

/** Returns the master address of a virtual host's group. @throws ClientError busy if that group is down */
export async function vhostMasterOf(cluster: Cluster, vhost: string, group: string): Promise<string> {
  const address = await masterOf(cluster, group)
  if (address !== undefined) return address
  throw new ClientError('busy', `vhost ${vhost} is on broker group ${group}, which has no running master`)
}
