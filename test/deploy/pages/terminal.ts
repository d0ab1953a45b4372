import assert from 'node:assert/strict'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import type { Lab } from '../../faults/lab.ts'
import { BUILD_PATIENCE_MS, until } from '../programs.ts'
import type { Server } from '../server.ts'

const SHELL =
  "stty -echo cols 160 rows 50; PS1='[ended $?]' exec bash --norc --noediting -o pipefail -o errtrace -i"

/** The prompt of the shell, with the last exit code. */
const PROMPT = /\[ended (\d+)\]$/

/** An interactive bash on a pseudo-terminal, so that programs print and ask what they would for a reader. */
export class Terminal {
  readonly #server: Server
  readonly #shell: ChildProcessWithoutNullStreams
  #output = ''
  #answer: string | undefined
  #isInstalling = false

  private constructor(lab: Lab, server: Server, shell: ChildProcessWithoutNullStreams) {
    const logPath = join(lab.newDir(`terminal-of-${server.name}`), 'output.log')
    this.#server = server
    this.#shell = shell
    for (const stream of [this.#shell.stdout, this.#shell.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        appendFileSync(logPath, text)
        this.#output += text
        if (this.#answer !== undefined && /[:?\]] $/.test(this.output))
          this.#shell.stdin.write(`${this.#answer}\n`)
      })
  }

  static async open(lab: Lab, server: Server): Promise<Terminal> {
    const shell = await server.init.spawn(['script', '--quiet', '--command', SHELL, '/dev/null'])
    const terminal = new Terminal(lab, server, shell)
    await terminal.ended()
    return terminal
  }

  /** What was printed since the last `start`. */
  get output(): string {
    return stripVTControlCharacters(this.#output).replaceAll('\r', '')
  }

  /** Undefined while the commands run. */
  get status(): number | undefined {
    const [, status] = PROMPT.exec(this.output) ?? []
    return status === undefined ? undefined : Number(status)
  }

  /**
   * Starts commands, which end at the first one that fails.
   * @param answer is typed at each question
   */
  start(commands: string, answer?: string): void {
    const path = `/tmp/block-${this.#shell.pid}.sh`
    writeFileSync(join(this.#server.root, path), `trap 'return 2>/dev/null' ERR\n${commands}`)
    this.#output = ''
    this.#answer = answer
    this.#isInstalling = /^npm (ci|install)\b/m.test(commands)
    this.#shell.stdin.write(`source ${path}\n`)
  }

  /** @returns the exit code */
  async ended(): Promise<number | undefined> {
    await this.#until(() => this.status !== undefined, 'the end of the commands')
    return this.status
  }

  /** @param from a former length of the output */
  async printed(text: string, from = 0): Promise<void> {
    await this.#until(
      () => this.output.includes(text, from) || this.status !== undefined,
      `the text "${text}"`,
    )
    assert.ok(this.output.includes(text, from), `"${text}" is missing in:\n${this.output.slice(-3000)}`)
  }

  async interrupt(): Promise<void> {
    assert.equal(
      this.status,
      undefined,
      `the commands have ended before Ctrl+C:\n${this.output.slice(-3000)}`,
    )
    this.#shell.stdin.write('\u0003')
    await this.ended()
  }

  #until(isDone: () => boolean, what: string): Promise<void> {
    return until(isDone, what, this.#isInstalling ? BUILD_PATIENCE_MS : undefined).catch((error: Error) =>
      assert.fail(`${error.message}:\n${this.output.slice(-3000)}`),
    )
  }
}
