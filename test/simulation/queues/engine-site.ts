import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { Client } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { recordsIn } from '#ternmq/protocol/message/record-scan.ts'
import { AwaitsRepair } from '#ternmq/store/commit-log/log-damage.ts'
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
import { engineStateOf } from './engine-state.ts'
import type { Stage, Use } from './stage.ts'

/** A jump sets a clock back by an hour. */
const MOVED_MS_MAX = 5 * 3_600_000

const START_MS = 1_795_000_000_000

const FLAGS = {
  namesrvAddr: `${NAMESRV}:9876`,
  connectionsPerAddressMax: '1000',
  mappedFileSizeCommitLog: String(64 * 1024),
} as const

export const LINES = {
  counted: ['a change of the queues could not be written'],
  failure:
    /could not handle a (frame|packet)|could not take over|could not apply the rules|a dead letter is dropped|failed unexpectedly/,
} as const

export type Program = (client: Client, machine: ClientMachine) => Promise<void>

interface Plan {
  /** The part of the simulation. */
  readonly name: string
  readonly settings: Readonly<Record<string, string>>
  /** Each runs on a machine of its own. */
  readonly programs: readonly Program[]
}

/** Clients of the queue engine with one broker, a master and its slave, or a Raft group, whose logs are sorted often. */
export class EngineSite {
  readonly #clock = new SimulationClock(START_MS)
  readonly #random: SeededRandom
  readonly #namesrv: ServerMachine
  readonly servers: Servers
  readonly stage: Stage
  readonly clients: readonly ClientMachine[]
  /** Hands over the leadership, and runs the work of `atLeader`. */
  readonly #operator: ClientMachine
  readonly #commands: Command[] = []
  readonly steps: FaultSteps

