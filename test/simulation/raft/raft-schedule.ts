import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Logger } from '#ternmq/base/host.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { AwaitsRepair } from '#ternmq/store/commit-log/log-damage.ts'
import { ClientMachine } from '../cluster/client-machine.ts'
import { ClusterLedger } from '../cluster/cluster-ledger.ts'
import { checkCommitted } from '../cluster/committed-offsets.ts'
import { Deliveries } from '../cluster/deliveries.ts'
import { Histories } from '../cluster/histories.ts'
import { operating } from '../cluster/operating.ts'
import { consuming, popping, producing, type Stage, transacting } from '../cluster/programs.ts'
import { differenceOf, logDifferenceOf } from '../cluster/replica-state.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { draw } from '../draw.ts'
import type { World } from '../machine/machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { administering, type Command } from './administering.ts'
import { LOSSES, memberFaults, type RaftFault, RaftFaults, raftFaults } from './raft-faults.ts'
import { RaftLedger, stateOf } from './raft-ledger.ts'
import { CAPACITY_BYTES, SimulatedGroup } from './simulated-group.ts'

const START_MS = 1_795_000_000_000
const NAMESRV = '10.0.0.9'
const STEP_MS = 100
const ALL_HOURS = Array.from({ length: 24 }, (_, hour) => String(hour).padStart(2, '0')).join(';')

/** How far the time of a group may be from the true time, while a majority of its clocks is right. */
const DRIFT_MS_MAX = 2000

/** How long a member with such a fault may lead, if the others are well. */
const LEADS_MS_MAX = { slowSyncs: 10_000, clockSkew: 15_000 } as const

/** Lines of the members' logs that show which paths a run has taken. */
export const COUNTED_LINES = [
  'copying the messages of the leader',
  'handing over the leadership',
  'this member is no longer the leader',
  'this member knows how much it may have lost',
  'this member gets its Raft log from the group again',
  'the broker of this member has failed',
  'the former store of',
  'is removed from the group',
  'deleted old messages',
] as const

const FAILURE = /the broker of this member (has failed|cannot start)|failed unexpectedly/
const DISK_FAILURE = /EIO|ENOSPC|crashed|sync failed|is damaged/

/**
 * Simulates a Raft group with its NameServer and clients. One of four schedules has consumers and
 * transactions; the others are quicker.
 */
export class RaftSchedule {
  readonly #random: SeededRandom
  readonly #notes: Notes
  readonly #clock = new SimulationClock(START_MS)
  readonly #world: World
  readonly #namesrv: ServerMachine
  readonly #group: SimulatedGroup
  readonly #faults: RaftFaults
  readonly #ledger = new RaftLedger()
  readonly #places = new WeakMap<Broker, string>()
  readonly #stage: Stage
  readonly #clients: ClientMachine[]
  readonly #isLazy: boolean
  readonly #hasConsumers: boolean
  /** Whether some are so large that the store writes them asynchronously. */
  readonly #hasLargeMessages: boolean
  /** Weights for faults that are too rare otherwise, because they need a certain group. */
  readonly #stressed: Partial<Record<RaftFault, number>>
  /** Whether log files expire as soon as the store can do without them. Consumers would miss messages then. */
  readonly #expires: boolean
  /** Whether a majority of the clocks can be wrong. */
  readonly #losesTime: boolean
  /** A fault of the first leader that lasts until another member leads. */
  readonly #impairment: keyof typeof LEADS_MS_MAX | undefined
  #leaderTerm = 0

