import { decodeJsonReport } from '../../protocol/body/json-report.ts'
import { type BrokerAddress, type Cluster, type Fields, isMaster } from '../cluster/cluster.ts'
import type { RequestId } from '../cluster/servers.ts'
import { isUnsupportedRequest } from './reporting-cluster.ts'

/** Fetches a report from a master. Undefined if the broker is a replica, or does not support the request. */
export async function masterReportOf<Report>(
  cluster: Cluster,
  broker: BrokerAddress,
  code: RequestId,
  fields?: Fields,
): Promise<Report | undefined> {
  if (!isMaster(broker)) return undefined
  try {
    return decodeJsonReport((await cluster.broker(broker.address, code, fields)).body)
  } catch (error) {
    if (isUnsupportedRequest(error)) return undefined
    throw error
  }
}
