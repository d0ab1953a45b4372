import { readdirSync, readFileSync } from 'node:fs'

/** USER_HZ: the kernel always uses this value in /proc. */
const TICKS_PER_S = 100

/** Returns the process and all its living descendants. */
export function processTree(root: number): number[] {
  const children = new Map<number, number[]>()
  for (const name of readdirSync('/proc')) {
    const parent = /^\d+$/.test(name) ? statFields(Number(name))?.[1] : undefined
    if (parent === undefined) continue
    const siblings = children.get(Number(parent))
    if (siblings) siblings.push(Number(name))
    else children.set(Number(parent), [Number(name)])
  }
  const tree = [root]
  for (const pid of tree) tree.push(...(children.get(pid) ?? []))
  return tree
}

/**
 * Start time of the process in ticks since boot. Together with the pid it identifies a process
 * uniquely.
 */
export function startTicks(pid: number): number | undefined {
  const fields = statFields(pid)
  return fields && Number(fields[19])
}

/**
 * utime + stime of the processes, in seconds. Processes that have ended count as zero.
 * @param pids ids of processes, or `PID/task/ID` for a thread
 */
export function cpuS(pids: readonly (number | string)[]): number {
  let ticks = 0
  for (const pid of pids) {
    const fields = statFields(pid)
    ticks += Number(fields?.[11] ?? 0) + Number(fields?.[12] ?? 0)
  }
  return ticks / TICKS_PER_S
}

/** The part of `cpuS` that the compiler threads of JVMs have used. */
export function jitCpuS(pids: readonly number[]): number {
  const threads = pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `${pid}/task/${id}`))
  return cpuS(threads.filter((thread) => /^C[12] Compiler/.test(readProc(`/proc/${thread}/comm`) ?? '')))
}

/** CPU time of the child processes of this process that have ended, in seconds. */
export function endedChildrenCpuS(): number {
  const fields = statFields(process.pid)
  return (Number(fields?.[13] ?? 0) + Number(fields?.[14] ?? 0)) / TICKS_PER_S
}

/** Sum of one field of /proc/PID/status over the processes, in MiB. */
export function memoryMiB(pids: readonly number[], field: 'VmRSS' | 'VmHWM' | 'RssAnon'): number {
  let kib = 0
  for (const pid of pids) {
    const status = readProc(`/proc/${pid}/status`)
    kib += Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status ?? '')?.[1] ?? 0)
  }
  return kib / 1024
}

/** The time in which the main thread of a process has run or has waited for a core, in milliseconds. */
export function runnableMs(pid: number): number {
  const [cpuNs = 0, queuedNs = 0] = (readProc(`/proc/${pid}/schedstat`) ?? '').split(' ').map(Number)
  return (cpuNs + queuedNs) / 1e6
}

/** One field of /proc/PID/io. */
export function ioCount(pid: number, field: 'rchar' | 'read_bytes' | 'syscr'): number {
  return Number(new RegExp(`^${field}: (\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
}

/** CPU time of the whole machine since boot (user, nice, system, irq, softirq), in seconds. */
export function machineBusyS(): number {
  const [user, nice, system, , , irq, softirq] = (readProc('/proc/stat') ?? '')
    .slice(0, 200)
    .split(/\s+/)
    .slice(1)
    .map(Number)
  return (
    [user, nice, system, irq, softirq].reduce<number>((sum, ticks) => sum + (ticks ?? 0), 0) / TICKS_PER_S
  )
}

/**
 * Fields of /proc/PID/stat, starting with the third (state). Undefined if the process has ended.
 */
function statFields(pid: number | string): string[] | undefined {
  const stat = readProc(`/proc/${pid}/stat`)
  return stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
}

function readProc(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return undefined // the process has ended meanwhile
  }
}
