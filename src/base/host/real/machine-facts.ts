import { realpathSync, statfsSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'
import { MqError } from '../../errors.ts'
import type { Clock, Disk, Host } from '../../host.ts'
import type { MachineFacts } from '../../machine-facts.ts'
import { readProc } from './process-table.ts'

const INTERFACES = '/sys/class/net'

/** Types of tmpfs and ramfs in Linux. */
const MEMORY_FILE_SYSTEMS = [0x0102_1994, 0x8584_58f6]

/** How long the CPU time of other programs is watched. */
const WATCH_MS = 300

/** Measures the machine's CPU, memory, disk and network. @throws MqError notFound if `dir` is not a folder */
export async function measureMachine({ clock, disk, memoryBytes }: Host, dir: string): Promise<MachineFacts> {
  if (!disk.statSync(dir)?.isDirectory)
    throw new MqError(
      'notFound',
      `${dir} is not a folder. Give --dir one that exists, on the disk of the store.`,
    )
  const { freeBytes, totalBytes } = disk.space(dir)
  return {
    cores: Math.min(availableParallelism(), coresOfQuota(readProc('/sys/fs/cgroup/cpu.max'))),
    busyShare: await measureCpuLoad(clock),
    memoryBytes,
    dir: realpathSync(dir),
    diskBytes: totalBytes,
    freeBytes,
    isDiskInMemory: MEMORY_FILE_SYSTEMS.includes(statfsSync(dir).type),
    link: fastestLink(disk),
  }
}

async function measureCpuLoad(clock: Clock): Promise<number> {
  const before = cpuTimes()
  await new Promise<void>((resolve) => clock.after(WATCH_MS, resolve))
  const { all, idle } = cpuTimes()
  // Some systems hide the CPU times, so they do not change.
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

/** Converts a cgroup's `cpu.max` (CPU time per period, and the period) to a number of cores. */
export function coresOfQuota(text: string): number {
  const [, quota, period] = /^(\d+) (\d+)/.exec(text) ?? []
  return quota === undefined ? Number.POSITIVE_INFINITY : Number(quota) / Number(period)
}

/** The network interface with the highest speed that Linux reports. Bridges and tunnels do not count. */
function fastestLink(disk: Disk): MachineFacts['link'] {
  const names = disk.listSync(INTERFACES)
  const devices = names.filter(
    (name) => disk.statSync(`${INTERFACES}/${name}`)?.isDirectory && isDevice(disk, name),
  )
  const links = devices.map((name) => ({ name, mbit: speedOf(name) })).filter(({ mbit }) => mbit > 0)
  return links.sort((one, other) => other.mbit - one.mbit)[0]
}

function isDevice(disk: Disk, name: string): boolean {
  return disk.statSync(`${INTERFACES}/${name}/device`) !== undefined
}

/** Speed of a network interface in Mbit/s. 0 or less if it is down, or reports no speed. */
function speedOf(name: string): number {
  return Number(readProc(`${INTERFACES}/${name}/speed`))
}
