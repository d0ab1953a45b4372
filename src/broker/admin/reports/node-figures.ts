import type { ProcessUsage } from '../../../base/process-usage.ts'
import { logSpaceOf } from '../../../store/retention/retention-plan.ts'
import type { Broker } from '../../broker.ts'

/** The resources of a process, by the names that RabbitMQ's API has for a node. What the system does not tell is missing. */
export function nodeFiguresOf({ host, store }: Broker, usage: ProcessUsage): NodeFigures {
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

export type NodeFigures = Record<'uptime' | 'disk_free' | 'disk_free_limit' | 'mem_limit', number> &
  Partial<Record<'mem_used' | 'fd_used' | 'fd_total', number>>

/** The name of a broker group for RabbitMQ's clients and tools. */
export function nodeOf(group: string): string {
  return `ternmq@${group}`
}
