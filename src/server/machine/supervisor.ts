import { MqError } from '../../base/errors.ts'
import type { BrokerState } from '../system/supervisor-messages.ts'
import type { BrokerPlan } from './broker-plans.ts'
import { BrokerProcess, type BrokerProcessParts } from './broker-process.ts'

/** How long startup waits for Raft leaders and the catalogue. The next constant is the polling interval. */
const READY_MS_MAX = 30_000
const READY_POLL_MS = 50

type PlannedState = BrokerState & { readonly plan: BrokerPlan }

/** Runs a machine's shards and Raft members as child processes, since one broker uses only one event loop. */
export class Supervisor {
  readonly #parts: BrokerProcessParts
  /** The child processes, by `BrokerPlan.key`. */
  readonly #brokers = new Map<string, BrokerProcess>()
  readonly #stoppingBrokers = new Set<BrokerProcess>()
  #isStopping = false

  constructor(parts: BrokerProcessParts) {
    this.#parts = parts
  }

  get plans(): BrokerPlan[] {
    return [...this.#brokers.values()].map(({ plan }) => plan)
  }

  /** Returns `host:port` of each broker that serves a protocol. */
  addressesOf(protocol: string): string[] {
    return [...this.#brokers.values()].flatMap(({ addresses }) => addresses[protocol] || [])
  }

  /** Returns why a broker's last start failed; otherwise empty. */
  failureOf(key: string): string {
    return this.#brokers.get(key)?.failure ?? ''
  }

  /** Returns why some shards or Raft groups are not ready for clients. Undefined if all are. */
  async problem(): Promise<string | undefined> {
    return problemOfAll(await this.#queryStates())
  }

  /** Returns why a broker has not caught up with its group on other machines. Undefined if all have. */
  async catchUpProblem(): Promise<string | undefined> {
    const states = await this.#queryStates()
    // A broker that does not respond has a `problem` only.
    const behind = states.find(
      ({ catchUpProblem, plan, problem }) => (problem || catchUpProblem) && plan.member === undefined,
    )
    return behind && `${displayNameOf(behind.plan)}: ${behind.problem || behind.catchUpProblem}`
  }

  /**
   * Starts all brokers, and waits until their ports are open.
   * @throws MqError badSetting when one fails; the others are stopped
   */
  async start(plans: readonly BrokerPlan[]): Promise<void> {
    await this.run(plans)
    const failed = plans.find(({ key }) => this.failureOf(key) !== '')
    if (!failed) return
    await this.stop()
    throw new MqError('badSetting', `${displayNameOf(failed)} did not start: see the error above`)
  }

  /** Updates the running brokers and starts the others. Resolves when each has started or failed once. */
  async run(plans: readonly BrokerPlan[]): Promise<void> {
    if (this.#isStopping) return
    const run = async (plan: BrokerPlan): Promise<void> => {
      const running = this.#brokers.get(plan.key)
      if (running) return running.update(plan)
      const broker = new BrokerProcess(this.#parts, plan)
      this.#brokers.set(plan.key, broker)
      await broker.start()
    }
    await Promise.all(plans.map(run))
  }

  /** Stops one broker cleanly. */
  async remove(key: string): Promise<void> {
    const broker = this.#brokers.get(key)
    if (!broker) return
    this.#brokers.delete(key)
    this.#stoppingBrokers.add(broker)
    await broker.stop()
    this.#stoppingBrokers.delete(broker)
  }

  /**
   * Waits until each Raft group has a leader that is registered.
   * @returns the problem if that takes too long
   */
  async untilLeaders(): Promise<string | undefined> {
    const problem = await this.#pollUntilReady(async () => {
      const states = await this.#queryStates()
      // A member counts as ready once it has registered as a follower, but clients need it in the routes as the leader.
      const unlisted = states.find(({ isLeader, isUnregistered }) => isLeader && isUnregistered)
      return (
        problemOfAll(states) ?? (unlisted && `${displayNameOf(unlisted.plan)}: not registered as the leader`)
      )
    })
    return problem && `there is no leader after ${READY_MS_MAX / 1000} s (${problem}). Run ternmq doctor`
  }

  /** Waits until no broker is waiting for the catalogue. Skips Raft members, which need other machines. */
  untilServing(): Promise<string | undefined> {
    return this.#pollUntilReady(async () => {
      const states = await this.#queryStates()
      const waiting = states.find(
        ({ isWaiting, plan }) => isWaiting && plan.settings.dLegerSelfId === undefined,
      )
      return waiting && `${displayNameOf(waiting.plan)}: ${waiting.problem}`
    })
  }

  reload(): void {
    for (const broker of this.#brokers.values()) broker.reload()
  }

  /** Stops all brokers cleanly. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all([...this.#brokers.values(), ...this.#stoppingBrokers].map((broker) => broker.stop()))
  }

  #queryStates(): Promise<PlannedState[]> {
    return Promise.all(
      [...this.#brokers.values()].map(async (broker) => ({
        ...(await broker.queryReadiness()),
        plan: broker.plan,
      })),
    )
  }

  async #pollUntilReady(problemOf: () => Promise<string | undefined>): Promise<string | undefined> {
    const { clock } = this.#parts
    const untilMs = clock.monoMs() + READY_MS_MAX
    // Readiness must be seen twice in a row, because a broker that has waited for the catalogue registers afterwards.
    for (let wasReady = false; ; ) {
      const problem = await problemOf()
      if (problem === undefined ? wasReady : clock.monoMs() > untilMs) return problem
      wasReady = problem === undefined
      await new Promise<void>((resolve) => clock.after(READY_POLL_MS, resolve))
    }
  }
}

function problemOfAll(states: readonly PlannedState[]): string | undefined {
  // A Raft group with a ready leader is usable, even if some members are not.
  const led = new Set(
    states.filter(({ isLeader, problem }) => isLeader && problem === '').map(({ plan }) => plan.shard),
  )
  const problems = states.flatMap(({ plan, problem }) => {
    const text = problem || (plan.member === undefined ? '' : 'not the leader')
    return text === '' || led.has(plan.shard) ? [] : [`${displayNameOf(plan)}: ${text}`]
  })
  return problems.length === 0 ? undefined : problems.join('; ')
}

function displayNameOf({ isAssigned, member, settings, shard }: BrokerPlan): string {
  const group = isAssigned ? `group ${settings.brokerName}` : `shard ${shard}`
  if (member === undefined) return group
  return shard === undefined ? `member ${member}` : `member ${member} of ${group}`
}
