import { type ChildProcess, spawn } from 'node:child_process'
import type { Settings, TrialServer } from '../../admin/reports/capacity/trial-brokers.ts'
import { MqError } from '../../base/errors.ts'
import type { TrialFolder } from '../../base/host/real/trial-folder.ts'
import { isSettingVariable } from '../config/client-variables.ts'
import { flagName } from '../config/config.ts'
import type { SettingName } from '../config/settings.ts'
import { relaunchArguments } from '../own-command.ts'
import { type BrokerStarted, type BrokerState, READINESS_QUERY } from '../system/supervisor-messages.ts'

/** How many trailing characters of a process's stderr are kept, to explain its exit. */
const STDERR_TAIL_CHARS = 1000

/** A server process that the capacity benchmark has started. Like a supervised broker, it stops with its parent. */
export class TrialProcess implements TrialServer {
  readonly started: Promise<unknown>
  readonly #child: ChildProcess
  readonly #exitListeners = new Set<(error: Error) => void>()
  #exitError: Error | undefined

  constructor(folder: TrialFolder, command: 'namesrv' | 'broker', settings: Settings) {
    const flags = Object.entries({ ...settings, logLevel: 'silent' }).map(
      ([name, value]) => `--${flagName(name as SettingName)}=${value}`,
    )
    // Drop the environment variables that configure a real broker, such as its log folder.
    const variables = Object.entries(process.env).filter(([name]) => !isSettingVariable(name))
    this.#child = spawn(process.execPath, [...relaunchArguments(), command, ...flags], {
      cwd: folder.path,
      env: Object.fromEntries(variables),
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    folder.addWriter(this.#child)
    let errors = ''
    this.#child.stderr?.on('data', (chunk) => {
      errors = (errors + chunk).slice(-STDERR_TAIL_CHARS)
    })
    this.#child.on('error', (error) => this.#fail(error))
    this.#child.on('close', (code, signal) =>
      this.#fail(new MqError('refused', `a trial ${command} has ended (${errors.trim() || signal || code})`)),
    )
    this.started = this.#nextMessage((message) => 'addresses' in message)
  }

  queryState(): Promise<BrokerState> {
    const answer = this.#nextMessage((message) => 'problem' in message)
    // Ignore a send error: if the process has exited, the `close` event reports the reason.
    this.#child.send(READINESS_QUERY, () => undefined)
    return answer as Promise<BrokerState>
  }

  #nextMessage(
    isWanted: (message: BrokerState | BrokerStarted) => boolean,
  ): Promise<BrokerState | BrokerStarted> {
    if (this.#exitError) return Promise.reject(this.#exitError)
    return new Promise((resolve, reject) => {
      const onMessage = (message: BrokerState | BrokerStarted): void => {
        if (!isWanted(message)) return
        this.#child.off('message', onMessage)
        this.#exitListeners.delete(reject)
        resolve(message)
      }
      this.#child.on('message', onMessage)
      this.#exitListeners.add(reject)
    })
  }

  #fail(error: Error): void {
    this.#exitError ??= error
    for (const reject of this.#exitListeners) reject(error)
  }
}
