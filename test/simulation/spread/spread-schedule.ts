import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { DescribeTransactions } from '#ternmq/modules/kafka/gateway/transactions/list-transactions.ts'
import { leaderOf } from '../catalogue/joined-groups.ts'
import { anyOf, note, type Stage } from '../catalogue/stage.ts'
import { ClientMachine } from '../cluster/client-machine.ts'
import { consumingAsRocketmq, observing, readAll } from '../kafka/consuming.ts'
import { copying, stableOffsets } from '../kafka/copying.ts'
import { NAMESRV } from '../kafka/fault-steps.ts'
import { checkCopied, KafkaLedger } from '../kafka/kafka-ledger.ts'
import { KafkaLink, worstCodeOf } from '../kafka/kafka-link.ts'
import { COUNTED_LINES, FAILURE } from '../kafka/kafka-schedule.ts'
import type { KafkaStage, Program } from '../kafka/kafka-stage.ts'
import { sendingIdempotently, transacting } from '../kafka/producing.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { watchedLog } from '../watched-log.ts'
import { Coordinators } from './coordinators.ts'
import { layoutOf } from './layouts.ts'
import { sinking } from './sinking.ts'
import { moveSlots } from './slot-moves.ts'
import { SpreadFaults } from './spread-faults.ts'
import { type Disks, PARTITION_COUNTS, START_MS, startSite } from './spread-site.ts'
import { stepLog } from './step-log.ts'
import { AIMS, type Aim, aimsOf, type Occurrence } from './steps.ts'
import { TappedNetwork } from './tapped-network.ts'

const STEP_MS = 100
const WAIT_MS_MAX = 90_000

/** Simulates Kafka's transactions over three groups. A run is short, and has few faults at chosen steps. */
export class SpreadSchedule {
  readonly #clock = new SimulationClock(START_MS)
  readonly #stage: Stage & KafkaStage
  readonly #faults: SpreadFaults
  readonly #coordinators: Coordinators
  readonly #aims: Aim[]
  readonly #clients: ClientMachine[] = []
  readonly #producers: ClientMachine[] = []
  /** The clients that may still send records of their own. */
  readonly #senders = new Set<ClientMachine>()
  readonly #transactionalIds: string[] = []
  readonly #hasRocketmq: boolean
  #hasCalmCommit = false

