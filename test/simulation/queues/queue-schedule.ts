import assert from 'node:assert/strict'
import { below } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ClientMachine } from '../cluster/client-machine.ts'
import { differenceOf } from '../cluster/replica-state.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { FaultSteps, NAMESRV } from '../kafka/fault-steps.ts'
import { GroupServers } from '../kafka/group-servers.ts'
import { MasterServers } from '../kafka/master-servers.ts'
import type { Servers } from '../kafka/servers.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { administering, type Command } from '../raft/administering.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { watchedLog } from '../watched-log.ts'
import { AmqpLink } from './amqp-link.ts'
import { Declarations } from './declarations.ts'
import { engineStateOf } from './engine-state.ts'
import { QueueLedger } from './queue-ledger.ts'
import { declareTopology, type QueueStage, repeat, SESSIONS } from './sessions.ts'
import { AMQP_PORT, FLOWING, QUEUES } from './topology.ts'

const START_MS = 1_795_000_000_000

const FLAGS = {
  namesrvAddr: `${NAMESRV}:9876`,
  amqpListenPort: String(AMQP_PORT),
  connectionsPerAddressMax: '1000',
  mappedFileSizeCommitLog: String(64 * 1024),
} as const

export const LINES = {
  counted: ['a change of the queues could not be written'],
  failure: /could not handle a frame|could not apply the rules|a dead letter is dropped|failed unexpectedly/,
} as const

/** Simulates AMQP clients with one broker, a master and its slave, or a Raft group. */
export class QueueSchedule {
  readonly #clock = new SimulationClock(START_MS)
  readonly #random: SeededRandom
  readonly #namesrv: ServerMachine
  readonly #servers: Servers
  readonly #stage: QueueStage
  readonly #clients: readonly ClientMachine[]
  /** Hands over the leadership, declares the queues and reads them at the end. */
  readonly #operator: ClientMachine
  readonly #commands: Command[] = []
  readonly #steps: FaultSteps

