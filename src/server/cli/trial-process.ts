import { type ChildProcess, spawn } from 'node:child_process'
import type { Settings, TrialServer } from '../../admin/reports/capacity/trial-brokers.ts'
import { MqError } from '../../base/errors.ts'
import type { TrialFolder } from '../../base/host/real/trial-folder.ts'
import { isSettingVariable } from '../config/client-variables.ts'
import { flagName } from '../config/config.ts'
import type { SettingName } from '../config/settings.ts'
import { ownArguments } from '../own-command.ts'
import { BROKER_QUESTION, type BrokerStarted, type BrokerState } from '../system/supervisor-messages.ts'

/** How much of the end of its standard error explains why a process has ended. */
const ERROR_CHARS = 1000

/** A server that a measurement has started. Like the broker of a supervisor, it stops when this process ends. */
export class TrialProcess implements TrialServer {
  readonly started: Promise<unknown>
  readonly #child: ChildProcess
  readonly #waiting = new Set<(error: Error) => void>()
  #end: Error | undefined

  constructor(folder: TrialFolder, command: 'namesrv' | 'broker', settings: Settings) {
    const flags = Object.entries({ ...settings, logLevel: 'silent' }).map(
      ([name, value]) => `--${flagName(name as SettingName)}=${value}`,
    )
    // drop the variables that configure a real broker, such as the folder of its log
    const variables = Object.entries(process.env).filter(([name]) => !isSettingVariable(name))
    this.#child = spawn(process.execPath, [...ownArguments(), command, ...flags], {
      cwd: folder.path,
      env: Object.fromEntries(variables),
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    folder.addWriter(this.#child)
    let errors = ''
    this.#child.stderr?.on('data', (chunk) => {
      errors = (errors + chunk).slice(-ERROR_CHARS)
    })
    this.#child.on('error', (error) => this.#fail(error))
    this.#child.on('close', (code, signal) =>
      this.#fail(new MqError('refused', `a trial ${command} has ended (${errors.trim() || signal || code})`)),
    )
    this.started = this.#next((message) => 'addresses' in message)
  }

  ask(): Promise<BrokerState> {
    const answer = this.#next((message) => 'problem' in message)
    // if the process has ended, `close` has the reason
    this.#child.send(BROKER_QUESTION, () => undefined)
    return answer as Promise<BrokerState>
  }

  #next(isWanted: (message: BrokerState | BrokerStarted) => boolean): Promise<BrokerState | BrokerStarted> {
    if (this.#end) return Promise.reject(this.#end)
    return new Promise((resolve, reject) => {
      const onMessage = (message: BrokerState | BrokerStarted): void => {
        if (!isWanted(message)) return
        this.#child.off('message', onMessage)
        this.#waiting.delete(reject)
        resolve(message)
      }
      this.#child.on('message', onMessage)
      this.#waiting.add(reject)
    })
  }

  #fail(error: Error): void {
    this.#end ??= error
    for (const reject of this.#waiting) reject(error)
  }
}
