import { type ChildProcess, spawn } from 'node:child_process'
import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { flagName } from '../config/config.ts'
import type { CommandLine } from '../config/load-config.ts'
import type { SettingName } from '../config/settings.ts'
import { relaunchArguments } from '../own-command.ts'
import {
  type BrokerStarted,
  type BrokerState,
  type MessageToSupervisor,
  READINESS_QUERY,
  RECOVERING_REASON,
  STARTING_REASON,
} from '../system/supervisor-messages.ts'
import type { BrokerPlan } from './broker-plans.ts'

/** Delay before a broker is restarted, so that one that always fails does not fill the log. */
const RESTART_DELAY_MS = 1000

/** Delay before retrying a broker that has never started successfully. */
const START_RETRY_DELAY_MS = 5000

/** How long a broker process has to answer a readiness query. */
const READINESS_TIMEOUT_MS = 1000

export interface BrokerProcessParts {
  readonly line: CommandLine
  /** Returns additional environment variables for the broker process. */
  readonly variables: () => Readonly<Record<string, string>>
  readonly clock: Clock
  readonly log: Logger
  /** Called when a start attempt has succeeded or failed. */
  readonly onStartEnded: () => void
  /** Called when the broker reports that it has joined a catalogue. */
  readonly onJoined: () => void
}

/** A broker in its own process, which is restarted when it ends. */
export class BrokerProcess {
  plan: BrokerPlan
  addresses: BrokerStarted['addresses'] = {}
  /** Why the broker's last start failed; otherwise empty. */
  failure = ''
  readonly #parts: BrokerProcessParts
  #child: ChildProcess | undefined
  #timer: Timer | undefined
  #restartMs = START_RETRY_DELAY_MS
  #isReady = false
  #isStopping = false

  constructor(parts: BrokerProcessParts, plan: BrokerPlan) {
    this.#parts = parts
    this.plan = plan
  }

  /** Starts the broker process. Resolves when its ports are open, or the first attempt has failed. */
  async start(): Promise<void> {
    this.failure = await this.#spawn()
    if (this.failure !== '') this.#restartLater()
    this.#parts.onStartEnded()
  }

  /** Sends the broker the settings that can change at run time. The others apply from its next start. */
  update(plan: BrokerPlan): void {
    this.plan = plan
    // A send error means that the process has ended; its next start uses the new plan.
    if (this.#isReady) this.#child?.send(plan.update, () => undefined)
  }

  /** Makes the broker reload its certificates and accounts. A broker that is starting reads them anyway. */
  reload(): void {
    if (this.#isReady) this.#child?.kill('SIGHUP')
  }

  async stop(): Promise<void> {
    const child = this.#child
    this.#isStopping = true
    this.#timer?.cancel()
    if (child?.pid === undefined) return
    const isOver = new Promise((resolve) => child.once('exit', resolve))
    // Disconnecting requests a clean stop; a signal would kill the process on Windows.
    if (child.connected) child.disconnect()
    await isOver
  }

  /** Asks the broker process whether it is ready for clients. */
  queryReadiness(): Promise<BrokerState> {
    const [child, isReady] = [this.#child, this.#isReady]
    const absence = (!this.#isStopping && this.failure) || STARTING_REASON
    if (!child) return Promise.resolve(notReadyState(absence))
    return new Promise((resolve) => {
      const done = (state: MessageToSupervisor): void => {
        if (!('problem' in state)) return
        timer.cancel()
        child.off('message', done)
        child.off('exit', ended)
        resolve(isReady || state.problem === RECOVERING_REASON ? state : notReadyState(absence))
      }
      const ended = (): void => done(notReadyState(STARTING_REASON))
      const timer = this.#parts.clock.after(READINESS_TIMEOUT_MS, () =>
        done(notReadyState('its process does not respond')),
      )
      child.on('message', done)
      child.on('exit', ended)
      // Without this callback, a send error would crash the supervisor.
      child.send(READINESS_QUERY, (error) => {
        if (error) ended()
      })
    })
  }

  /** Spawns the broker process. Resolves to the reason why its start failed, or to an empty string. */
  #spawn(): Promise<string> {
    const child = spawn(process.execPath, [...relaunchArguments(process.execArgv), ...this.#argv()], {
      stdio: ['ignore', this.#parts.line.isTemporary ? process.stderr.fd : 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, ...this.#parts.variables() },
    })
    this.#child = child
    let reported: string | undefined
    return new Promise((resolve) => {
      child.on('message', (message: MessageToSupervisor) => {
        if ('failure' in message) reported = message.failure
        if ('isJoined' in message) this.#parts.onJoined()
        if (!('addresses' in message)) return
        this.#onStarted(message)
        resolve('')
      })
      // There is no `exit` event if the system could not create the process.
      child.on('error', (error) => {
        this.#log('error', { error: messageOf(error) }, 'process failed')
        if (child.pid !== undefined) return
        this.#child = undefined
        resolve(messageOf(error))
      })
      child.once('exit', (code, signal) => {
        // Node.js undoes `nohup`, so SIGHUP kills a child that has not set its handler yet; spawn it again.
        if (!this.#isReady && signal === 'SIGHUP' && !this.#isStopping) return resolve(this.#spawn())
        this.#onExit({ code, signal })
        resolve(reported ?? `its process has ended during its start (${signal ?? code})`)
      })
    })
  }

  #onStarted({ addresses }: BrokerStarted): void {
    this.addresses = addresses
    this.#isReady = true
    this.#restartMs = RESTART_DELAY_MS
    this.#log('info', { pid: this.#child?.pid }, 'started')
    this.update(this.plan)
  }

  #onExit(end: { readonly code: number | null; readonly signal: string | null }): void {
    const wasReady = this.#isReady
    this.#child = undefined
    this.#isReady = false
    if (!wasReady && end.signal) this.#log('error', end, 'was killed during its start')
    if (!wasReady || this.#isStopping) return
    this.#log('error', end, 'has ended unexpectedly; restarting it')
    this.#restartLater()
  }

  #restartLater(): void {
    if (!this.#isStopping) this.#timer = this.#parts.clock.after(this.#restartMs, () => void this.start())
  }

  #log(level: 'error' | 'info', fields: object, text: string): void {
    const { member, settings, shard } = this.plan
    const kind = member === undefined ? 'shard' : 'member'
    this.#parts.log[level]({ shard, member, group: settings.brokerName, ...fields }, `${kind} ${text}`)
  }

  #argv(): string[] {
    const { file, flags, isInsecureOpen } = this.#parts.line
    const own = { ...flags, ...this.plan.settings }
    return [
      'broker',
      ...(file === undefined ? [] : ['-c', file]),
      ...(isInsecureOpen ? ['--insecure-open'] : []),
      ...Object.entries(own).map(([name, value]) => `--${flagName(name as SettingName)}=${value}`),
    ]
  }
}

function notReadyState(problem: string): BrokerState {
  return { problem, isLeader: false }
}
