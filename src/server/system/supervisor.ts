import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { flagName } from '../config/config.ts'
import type { CommandLine } from '../config/load-config.ts'
import type { SettingName } from '../config/settings.ts'
import type { BrokerPlan } from './broker-plans.ts'
import {
  BROKER_QUESTION,
  type BrokerStarted,
  type BrokerState,
  RECOVERING,
  STARTING,
} from './supervisor-messages.ts'

/** Delay before a broker is restarted, so that one that always fails does not fill the log. */
const RESTART_MS = 1000

/** Time for a broker to say whether clients can use it. */
const ANSWER_MS = 1000

/** How long a start waits for the leaders of Raft groups, and how often it asks for them. */
const LEADERS_MS_MAX = 30_000
const LEADERS_POLL_MS = 50

/** The process of a broker. */
interface Supervised {
  readonly plan: BrokerPlan
  child: ChildProcess | undefined
  /** Whether it has started. */
  isReady: boolean
  addresses: BrokerStarted['addresses']
}

/**
 * Brokers on the same machine, each in its own process: shards, as a broker uses one event loop, and
 * members of Raft groups. Starts them, restarts those that have ended, and stops all.
 */
export class Supervisor {
  readonly #brokers: readonly Supervised[]
  readonly #line: CommandLine
  readonly #namesrvAddr: string
  readonly #variables: Readonly<Record<string, string>>
  readonly #clock: Clock
  readonly #log: Logger
  #isStopping = false

