import type { ServerStreams } from './server-streams.ts'
import { startFailureText } from './start-failure.ts'

/** Time for a clean stop after SIGTERM. Then the process ends as if killed, which loses no acknowledged message. */
const STOP_MS_MAX = 10_000

/**
 * A second signal within this time is ignored: at Ctrl+C, the terminal signals all processes, and
 * npm forwards its signal.
 */
const SAME_SIGNAL_MS = 500

/** Stops the servers, then ends the process. */
export class ProcessStop {
  readonly #stop: () => Promise<void>
  readonly #lingerMs: () => number
  readonly #streams: ServerStreams
  #stopBeganMs: number | undefined

  /** @param lingerMs returns the extra time for which a stopping Raft member still forwards requests */
  constructor(stop: () => Promise<void>, lingerMs: () => number, streams: ServerStreams) {
    this.#streams = streams
    this.#stop = stop
    this.#lingerMs = lingerMs
  }

  get hasBegun(): boolean {
    return this.#stopBeganMs !== undefined
  }

  /** Stops the process on SIGTERM or SIGINT, and a supervised broker when its channel to the supervisor closes. */
  listen(): void {
    const signals: NodeJS.Signals[] = ['SIGTERM', 'SIGINT']
    // Windows sends SIGBREAK for Ctrl+Break.
    if (process.platform === 'win32') signals.push('SIGBREAK')
    for (const signal of signals) process.on(signal, () => this.#onSignal(signal))
    const stopBroker = (): void => this.begin('the end of the channel to the supervisor')
    if (process.connected) process.once('disconnect', stopBroker)
    else if (process.send) stopBroker()
  }

  /** Begins the shutdown. A second call has no effect. */
  begin(reason: string, onStopped: () => void = () => process.exit(0)): void {
    if (this.#stopBeganMs !== undefined) return
    this.#stopBeganMs = process.uptime() * 1000
    const limitMs = STOP_MS_MAX + this.#lingerMs()
    const timer = setTimeout(() => {
      this.#streams.printError(`still running ${limitMs} ms after ${reason}: exiting`)
      process.exit(1)
    }, limitMs).unref()
    this.#stop().then(
      () => {
        clearTimeout(timer)
        onStopped()
      },
      (error) => {
        this.#streams.printError(startFailureText(error))
        process.exit(1)
      },
    )
  }

  /** Begins the shutdown at the first signal. A second signal ends the process at once. */
  #onSignal(signal: string): void {
    const isSecond =
      this.#stopBeganMs !== undefined && process.uptime() * 1000 - this.#stopBeganMs > SAME_SIGNAL_MS
    if (isSecond) process.exit(1)
    this.begin(signal)
  }
}
