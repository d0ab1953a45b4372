import type { ProcessUsage } from '../../../base/process-usage.ts'
import { logSpaceOf } from '../../../store/retention/retention-plan.ts'
import type { Broker } from '../../broker.ts'

/** Returns process resource usage under the field names of RabbitMQ's node API. Unavailable values are omitted. */
export function rabbitNodeStatsOf({ host, store }: Broker, usage: ProcessUsage): RabbitNodeStats {
  const { freeBytes, totalBytes } = logSpaceOf(host.disk, store.settings)
  const [residentBytes, files] = [usage.residentBytes(), usage.files()]
  return {
    uptime: usage.uptimeMs(),
    disk_free: freeBytes,
    disk_free_limit: Math.round(totalBytes * (1 - store.settings.retention.warningRatio)),
    mem_limit: host.processBytes ?? host.memoryBytes,
    ...(residentBytes !== undefined && { mem_used: residentBytes }),
    ...(files && { fd_used: files.count, fd_total: files.countMax }),
  }
}

export type RabbitNodeStats = Record<'uptime' | 'disk_free' | 'disk_free_limit' | 'mem_limit', number> &
  Partial<Record<'mem_used' | 'fd_used' | 'fd_total', number>>

/** The name of a broker group for RabbitMQ's clients and tools. */
export function rabbitNodeNameOf(group: string): string {
  return `ternmq@${group}`
}
