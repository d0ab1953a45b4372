import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

const RUN_MS_MAX = 600_000

/**
 * Runs a command in a project, with the programs that npm has installed there.
 * @returns standard output and standard error
 * @throws Error with both if the command fails
 */
export async function runIn(cwd, [program, ...args], variables = {}) {
  const env = {
    ...process.env,
    NODE_OPTIONS: '',
    PATH: `${cwd}/node_modules/.bin:${process.env.PATH}`,
    ...variables,
  }
  try {
    const { stdout, stderr } = await promisify(execFile)(program, args, { cwd, env, timeout: RUN_MS_MAX })
    return stdout + stderr
  } catch (error) {
    throw Object.assign(error, { message: `${error.message}${error.stdout ?? ''}` })
  }
}

export function install(cwd, packages) {
  return runIn(cwd, ['npm', 'install', '--no-audit', '--no-fund', '--loglevel=error', ...packages])
}
