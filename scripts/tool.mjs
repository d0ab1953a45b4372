// Runs the programs that a maintainer's script requires, and ends the script with one line if they fail.
import { spawnSync } from 'node:child_process'

/** Returns the standard output of a program. Its standard error is passed on. */
export function outputOf(tool, args, options = {}) {
  const defaults = { encoding: 'utf8', maxBuffer: 2 ** 26, stdio: ['ignore', 'pipe', 'inherit'] }
  const { error, signal, status, stdout } = spawnSync(tool, args, { ...defaults, ...options })
  if (error?.code === 'ENOENT') fail(`missing tool: ${tool}`)
  if (status !== 0) fail(`${tool} ${args[0]} failed: ${error?.message ?? signal ?? `exit code ${status}`}`)
  return stdout.trim()
}

export function fail(text, exitCode = 1) {
  process.stderr.write(`${text}\n`)
  process.exit(exitCode)
}
