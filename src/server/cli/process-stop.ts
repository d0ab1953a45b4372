import { isatty } from 'node:tty'
import { startFailureText } from './start-failure.ts'

/**
 * Time for a clean stop after SIGTERM. Then the process ends as if killed, which loses no
 * acknowledged message.
 */
const STOP_MS_MAX = 10_000

/**
 * A second signal within this time is ignored: at Ctrl+C, the terminal signals all processes, and
 * npm forwards its signal.
 */
const SAME_SIGNAL_MS = 500

/**
 * Whether SIGHUP means that the terminal was closed. Windows sends it only then. Elsewhere it also
 * is the signal to read files again, and a broker that was started with `nohup` must survive it.
 */
export function hasLostTerminal(): boolean {
  return process.platform === 'win32' || (process.stdout.isTTY && !isatty(process.stdout.fd))
}

/** A normal exit resets the mode of the terminal. Without one, Node.js fails there with SIGABRT. */
export function endWithoutTerminal(): void {
  if (process.platform === 'win32') process.exit(0)
  process.removeAllListeners('SIGHUP')
  process.kill(process.pid, 'SIGHUP')
}

/** Stops the servers, then ends the process. */
export class ProcessStop {
  readonly #stop: () => Promise<void>
  readonly #limitMs: number
  #sinceMs: number | undefined

  /** @param lingerMs additional time in which a member of a Raft group passes requests on */
  constructor(stop: () => Promise<void>, lingerMs: number) {
    this.#stop = stop
    this.#limitMs = STOP_MS_MAX + lingerMs
  }

  /** Stops at signals, and a broker when its supervisor stops it or has ended. */
  listen(): void {
    const signals: NodeJS.Signals[] = ['SIGTERM', 'SIGINT']
    // Ctrl+Break on Windows
    if (process.platform === 'win32') signals.push('SIGBREAK')
    for (const signal of signals) process.on(signal, () => this.#onSignal(signal))
    const stopBroker = (): void => this.begin('the end of the channel to the supervisor')
    if (process.connected) process.once('disconnect', stopBroker)
    else if (process.send) stopBroker()
  }

  /** A second call has no effect. */
  begin(reason: string, end: () => void = () => process.exit(0)): void {
    if (this.#sinceMs !== undefined) return
    this.#sinceMs = process.uptime() * 1000
    setTimeout(() => {
      process.stderr.write(`ternmq: still running ${this.#limitMs} ms after ${reason}: exiting\n`)
      process.exit(1)
    }, this.#limitMs).unref()
    this.#stop().then(end, (error) => {
      process.stderr.write(`ternmq: ${startFailureText(error)}\n`)
      process.exit(1)
    })
  }

  /** A second signal ends the process at once. */
  #onSignal(signal: string): void {
    const isSecond = this.#sinceMs !== undefined && process.uptime() * 1000 - this.#sinceMs > SAME_SIGNAL_MS
    if (isSecond) process.exit(1)
    this.begin(signal)
  }
}
