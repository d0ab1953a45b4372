import { contentOf, firstDifference, pathsIn } from '../machine/file-faults.ts'
import type { ServerMachine } from './server-machine.ts'

export const LOG_FOLDER = 'commitlog/'

/** Describes what one of these replicas has and another one lacks. */
export function differenceOf(states: readonly (readonly string[])[]): string | undefined {
  const sets = states.map((state) => new Set(state))
  for (const [index, state] of states.entries()) {
    const lines = state.filter((line) => sets.some((other) => !other.has(line)))
    if (lines.length > 0) return `not all have ${lines.slice(0, 3).join(', ')}, as number ${index} has`
  }
  return undefined
}

/** Compares the log files on the disks from a log offset on. The brokers do not notice it. */
export function logDifferenceOf(machines: readonly ServerMachine[], from = 0): string | undefined {
  const end = machines[0]?.system?.broker?.store.log.end ?? Number.POSITIVE_INFINITY
  for (const path of new Set(machines.flatMap(({ disk }) => pathsIn(disk, LOG_FOLDER)))) {
    const start = startOf(path)
    const [first, ...others] = machines.filter((machine) => !hasSorted(machine, start))
    if (!first || start < from || start >= end) continue
    const read = ({ disk }: ServerMachine): Buffer =>
      contentOf(disk, path)?.subarray(0, end - start) ?? Buffer.alloc(0)
    const content = read(first)
    const other = others.find((machine) => !read(machine).equals(content))
    if (other)
      return `${path} of ${first.address} and ${other.address} differ at byte ${firstDifference(content, read(other))}`
  }
  return undefined
}

/** Each replica sorts at its own time. */
function hasSorted({ system }: ServerMachine, start: number): boolean {
  const store = system?.broker?.store
  return store !== undefined && store.expiredEnd <= start && start < store.log.minOffset
}

/** The log offset at which a log file begins. */
export function startOf(path: string): number {
  return Number(path.slice(LOG_FOLDER.length))
}
