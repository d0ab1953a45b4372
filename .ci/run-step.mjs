// Runs one step in the form of steps.mjs. The step writes a log file, which is printed when the step ends.
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { lineOf, print } from './summary.mjs'

const CLOSING_LINE = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm

/** Runs the command $0, and writes its CPU time to the file $1. */
const TIMED = 'bash -c "$0"; code=$?; LC_ALL=C; times > "$1"; exit $code'

const running = new Set()

/** Stops the steps that still run. */
export function stopSteps() {
  if (running.size > 0) print('--- Interrupted. The running steps are stopped.')
  for (const child of running) child.kill('SIGTERM')
}

/**
 * @param dir the folder for the log
 * @returns the step with its counts, times and output
 */
export async function runStep(step, dir) {
  const [logPath, timesPath] = ['log', 'times'].map((ending) => join(dir, `${step.name}.${ending}`))
  const beganS = Math.round(process.uptime())
  const seed = step.command.includes('SEED') ? (process.env.SEED ?? String(randomInt(1e9))) : undefined
  print(`--- ${step.name} begins: ${logPath}`)
  const log = openSync(logPath, 'a')
  // `timeout` also passes signals on to all processes of the step
  const limit = ['--verbose', '--kill-after=10', `${step.minutesMax ?? 15}m`]
  const priority = ['nice', '-n', step.isBackground ? '19' : '0']
  const child = spawn('timeout', [...limit, ...priority, 'bash', '-c', TIMED, commandOf(step), timesPath], {
    stdio: ['ignore', log, log],
    env: { ...process.env, SEED: seed },
  })
  closeSync(log)
  running.add(child)
  const [code] = await once(child, 'exit')
  running.delete(child)
  const output = stripVTControlCharacters(readFileSync(logPath, 'utf8')).trimEnd()
  const times = { beganS, wallS: Math.round(process.uptime()) - beganS, cpuS: cpuSecondsIn(timesPath) }
  const result = { ...step, ...times, ...countsOf(step, output, code), seed, output }
  print(`--- ${step.name}\n${output}\n${lineOf(result)}`)
  return result
}

/** Prints the chosen version first. That fails if it is missing, instead of testing the machine's. */
function commandOf({ command, node }) {
  if (node === undefined) return command
  const bin = `$CI_TOOLS/node${node}/bin`
  return `"${bin}/node" --version || exit; PATH="${bin}:$PATH"; ${command}`
}

function countsOf({ hasNoTests }, output, code) {
  const line = [...output.matchAll(CLOSING_LINE)].at(-1) ?? []
  const [passed, failed, skipped] = [1, 2, 3].map((index) => Number(line[index] ?? 0))
  // a step with an exit code, or without a passed test, has failed even if it has counted no failure
  const isComplete = code === 0 && (hasNoTests || passed > 0)
  return { passed, failed: Math.max(failed, isComplete ? 0 : 1), skipped }
}

/** Processes that outlive their parents are not included. A killed step writes no file. */
function cpuSecondsIn(path) {
  const times = existsSync(path) ? [...readFileSync(path, 'utf8').matchAll(/(\d+)m([\d.]+)s/g)] : []
  return Math.round(times.reduce((sum, [, minutes, seconds]) => sum + 60 * minutes + Number(seconds), 0))
}
