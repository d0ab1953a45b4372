import assert from 'node:assert/strict'
import { MqError } from '#ternmq/base/errors.ts'
import { randomBelow, randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { TEST_START_MS, type TestStore, testSettings } from '#ternmq/store/test-kit/test-store.ts'
import { draw } from '../draw.ts'
import { GroupLedger, type Queue } from '../group/group-ledger.ts'
import { GroupMember } from '../group/group-member.ts'
import type { LogImage } from '../group/log-image.ts'
import type { Crash, World } from '../machine/machine.ts'
import { beginFault, type MachineFault, machineFaults } from '../machine/machine-faults.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { type HaGroup, type HaReplication, haReplication } from './ha-replication.ts'

const CAPACITY_BYTES = 64 * 1024 * 1024

/** Time after the last fault within which all machines must have the same log. */
const CONVERGE_MS_MAX = 60_000

/** Time after which a slow disk has done all that it was told. */
const SLOW_MS_MAX = 9000

/** Longest time between two looks at the machines. */
const LOOK_MS = 200

const queues: readonly Queue[] = ['Orders', 'Pay'].flatMap((topic) =>
  [0, 1].map((queueId) => ({ topic, queueId })),
)

/** Faults, with weights. */
const events = {
  none: 4,
  kill: 1.5,
  powerLoss: 1.5,
  restart: 1,
  takeover: 2,
  isolatedMaster: 0.7,
  lostMachine: 0.5,
  reset: 1.5,
  cut: 0.7,
  oneWayCut: 1,
  ...machineFaults,
} as const satisfies Record<string, number>

type Event = keyof typeof events

export const eventNames = (Object.keys(events) as Event[]).filter((event) => event !== 'none')

/**
 * Simulates a master and its slaves: only their stores and the replication, without gateways. The
 * faults and the load are derived from a seed. Checks the invariants (`I1` etc. in the messages).
 */
export class ReplicationSchedule {
  readonly #random: SeededRandom
  readonly #notes: Notes
  readonly #clock = new SimulationClock(TEST_START_MS)
  readonly #network: SimulatedNetwork
  readonly #members: GroupMember[]
  readonly #replications = new Map<GroupMember, HaReplication>()
  readonly #group: HaGroup
  readonly #ledger: GroupLedger
  readonly #isSync: boolean
  /** The machines from which the master was chosen. */
  #candidates: readonly GroupMember[]
  #ends: (() => void)[] = []
  #count = 0
  /** The first error of a check. It ends the schedule. */
  #failure: unknown
  /** Whether a disk was slow. Its last calls may still take effect after the fault. */
  #wasSlow = false
  /** Whether the faults are over. */
  #isCalm = false

  constructor(seed: number, notes: Notes) {
    this.#notes = notes
    this.#random = new SeededRandom(`replication ${seed}`)
    const random = this.#random.fork('settings')
    this.#isSync = randomBelow(random, 2) === 0
    const count = 2 + randomBelow(random, 3)
    this.#network = new SimulatedNetwork(this.#clock, this.#random.fork('network'), {
      delayMsMax: randomBelow(random, 4) === 0 ? 10 : 1,
      slowShare: randomBelow(random, 4) === 0 ? 0.1 : 0.01,
      bufferBytesMax: 1024 << randomBelow(random, 9),
    })
    const world: World = {
      clock: this.#clock,
      network: this.#network,
      random: this.#random.fork('machines'),
      log: timedLog(notes.log, this.#clock),
    }
    const settings = testSettings({
      flushDiskType: this.#isSync ? 'SYNC_FLUSH' : 'ASYNC_FLUSH',
      commitLogFileBytes: 4096 << randomBelow(random, 3),
      consumeQueueFileBytes: 20 * (4 + randomBelow(random, 20)),
      appendsCrc: randomBelow(random, 2) === 0,
      syncWriteBytesMax: 2048 << randomBelow(random, 4),
      tailBytesMax: 8192 << randomBelow(random, 4),
      cacheBytesMax: 128 * 1024,
      index: { slotCount: 10, entryCount: 16 + randomBelow(random, 30) },
      retention: { ...testSettings().retention, isCleanForciblyEnabled: false },
    })
    this.#members = Array.from(
      { length: count },
      (_, index) =>
        new GroupMember(world, `10.0.0.${index + 1}`, {
          settings,
          capacityBytes: CAPACITY_BYTES,
          events: {
            replicate: (member, test) => this.#replicate(member, test),
            started: (member) => this.#started(member),
            stored: (member) => {
              if (!member.isLeader) this.#check(() => this.#ledger.copy(member))
            },
            lost: (member, before) => this.#lost(member, before),
          },
        }),
    )
    const [master] = this.#members as [GroupMember]
    this.#candidates = [master]
    this.#group = {
      isRocketmq: randomBelow(random, 3) === 0,
      copiesNeeded: 1 + randomBelow(random, Math.min(count, 3)),
      frameBytesMax: 256 << randomBelow(random, 8),
      masterAddress: master.address,
    }
    const { copiesNeeded, isRocketmq } = this.#group
    this.#ledger = new GroupLedger({ copiesNeeded, countsDiverged: isRocketmq })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const { copiesNeeded, isRocketmq } = this.#group
    const form = isRocketmq ? "RocketMQ's form" : "TernMQ's form"
    this.#note(`${form}, ${copiesNeeded} copies, ${this.#isSync ? 'SYNC_FLUSH' : 'ASYNC_FLUSH'}`)
    for (const member of this.#members) member.start()
    await this.#load(500)
    const steps = 3 + randomBelow(this.#random, 5)
    for (let step = 0; step < steps; step++) await this.#step()
    await this.#finish()
  }

  #note(what: string): void {
    this.#notes.tally.add(what)
    this.#notes.trail.note(what)
    this.#notes.log.info({ atMs: this.#clock.monoMs() }, `EVENT: ${what}`)
  }

  /** Records the error of a check within a call of the product, which might handle it. */
  #check(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#failure ??= error
    }
  }

  #replicate(member: GroupMember, test: TestStore): HaReplication {
    const replication = haReplication(this.#group, member, test)
    this.#replications.set(member, replication)
    return replication
  }

  #started(member: GroupMember): void {
    if (!member.isLeader) return
    this.#ledger.lead(member, this.#candidates)
    this.#candidates = [member]
  }

  #lost(member: GroupMember, before: LogImage): void {
    this.#ledger.lose(member, before)
    // the choice of the master is not repeated
    if (member.address === this.#group.masterAddress) this.#candidates = [member]
  }

  get #master(): GroupMember {
    return this.#members.find(({ address }) => address === this.#group.masterAddress) as GroupMember
  }

  async #step(): Promise<void> {
    const event = draw(this.#random, events)
    await this.#load(randomBelow(this.#random, 500))
    const master = this.#master
    // half of the faults are those of the master
    const member =
      randomBelow(this.#random, 2) === 0
        ? master
        : (this.#members[randomBelow(this.#random, this.#members.length)] ?? master)
    if (event !== 'none') this.#note(`${event} of a ${member === master ? 'master' : 'slave'}`)
    if (event === 'slowDisk') this.#wasSlow = true
    this.#begin(event, member)
    await this.#load(100 + randomBelow(this.#random, randomBelow(this.#random, 5) === 0 ? 8000 : 1500))
    if (randomBelow(this.#random, 3) > 0) this.#endFaults()
  }

  #begin(event: Event, member: GroupMember): void {
    const others = this.#members.filter((each) => each !== member)
    const other = others[randomBelow(this.#random, others.length)] ?? member
    switch (event) {
      case 'none':
        break
      case 'kill':
      case 'powerLoss':
        this.#crash(member, event === 'kill' ? 'kill' : this.#powerLoss())
        break
      case 'restart':
        void member.restart()
        break
      case 'takeover':
        if (randomBelow(this.#random, 2) === 0) this.#crash(this.#master, this.#randomCrash(), false)
        else void this.#master.restart()
        this.#choose(this.#members.filter((each) => each !== this.#master))
        break
      case 'isolatedMaster':
        this.#isolate(this.#master)
        break
      case 'lostMachine':
        this.#crash(member, 'kill', false)
        member.rebuild()
        if (member === this.#master) this.#choose(this.#members)
        break
      case 'reset':
        this.#network.reset(member.address, other.address)
        break
      case 'cut':
        this.#network.partition(member.address, other.address)
        this.#ends.push(() => this.#network.heal(member.address, other.address))
        break
      case 'oneWayCut':
        this.#network.cut(member.address, other.address)
        this.#ends.push(() => this.#network.heal(member.address, other.address))
        break
      default:
        this.#ends.push(beginFault(event satisfies MachineFault, member, this.#random))
    }
  }

  /** The old master continues without a connection to the others, which get a new one. */
  #isolate(old: GroupMember): void {
    const others = this.#members.filter((each) => each !== old)
    for (const { address } of others) this.#network.partition(old.address, address)
    this.#choose(others)
    this.#ends.push(() => {
      if (old.isLeader && old !== this.#master) old.crash('kill')
      for (const { address } of others) this.#network.heal(old.address, address)
    })
  }

  #powerLoss(): Crash {
    return randomBelow(this.#random, 4) === 0 ? 'lost' : randomBelow(this.#random, 8) === 0 ? 'kept' : 'torn'
  }

  #randomCrash(): Crash {
    return randomBelow(this.#random, 2) === 0 ? 'kill' : this.#powerLoss()
  }

  /** @param mayChoose whether another machine can become the master if this was the master */
  #crash(member: GroupMember, how: Crash, mayChoose = true): void {
    this.#note(`${how} of a ${member === this.#master ? 'master' : 'slave'}`)
    member.crash(how)
    if (member === this.#master && mayChoose && randomBelow(this.#random, 2) === 0)
      this.#choose(this.#members)
  }

  /**
   * Makes the machine with the longest log the master, like a careful operator. Machines whose log
   * has diverged do not count.
   */
  #choose(from: readonly GroupMember[]): void {
    const { log } = this.#ledger
    const sound = from.filter(({ image }) => !log || image.isStartOf(log))
    const [best] = sound.toSorted((one, other) => other.image.end - one.image.end)
    const old = this.#master
    if (!best || best === old) return
    this.#note('a slave becomes the master')
    this.#ledger.noteCopies(sound)
    this.#group.masterAddress = best.address
    this.#candidates = sound
    if (best.running && randomBelow(this.#random, 2) === 0) void best.restart()
    else best.crash('kill')
  }

  /** Sends messages to all masters for some time. */
  async #load(forMs: number): Promise<void> {
    const endMs = this.#clock.monoMs() + forMs
    while (this.#clock.monoMs() < endMs) {
      for (const member of this.#members)
        if (member.isLeader)
          for (let left = randomBelow(this.#random, 4); left > 0; left--) this.#append(member)
      await this.#advance(Math.min(1 + randomBelow(this.#random, 600), endMs - this.#clock.monoMs()))
    }
  }

  #append(member: GroupMember, queue = queues[randomBelow(this.#random, queues.length)] as Queue): void {
    const { process, running } = member
    const number = this.#count++
    const bodyBytes =
      randomBelow(this.#random, 12) === 0
        ? 1500 + randomBelow(this.#random, 1000)
        : randomBelow(this.#random, 300)
    const waits = randomBelow(this.#random, 6) > 0
    const body = `${number} `.padEnd(bodyBytes, String(number))
    process.run(() => {
      if (!running || running !== member.running) return
      const sent = this.#ledger.add({ ...queue, body, waits })
      const properties = { KEYS: `key${number % 7}` }
      try {
        running.test.append({ ...queue, body, properties, waitsForDisk: waits }, (result) => {
          if (process.isDead) return // ignore results of a dead process
          this.#check(() => this.#ledger.answer(sent, result, member.image, this.#members))
          this.#note(`result ${result.outcome}`)
        })
      } catch (error) {
        if (!(error instanceof MqError)) throw error
        // a refusal is a result too
        sent.outcome = 'notWritable'
        this.#note('result refused')
      }
    })
  }

  /** Advances the time, and looks after the machines. */
  async #advance(delayMs: number): Promise<void> {
    const endMs = this.#clock.monoMs() + delayMs
    while (this.#clock.monoMs() < endMs) {
      await this.#clock.advance(Math.min(LOOK_MS, endMs - this.#clock.monoMs()))
      if (this.#failure !== undefined) throw this.#failure
      for (const member of this.#members) {
        this.#notes.trail.count(member.disk.opCount)
        if (member.disk.hasCrashed) this.#crash(member, this.#randomCrash())
        else this.#lookAfter(member)
      }
    }
  }

  /** Deletes the log of a slave that its master has refused, if that is right. */
  #lookAfter(member: GroupMember): void {
    const { image, running } = member
    const master = this.#master
    if (!running || member.isLeader || !master.isLeader || !this.#isRefused(member)) return
    if (image.isStartOf(master.image) || (!this.#isCalm && randomFraction(this.#random) < 0.9)) return
    this.#note('a diverged slave is refused')
    member.rebuild()
  }

  #isRefused(member: GroupMember): boolean {
    const refused = this.#replications.get(this.#master)?.master?.refused ?? []
    return (
      this.#replications.get(member)?.slave?.status === 'refused' ||
      refused.some(({ address }) => address === member.address || address.startsWith(`${member.address}:`))
    )
  }

  #endFaults(): void {
    for (const end of this.#ends.splice(0)) end()
  }

  /**
   * Ends all faults. Then all machines must soon have the same log and the same queues, and accept
   * messages.
   */
  async #finish(): Promise<void> {
    this.#isCalm = true
    this.#endFaults()
    this.#network.healAll()
    for (const { disk } of this.#members) disk.crashAt(Number.MAX_SAFE_INTEGER)
    if (this.#wasSlow) await this.#advance(SLOW_MS_MAX)
    await this.#converge()
    // the first sync may detect that data must be written again
    this.#append(this.#master)
    await this.#untilAnswered(1)
    for (const queue of queues) this.#append(this.#master, queue)
    await this.#untilAnswered(queues.length)
    await this.#converge()
    this.#ledger.checkAccepted(queues.length)
    for (const { address, running } of this.#members)
      for (const queue of queues) {
        const found = await running?.test.records(queue.topic, queue.queueId)
        this.#ledger.checkQueue(queue, found ?? [], address)
      }
    this.#notes.tally.add('messages', this.#count)
  }

  /** Waits until the last messages have a result, and the master accepts others. */
  async #untilAnswered(count: number): Promise<void> {
    const endMs = this.#clock.monoMs() + CONVERGE_MS_MAX
    while (this.#ledger.isWaiting(count) || this.#master.running?.test.store.refusal !== undefined) {
      assert(this.#clock.monoMs() < endMs, 'I14: the master does not accept messages')
      await this.#advance(LOOK_MS)
    }
  }

  async #converge(): Promise<void> {
    const endMs = this.#clock.monoMs() + CONVERGE_MS_MAX
    for (let late = this.#behind(); late !== undefined; late = this.#behind()) {
      assert(this.#clock.monoMs() < endMs, `I14: ${CONVERGE_MS_MAX} ms after the last fault ${late}`)
      await this.#advance(LOOK_MS)
    }
  }

  /** Describes a machine that does not have the whole log. */
  #behind(): string | undefined {
    const master = this.#master
    for (const member of this.#members) {
      const { address, disk, image, running } = member
      if (!running || disk.hasCrashed) return `${address} does not run`
      if (member !== master && member.isLeader) return `${address} is still a master`
      const isSame = image.end === master.image.end && image.isStartOf(master.image)
      const { confirmedEnd } = running.test.store
      if (!isSame || confirmedEnd !== image.end)
        return `${address} has the log up to ${image.end} and read up to ${confirmedEnd}, the master up to ${master.image.end}`
    }
    return undefined
  }
}
