import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Endpoint, Logger } from '#ternmq/base/host.ts'
import { endpointText } from '#ternmq/base/written/address.ts'
import { draw } from '../draw.ts'
import type { World } from '../machine/machine.ts'
import { fillDisk } from '../machine/machine-faults.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { CONNECTIONS_MAX, clientLeftovers, Flood } from './bounds.ts'
import { ClientMachine } from './client-machine.ts'
import { ClusterLedger } from './cluster-ledger.ts'
import { checkCommitted } from './committed-offsets.ts'
import { Deliveries } from './deliveries.ts'
import { Histories, LOCK_MS } from './histories.ts'
import { operating } from './operating.ts'
import { consuming, popping, producing, type Stage, transacting } from './programs.ts'
import { LOG_FOLDER, logDifferenceOf } from './replica-state.ts'
import { flags } from './server-flags.ts'
import { ServerMachine } from './server-machine.ts'
import { StoreDamage } from './store-damage.ts'

const START_MS = 1_795_000_000_000
const HOUR_MS = 3_600_000
const CAPACITY_BYTES = 256 * 1024 * 1024

const NAMESRV = '10.0.0.9'
const BROKER = '10.0.0.1'
const SLAVE = '10.0.0.2'
const NEW_SLAVE = '10.0.0.3'
const BROKER_PORT = 10_911

/** Maximum time by which the wall clock is set back. */
const BACK_MS_MAX = 30_000

/** Maximum time for the delivery of all messages after the last fault. */
const FINISH_MS_MAX = 300_000

/** Settings of brokers with a slave. A message is confirmed when both have it. */
const pairFlags = { brokerName: 'pair', haSecret: 'secret', inSyncReplicas: '2' } as const
const masterFlags = { brokerRole: 'SYNC_MASTER', brokerId: '0' } as const
const slaveFlags = { brokerRole: 'SLAVE', brokerId: '1' } as const

/**
 * Number of clients that change settings and lock a queue. They are the last ones in the list, and
 * continue when the others have stopped.
 */
const OPERATORS = 2

/**
 * Time that the cluster needs after a start of the broker. A client that found no route tries again
 * after 5 s, and rebalances then.
 */
const SETTLE_MS = 6000

/** Maximum time until all clients have found a new master. */
const ROUTES_MS = 31_000

/** Maximum time until both sides know a new or closed connection. */
const ARRIVAL_MS = 500

/** How long messages are sent again, long after the last fault. */
const CALM_MS = 3000

/** Faults and their weights. */
const events = {
  none: 3,
  kill: 1.5,
  crashSoon: 1.5,
  powerLoss: 1,
  restart: 0.7,
  pause: 1,
  failedSync: 1,
  fullDisk: 0.7,
  reset: 1,
  cut: 1,
  oneWayCut: 1,
  wallJump: 1,
  clientCrash: 1.5,
  flood: 0.7,
} as const satisfies Record<string, number>

type PairEvent = keyof typeof noPair
type Event = keyof typeof events | PairEvent

/** Faults of a broker with a slave. */
const pairEvents = {
  ...events,
  takeover: 4,
  slaveKill: 1,
  slaveCut: 1,
  damagedFile: 2,
  decayedLogs: 2,
} as const
const noPair = { takeover: 0, slaveKill: 0, slaveCut: 0, damagedFile: 0, decayedLogs: 0 } as const

export const eventNames = Object.keys(pairEvents)

/**
 * Simulates a broker with its NameServer and clients. The faults and the load are derived from a
 * seed. Checks the invariants (`I1` etc. in the messages).
 */
export class ClusterSchedule {
  readonly #random: SeededRandom
  readonly #notes: Notes
  readonly #log: Logger
  readonly #clock = new SimulationClock(START_MS)
  readonly #network: SimulatedNetwork
  readonly #namesrv: ServerMachine
  readonly #brokerAt: (address: string, more: Readonly<Record<string, string>>) => ServerMachine
  /** The broker that accepts messages. */
  #broker: ServerMachine
  /** Its slave. One in four schedules has one. */
  #slave: ServerMachine | undefined
  /** Whether the slave has become the master. */
  #hasChanged = false
  /** Whether a message for retry was stored without the confirmation of the slave. */
  #hasUnsafeRetry = false
  /** Whether the master has lost power before its damaged log was repaired. */
  #hasLostPowerWithDamage = false
  readonly #clients: ClientMachine[]
  readonly #stage: Stage
  readonly #deliveries: Deliveries
  readonly #damage: StoreDamage
  readonly #isSync: boolean
  /** Functions that end the current faults. */
  #ends: (() => void)[] = []