  constructor(seed: number, notes: Notes, { name, programs, settings }: Plan) {
    const random = new SeededRandom(`${name} ${seed}`)
    const clock = this.#clock
    const failed = (error: unknown): void => {
      this.stage.failure ??= error
    }
    const log = watchedLog(timedLog(notes.log, clock), { ...LINES, tally: notes.tally, failed })
    const network = new SimulatedNetwork(clock, random.fork('network'))
    const world = { clock, log, network, random: random.fork('machines') }
    const commands = this.#commands
    const servers: Servers =
      seed % 3 === 2
        ? new GroupServers(world, { ...FLAGS, ...settings }, { commands, failed, isStressed: seed % 2 === 0 })
        : new MasterServers(
            world,
            { ...FLAGS, ...settings },
            { hasSlave: seed % 3 === 1, isStressed: seed % 4 === 3, failed },
          )
    const stage: Stage = {
      ...{ ...notes, log, isSending: true, isCalm: false, failure: undefined },
      hosts: () => servers.machines.map(({ address }) => address),
    }
    const namesrv = FLAGS.namesrvAddr
    const clients = programs.map(
      (program, index) => new ClientMachine(world, `10.0.1.${index + 1}`, { namesrv, program }),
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
    this.clients = clients
    this.servers = servers
    this.stage = stage
    this.steps = new FaultSteps({
      world,
      random,
      servers,
      stage,
      clients,
      liveness: 'I14',
      check: () => this.#sort(),
    })
  }

  get leader(): Broker {
    return this.servers.leader ?? assert.fail('I14: there is no leader')
  }

  /** Starts the brokers. */
  async start(): Promise<void> {
    this.#namesrv.start()
    await this.steps.until(() => this.#namesrv.system !== undefined, 'the NameServer is ready')
    for (const machine of this.servers.machines) machine.start()
    await this.#untilServing()
  }

  /** Starts the clients, causes the faults, and waits until the brokers have recovered. */
  async runFaults(): Promise<void> {
    const { servers, stage, steps } = this
    // no permitted loss takes what was prepared
    await steps.advance(1500)
    for (const client of [...this.clients, this.#operator]) client.start()
    await steps.run()
    await steps.advance(5000)
    await this.#untilServing()
    stage.tally.add(`${servers.shape} ${servers.hasLost ? 'with' : 'without'} losses`)
  }

  /**
   * A change of the clock shortly before a kill moves delayed messages (docs/messaging/delay.md). This lets their time
   * pass, by another such change.
   */
  async passMovedDelays(): Promise<void> {
    const { leading, machines } = this.servers
    // a lost master leaves its time in the log
    const storedAheadMs = this.leader.store.nextStoreTimestampMs - this.#clock.nowMs()
    if (storedAheadMs < 60_000 && machines.every(({ clock }) => clock.aheadMs === 0)) return
    const aheadMs = Math.max(0, storedAheadMs, ...machines.map(({ clock }) => clock.aheadMs))
    leading?.crash('kill')
    for (const { clock } of machines) clock.setAhead(aheadMs + MOVED_MS_MAX)
    await this.#untilServing()
  }

  /** From its end on, no connection may fail. */
  async becomeCalm(): Promise<void> {
    if (this.servers.shape === 'pair') await this.#exchangeRoles()
    this.stage.log.info({}, 'CALM')
    this.stage.isCalm = true
  }

  async killClients(): Promise<void> {
    for (const client of this.clients) client.crashAs('kill')
    await this.steps.until(
      () => this.leader.queues.state.temporary.size === 0,
      'temporary queues are deleted (I13)',
    )
  }

  /** Compares the leader's memory with that of the replicas, and with a new load. */
  async compareStates(): Promise<void> {
    const [servers, { tally }] = [this.servers, this.stage]
    await this.steps.advance(2500)
    const before = servers.machines.map(engineStateOf)
    servers.leading?.crash('kill')
    await this.#untilServing()
    await this.steps.advance(1000)
    const difference = differenceOf([...before, ...servers.machines.map(engineStateOf)])
    assert(difference === undefined, `I43: ${difference}`)
    const { queues, store } = this.leader
    if (queues.exactBases?.spareBase) tally.add('load from a restatement')
    if (store.log.minOffset > 0) tally.add(`backlog in the segments of a ${servers.shape}`)
  }

  atLeader<Link, Result>(use: Use<Link>, work: (link: Link) => Promise<Result>): Promise<Result> {
    const { address } = this.servers.leading ?? assert.fail('I14: there is no leader')
    return this.#clock.advanceUntilSettled(use(this.#operator.host, address, work), 60_000)
  }

  /** Reads a topic with one queue at the leader. */
  async bodiesOf(topic: string): Promise<string[]> {
    const bodies: string[] = []
    await this.steps.until(() => this.#readTopic(topic, bodies), `${topic} is readable`)
    return bodies
  }

  async close(): Promise<void> {
    this.#operator.crashAs('kill')
    const stops = [...this.servers.machines, this.#namesrv].map(({ system }) => system?.close())
    await this.#clock.advanceUntilSettled(Promise.all(stops), 60_000)
  }

  /** Appends the remaining bodies. @returns false if a record waits for its repair */
  #readTopic(topic: string, bodies: string[]): boolean {
    const { store } = this.leader
    const queue = store.queues.existing(topic, 0) ?? assert.fail(`I1: ${topic} is empty`)
    try {
      for (let offset = bodies.length; offset < queue.maxOffset; offset++) {
        const bytes = store.recordOf(queue, offset) ?? assert.fail(`I1: ${topic} has lost offset ${offset}`)
        for (const { bodyAt, bodyEnd, buffer } of recordsIn(bytes))
          bodies.push(buffer.toString('latin1', bodyAt, bodyEnd))
      }
      return true
    } catch (error) {
      if (error instanceof AwaitsRepair) return false
      throw error
    }
  }

  /** The periodic passes of a broker are too rare for so short a run. */
  #sort(): void {
    for (const { process, system } of this.servers.machines)
      if (randomBelow(this.#random, 30) === 0) process.run(() => void system?.broker?.store.deleteExpired())
  }

  /** A planned change loses nothing under load, even with an asynchronous slave. */
  async #exchangeRoles(): Promise<void> {
    const [, slave] = this.servers.machines
    this.#commands.push({
      code: RequestCode.TERN_PROMOTE_SLAVE,
      extFields: { isForced: 'true' },
      to: `${slave?.address}:10911`,
    })
    await this.steps.until(() => this.servers.leading === slave, 'the slave is the master')
    await this.steps.advance(1000)
    await this.#untilServing()
  }

  #untilServing(): Promise<void> {
    const servers = this.servers
    const isServing = (): boolean =>
      servers.isWhole &&
      servers.leader?.queues.isServing === true &&
      servers.leading?.system?.refusal === undefined
    return this.steps.until(isServing, 'the brokers serve queues')
  }
}
