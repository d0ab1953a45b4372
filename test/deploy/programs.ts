import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as polling from '../harness/eventually.ts'

/** Longest wait for anything but a build. */
export const PATIENCE_MS = 90_000

export const BUILD_PATIENCE_MS = 900_000

const RETRY_MS = 200

export type Command = readonly string[]
export type Variables = Readonly<Record<string, string>>

export interface Result {
  /** Undefined if a signal has ended the program. */
  readonly status: number | undefined
  readonly stdout: string
  /** Standard output and standard error. */
  readonly output: string
}

interface Options {
  readonly cwd?: string
  readonly env?: Variables
}

/**
 * Runs a command in the network of the machine, which has the npm registry. run.ts keeps that open as its file 3.
 */
export const WITH_REGISTRY: Command = ['nsenter', '--net=/proc/1/fd/3']

/** Runs a program to its end. It does not get the variables of this shell that are meant for a broker or a recipe. */
export async function resultOf(
  [program = '', ...args]: Command,
  { cwd, env }: Options = {},
): Promise<Result> {
  const own = Object.entries(process.env).filter(([name]) => !/^(TERNMQ_|MQ_|COMPOSE_|NAMESRV_)/.test(name))
  const all = { ...Object.fromEntries(own), ...env }
  const child = spawn(program, args, {
    cwd,
    env: all,
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: BUILD_PATIENCE_MS,
  })
  let [stdout, output] = ['', '']
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
    output += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const [status] = await once(child, 'close')
  return { status: status ?? undefined, stdout, output }
}

/** @throws Error with the end of the output, if the program has failed */
export function stdoutOf({ output, status, stdout }: Result, what: string): string {
  if (status !== 0) throw new Error(`${what} ended with ${status}: ${output.slice(-2000)}`)
  return stdout
}

/** Runs a program that must succeed, and returns its standard output. */
export async function run(command: Command, options?: Options): Promise<string> {
  return stdoutOf(await resultOf(command, options), command.slice(0, 4).join(' '))
}

export function until(
  isDone: () => boolean | Promise<boolean>,
  what: string,
  withinMs = PATIENCE_MS,
): Promise<void> {
  return polling.until(isDone, { what, withinMs })
}

/** Repeats steps until they succeed. On a busy machine, a request can time out, and a group can change its leader. */
export function eventually<T>(steps: () => Promise<T>): Promise<T> {
  return polling.eventually(steps, { withinMs: PATIENCE_MS, everyMs: RETRY_MS })
}

/** The first of some commands that exists and succeeds with these arguments. */
export function firstWorking(commands: readonly Command[], args: Command): Command | undefined {
  return commands.find(
    ([program = '', ...own]) => spawnSync(program, [...own, ...args], { stdio: 'ignore' }).status === 0,
  )
}

/** Compose 2 or newer, as a plugin of Docker or alone. Version 1 has no `ls`. */
export function composeCommand(): Command | undefined {
  const forms = [['docker', 'compose'], ['docker-compose']]
  return forms.find((form) => firstWorking([form], ['version']) && firstWorking([form], ['ls', '--help']))
}

/** @throws Error if a part of a recipe has a key that the test would ignore */
export function assertKnownKeys(part: object, known: readonly string[], what: string): void {
  const unknown = Object.keys(part).filter((key) => !known.includes(key))
  if (unknown.length > 0) throw new Error(`test/deploy cannot run ${unknown.join(', ')} of ${what}: add it`)
}