  constructor(seed: number, notes: Notes) {
    this.#notes = notes
    const log = timedLog(notes.log, this.#clock)
    const warn: Logger['warn'] = (fields, text) => {
      if (text.startsWith('retry message stored, but not confirmed')) this.#hasUnsafeRetry = true
      log.warn(fields, text)
    }
    this.#log = { ...log, warn }
    this.#random = new SeededRandom(`cluster ${seed}`)
    this.#isSync = randomBelow(this.#random, 2) === 0
    this.#network = new SimulatedNetwork(this.#clock, this.#random.fork('network'))
    const world: World = {
      clock: this.#clock,
      network: this.#network,
      random: this.#random.fork('machines'),
      log: this.#log,
    }
    this.#damage = new StoreDamage(world)
    const namesrv = `${NAMESRV}:9876`
    this.#namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    const hasSlave = randomBelow(this.#random.fork('slave'), 4) === 0
    this.#brokerAt = (address, more) => {
      const isMaster = (): boolean => this.#broker.address === address
      const flushDiskType = this.#isSync ? 'SYNC_FLUSH' : 'ASYNC_FLUSH'
      return new ServerMachine(world, address, {
        part: 'broker',
        flags: { ...flags, namesrvAddr: namesrv, flushDiskType, ...more },
        capacityBytes: CAPACITY_BYTES,
        onStart: (aheadMs) => {
          if (isMaster()) this.#stage.ledger.brokerStarts(aheadMs, this.#clock.monoMs())
        },
      })
    }
    this.#broker = this.#brokerAt(BROKER, hasSlave ? { ...pairFlags, ...masterFlags } : {})
    if (hasSlave) this.#slave = this.#brokerAt(SLAVE, { ...pairFlags, ...slaveFlags })
    const { tally, trail } = notes
    this.#stage = {
      ledger: new ClusterLedger(),
      histories: new Histories(this.#clock, () => this.#broker.system?.broker),
      clock: this.#clock,
      log: this.#log,
      tally,
      trail,
      isSending: true,
      isOperating: false,
      isCalm: false,
      isDiskFull: false,
      failure: undefined,
    }
    const stage = this.#stage
    this.#deliveries = new Deliveries(stage, () => this.#broker.system?.broker)
    const broker = (): string => endpointText(this.#endpoint)
    const programs = [
      ...[producing(stage), transacting(stage), popping(stage)],
      ...[consuming(stage, { isOrdered: false }), consuming(stage, { isOrdered: false })],
      ...[consuming(stage, { isOrdered: true }), consuming(stage, { isOrdered: true })],
      ...Array.from({ length: OPERATORS }, () => operating(stage, broker)),
    ]
    this.#clients = programs.map(
      (program, index) => new ClientMachine(world, `10.0.1.${index + 1}`, { namesrv, program }),
    )
  }

