import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { processTree } from '#ternmq/bench/measure/process-stats.ts'
import { print } from '#ternmq/test/harness/report.ts'
import { HangError, within } from '#ternmq/test/harness/within.ts'

const RUN_MS_MAX = 600_000

/**
 * Runs a command in a project, with the programs that npm has installed there.
 * @returns standard output and standard error
 * @throws Error with both if the command fails or does not end
 */
export async function runIn(cwd, [program, ...args], variables = {}) {
  const env = {
    ...process.env,
    NODE_OPTIONS: '',
    PATH: `${cwd}/node_modules/.bin:${process.env.PATH}`,
    ...variables,
  }
  // the option `timeout` signals only the first process, and reports nothing if its exit code is 0
  const running = promisify(execFile)(program, args, { cwd, env })
  try {
    const { stdout, stderr } = await within(RUN_MS_MAX, running, () => [program, ...args].join(' '))
    return stdout + stderr
  } catch (error) {
    const output = error instanceof HangError ? await kill(running) : (error.stdout ?? '')
    throw Object.assign(error, { message: `${error.message}${output}` })
  }
}

/** npm can wait for ever in the middle of a package. Then it gets a second attempt. */
export async function install(cwd, packages) {
  const command = ['npm', 'install', '--no-audit', '--no-fund', '--loglevel=error', ...packages]
  try {
    await runIn(cwd, command)
  } catch (error) {
    if (!(error instanceof HangError)) throw error
    print(`${error.message}\nInstalling again.`)
    rmSync(join(cwd, 'node_modules'), { recursive: true, force: true })
    await runIn(cwd, command)
  }
}

/** Kills a command, on Linux with its child processes. Returns its output. */
async function kill(running) {
  const { child } = running
  const isAlive = child.exitCode === null && child.signalCode === null
  const descendants = isAlive && process.platform === 'linux' ? processTree(child.pid).slice(1) : []
  child.kill('SIGKILL')
  for (const pid of descendants) {
    try {
      process.kill(pid, 'SIGKILL')
    } catch (error) {
      if (error.code !== 'ESRCH') throw error
    }
  }
  // a process that has outlived its parent keeps the pipes open
  child.stdout.destroy()
  child.stderr.destroy()
  const { stdout, stderr } = await running.catch((error) => error)
  return `\n${stdout}${stderr}`
}
