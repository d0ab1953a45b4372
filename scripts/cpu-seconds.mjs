import { readFileSync } from 'node:fs'

// taken before a test can mock it
const { cpuUsage } = process

/** The CPU time of this process. On Linux, it includes the child processes that have ended. */
export function cpuSeconds() {
  const { system, user } = cpuUsage()
  const own = (system + user) / 1e6
  if (process.platform !== 'linux') return own
  // cutime and cstime of proc(5), in hundredths of a second
  const fields = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1).split(' ')
  return own + (Number(fields[13]) + Number(fields[14])) / 100
}