  get #endpoint(): Endpoint {
    return { host: this.#broker.address, port: BROKER_PORT }
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    this.#namesrv.start()
    await this.#until(() => this.#namesrv.system !== undefined, 'the NameServer is ready')
    this.#broker.start()
    this.#slave?.start()
    await this.#until(() => this.#broker.system !== undefined, 'the broker is ready')
    for (const client of this.#clients) client.start()
    const steps = 4 + randomBelow(this.#random, 6)
    for (let step = 0; step < steps; step++) await this.#step()
    if (randomBelow(this.#random, 2) === 0) await this.#takeOverLate()
    await this.#finish()
  }

  async #step(): Promise<void> {
    const event = draw<Event>(this.#random, this.#slave ? pairEvents : { ...events, ...noPair })
    this.#notes.trail.note(event)
    if (this.#slave && event === 'damagedFile')
      for (const each of [this.#broker, this.#slave]) this.#damage.remember(each)
    await this.#advance(randomBelow(this.#random, 2000))
    this.#begin(event)
    await this.#advance(200 + randomBelow(this.#random, 4000))
    if (randomBelow(this.#random, 3) > 0) this.#endFaults()
  }

  /** Advances the time, restarts crashed machines and checks offsets. */
  async #advance(delayMs: number): Promise<void> {
    const endMs = this.#clock.monoMs() + delayMs
    while (this.#clock.monoMs() < endMs) {
      await this.#clock.advance(Math.min(100, endMs - this.#clock.monoMs()))
      this.#notes.trail.count(this.#broker.disk.opCount)
      if (this.#slave?.disk.hasCrashed) this.#slave.crash('kill')
      if (this.#broker.disk.hasCrashed)
        this.#crash(randomBelow(this.#random, 2) === 0 ? 'kill' : this.#powerLoss())
      this.#rebuildSlave()
      this.#promoteSlave()
      this.#stage.histories.watchBroker(this.#stage.isCalm)
      this.#checkCommitted()
      if (this.#stage.failure !== undefined) throw this.#stage.failure
    }
  }

  /** After damage without a checksum, the slave stops until an operator has chosen a copy (docs/operations/reliability.md#repair-from-replicas). */
  #rebuildSlave(): void {
    const range = this.#damage.withoutChecksum
    if (!range) return
    const problem = this.#slave?.system?.broker?.replication?.status().self.problem
    const offset = Number(/log offset (\d+) differs .* either may be damaged/.exec(problem ?? '')?.[1])
    if (!(range.from <= offset && offset <= range.last)) return
    this.#notes.tally.add('slave rebuilt after damage without a checksum')
    this.#damage.withoutChecksum = undefined
    this.#slave?.loseDisk()
  }

  /**
   * To a master, damage just before a power loss looks like a torn end, which it cuts. It then refuses messages, because
   * its slave has more. An operator follows its advice, and swaps their roles.
   */
  #promoteSlave(): void {
    const [old, next] = [this.#broker, this.#slave]
    if (!next || !this.#hasLostPowerWithDamage || !old.system?.refusal?.includes('missing here')) return
    this.#notes.tally.add('slave promoted after damage and a power loss')
    this.#hasLostPowerWithDamage = false
    this.#hasChanged = true
    this.#stage.ledger.masterChanged()
    this.#broker = next
    this.#slave = old
    next.configure(masterFlags)
    old.configure(slaveFlags)
    next.clock.setAhead(old.clock.aheadMs)
    this.#endFaults()
    for (const machine of [next, old]) machine.crash('kill')
  }

  async #until(isSo: () => boolean, what: string, withinMs = 60_000): Promise<void> {
    for (const endMs = this.#clock.monoMs() + withinMs; !isSo(); await this.#advance(100))
      assert(this.#clock.monoMs() < endMs, `I14: timeout after ${withinMs} ms while waiting until ${what}`)
  }

  /**
   * Only the schedules of the store cover losses under ASYNC_FLUSH. Here no message may be lost.
   */
  #powerLoss(): 'kill' | 'lost' | 'torn' {
    if (!this.#isSync) return 'kill'
    return randomBelow(this.#random, 2) === 0 ? 'lost' : 'torn'
  }

  /**
   * Backward jumps are short, as delayed messages wait longer by this time after the next start.
   */
  #jumpMs(): number {
    return randomBelow(this.#random, 2) === 0
      ? -randomBelow(this.#random, BACK_MS_MAX)
      : randomBelow(this.#random, 49) * HOUR_MS
  }

  #begin(event: Event): void {
    const { tally } = this.#notes
    const isUp = this.#broker.system !== undefined
    tally.add(`${event} ${isUp ? 'of a running broker' : 'of a stopped broker'}`)
    this.#log.info({ event, isUp }, 'EVENT')
    const client = this.#clients[randomBelow(this.#random, this.#clients.length)] as ClientMachine
    const { disk } = this.#broker
    switch (event) {
      case 'none':
        break
      case 'kill':
        this.#crash('kill')
        break
      case 'powerLoss':
        this.#crash(this.#powerLoss())
        break
      case 'crashSoon':
        disk.crashAt(disk.opCount + randomBelow(this.#random, 60), randomBelow(this.#random, 3) / 2)
        break
      case 'restart':
        if (isUp) this.#restart(this.#broker)
        break
      case 'pause': {
        const { process } = this.#broker
        process.pause()
        this.#ends.push(() => process.resume())
        break
      }
      case 'failedSync': {
        let left = 1 + randomBelow(this.#random, 2)
        this.#ends.push(
          disk.fail((op) => {
            return op.kind === 'datasync' && op.path.includes('/commitlog/') && left-- > 0
          }, 'EIO'),
        )
        break
      }
      case 'fullDisk':
        this.#fillDisk()
        break
      case 'reset':
        this.#network.reset(this.#broker.address, client.address)
        break
      case 'cut':
        this.#cut(client.address, 'both')
        break
      case 'oneWayCut':
        this.#cut(client.address, 'one')
        break
      case 'wallJump':
        this.#broker.clock.setAhead(this.#broker.clock.aheadMs + this.#jumpMs())
        break
      case 'clientCrash':
        client.crash()
        break
      case 'flood': {
        const flood = new Flood(client.host.net, this.#endpoint)
        this.#ends.push(() => flood.end())
        break
      }
      default:
        this.#beginOfPair(event)
    }
  }

  #beginOfPair(event: PairEvent): void {
    const slave = this.#slave
    if (event === 'takeover') this.#takeOver()
    else if (event === 'slaveKill') slave?.crash('kill')
    else if (slave && event === 'slaveCut') this.#cut(slave.address, 'both')
    else if (slave && this.#isCopied && this.#damage.isRepaired && this.#damagePair(event, slave))
      this.#notes.tally.add(`${event} of a complete pair`)
  }

  #damagePair(event: PairEvent, slave: ServerMachine): boolean {
    if (event === 'decayedLogs') return this.#damage.decay([this.#broker, slave], LOG_FOLDER)
    const machine = randomBelow(this.#random, 2) === 0 ? this.#broker : slave
    return this.#damage.strike(machine, randomBelow(this.#random, 2) === 0 ? LOG_FOLDER : undefined)
  }

  /** Interrupts the path from the broker to an address, or both directions. */
  #cut(address: string, directions: 'one' | 'both'): void {
    const broker = this.#broker.address
    if (directions === 'one') this.#network.cut(broker, address)
    else this.#network.partition(broker, address)
    this.#ends.push(() => this.#network.heal(broker, address))
  }

  /**
   * The machine of the master is lost, and the slave is restarted as the master. A new machine
   * becomes its slave. This happens once, as the new slave may not have all messages yet.
   * @param isLate whether consumers may have read messages that the slave does not have
   */
  #takeOver(isLate = false): void {
    const [old, next] = [this.#broker, this.#slave]
    // the master may have the last intact copy of a message
    if (!next || this.#hasChanged || !this.#damage.isRepaired) return
    const readableEnd = old.system?.broker?.store.confirmedEnd ?? Number.POSITIVE_INFINITY
    if (!isLate && (next.system?.broker?.store.log.end ?? 0) < readableEnd) return
    this.#hasChanged = true
    this.#endFaults()
    this.#stage.ledger.masterChanged()
    old.retire()
    this.#broker = next
    next.configure(masterFlags)
    // delays would wait until the clock of the new master has caught up
    next.clock.setAhead(old.clock.aheadMs)
    this.#slave = this.#brokerAt(NEW_SLAVE, { ...pairFlags, ...slaveFlags })
    this.#slave.start()
    if (next.system && randomBelow(this.#random, 2) === 0) this.#restart(next)
    else next.crash('kill')
  }

  /**
   * The machine of the master is lost while its slave was cut off. Consumers have read messages that
   * the new master does not have. It must run until they return: a restart forgets that they may be
   * ahead.
   */
  async #takeOverLate(): Promise<void> {
    if (!this.#slave || this.#hasChanged || !this.#damage.isRepaired) return
    this.#endFaults()
    this.#cut(this.#slave.address, 'both')
    await this.#advance(3000 + randomBelow(this.#random, 3000))
    this.#notes.tally.add('late takeover')
    this.#takeOver(true)
    await this.#advance(ROUTES_MS)
  }

  #fillDisk(): void {
    const free = fillDisk(this.#broker, randomBelow(this.#random, 20))
    this.#stage.isDiskFull = true
    this.#ends.push(() => {
      this.#stage.isDiskFull = false
      free()
    })
  }

  #crash(wanted: 'kill' | 'lost' | 'torn'): void {
    // the master would cut off the only copy of the slave's damaged part (docs/limits.md)
    const areBothDamaged =
      this.#slave && [this.#broker, this.#slave].every((each) => this.#damage.intactFrom(each) > 0)
    const how = areBothDamaged ? 'kill' : wanted
    this.#notes.trail.note(how)
    this.#log.info({ how, isSync: this.#isSync }, 'CRASH')
    if (how !== 'kill') {
      this.#stage.ledger.powerLost()
      this.#hasLostPowerWithDamage ||= this.#damage.intactFrom(this.#broker) > 0
    }
    this.#broker.crash(how)
  }

  #restart(machine: ServerMachine): void {
    machine.restart().catch((error) => {
      this.#stage.failure ??= error
    })
  }

  #endFaults(): void {
    for (const end of this.#ends.splice(0)) end()
  }

  /**
   * Ends all faults. Then each group must receive all its messages, and the store must have no
   * others.
   */
  async #finish(): Promise<void> {
    this.#endFaults()
    this.#network.healAll()
    for (const machine of [this.#broker, this.#slave]) machine?.disk.crashAt(Number.MAX_SAFE_INTEGER)
    this.#stage.isSending = false
    await this.#until(() => this.#broker.system !== undefined, 'the broker is ready again')
    await this.#advance(SETTLE_MS)
    this.#stage.histories.networkSettled()
    await this.#untilDelivered(FINISH_MS_MAX)
    this.#stage.isCalm = true
    this.#stage.isSending = true
    await this.#advance(CALM_MS)
    this.#stage.isSending = false
    await this.#untilDelivered(FINISH_MS_MAX)
    this.#notes.tally.add('messages', this.#stage.ledger.count)
    assert.equal(
      this.#broker.system?.refusal,
      undefined,
      'I14: messages are refused after the end of all faults',
    )
    // the next check cannot wait for the repair of damage that no reader has met
    if (!this.#damage.isRepaired) await this.#checkSlave()
    this.#deliveries.checkStored()
    await this.#stop(this.#clients.slice(0, -OPERATORS))
    await this.#untilLocksRunOut()
    // the last changes of settings may not have reached the slave
    if (!this.#hasChanged) this.#stage.histories.check()
    await this.#stop(this.#clients.slice(-OPERATORS))
    await this.#checkBounds()
    await this.#checkSlave()
    await this.#clock.advanceUntilSettled(this.#slave?.system?.close() ?? Promise.resolve(), 60_000)
    await this.#clock.advanceUntilSettled(this.#broker.system?.close() ?? Promise.resolve(), 60_000)
    await this.#clock.advanceUntilSettled(this.#namesrv.system?.close() ?? Promise.resolve(), 60_000)
  }

  /** I9, I26: the slave has the log of the master, at the latest after a pass of the scrubbers. */
  async #checkSlave(): Promise<void> {
    const slave = this.#slave
    if (!slave) return
    await this.#until(() => {
      this.#damage.scrub((error) => {
        this.#stage.failure ??= error
      })
      return this.#isCopied && logDifferenceOf([this.#broker, slave]) === undefined
    }, 'the slave has the same log')
  }

  /** Whether master and slave run, and have confirmed the whole log. */
  get #isCopied(): boolean {
    const end = this.#broker.system?.broker?.store.log.end ?? -1
    return [this.#broker, this.#slave].every((each) => each?.system?.broker?.store.confirmedEnd === end)
  }

  async #stop(clients: readonly ClientMachine[]): Promise<void> {
    await this.#clock.advanceUntilSettled(Promise.all(clients.map((client) => client.stop())), 60_000)
  }

  /**
   * I13: nothing remains of closed clients, and each address can open the configured number of
   * connections.
   */
  async #checkBounds(): Promise<void> {
    await this.#advance(ARRIVAL_MS)
    const { broker } = this.#broker.system ?? {}
    assert.deepEqual(broker && clientLeftovers(broker), [], 'I13: data of closed clients remains')
    const client = this.#clients[randomBelow(this.#random, this.#clients.length)] as ClientMachine
    const flood = new Flood(client.host.net, this.#endpoint)
    await this.#advance(ARRIVAL_MS)
    assert.equal(flood.openCount, CONNECTIONS_MAX, 'I13: number of connections from one address')
    flood.end()
  }

  /**
   * In some schedules, waits until about the time at which a lock expires, then requests locks
   * again.
   */
  async #untilLocksRunOut(): Promise<void> {
    if (randomBelow(this.#random, 12) > 0) return
    await this.#advance(LOCK_MS - CALM_MS + randomBelow(this.#random, 2 * CALM_MS))
    this.#stage.isOperating = true
    await this.#advance(CALM_MS)
    this.#stage.isOperating = false
  }

  async #untilDelivered(withinMs: number): Promise<void> {
    const endMs = this.#clock.monoMs() + withinMs
    for (
      let outstanding = this.#deliveries.outstanding(this.#hasChanged && this.#hasUnsafeRetry);
      outstanding !== undefined;
      outstanding = this.#deliveries.outstanding(this.#hasChanged && this.#hasUnsafeRetry)
    ) {
      assert(this.#clock.monoMs() < endMs, `I14: after ${withinMs} ms without faults ${outstanding}`)
      await this.#advance(1000)
    }
  }

  #checkCommitted(): void {
    const { broker } = this.#broker.system ?? {}
    if (broker && !this.#broker.disk.hasCrashed)
      checkCommitted(this.#stage.ledger, broker, { hasChanged: this.#hasChanged })
  }
}