  /** @param namesrvAddr NameServers for the brokers */
  constructor(parts: {
    readonly plans: readonly BrokerPlan[]
    readonly line: CommandLine
    readonly namesrvAddr: string
    /** Additional environment variables of the brokers. */
    readonly variables?: Readonly<Record<string, string>>
    readonly clock: Clock
    readonly log: Logger
  }) {
    this.#brokers = parts.plans.map((plan) => ({
      plan,
      child: undefined,
      isReady: false,
      addresses: {},
    }))
    this.#line = parts.line
    this.#namesrvAddr = parts.namesrvAddr
    this.#variables = parts.variables ?? {}
    this.#clock = parts.clock
    this.#log = parts.log
  }

  /** Returns `host:port` of each broker that serves a protocol. */
  addressesOf(protocol: string): string[] {
    return this.#brokers.flatMap(({ addresses }) => addresses[protocol] || [])
  }

  /** Why clients cannot use some of the shards or groups. Undefined if they can use all. */
  async problem(): Promise<string | undefined> {
    const states = await Promise.all(
      this.#brokers.map(async (broker) => ({ ...(await this.#ask(broker)), plan: broker.plan })),
    )
    // a Raft group does not need all of its members
    const led = new Set(
      states.filter(({ isLeader, problem }) => isLeader && problem === '').map(({ plan }) => plan.shard),
    )
    const problems = states.flatMap(({ plan, problem }) => {
      const text = problem || (plan.member === undefined ? '' : 'not the leader')
      return text === '' || led.has(plan.shard) ? [] : [`${nameOf(plan)}: ${text}`]
    })
    return problems.length === 0 ? undefined : problems.join('; ')
  }

  /**
   * Starts all brokers and waits until their ports are open.
   * @throws MqError badSetting when one fails; the others are stopped
   */
  async start(): Promise<void> {
    const started = await Promise.all(this.#brokers.map((broker) => this.#start(broker)))
    const failed = this.#brokers[started.indexOf(false)]
    if (!failed) return
    await this.stop()
    throw new MqError('badSetting', `${nameOf(failed.plan)} did not start: see the error above`)
  }

  /**
   * Waits until each Raft group has a leader that is registered.
   * @returns the problem if that takes too long
   */
  async untilLeaders(): Promise<string | undefined> {
    const untilMs = this.#clock.monoMs() + LEADERS_MS_MAX
    // a leader registers right after it has begun to lead, so it must be seen twice
    for (let wasLed = false; ; ) {
      const problem = await this.problem()
      if (problem === undefined && wasLed) return undefined
      wasLed = problem === undefined
      if (!wasLed && this.#clock.monoMs() > untilMs)
        return `there is no leader after ${LEADERS_MS_MAX / 1000} s (${problem}). Run ternmq doctor`
      await new Promise<void>((resolve) => this.#clock.after(LEADERS_POLL_MS, resolve))
    }
  }

  /** Lets all read their certificates and accounts again. One that is starting reads them anyway. */
  reload(): void {
    for (const { child, isReady } of this.#brokers) if (isReady) child?.kill('SIGHUP')
  }

  /** Stops all cleanly. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(
      this.#brokers.map(async ({ child }) => {
        if (!child) return
        const isOver = new Promise((resolve) => child.once('exit', resolve))
        // disconnect instead of sending a signal, which would kill the process on Windows
        if (child.connected) child.disconnect()
        await isOver
      }),
    )
  }

  #ask({ child, isReady }: Supervised): Promise<BrokerState> {
    if (!child) return Promise.resolve(unusable(STARTING))
    return new Promise((resolve) => {
      const done = (state: BrokerState | BrokerStarted): void => {
        if ('addresses' in state) return
        timer.cancel()
        child.off('message', done)
        child.off('exit', ended)
        resolve(isReady || state.problem === RECOVERING ? state : unusable(STARTING))
      }
      const ended = (): void => done(unusable(STARTING))
      const silence = isReady ? 'its process does not respond' : STARTING
      const timer = this.#clock.after(ANSWER_MS, () => done(unusable(silence)))
      child.on('message', done)
      child.on('exit', ended)
      // without this function, an error would end the supervisor
      child.send(BROKER_QUESTION, (error) => {
        if (error) ended()
      })
    })
  }

  /**
   * Starts a broker. If it ends after it was ready, it is restarted.
   * @returns whether it is ready
   */
  #start(broker: Supervised): Promise<boolean> {
    const { plan } = broker
    const { member, shard } = plan
    const child = spawn(process.execPath, [...process.execArgv, ...this.#argv(plan)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, ...this.#variables },
    })
    broker.child = child
    return new Promise((resolve) => {
      child.on('message', (message: BrokerState | BrokerStarted) => {
        if (!('addresses' in message)) return
        broker.addresses = message.addresses
        broker.isReady = true
        this.#log.info({ shard, member, pid: child.pid }, `${kindOf(plan)} started`)
        resolve(true)
      })
      // there is no `exit` event if the system could not create the process
      child.on('error', (error) => {
        this.#log.error({ shard, member, error: messageOf(error) }, `${kindOf(plan)} process failed`)
        if (child.pid !== undefined) return
        broker.child = undefined
        resolve(false)
      })
      child.once('exit', (code, signal) => {
        const wasReady = broker.isReady
        broker.child = undefined
        broker.isReady = false
        // Node.js undoes `nohup`, so a new process has no protection until it has set its own handler
        if (!wasReady && signal === 'SIGHUP' && !this.#isStopping) return resolve(this.#start(broker))
        resolve(false)
        if (wasReady) this.#restart(broker, { code, signal })
        else if (signal)
          this.#log.error({ shard, member, signal }, `${kindOf(plan)} was killed during its start`)
      })
    })
  }

  #restart(broker: Supervised, end: { readonly code: number | null; readonly signal: string | null }): void {
    if (this.#isStopping) return
    const { member, shard } = broker.plan
    this.#log.error({ shard, member, ...end }, `${kindOf(broker.plan)} has ended unexpectedly; restarting it`)
    this.#clock.after(RESTART_MS, () => {
      if (this.#isStopping) return
      this.#start(broker).then((isReady) => {
        if (!isReady) this.#restart(broker, { code: null, signal: null })
      })
    })
  }

  #argv({ settings }: BrokerPlan): string[] {
    const { file, flags, isInsecureOpen } = this.#line
    const own = { ...flags, ...settings, namesrvAddr: this.#namesrvAddr }
    return [
      fileURLToPath(new URL('main.js', import.meta.url)),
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

function kindOf({ member }: BrokerPlan): string {
  return member === undefined ? 'shard' : 'member'
}

function nameOf({ member, shard }: BrokerPlan): string {
  if (member === undefined) return `shard ${shard}`
  return shard === undefined ? `member ${member}` : `member ${member} of shard ${shard}`
}
