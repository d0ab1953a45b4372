import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const FREE_PORTS = ['--namesrv-port', '0', '--listen-port', '0', '--http-port', '0']

/** The published program. */
const main = fileURLToPath(new URL('dist/program/main.js', import.meta.resolve('ternmq/package.json')))

export interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Runs functions at the end of a test. A test context is one. */
export interface TestEnd {
  after(run: () => unknown): void
}

/** Creates a directory, which is deleted at the end of the test. */
export function testFolder(t: TestEnd): string {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-cli-'))
  // a server of the test is killed only afterwards, and can still create files
  t.after(() => rm(dir, { recursive: true, force: true, maxRetries: 10 }))
  return dir
}

/** The built program in its own process. It is killed at the end of the test. */
export class ServerProcess {
  stdout = ''
  stderr = ''
  readonly ended: Promise<Ended>
  readonly #child: ChildProcess

  constructor(
    t: TestEnd,
    args: readonly string[],
    options: { environment?: Record<string, string>; nodeArgs?: readonly string[]; cwd?: string } = {},
  ) {
    // mqshutdown must find only the servers of its own test
    const runDir = options.environment?.TERNMQ_RUN_DIR ?? testFolder(t)
    const env = { PATH: process.env.PATH, TERNMQ_RUN_DIR: runDir, ...options.environment }
    this.#child = spawn(process.execPath, [...(options.nodeArgs ?? []), main, ...args], {
      env,
      cwd: options.cwd,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text
    })
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text
    })
    this.ended = new Promise((resolve) => {
      this.#child.once('close', (code) => resolve({ code, stdout: this.stdout, stderr: this.stderr }))
    })
    t.after(() => this.#child.kill('SIGKILL'))
  }

  /**
   * Waits for a log line with this message and this field.
   * @returns all its fields
   * @throws Error if the process ends before
   */
  async logged(text: string, field = 'msg'): Promise<Record<string, unknown>> {
    const find = (): Record<string, unknown> | undefined =>
      this.stdout
        .split('\n')
        .slice(0, -1)
        .map((line): Record<string, unknown> => JSON.parse(line))
        .find((line) => line.msg === text && line[field] !== undefined)
    return this.#until(find, `logging "${text}"`)
  }

  /**
   * Waits for a text on standard output.
   * @throws Error if the process ends before
   */
  printed(pattern: RegExp): Promise<string> {
    return this.#until(() => pattern.exec(this.stdout)?.[0], `printing ${pattern}`)
  }

  async #until<Found>(find: () => Found | undefined, what: string): Promise<Found> {
    for (;;) {
      const found = find()
      if (found) return found
      const more = new Promise((resolve) => this.#child.stdout?.once('data', () => resolve(undefined)))
      const ended = await Promise.race([more, this.ended])
      if (ended) throw new Error(`the process ended without ${what}: ${this.stdout}${this.stderr}`)
    }
  }

  /** Ends the reader of standard output and standard error. */
  async closeOutput(): Promise<void> {
    const { stderr, stdout } = this.#child
    await Promise.all([stdout, stderr].map((stream) => stream && once(stream.destroy(), 'close')))
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  stop(signal: 'SIGTERM' | 'SIGINT'): Promise<Ended> {
    this.#child.kill(signal)
    return this.ended
  }
}
