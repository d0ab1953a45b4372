import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { benchDir } from '../measure/paths.ts'
import { interrupted } from '../peer/interruption.ts'

/** Loads of the generator. gen.c describes what each one sends. */
export type GeneratorKind = 'json' | 'bin' | 'batch32' | 'pulljson' | 'echo' | 'nats'

/** Options of the generator, named as on its command line. */
export interface GeneratorOptions {
  readonly port: number
  readonly kind: GeneratorKind
  readonly topic?: string
  /** Number of topics to send to in turn, named `topic` plus a number. */
  readonly topics?: number
  readonly queues?: number
  readonly connections?: number
  readonly window?: number
  /** Size of a message body, bytes. */
  readonly body?: number
  /** Number of messages in a request of `batch32`, at most 32. */
  readonly batch?: number
  /** Warm-up before the window, seconds. */
  readonly warm?: number
  readonly seconds?: number
  /** Number of requests after which it stops. There is no warm-up then. */
  readonly count?: number
  readonly 'pull-max'?: number
  /** Number of additional connections that never send anything. */
  readonly idle?: number
  /** Number of groups that pull in turn, each committing its offset. */
  readonly groups?: number
  /** Maximum number of requests per second. */
  readonly rate?: number
  /** Ids of the server's processes, comma separated. */
  readonly pids?: string
}

/** Figures measured by the generator. */
export interface GeneratorResult {
  readonly messages: number
  readonly messagesPerS: number
  readonly serverCpuUsPerMessage: number
  readonly serverCpuPercent: number
  readonly generatorCpuUsPerMessage: number
  readonly latencyP50Us: number
  readonly latencyP99Us: number
  /** Responses with a code other than 0. */
  readonly refused: number
}

const program = join(benchDir, 'gen/bin/gen')

/** Compiles gen.c with cc if necessary. */
export function buildGenerator(): void {
  const sources = ['gen.c', 'options.h', 'request.h'].map((name) => join(benchDir, 'gen', name))
  const changedMs = Math.max(...sources.map((source) => statSync(source).mtimeMs))
  if (existsSync(program) && statSync(program).mtimeMs > changedMs) return
  mkdirSync(join(benchDir, 'gen/bin'), { recursive: true })
  const argv = ['-O2', '-Wall', '-Wextra', '-o', program, join(benchDir, 'gen/gen.c')]
  execFileSync('cc', argv, { stdio: ['ignore', 2, 2] })
}

/** How the generator runs. */
interface GeneratorRun {
  /** Command that starts it, such as `taskset -c 0`. */
  readonly launcher?: readonly string[]
  /** Ends the measurement before its time is over. */
  readonly until?: Promise<unknown>
}

/** @throws Error if the generator fails or the server refuses all requests */
export async function generate(
  options: GeneratorOptions,
  { launcher = [], until }: GeneratorRun = {},
): Promise<GeneratorResult> {
  const argv = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)])
  const [file = program, ...rest] = [...launcher, program, ...argv]
  const running = promisify(execFile)(file, rest, { timeout: 600_000, signal: interrupted })
  const end = (): boolean => running.child.kill('SIGUSR1')
  void until?.then(end, end)
  const { stdout, stderr } = await running
  const parsed: unknown = JSON.parse(stdout)
  if (!isGeneratorResult(parsed)) throw new TypeError(`unexpected output of the generator: ${stdout}`)
  if (parsed.messages === 0) throw new Error(`${options.kind}: no request succeeded; ${stderr}`)
  return parsed
}

function isGeneratorResult(value: unknown): value is GeneratorResult {
  return typeof value === 'object' && value !== null && 'generator' in value && 'refused' in value
}
