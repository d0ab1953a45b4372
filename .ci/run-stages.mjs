// Runs steps in the form of steps.mjs. Each step writes a log file, which is printed when the step ends.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'

const CLOSING_LINE = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm

/** Runs the command $0, and writes its CPU time to the file $1. */
const TIMED = 'bash -c "$0"; code=$?; LC_ALL=C; times > "$1"; exit $code'

const running = new Set()

/** @returns whether all steps have passed */
export async function runStages(stages) {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-ci-'))
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
  process.once('exit', () => {
    for (const child of running) child.kill('SIGTERM')
  })
  const results = []
  const runLane = async (lane) => {
    for (const step of lane) results.push(await runStep(step, dir))
  }
  const isBackground = (lane) => lane.every((step) => step.isBackground)
  const background = []
  for (const lanes of stages) {
    background.push(...lanes.filter(isBackground).map(runLane))
    await Promise.all(lanes.filter((lane) => !isBackground(lane)).map(runLane))
    if (results.some(({ failed, isRequired }) => isRequired && failed > 0)) break
  }
  await Promise.all(background)
  const sum = (field) => results.reduce((total, result) => total + result[field], 0)
  // again at the end, because only the end of a long log may be shown
  print(`\n${results.map(lineOf).join('\n')}`)
  print(`--- all steps: ${Math.round(process.uptime())} s, CPU ${sum('cpuS')} s`)
  for (const { failed, name, output } of results)
    if (failed > 0) print(`--- failed in ${name}\n${failuresOf(output)}`)
  if (sum('failed') > 0) print(`--- logs: ${dir}`)
  else rmSync(dir, { recursive: true })
  print(`${sum('passed')} passed, ${sum('failed')} failed, ${sum('skipped')} skipped`)
  return sum('failed') === 0
}

async function runStep(step, dir) {
  const [logPath, timesPath] = ['log', 'times'].map((ending) => join(dir, `${step.name}.${ending}`))
  const beganS = Math.round(process.uptime())
  print(`--- ${step.name} begins: ${logPath}`)
  const log = openSync(logPath, 'a')
  // `timeout` also passes signals on to all processes of the step
  const limit = ['--verbose', '--kill-after=10', `${step.minutesMax ?? 15}m`]
  const command = ['nice', '-n', step.isBackground ? '19' : '0', 'bash', '-c', TIMED, step.command, timesPath]
  const child = spawn('timeout', [...limit, ...command], { stdio: ['ignore', log, log] })
  closeSync(log)
  running.add(child)
  const [code] = await once(child, 'exit')
  running.delete(child)
  const output = stripVTControlCharacters(readFileSync(logPath, 'utf8')).trimEnd()
  const times = { beganS, wallS: Math.round(process.uptime()) - beganS, cpuS: cpuSecondsIn(timesPath) }
  const result = { ...step, ...times, ...countsOf(step, output, code), output }
  print(`--- ${step.name}\n${output}\n${lineOf(result)}`)
  return result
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

function lineOf({ beganS, cpuS, failed, name, wallS }) {
  const [wall, cpu, began] = [wallS, cpuS, beganS].map((seconds) => `${String(seconds).padStart(4)} s`)
  const verdict = failed > 0 ? 'FAILED' : 'ok'
  return `--- ${name.padEnd(16)}${wall}, CPU ${cpu}, began at ${began}: ${verdict}`
}

/** The failed tests and their causes, without stacks. The end of the output if it lists no causes. */
function failuresOf(output) {
  const lines = output.split('\n').filter((line) => !/^ +at |^ *$/.test(line))
  const names = new Set(lines.filter((line) => /^ *(not ok|✖) /.test(line)))
  const from = lines.indexOf('✖ failing tests:')
  return [...names, ...(from < 0 ? lines.slice(-20) : lines.slice(from + 1, from + 60))].join('\n')
}

function print(text) {
  process.stdout.write(`${text}\n`)
}
