import { decodeJsonReport } from '../../protocol/body/json-report.ts'
import { type BrokerAddress, type Cluster, isMaster } from '../cluster/cluster.ts'
import type { RequestId } from '../cluster/servers.ts'
import { isLacking } from './survey.ts'

/** Undefined for a replica, which has no clients, and for a broker that does not know the request. */
export async function masterReportOf<Report>(
  cluster: Cluster,
  broker: BrokerAddress,
  code: RequestId,
): Promise<Report | undefined> {
  if (!isMaster(broker)) return undefined
  try {
    return decodeJsonReport((await cluster.broker(broker.address, code)).body)
  } catch (error) {
    if (isLacking(error)) return undefined
    throw error
  }
}
