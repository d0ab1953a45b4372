import { highestOf } from '../../base/lists.ts'
import { EXTENDED_INFO } from '../../protocol/body/cluster-info.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Cluster } from './cluster.ts'

/** Runtime information of a broker by name, as in RocketMQ. */
export async function runtimeInfo(cluster: Cluster, address: string): Promise<ReadonlyMap<string, string>> {
  return decodeKvTable((await cluster.broker(address, RequestCode.GET_BROKER_RUNTIME_INFO)).body)
}

/** Disk usage thresholds, in %, at which a disk is reported as a problem. */
export const DISK_PERCENT = { warn: 75, critical: 90 } as const

/** Returns a broker's disk usage in %. If its log and its queues are on different disks, uses the fuller one. */
export function diskPercentOf(info: ReadonlyMap<string, string>): number | undefined {
  const ratios = ['commitLogDiskRatio', 'consumeQueueDiskRatio'].map((name) => Number(info.get(name)))
  const known = ratios.filter((ratio) => ratio >= 0)
  return known.length === 0 ? undefined : Math.round(highestOf(known) * 100)
}

/** Runtime information, with the clients of a TernMQ broker and its port for gRPC. */
export async function extendedInfo(cluster: Cluster, address: string): Promise<ReadonlyMap<string, string>> {
  const fields = { [EXTENDED_INFO]: 'true' }
  return decodeKvTable((await cluster.broker(address, RequestCode.GET_BROKER_RUNTIME_INFO, fields)).body)
}

/** Usage of a broker's memory budget, in %, at which the memory alert fires and `ternmq doctor` fails. */
export const MEMORY_PERCENT = 75
