import { setTimeout as pause } from 'node:timers/promises'
import type { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { until } from '../../harness/eventually.ts'
import { retryRequest } from '../retry-request.ts'
import { DedupScenario } from './dedup-scenario.ts'
import { DelayScenario } from './delay-scenario.ts'
import { FeatureContext } from './feature-context.ts'
import type { FeatureScenario } from './feature-scenario.ts'
import type { FeatureTally } from './feature-tally.ts'
import { OrderScenario } from './order-scenario.ts'
import { OrderedPopScenario } from './ordered-pop-scenario.ts'
import { PopScenario } from './pop-scenario.ts'
import { RetryScenario } from './retry-scenario.ts'
import { Round } from './round.ts'
import { TimerScenario } from './timer-scenario.ts'
import { TransactionScenario } from './transaction-scenario.ts'

/**
 * Short delays for the test: levels 1 and 2 for delayed messages, 3 to 5 for the first three
 * retries.
 */
const LEVELS_SEC = [1, 2, 1, 1, 2]

/** Broker settings with which all features complete within a few minutes. */
export const featureFlags: readonly string[] = [
  ...['--message-delay-level', LEVELS_SEC.map((seconds) => `${seconds}s`).join(' ')],
  ...['--recall-message-enable', 'true', '--dedup-window-ms', '3600000'],
  // timers of more than two seconds are stored again until they are due
  ...['--timer-roll-window-slot', '2'],
  ...['--transaction-time-out', '300', '--transaction-check-interval', '300', '--transaction-check-max', '6'],
]

/** How long expected messages may take after the last restart. */
const SETTLE_MS_MAX = 60_000

/** How long to wait for messages that must not arrive. */
const UNEXPECTED_WAIT_MS = 1500

/** Uses all features at once, beside the plain load, and checks the results. */
export class FeatureLoad {
  readonly #client: Client
  readonly #scenarios: readonly FeatureScenario[]
  #round = new Round()
  #workers: Promise<void>[] = []

  private constructor(client: Client, scenarios: readonly FeatureScenario[]) {
    this.#client = client
    this.#scenarios = scenarios
  }

  static async start(parts: {
    namesrv: string
    brokerAddress: string
    random: SeededRandom
    /** Longest delay of a timer message. */
    timerMsMax: number
  }): Promise<FeatureLoad> {
    const client = await connect({ namesrv: parts.namesrv })
    const context = new FeatureContext({ client, ...parts })
    const levelsMs = LEVELS_SEC.map((seconds) => seconds * 1000)
    const load = new FeatureLoad(client, [
      new DelayScenario(context, levelsMs.slice(0, 2)),
      new TimerScenario(context, parts.timerMsMax),
      new RetryScenario(context, levelsMs),
      new TransactionScenario(context),
      new PopScenario(context),
      new OrderedPopScenario(context),
      new OrderScenario(context),
      new DedupScenario(context),
    ])
    for (const { topics } of load.#scenarios)
      for (const topic of topics) await client.admin.createTopic(topic)
    return load
  }

  get tallies(): FeatureTally[] {
    return this.#scenarios.flatMap(({ tallies }) => tallies)
  }

  /** Begins a round. */
  go(): void {
    this.#begin((scenario, round) => [...scenario.send(round), ...scenario.consume(round)])
  }

  /**
   * Ends the round.
   * @throws the first unexpected error of a worker
   */
  async stop(): Promise<void> {
    this.#round.end()
    await Promise.all(this.#workers)
  }

  /**
   * Waits for all expected messages while the broker runs without a restart, then checks the
   * results.
   */
  async settle(): Promise<void> {
    for (const scenario of this.#scenarios) await retryRequest(async () => scenario.finish?.())
    this.#begin((scenario, round) => scenario.consume(round))
    const deadlineMs = performance.now() + SETTLE_MS_MAX
    // after the deadline, the checks name what is missing
    const isOver = (): boolean =>
      performance.now() > deadlineMs || this.#scenarios.every(({ isSettled }) => isSettled)
    await until(isOver, { withinMs: Number.POSITIVE_INFINITY })
    await pause(UNEXPECTED_WAIT_MS)
    await this.stop()
    for (const scenario of this.#scenarios) await scenario.check()
  }

  async close(): Promise<void> {
    this.#round.end()
    await Promise.allSettled(this.#workers)
    for (const scenario of this.#scenarios) await scenario.close()
    await this.#client.close()
  }

  #begin(workersOf: (scenario: FeatureScenario, round: Round) => Promise<void>[]): void {
    this.#round = new Round()
    this.#workers = this.#scenarios.flatMap((scenario) => workersOf(scenario, this.#round))
    // `stop` reports unexpected errors
    for (const worker of this.#workers) worker.catch(() => undefined)
  }
}
