import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { resolve } from 'node:path'

/** Signals that trigger the cleanup. The command line handles SIGINT itself. */
const SIGNALS = ['SIGTERM', 'SIGHUP'] as const

/** A temporary folder for a capacity test, with its writer processes. A terminating signal removes both. */
export class TrialFolder {
  readonly path: string
  readonly #writers: ChildProcess[] = []
  readonly #onSignal = (signal: (typeof SIGNALS)[number]): void => {
    void this.remove().finally(() => process.exit(128 + constants.signals[signal]))
  }

  constructor(parent: string) {
    // Listen before creating the folder, because a signal without a listener ends the process at once.
    for (const signal of SIGNALS) process.on(signal, this.#onSignal)
    try {
      this.path = mkdtempSync(resolve(parent, 'ternmq-capacity-'))
    } catch (error) {
      this.#stopListening()
      throw error
    }
  }

  addWriter(child: ChildProcess): void {
    this.#writers.push(child)
  }

  async remove(): Promise<void> {
    const running = this.#writers.filter(
      ({ exitCode, pid, signalCode }) => pid !== undefined && exitCode === null && signalCode === null,
    )
    await Promise.all(
      running.map((child) => new Promise((ended) => child.once('exit', ended).kill('SIGKILL'))),
    )
    rmSync(this.path, { recursive: true, force: true })
    this.#stopListening()
  }

  #stopListening(): void {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal)
  }
}
