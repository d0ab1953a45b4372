import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { messageOf } from '#ternmq/base/errors.ts'
import { eventually } from './eventually.ts'
import { type TestEnd, testFolder } from './test-end.ts'
import { within } from './within.ts'

export const FREE_PORTS = ['--namesrv-port', '0', '--listen-port', '0', '--http-port', '0']

/** The published program of this build. */
export const MAIN = fileURLToPath(new URL('dist/program/main.js', import.meta.resolve('ternmq/package.json')))

const OUTPUT_MS_MAX = 120_000
const STOP_MS_MAX = 180_000

/** Killed if this process exits before the end of their tests. */
const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

export interface ProcessOptions {
  /** `dist/program/main.js` of another build. Default: `MAIN`. */
  readonly main?: string
  /** Command that runs Node.js, such as `ip netns exec NAME`. Signals go to its process. */
  readonly prefix?: readonly string[] | undefined
  /** Path of Node.js. Default: that of this process. */
  readonly node?: string
  readonly nodeArgs?: readonly string[]
  /** Runs this command instead of Node.js with `main`, such as another broker to compare with. */
  readonly argv?: readonly string[]
  /** Only PATH is inherited. */
  readonly environment?: Readonly<Record<string, string | undefined>>
  readonly cwd?: string
  /** File to which both outputs are appended. `stdout` then has both. Default: pipes. */
  readonly logPath?: string
  /** Starts a process group, which Ctrl+C in the terminal does not reach. */
  readonly isDetached?: boolean
}

export interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** A line of the server's log. */
export interface LogLine {
  readonly level: number
  readonly msg: string
  readonly [name: string]: unknown
}

/** One run of the built program in its own process. It is killed at the end of the test. */
export class ServerProcess {
  stderr = ''
  /** Set when the process has ended. */
  exit: { readonly code: number | null; readonly signal: string | null } | undefined
  readonly ended: Promise<Ended>
  readonly #child: ChildProcess
  #stdout = ''
  #logFile: { readonly path: string; readonly from: number } | undefined

  constructor(t: TestEnd, args: readonly string[], options: ProcessOptions = {}) {
    const { cwd, environment, isDetached = false, logPath, main = MAIN, nodeArgs = [], prefix = [] } = options
    // mqshutdown must find only the servers of its own test
    const runDir = environment?.TERNMQ_RUN_DIR ?? testFolder(t)
    const env = { PATH: process.env.PATH, TERNMQ_RUN_DIR: runDir, ...environment }
    const [program = '', ...rest] = [
      ...prefix,
      ...(options.argv ?? [options.node ?? process.execPath, ...nodeArgs, main]),
      ...args,
    ]
    const output = logPath === undefined ? 'pipe' : this.#openLog(logPath)
    const child = spawn(program, rest, { env, cwd, detached: isDetached, stdio: ['ignore', output, output] })
    if (output !== 'pipe') closeSync(output)
    this.#child = child
    running.add(child)
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.#stdout += text
    })
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text
    })
    child.on('error', (error) => {
      this.stderr += `${error.message}\n`
    })
    this.ended = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        running.delete(child)
        this.exit = { code, signal }
        // the next run may append to the same file
        this.#stdout = this.stdout
        this.#logFile = undefined
        resolve({ code, stdout: this.stdout, stderr: this.stderr })
      })
    })
    t.after(() => child.kill('SIGKILL') && once(child, 'exit'))
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  get stdout(): string {
    const file = this.#logFile
    // the test's folder can be deleted before the process is killed
    return file && existsSync(file.path) ? readFileSync(file.path).toString('utf8', file.from) : this.#stdout
  }

  /** The end of both outputs, for error messages. */
  get tail(): string {
    return `${this.stdout.slice(-4000)}${this.stderr.slice(-4000)}`.trim()
  }

  /**
   * All complete lines of the log.
   * @throws SyntaxError if standard output has a line that is not JSON
   */
  log(): LogLine[] {
    const lines = this.stdout.split('\n').slice(0, -1)
    // a log file also has the plain text of standard error
    const logged = this.#child.stdout ? lines : lines.filter((line) => line.startsWith('{'))
    return logged.map((line): LogLine => JSON.parse(line))
  }

  /**
   * Waits for a log line with this message and this field.
   * @returns all its fields
   * @throws Error if the process ends before
   */
  logged(text: string, field = 'msg'): Promise<Record<string, unknown>> {
    const isIt = (line: LogLine): boolean => line.msg === text && line[field] !== undefined
    return this.reached(() => this.log().find(isIt), `logging "${text}"`)
  }

  /**
   * Waits for a text on standard output.
   * @throws Error if the process ends before
   */
  printed(pattern: RegExp, withinMs?: number): Promise<string> {
    return this.reached(() => pattern.exec(this.stdout)?.[0], `printing ${pattern}`, withinMs)
  }

  /**
   * Waits until `find` returns something.
   * @throws Error with the output if the process ends before, or at a timeout
   */
  async reached<Found>(
    find: () => Found | false | undefined | Promise<Found | false | undefined>,
    what: string,
    withinMs = OUTPUT_MS_MAX,
  ): Promise<Found> {
    const attempt = async (): Promise<Found | false> => {
      const { exit } = this
      const found = await find()
      if (!found && exit) throw new Error(`the process ended (${exit.code ?? exit.signal}) without ${what}`)
      return found || false
    }
    try {
      return await eventually(attempt, { what, withinMs, everyMs: 5, isFinal: () => true })
    } catch (cause) {
      throw new Error(`${messageOf(cause)}: ${this.tail}`, { cause })
    }
  }

  /** Ends the reader of standard output and standard error. */
  async closeOutput(): Promise<void> {
    const { stderr, stdout } = this.#child
    await Promise.all([stdout, stderr].map((stream) => stream && once(stream.destroy(), 'close')))
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /**
   * Sends the signal, and waits for the end.
   * @throws HangError with the output
   */
  stop(signal: 'SIGTERM' | 'SIGINT' | 'SIGKILL'): Promise<Ended> {
    this.#child.kill(signal)
    const what = (): string => `the end of ${this.#child.spawnargs.join(' ')} after ${signal}: ${this.tail}`
    return within(STOP_MS_MAX, this.ended, what)
  }

  /** Kills a supervisor and its brokers at once. Requires Linux. */
  async killWithChildren(): Promise<void> {
    if (!this.#child.kill('SIGSTOP')) return
    const pids = readFileSync(`/proc/${this.pid}/task/${this.pid}/children`, 'utf8').match(/\d+/g) ?? []
    for (const pid of pids) process.kill(Number(pid), 'SIGKILL')
    // they stay as zombies while their parent is stopped
    await eventually(() => pids.every((pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ')))
    await this.stop('SIGKILL')
  }

  #openLog(path: string): number {
    const descriptor = openSync(path, 'a')
    this.#logFile = { path, from: fstatSync(descriptor).size }
    return descriptor
  }
}
