import { readdirSync } from 'node:fs'
import { availableParallelism, constants, getPriority, setPriority } from 'node:os'

/** Index of V8's first helper thread. Node.js starts the event loop, a scheduler, V8's helpers, then all others. */
const FIRST_HELPER = 2
const HELPER_COUNT = 4

/** Niceness added to V8's helper threads, so that together they get less CPU than the event loop. */
const NICENESS = 7

/**
 * Gives the event loop precedence over the helper threads of V8, if they can occupy all cores. They mark the
 * heap while the program runs, and would keep it waiting for a core (docs/decisions/0014).
 * @throws the system's error
 */
export function lowerHelperThreads(cores: number = availableParallelism()): void {
  const isPoolChosen = /--v8.pool.size/.test([...process.execArgv, process.env.NODE_OPTIONS].join(' '))
  // only Linux has a priority for each thread
  if (process.platform !== 'linux' || isPoolChosen || cores > HELPER_COUNT) return
  const ids = readdirSync('/proc/self/task').map(Number)
  // Sort the threads by start order: their ids ascend from the process id, and can wrap around.
  const started = ids.toSorted(
    (one, other) => Number(one < process.pid) - Number(other < process.pid) || one - other,
  )
  const helpers = started.slice(FIRST_HELPER, FIRST_HELPER + HELPER_COUNT)
  const priority = Math.min(getPriority() + NICENESS, constants.priority.PRIORITY_LOW)
  for (const id of helpers) setPriority(id, priority)
}
