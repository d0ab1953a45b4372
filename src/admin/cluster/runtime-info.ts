import { EXTENDED_INFO } from '../../protocol/body/cluster-info.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Cluster } from './cluster.ts'

/** Runtime information of a broker by name, as in RocketMQ. */
export async function runtimeInfo(cluster: Cluster, address: string): Promise<ReadonlyMap<string, string>> {
  return decodeKvTable((await cluster.broker(address, RequestCode.GET_BROKER_RUNTIME_INFO)).body)
}

/** The same, with the clients of a TernMQ broker and its port for gRPC. */
export async function extendedInfo(cluster: Cluster, address: string): Promise<ReadonlyMap<string, string>> {
  const fields = { [EXTENDED_INFO]: 'true' }
  return decodeKvTable((await cluster.broker(address, RequestCode.GET_BROKER_RUNTIME_INFO, fields)).body)
}
