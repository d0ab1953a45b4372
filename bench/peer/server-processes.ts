import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { PollOptions } from '../../test/harness/eventually.ts'
import { accepts } from '../../test/harness/free-ports.ts'
import { ServerProcess } from '../../test/harness/server-process.ts'
import { Ending } from '../../test/harness/test-end.ts'
import { processTree, startTicks } from '../measure/process-stats.ts'
import { interrupted, interruptOnSignals, poll } from './interruption.ts'

/** One process of a measured server. */
export interface ServerCommand {
  /** Name of its log file. */
  readonly name: string
  readonly argv: readonly string[]
  /** Loopback port that accepts connections once the process is ready. */
  readonly port: number
  readonly env?: Readonly<Record<string, string>>
  /** Whether it stays in the session of this program. Linux compares priorities only within a session. */
  readonly isInSession?: boolean
}

const STOP_MS_MAX = 30_000

class ProcessEndedError extends Error {}

/** The processes of one measured server and its folder. Processes are started and stopped by id. */
export class ServerProcesses {
  /** Folder for store, configuration and logs. Deleted by `stop`. */
  readonly dir: string
  #children: { command: ServerCommand; child: ServerProcess }[] = []
  readonly #ending = new Ending()
  static readonly #running = new Set<ServerProcesses>()

  /** @param parent folder on the disk to measure */
  constructor(parent: string, label: string) {
    this.dir = mkdtempSync(join(parent, `ternmq-bench-${label}-`))
    ServerProcesses.#running.add(this)
  }

  /** Stops all processes that are still running. Called when the program ends for any reason. */
  static async stopAll(): Promise<void> {
    await Promise.all([...ServerProcesses.#running].map((processes) => processes.stop()))
  }

  start(command: ServerCommand): void {
    const child = new ServerProcess(this.#ending, [], {
      argv: command.argv,
      logPath: join(this.dir, `${command.name}.log`),
      environment: { ...process.env, ...command.env },
      isDetached: !command.isInSession, // this program passes Ctrl+C on, in order
    })
    this.#children.push({ command, child })
  }

  /** Ids of the processes of one command, or of all, including their children. */
  pids(name?: string): number[] {
    return this.#children
      .filter(({ command }) => name === undefined || command.name === name)
      .flatMap(({ child }) => (child.pid === undefined ? [] : processTree(child.pid)))
  }

  /** @throws Error with the end of its log if a process has ended */
  check(): void {
    for (const { command, child } of this.#children) {
      if (child.pid !== undefined && !child.exit) continue
      throw new ProcessEndedError(
        `${command.argv[0]} (${command.name}) ended: ${child.exit?.code ?? child.exit?.signal}\n${child.tail}`,
      )
    }
  }

  /** Suspends the processes of one command, or all (SIGSTOP). They use no CPU until `thaw`. */
  freeze(name?: string): void {
    for (const pid of this.pids(name)) signalIfThere(pid, 'SIGSTOP')
  }

  /** Resumes all processes. */
  thaw(): void {
    for (const pid of this.pids()) signalIfThere(pid, 'SIGCONT')
  }

  /**
   * Sends SIGKILL to the process of one command before it returns, and waits for its end. `start`
   * can run the command again.
   * @throws Error if a process has ended before
   */
  async kill(name: string): Promise<void> {
    this.check()
    const killed = this.#children.filter(({ command }) => command.name === name)
    this.#children = this.#children.filter(({ command }) => command.name !== name)
    await Promise.all(killed.map(({ child }) => child.stop('SIGKILL')))
  }

  /** Repeats an attempt while it throws or returns `false`, unless a process has ended. */
  poll<Result>(
    attempt: () => Result | false | Promise<Result | false>,
    options: Required<Omit<PollOptions, 'isFinal'>>,
  ): Promise<Result> {
    return poll<Result>(
      () => {
        this.check()
        return attempt()
      },
      { ...options, isFinal: (error) => error instanceof ProcessEndedError },
    )
  }

  /** Waits until the port of a command accepts connections. */
  async awaitPort({ name, port }: ServerCommand, withinMs: number): Promise<void> {
    await this.poll(() => accepts(port), { what: `${name} on port ${port}`, withinMs, everyMs: 3 })
  }

  /** Ends all processes with SIGTERM, as `end` does, and deletes the folder. */
  async stop(): Promise<void> {
    if (!ServerProcesses.#running.delete(this)) return
    await this.end('SIGTERM')
    await this.#ending.run()
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 })
  }

  /**
   * Signals the processes in reverse order of their start, and sends SIGKILL to those still running
   * after 30 s. Keeps the folder.
   */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.thaw() // a suspended process would not receive the signal
    const children = this.#children.reverse()
    this.#children = []
    for (const { child } of children) {
      if (child.pid === undefined) continue
      const tree = processTree(child.pid).map((pid) => ({ pid, startTicks: startTicks(pid) }))
      await Promise.race([child.stop(signal), sleep(STOP_MS_MAX, undefined, { ref: false })])
      for (const { pid, startTicks: before } of tree)
        if (startTicks(pid) === before) signalIfThere(pid, 'SIGKILL')
    }
  }
}

/** Runs a program and stops the servers it started, even after an error or Ctrl+C. */
export async function runProgram(main: () => Promise<void>): Promise<void> {
  interruptOnSignals()
  try {
    await main()
  } catch (error) {
    const text = textOf(error)
    process.stderr.write(interrupted.aborted ? 'interrupted: stopping the servers\n' : `${text}\n`)
    process.exitCode = interrupted.aborted ? 130 : 1
  } finally {
    await ServerProcesses.stopAll()
  }
}

/** A wrong option needs no stack trace. */
function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error instanceof RangeError && error.message.startsWith('--')
    ? error.message
    : (error.stack ?? error.message)
}

function signalIfThere(pid: number, signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
  try {
    process.kill(pid, signal)
  } catch {
    // the process ended between the check and the signal
  }
}
