import { type Cluster, isMaster } from '../../../../admin/cluster/cluster.ts'
import { isLacking } from '../../../../admin/cluster/lacking-request.ts'
import { MqError } from '../../../../base/errors.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import type { HostPlace } from '../../model/types/host-reports.ts'
import { amqpCalls } from '../calls.ts'

/** Asks a broker where a virtual host is. One that does not know the request is in no catalogue. */
export async function placeOf(cluster: Cluster, address: string, vhost: string): Promise<HostPlace> {
  try {
    return decodeJsonReport((await cluster.broker(address, amqpCalls.TERN_LOCATE_VHOST, { vhost })).body)
  } catch (error) {
    if (isLacking(error)) return {}
    throw error
  }
}

/** Undefined if the group is down. */
export async function masterOf(cluster: Cluster, group: string): Promise<string | undefined> {
  return (await cluster.brokers()).find((each) => each.brokerName === group && isMaster(each))?.address
}

/** @throws MqError busy */
export async function ownerOf(cluster: Cluster, vhost: string, group: string): Promise<string> {
  const address = await masterOf(cluster, group)
  if (address !== undefined) return address
  throw new MqError('busy', `vhost ${vhost} is on broker group ${group}, which has no running master`)
}