  constructor(seed: number, notes: Notes) {
    const random = new SeededRandom(`queues ${seed}`)
    const clock = this.#clock
    const failed = (error: unknown): void => {
      this.#stage.failure ??= error
    }
    const log = watchedLog(timedLog(notes.log, clock), { ...LINES, tally: notes.tally, failed })
    const network = new SimulatedNetwork(clock, random.fork('network'))
    const world = { clock, log, network, random: random.fork('machines') }
    const commands = this.#commands
    const servers: Servers =
      seed % 3 === 2
        ? new GroupServers(world, FLAGS, { commands, failed })
        : new MasterServers(world, FLAGS, { hasSlave: seed % 3 === 1, isStressed: seed % 4 === 3, failed })
    const stage: QueueStage = {
      ...{ ...notes, log, isSending: true, isCalm: false, failure: undefined },
      ledger: new QueueLedger(() => servers.hasLost),
      declarations: new Declarations(),
      hosts: () => servers.machines.map(({ address }) => address),
    }
    const namesrv = FLAGS.namesrvAddr
    const clients = SESSIONS.map(
      (session, index) =>
        new ClientMachine(world, `10.0.1.${index + 1}`, {
          namesrv,
          program: (_, machine) => repeat(session, machine, stage),
        }),
    )
    const broker = (): string => `${servers.leading?.address ?? stage.hosts()[0]}:10911`
    const program = administering({ trail: notes.trail, isSending: false }, { commands, broker, bytesMax: 0 })
    this.#operator = new ClientMachine(world, '127.0.0.2', { namesrv, program })
    this.#namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    this.#random = random.fork('sorting')
    this.#clients = clients
    this.#servers = servers
    this.#stage = stage
    this.#steps = new FaultSteps({
      world,
      random,
      servers,
      stage,
      clients,
      liveness: 'I14',
      check: () => this.#sort(),
    })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const [servers, steps] = [this.#servers, this.#steps]
    this.#namesrv.start()
    await steps.until(() => this.#namesrv.system !== undefined, 'the NameServer is ready')
    for (const machine of servers.machines) machine.start()
    await this.#untilServing()
    await this.#atLeader(declareTopology)
    // no permitted loss takes these declarations
    await steps.advance(1500)
    for (const client of [...this.#clients, this.#operator]) client.start()
    await steps.run()
    await this.#runCalmly()
    await this.#audit()
    this.#operator.crashAs('kill')
    const stops = [...servers.machines, this.#namesrv].map(({ system }) => system?.close())
    await this.#clock.advanceUntilSettled(Promise.all(stops), 60_000)
  }

  get #leader(): Broker {
    return this.#servers.leader ?? assert.fail('I14: there is no leader')
  }

  /** The periodic passes of a broker are too rare for so short a run. */
  #sort(): void {
    for (const { process, system } of this.#servers.machines)
      if (below(this.#random, 30) === 0) process.run(() => void system?.broker?.store.deleteExpired())
  }

  async #runCalmly(): Promise<void> {
    const [{ hasLost, shape }, stage, steps] = [this.#servers, this.#stage, this.#steps]
    const { declarations, ledger, log, tally } = stage
    await steps.advance(5000)
    await this.#untilServing()
    tally.add(`${shape} ${hasLost ? 'with' : 'without'} losses`)
    if (hasLost) declarations.excuse()
    // a single broker has synced what a quorum queue got
    for (const sent of hasLost ? ledger.sent : [])
      sent.isConfirmed &&= shape === 'single' && sent.routingKey === 'shared'
    if (shape === 'pair') await this.#exchangeRoles()
    log.info({}, 'CALM')
    stage.isCalm = true
    const { confirmedCount } = ledger
    await steps.until(() => ledger.confirmedCount > confirmedCount + 10, 'messages are confirmed again')
    stage.isSending = false
    await steps.advance(1000)
    await this.#untilEmpty(FLOWING)
    for (const client of this.#clients) client.crashAs('kill')
    await steps.until(
      () => this.#leader.queues.state.temporary.size === 0,
      'exclusive queues are deleted (I13)',
    )
  }

  /** A planned change loses nothing under load, even with an asynchronous slave. */
  async #exchangeRoles(): Promise<void> {
    const [, slave] = this.#servers.machines
    this.#commands.push({
      code: RequestCode.TERN_PROMOTE_SLAVE,
      extFields: { isForced: 'true' },
      to: `${slave?.address}:10911`,
    })
    await this.#steps.until(() => this.#servers.leading === slave, 'the slave is the master')
    await this.#steps.advance(1000)
    await this.#untilServing()
  }

  /** Compares the leader's memory with that of the replicas, and with a new load. Then it reads the backlogs. */
  async #audit(): Promise<void> {
    const [servers, { declarations, ledger, tally }] = [this.#servers, this.#stage]
    await this.#steps.advance(2500)
    const before = servers.machines.map(engineStateOf)
    servers.leading?.crash('kill')
    await this.#untilServing()
    await this.#steps.advance(1000)
    const difference = differenceOf([...before, ...servers.machines.map(engineStateOf)])
    assert(difference === undefined, `I43: ${difference}`)
    const { hosts, queues, store } = this.#leader
    if (queues.exactBases?.spareBase) tally.add('load from a restatement')
    if (store.log.minOffset > 0) tally.add(`backlog in the segments of a ${servers.shape}`)
    tally.add('repeated delivery', ledger.repeatCount)
    declarations.check(hosts.get('/'))
    const drain = (queue: string): Promise<string[]> => this.#atLeader((link) => link.drain(queue))
    ledger.check({ kept: await drain('kept'), moved: await drain('moved'), dead: await drain('dead') })
    await this.#untilEmpty(Object.keys(QUEUES))
  }

  #untilServing(): Promise<void> {
    const servers = this.#servers
    const isServing = (): boolean =>
      servers.isWhole &&
      servers.leader?.queues.isServing === true &&
      servers.leading?.system?.refusal === undefined
    return this.#steps.until(isServing, 'the brokers serve queues')
  }

  async #untilEmpty(names: readonly string[]): Promise<void> {
    const { queues } = this.#leader
    for (const name of names) {
      const queue = queues.find('/', name) ?? assert.fail(`I42: ${name} is lost`)
      await this.#steps.until(() => queue.lists().every(({ count }) => count === 0), `${name} is empty`)
      const { ready, readyBytes, unacked, unackedBytes } = queues.statusOf(queue)
      assert.deepEqual(
        [ready, readyBytes, unacked, unackedBytes],
        [0, 0, 0, 0],
        `I13: ${name} counts messages`,
      )
    }
  }

  #atLeader<Result>(work: (link: AmqpLink) => Promise<Result>): Promise<Result> {
    const { address } = this.#servers.leading ?? assert.fail('I14: there is no leader')
    return this.#clock.advanceUntilSettled(AmqpLink.use(this.#operator.host, address, work), 60_000)
  }
}
