import { realpathSync, statfsSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'
import type { Machine, MachineFacts } from '../../../admin/capacity/machine.ts'
import { MqError } from '../../errors.ts'
import { readProc } from './process-table.ts'
import type { Clock, Host } from '../../host.ts'
import { measureDisk } from '../../../admin/capacity/disk-speed.ts'
import { fastestLink, measureLoopback } from '../../../admin/capacity/network-speed.ts'
import { startTrialBrokers } from '../../../admin/capacity/trial-brokers.ts'
import { TrialFolder } from './trial-folder.ts'

/** Types of tmpfs and ramfs in Linux. */
const MEMORY_FILE_SYSTEMS = [0x0102_1994, 0x8584_58f6]

/** How long the CPU time of other programs is watched. */
const WATCH_MS = 300

/** The machine of this process, for `ternmq bench --capacity`. */
export function thisMachine(host: Host, signal: AbortSignal): Machine {
  return {
    facts: (dir) => factsOf(host, dir),
    measureDisk: async (dir, limits) => {
      const folder = new TrialFolder(dir)
      return measureDisk(host, `${folder.path}/disk`, limits).finally(() => folder.remove())
    },
    measureLoopback: (ms) => measureLoopback(host, ms),
    startBrokers: (dir, shape) => startTrialBrokers(host, { dir, shape, signal }),
    randomBytes: (count) => host.random.bytes(count),
  }
}

async function factsOf({ clock, disk, memoryBytes }: Host, dir: string): Promise<MachineFacts> {
  if (!disk.statSync(dir)?.isDirectory)
    throw new MqError(
      'notFound',
      `${dir} is not a folder. Give --dir one that exists, on the disk of the store.`,
    )
  const { freeBytes, totalBytes } = disk.space(dir)
  return {
    cores: Math.min(availableParallelism(), coresOfQuota(readProc('/sys/fs/cgroup/cpu.max'))),
    busyShare: await busyShare(clock),
    memoryBytes,
    dir: realpathSync(dir),
    diskBytes: totalBytes,
    freeBytes,
    isDiskInMemory: MEMORY_FILE_SYSTEMS.includes(statfsSync(dir).type),
    link: fastestLink(disk),
  }
}

async function busyShare(clock: Clock): Promise<number> {
  const before = cpuTimes()
  await new Promise<void>((resolve) => clock.after(WATCH_MS, resolve))
  const { all, idle } = cpuTimes()
  // some systems hide these times
  return all === before.all ? 0 : 1 - (idle - before.idle) / (all - before.all)
}

function cpuTimes(): { all: number; idle: number } {
  const sums = { all: 0, idle: 0 }
  for (const { times } of cpus()) {
    sums.all += times.user + times.nice + times.sys + times.irq + times.idle
    sums.idle += times.idle
  }
  return sums
}

/** @param text `cpu.max` of a control group: the CPU time for each period, and the period */
export function coresOfQuota(text: string): number {
  const [, quota, period] = /^(\d+) (\d+)/.exec(text) ?? []
  return quota === undefined ? Number.POSITIVE_INFINITY : Number(quota) / Number(period)
}