  constructor(seed: number, notes: Notes) {
    const random = new SeededRandom(`raft ${seed}`)
    const clock = this.#clock
    const failed = this.#failed
    const log = countingLog(timedLog(notes.log, clock), notes, (text) => failed(new Error(`I13: ${text}`)))
    const world = {
      clock,
      log,
      network: new SimulatedNetwork(clock, random.fork('network')),
      random: random.fork('machines'),
      // without segments
      isOld: seed % 5 === 4,
    }
    const namesrv = `${NAMESRV}:9876`
    this.#random = random
    this.#notes = notes
    this.#world = world
    this.#isLazy = randomBelow(random, 3) === 0
    this.#hasConsumers = randomBelow(random, 4) === 0
    this.#hasLargeMessages = randomBelow(random, 8) === 0
    this.#expires = !this.#hasConsumers && randomBelow(random, 3) === 0
    this.#losesTime = !this.#hasConsumers && randomBelow(random, 2) === 0
    this.#impairment = ([this.#isLazy ? undefined : 'slowSyncs', 'clockSkew'] as const)[
      randomBelow(random, 12)
    ]
    this.#namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    const preferredLeaderId = randomBelow(random, 5) === 0 ? 'n1' : ''
    this.#stressed = stressedOf(seed, this.#isLazy)
    const group = new SimulatedGroup(world, hasSpare(seed) ? 4 : 3, {
      namesrvAddr: namesrv,
      preferredLeaderId,
      deleteWhen: ALL_HOURS,
      fileReservedTime: this.#expires ? '0' : this.#losesTime ? flags.fileReservedTime : '1',
      mappedFileSizeCommitLog: String(this.#hasLargeMessages ? 1024 * 1024 : 64 * 1024),
      raftAckFrom: this.#isLazy ? 'PAGE_CACHE' : 'DISK',
    })
    this.#group = group
    const stage = stageIn(world, notes)
    this.#stage = stage
    const commands: Command[] = []
    this.#faults = new RaftFaults({
      world,
      group,
      commands,
      isLazy: this.#isLazy,
      mayLose: !this.#hasConsumers,
      failed,
    })
    this.#clients = this.#programs(commands).map(
      (program, index) => new ClientMachine(world, clientAddress(index), { namesrv, program }),
    )
  }

  #programs(commands: Command[]): ReturnType<typeof producing>[] {
    const stage = this.#stage
    const anyMember = (): string => `${this.#group.drawTarget().address}:10911`
    // a leader that is cut off must get changes of tables before it notices that
    const pauseMsMax = this.#stressed.isolation ? 400 : undefined
    const consumers = [
      ...[transacting(stage), popping(stage), consuming(stage, { isOrdered: false })],
      ...[consuming(stage, { isOrdered: true }), consuming(stage, { isOrdered: true })],
    ]
    return [
      ...[
        producing(stage),
        operating(stage, anyMember, pauseMsMax),
        operating(stage, anyMember, pauseMsMax),
        administering(stage, {
          commands,
          broker: anyMember,
          bytesMax: this.#hasLargeMessages ? 400_000 : 12_000,
        }),
      ],
      ...(this.#hasConsumers ? consumers : [producing(stage)]),
    ]
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    this.#namesrv.start()
    await this.#until(() => this.#namesrv.system !== undefined, 'the NameServer is ready')
    for (const machine of this.#group.machines) machine.start()
    // otherwise, faults meet the beginning of the group
    if (randomBelow(this.#random, 5) > 0) await this.#until(() => this.#group.isWhole, 'the group has begun')
    for (const client of this.#clients) client.start()
    if (this.#impairment) await this.#impairLeader(this.#impairment)
    const steps = 6 + randomBelow(this.#random, 8)
    for (let step = 0; step < steps; step++) await this.#step()
    await this.#finish()
  }

  /** I28: a healthy member takes over. The fault continues into the next step. */
  async #impairLeader(fault: keyof typeof LEADS_MS_MAX): Promise<void> {
    const group = this.#group
    await this.#advance(1000)
    await this.#until(() => group.isWhole, 'the group has begun')
    const [leader] = group.leaders as [ServerMachine]
    this.#world.log.info({ fault, member: group.nameOf(leader) }, 'EVENT')
    this.#faults.begin(fault, leader)
    const what = `leader replaced after ${fault}`
    await this.#until(() => (group.leaders[0] ?? leader) !== leader, `I28: ${what}`, LEADS_MS_MAX[fault])
    this.#notes.tally.add(what)
  }

  async #step(): Promise<void> {
    const { tally, trail } = this.#notes
    const random = this.#random
    const fault = draw(random, {
      ...raftFaults,
      ...memberFaults,
      lostCreation: 0,
      ...this.#stressed,
      ...(!this.#losesTime && { wallJump: 0 }),
    })
    if (randomBelow(random, 3) === 0)
      for (const each of this.#group.machines) this.#faults.damage.remember(each)
    await this.#advance(randomBelow(random, randomBelow(random, 2) === 0 ? 100 : 1500))
    if (LOSSES.includes(fault)) await this.#awaitComplete()
    const machine = this.#group.drawTarget()
    const role = machine === this.#group.leaders[0] ? 'the leader' : 'another member'
    const isBegun = this.#faults.begin(fault, machine)
    this.#world.log.info({ fault, member: this.#group.nameOf(machine), role, isBegun }, 'EVENT')
    trail.note(fault)
    if (isBegun) tally.add(`${fault} of ${role}`)
    await this.#advance(randomBelow(random, randomBelow(random, 3) === 0 ? 300 : 3500))
    if (randomBelow(random, 2) > 0) return
    this.#world.log.info({}, 'FAULTS END')
    this.#faults.endAll()
  }

  /** A loss needs a moment in which all members have the same intact log. Waits a second for one. */
  async #awaitComplete(): Promise<void> {
    const { damage } = this.#faults
    if (!damage.isRepaired) damage.scrub(this.#failed, new WeakSet())
    for (let left = 10; left > 0 && !(this.#group.isWhole && damage.isRepaired); left--)
      await this.#advance(STEP_MS)
  }

  readonly #failed = (error: unknown): void => {
    this.#stage.failure ??= error
  }

  async #advance(delayMs: number): Promise<void> {
    const group = this.#group
    for (const endMs = this.#clock.monoMs() + delayMs; this.#clock.monoMs() < endMs; ) {
      await this.#clock.advance(Math.min(STEP_MS, endMs - this.#clock.monoMs()))
      for (const machine of group.machines) this.#tend(machine)
      this.#checkLeaders()
      this.#ledger.checkRecords(
        this.#losesTime ? Number.POSITIVE_INFINITY : this.#clock.nowMs() + DRIFT_MS_MAX,
      )
      if (this.#expires && randomBelow(this.#random, 20) === 0) this.#expire(group.drawTarget())
      if (this.#stage.failure !== undefined) throw this.#stage.failure
    }
  }

  #tend(machine: ServerMachine): void {
    if (machine.disk.hasCrashed) this.#faults.crash(machine, !this.#isLazy)
    this.#faults.addLatency(machine)
    const broker = this.#group.brokerOf(machine)
    if (broker && !this.#faults.hasLost) this.#checkMember(machine, broker)
    this.#notes.trail.count(machine.disk.opCount)
  }

  /** Few brokers live long enough for their own deletion, which comes every 10 s. */
  #expire(machine: ServerMachine): void {
    const store = machine.process.isPaused ? undefined : this.#group.brokerOf(machine)?.store
    store?.deleteExpired().catch((error) => this.#world.log.info({ error: String(error) }, 'EXPIRY FAILED'))
  }

  #checkMember(machine: ServerMachine, broker: Broker): void {
    const name = this.#group.nameOf(machine)
    this.#ledger.compare(name, broker, this.#faults.damage.intactFrom(machine))
    // a broker that starts again has the tables of an earlier entry at first
    const place = this.#places.get(broker) ?? `${name} since ${this.#clock.monoMs()} ms`
    this.#places.set(broker, place)
    checkCommitted(this.#stage.ledger, broker, { place })
  }

  #checkLeaders(): void {
    const group = this.#group
    for (const machine of group.leaders)
      this.#ledger.leads(group.nameOf(machine), group.brokerOf(machine)?.replication?.term ?? 0)
    const term = group.leader?.replication?.term ?? 0
    // checks that were sent, but whose marks were not committed
    if (term > this.#leaderTerm) this.#stage.ledger.masterChanged()
    this.#leaderTerm = Math.max(this.#leaderTerm, term)
  }

  async #until(isSo: () => boolean, what: string | (() => string), withinMs = 60_000): Promise<void> {
    for (const endMs = this.#clock.monoMs() + withinMs; !isSo(); await this.#advance(3 * STEP_MS))
      if (this.#clock.monoMs() >= endMs)
        assert.fail(
          `I14: timeout after ${withinMs} ms while waiting until ${typeof what === 'string' ? what : what()}`,
        )
  }

  /** Ends all faults. Then the group must be whole again, with all acknowledged messages at all members. */
  async #finish(): Promise<void> {
    const group = this.#group
    const stage = this.#stage
    // the last fault may have a second step
    await this.#advance(500)
    this.#world.log.info({}, 'ALL FAULTS END')
    this.#faults.endAll()
    this.#world.network.healAll()
    for (const machine of group.machines) machine.disk.crashAt(Number.MAX_SAFE_INTEGER)
    stage.isSending = false
    await this.#advance(4000)
    const statuses = (): string =>
      JSON.stringify(
        group.machines.map((machine) => machine.system?.refusal ?? group.brokerOf(machine)?.store.log.end),
      ) + JSON.stringify(group.status?.members.map(({ name, problem, role }) => `${name} ${role} ${problem}`))
    await this.#until(
      () => group.isWhole || (this.#faults.mayStop && group.asksForRecovery),
      () => `the group is whole: ${statuses()}`,
      120_000,
    )
    if (group.isWhole) await this.#checkEnd(statuses)
    else await this.#stopClients()
    this.#notes.tally.add('leaders', this.#ledger.leaderCount)
    const stops = [...group.machines, this.#namesrv].map(({ system }) => system?.close())
    await this.#clock.advanceUntilSettled(Promise.all(stops), 60_000)
  }

  #stopClients(): Promise<unknown> {
    return this.#clock.advanceUntilSettled(Promise.all(this.#clients.map((client) => client.stop())), 60_000)
  }

  async #checkEnd(statuses: () => string): Promise<void> {
    const group = this.#group
    const stage = this.#stage
    stage.histories.networkSettled()
    const deliveries = this.#hasConsumers ? await this.#untilDelivered() : undefined
    await this.#stopClients()
    // the ledger has not seen the delayed messages that were delivered meanwhile
    await this.#advance(1)
    await this.#until(
      () => group.isWhole && this.#difference() === undefined,
      () => `all members are the same: ${group.isWhole ? this.#difference() : statuses()}`,
      30_000,
    )
    if (!this.#faults.hasLost) {
      for (const broker of this.#voters)
        this.#ledger.checkAcknowledged(broker, stage.ledger.sent, this.#expiredEnd)
      deliveries?.checkStored()
      stage.histories.check()
    }
  }

  get #voters(): Broker[] {
    return this.#group.voters.flatMap((each) => this.#group.brokerOf(each) ?? [])
  }

  /** The log offset before which a member may lack messages. */
  get #expiredEnd(): number {
    return this.#expires ? Math.max(...this.#voters.map(({ store }) => store.expiredEnd)) : 0
  }

  /** I26: a pass of the scrubber repairs the damage that no reader has met. */
  #difference(): string | undefined {
    this.#faults.damage.scrub(this.#failed)
    const from = this.#expiredEnd
    try {
      return (
        logDifferenceOf(this.#group.voters, from) ??
        differenceOf(this.#voters.map((broker) => stateOf(broker, from)))
      )
    } catch (error) {
      // the logs are not compared before `from`, so this reader can be the first to meet damage there
      if (error instanceof AwaitsRepair) return error.message
      throw error
    }
  }

  async #untilDelivered(): Promise<Deliveries> {
    const deliveries = new Deliveries(this.#stage, () => this.#group.leader)
    const isDone = (): boolean => this.#group.leader !== undefined && deliveries.outstanding() === undefined
    await this.#until(isDone, () => `all is delivered: ${deliveries.outstanding()}`, 300_000)
    return deliveries
  }
}

function stageIn({ clock, log }: World, { tally, trail }: Notes): Stage {
  return {
    ...{
      ledger: new ClusterLedger(),
      histories: new Histories(clock, () => undefined),
      clock,
      log,
      tally,
      trail,
    },
    ...{ isSending: true, isOperating: false, isCalm: false, isDiskFull: false },
    ...{ hasUnknownAttempts: true, failure: undefined },
  }
}

/** The fourth program is the operator's. Without users, only a local one may change the members. */
function clientAddress(index: number): string {
  return index === 3 ? '127.0.0.2' : `10.0.1.${index + 1}`
}

/** Whether the group begins with a fourth member, which can be removed. */
function hasSpare(seed: number): boolean {
  return seed % 8 === 7
}

function stressedOf(seed: number, isLazy: boolean): Partial<Record<RaftFault, number>> {
  if (seed % 256 === 150) return { decayedFile: 60 }
  if (seed % 256 === 152) return { wallJump: 100 }
  if (seed % 32 === 4) return { wallJump: 40, clockSkew: 40 }
  if (hasSpare(seed)) return { removeMember: 15 }
  if (seed % 16 === 3) return { damagedJournal: 20 }
  if (seed % 16 === 11) return { damagedLog: 10, decayedLogs: 10 }
  if (!isLazy && seed % 8 === 6) return { damagedFile: 20, decayedFile: 15 }
  if (seed % 32 === 12) return { isolation: 60 }
  if (seed % 64 === 28) return { lostCreation: 30 }
  if (seed % 16 === 5) return { lostDeletion: 10 }
  if (isLazy && seed % 4 === 1) return { blackout: 20 }
  return isLazy && seed % 2 === 0 ? { lostWitness: 30 } : {}
}

/** Counts `COUNTED_LINES`. A broker may fail only because of its disk. */
function countingLog(log: Logger, { tally }: Notes, onBug: (text: string) => void): Logger {
  const counting =
    (level: 'info' | 'warn' | 'error'): Logger['info'] =>
    (fields, text) => {
      const line = COUNTED_LINES.find((each) => text.includes(each))
      if (line) tally.add(line)
      const whole = FAILURE.test(text) && `${text} ${(fields as { err?: Error }).err?.stack ?? ''}`
      if (whole && !DISK_FAILURE.test(whole)) onBug(whole)
      log[level](fields, text)
    }
  return { debug: log.debug, info: counting('info'), warn: counting('warn'), error: counting('error') }
}
