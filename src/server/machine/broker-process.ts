import { type ChildProcess, spawn } from 'node:child_process'
import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { flagName } from '../config/config.ts'
import type { CommandLine } from '../config/load-config.ts'
import type { SettingName } from '../config/settings.ts'
import { ownArguments } from '../own-command.ts'
import {
  BROKER_QUESTION,
  type BrokerMessage,
  type BrokerStarted,
  type BrokerState,
  RECOVERING,
  STARTING,
} from '../system/supervisor-messages.ts'
import type { BrokerPlan } from './broker-plans.ts'

/** Delay before a broker is restarted, so that one that always fails does not fill the log. */
const RESTART_MS = 1000

/** The same for a broker that has never started. */
const RETRY_MS = 5000

/** Time for a broker to say whether clients can use it. */
const ANSWER_MS = 1000

export interface ProcessParts {
  readonly line: CommandLine
  /** Returns additional environment variables. */
  readonly variables: () => Readonly<Record<string, string>>
  readonly clock: Clock
  readonly log: Logger
  /** Called when a start has ended, with or without a `failure`. */
  readonly onStartEnded: () => void
  /** Called when the broker is in a catalogue. */
  readonly onJoined: () => void
}

/** A broker in its own process, which is restarted when it ends. */
export class BrokerProcess {
  plan: BrokerPlan
  addresses: BrokerStarted['addresses'] = {}
  /** Why its last start has failed; otherwise empty. */
  failure = ''
  readonly #parts: ProcessParts
  #child: ChildProcess | undefined
  #timer: Timer | undefined
  #restartMs = RETRY_MS
  #isReady = false
  #isStopping = false

  constructor(parts: ProcessParts, plan: BrokerPlan) {
    this.#parts = parts
    this.plan = plan
  }

  /** Resolves when its ports are open, or the first attempt has failed. */
  async start(): Promise<void> {
    this.failure = await this.#spawn()
    if (this.failure !== '') this.#restartLater()
    this.#parts.onStartEnded()
  }

  /** Passes on what can change at run time. The other settings apply from its next start. */
  update(plan: BrokerPlan): void {
    this.plan = plan
    // an error means that it has ended, and its next start uses the plan
    if (this.#isReady) this.#child?.send(plan.update, () => undefined)
  }

  /** Lets it read its certificates and accounts again. One that is starting reads them anyway. */
  reload(): void {
    if (this.#isReady) this.#child?.kill('SIGHUP')
  }

  async stop(): Promise<void> {
    const child = this.#child
    this.#isStopping = true
    this.#timer?.cancel()
    if (child?.pid === undefined) return
    const isOver = new Promise((resolve) => child.once('exit', resolve))
    // disconnect instead of sending a signal, which would kill the process on Windows
    if (child.connected) child.disconnect()
    await isOver
  }

  /** Asks whether clients can use it. */
  ask(): Promise<BrokerState> {
    const [child, isReady] = [this.#child, this.#isReady]
    const absence = (!this.#isStopping && this.failure) || STARTING
    if (!child) return Promise.resolve(unusable(absence))
    return new Promise((resolve) => {
      const done = (state: BrokerMessage): void => {
        if (!('problem' in state)) return
        timer.cancel()
        child.off('message', done)
        child.off('exit', ended)
        resolve(isReady || state.problem === RECOVERING ? state : unusable(absence))
      }
      const ended = (): void => done(unusable(STARTING))
      const timer = this.#parts.clock.after(ANSWER_MS, () => done(unusable('its process does not respond')))
      child.on('message', done)
      child.on('exit', ended)
      // without this function, an error would end the supervisor
      child.send(BROKER_QUESTION, (error) => {
        if (error) ended()
      })
    })
  }

  /** @returns see `failure` */
  #spawn(): Promise<string> {
    const child = spawn(process.execPath, [...ownArguments(process.execArgv), ...this.#argv()], {
      stdio: ['ignore', this.#parts.line.isTemporary ? process.stderr.fd : 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, ...this.#parts.variables() },
    })
    this.#child = child
    let reported: string | undefined
    return new Promise((resolve) => {
      child.on('message', (message: BrokerMessage) => {
        if ('failure' in message) reported = message.failure
        if ('isJoined' in message) this.#parts.onJoined()
        if (!('addresses' in message)) return
        this.#started(message)
        resolve('')
      })
      // there is no `exit` event if the system could not create the process
      child.on('error', (error) => {
        this.#log('error', { error: messageOf(error) }, 'process failed')
        if (child.pid !== undefined) return
        this.#child = undefined
        resolve(messageOf(error))
      })
      child.once('exit', (code, signal) => {
        // Node.js undoes `nohup`, so a new process has no protection until it has set its own handler
        if (!this.#isReady && signal === 'SIGHUP' && !this.#isStopping) return resolve(this.#spawn())
        this.#ended({ code, signal })
        resolve(reported ?? `its process has ended during its start (${signal ?? code})`)
      })
    })
  }

  #started({ addresses }: BrokerStarted): void {
    this.addresses = addresses
    this.#isReady = true
    this.#restartMs = RESTART_MS
    this.#log('info', { pid: this.#child?.pid }, 'started')
    this.update(this.plan)
  }

  #ended(end: { readonly code: number | null; readonly signal: string | null }): void {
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

function unusable(problem: string): BrokerState {
  return { problem, isLeader: false }
}