  constructor(seed: number, notes: Notes, disks: Disks) {
    const [clock, random] = [this.#clock, new SeededRandom(`spread ${seed}`)]
    const failed = (error: unknown): void => {
      this.#stage.failure ??= error
    }
    const onStep = (occurrence: Occurrence): void => this.#faults.onStep(occurrence)
    const log = watchedLog(stepLog(timedLog(notes.log, clock), onStep), {
      counted: COUNTED_LINES,
      failure: FAILURE,
      tally: notes.tally,
      failed,
    })
    const network = new TappedNetwork(clock, random.fork('network'), { cutShare: 0.02 })
    const world = { clock, log, network, random: random.fork('machines') }
    const site = startSite(world, layoutOf(seed), disks)
    this.#stage = {
      ...{ ...notes, log, world, random, site, ledger: new KafkaLedger() },
      ...{ partitionCounts: PARTITION_COUNTS, groupId: `copiers-${seed}` },
      ...{ isSending: true, isCalm: false, failure: undefined },
      transactionTimeoutMs: anyOf(random, [2000, 2000, 6000]),
      hosts: () => site.machines.map(({ address }) => address),
      mayRetire: () => this.#faults.mayRetire,
      hasLost: () => this.#faults.lostAt > 0,
      onIdle: (client) => this.#stage.isCalm && this.#senders.delete(client),
      onCall: (call, moment, host) => onStep({ name: `${call} ${moment}`, host }),
    }
    this.#faults = new SpreadFaults(this.#stage)
    this.#aims = aimsOf(seed)
    this.#hasRocketmq = seed % 23 === 3
    this.#addClients(seed)
    this.#coordinators = new Coordinators(site.groups, [...this.#transactionalIds, this.#stage.groupId])
    network.onStep = onStep
    notes.tally.add(layoutOf(seed).name)
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const stage = this.#stage
    await this.#until(() => stage.site.isSettled, 'the brokers are ready')
    for (const client of this.#clients) client.start()
    await this.#advance(randomBelow(stage.random, 700))
    await this.#runFaults()
    stage.isCalm = true
    await this.#until(() => this.#hasCalmCommit && stage.site.isSettled, 'transactions are committed again')
    stage.isSending = false
    // they vanish within their transactions
    for (const client of randomBelow(stage.random, 4) === 0 ? this.#producers : []) {
      client.crashAs('kill')
      this.#senders.delete(client)
    }
    await this.#audit()
    stage.tally.add('coordinator moved', this.#coordinators.moveCount)
  }

  /** The ids have the seed, so that their coordinators vary. */
  #addClients(seed: number): void {
    const stage = this.#stage
    const isOneOf = (count: number): boolean => randomBelow(stage.random, count) === 0
    const idOf = (name: string): string => {
      this.#transactionalIds.push(`${name}-${seed}`)
      return `${name}-${seed}`
    }
    const producer = transacting(stage, idOf('producer'), () => {
      this.#hasCalmCommit = stage.isCalm
    })
    for (let left = isOneOf(3) ? 2 : 1; left > 0; left--) this.#producers.push(this.#add(producer))
    const hasWorkers = isOneOf(3) || this.#aims.some(({ step }) => step.needs === 'offsets')
    if (hasWorkers) this.#add(sendingIdempotently(stage))
    if (isOneOf(3)) this.#add(sinking(stage, idOf('sink')))
    for (const client of this.#clients) this.#senders.add(client)
    if (hasWorkers) this.#add(copying(stage, idOf('worker')))
    if (hasWorkers && isOneOf(2)) this.#add(copying(stage, idOf('standby')))
    if (isOneOf(4)) this.#add(observing(stage))
    if (this.#hasRocketmq) this.#add(consumingAsRocketmq(stage))
  }

  #add(program: Program): ClientMachine {
    const address = `10.0.1.${this.#clients.length + 1}`
    const client = new ClientMachine(this.#stage.world, address, { namesrv: `${NAMESRV}:9876`, program })
    this.#clients.push(client)
    return client
  }

  /** A fault can come while brokers recover from the one before. A run has at least one. */
  async #runFaults(): Promise<void> {
    const [aims, { random }] = [this.#aims, this.#stage]
    let hasStruck = false
    for (let aim = aims.shift(); aim; aim = aims.shift()) {
      if (await this.#strike(aim)) hasStruck = true
      else note(this.#stage, `missed ${aim.step.name}`)
      assert(this.#clock.monoMs() < WAIT_MS_MAX, 'I23: no commit makes progress')
      if (!hasStruck && aims.length === 0) aims.push(anyOf(random, AIMS))
      if (aims[0]?.step.needs !== 'missing decision') await this.#endure(aim)
    }
  }

  /** @returns whether the step has come */
  async #strike(aim: Aim): Promise<boolean> {
    const [stage, faults] = [this.#stage, this.#faults]
    faults.aim = aim
    if (aim.step.needs === 'move' || randomBelow(stage.random, 8) === 0) void moveSlots(stage)
    for (let leftMs = 4000; faults.aim && leftMs > 0; leftMs -= STEP_MS) {
      stage.isSending = aim.step.needs !== 'idle producer' || leftMs > 3000
      await this.#advance(STEP_MS)
    }
    stage.isSending = true
    const hasCome = faults.aim === undefined
    faults.aim = undefined
    return hasCome
  }

  /** Lets the faults last, sometimes beyond the timeouts of calls and transactions. */
  async #endure({ blow: { fault } }: Aim): Promise<void> {
    const [stage, { random }] = [this.#stage, this.#stage]
    if (randomBelow(random, 5) === 0) {
      const client = anyOf(random, this.#clients)
      stage.log.info({ client: client.address }, 'CLIENT CRASH')
      note(stage, 'clientCrash')
      client.crash()
    }
    const lasts = fault === 'pause' || fault === 'partition'
    await this.#advance(1 + randomBelow(random, lasts ? anyOf(random, [1000, 3000, 8000]) : 1200))
    if (randomBelow(random, 8) === 0) void moveSlots(stage)
    this.#faults.endFaults()
  }

  async #audit(): Promise<void> {
    const { groupId, ledger, site } = this.#stage
    const { hasPromoted, lostAt } = this.#faults
    const hasLost = lostAt > 0 || hasPromoted
    const link = new KafkaLink(
      this.#stage,
      this.#add(async () => undefined),
    )
    await this.#until(() => this.#senders.size === 0, 'all producers have their responses')
    const input = await this.#done(readAll(link, 'in', !hasLost), 'the input is read')
    const isCopied = async (): Promise<boolean> =>
      (await stableOffsets(link, groupId)).every(
        (offset, partition) => offset > (input[partition]?.at(-1)?.offset ?? -2),
      )
    await this.#poll(link, isCopied, 'the workers have committed all input')
    for (const id of this.#transactionalIds)
      await this.#poll(link, () => hasEnded(link, id), `the transaction of ${id} has ended`)
    await this.#until(
      () => site.groups.every((group) => leaderOf(group)?.producers.openTransactions().length === 0),
      'no partition has an open transaction',
    )
    const out = await this.#done(readAll(link, 'out', !hasLost), 'the commits are read')
    ledger.checkIdempotent(input, lostAt > 0)
    checkCopied(input, await this.#done(readAll(link, 'copy', !hasLost), 'the copy is read'))
    ledger.checkTransactions(out, lostAt, hasLost)
    if (!this.#hasRocketmq || hasLost) return
    await this.#until(
      () => out.flat().every(({ value }) => ledger.delivered.has(value)),
      'the RocketMQ consumer has all commits',
    )
    ledger.checkDelivered(out)
  }

  #poll(link: KafkaLink, isSo: () => Promise<boolean>, what: string): Promise<void> {
    const polling = async (): Promise<void> => {
      while (!(await isSo())) await link.pause(500)
    }
    return this.#done(polling(), what)
  }

  async #done<Result>(work: Promise<Result>, what: string): Promise<Result> {
    let isSettled = false
    void Promise.allSettled([work]).then(() => {
      isSettled = true
    })
    await this.#clock.advanceUntil(() => isSettled, STEP_MS)
    await this.#until(() => isSettled, what)
    return work
  }

  async #until(isSo: () => boolean, what: string): Promise<void> {
    for (const endMs = this.#clock.monoMs() + WAIT_MS_MAX; !isSo(); await this.#advance(STEP_MS))
      assert(this.#clock.monoMs() < endMs, `I23: timeout after ${WAIT_MS_MAX} ms while waiting until ${what}`)
  }

  async #advance(delayMs: number): Promise<void> {
    const stage = this.#stage
    for (let leftMs = delayMs; leftMs > 0; leftMs -= STEP_MS) {
      await this.#clock.advance(Math.min(STEP_MS, leftMs))
      this.#faults.tend()
      this.#coordinators.check()
      for (const { disk } of stage.site.machines) stage.trail.count(disk.opCount)
      if (stage.failure !== undefined) throw stage.failure
    }
  }
}

async function hasEnded(link: KafkaLink, id: string): Promise<boolean> {
  const { states } = await link.get(DescribeTransactions, { transactionalIds: [id] }, (each) =>
    worstCodeOf(each.states),
  )
  return !/Ongoing|Prepare/.test(states[0]?.state ?? '')
}
