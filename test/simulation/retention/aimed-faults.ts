import type { DiskOp } from '#ternmq/base/host/simulated/disk-faults.ts'
import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { randomBelow, randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import { RUNS_FOLDER } from '#ternmq/store/segments/segment-files.ts'
import { LOG_FOLDER } from '../cluster/replica-state.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { STORE } from '../declared-files.ts'
import { draw } from '../draw.ts'
import { inflict, pathsIn, planDamage } from '../machine/file-faults.ts'
import type { Crash, World } from '../machine/machine.ts'
import type { Tally } from '../tally.ts'
import type { RetentionSite } from './retention-site.ts'
import { isStep, type Job, jobOf } from './segment-jobs.ts'

/** With weights. */
export const aimedFaults = {
  kill: 2,
  powerLoss: 4,
  blackout: 1,
  diskError: 1.5,
  stop: 1,
  handOver: 2,
  isolation: 1.5,
  damage: 3,
  lostDisk: 1.5,
} as const

type Fault = keyof typeof aimedFaults

/** Rare jobs get a fault more often. */
const CHANCES: Readonly<Record<Job, number>> = {
  sort: 0.2,
  compaction: 0.3,
  rewrite: 0.5,
  decision: 0.4,
  copy: 0.6,
  migration: 0.7,
}

/** A few more than a job with one segment has. */
const STEPS_MAX = 16

/** Time after a fault in which frequent jobs get none, so that clients make progress. */
const REST_MS = 3500

/** How long a job waits for its disk while other things happen. */
const HOLD_MS_MAX = 3000

interface Aim {
  readonly job: Job
  stepsLeft: number
}

/** Begins faults at a random disk call of the jobs that write segments. */
export class AimedFaults {
  isOn = true
  readonly #world: World
  readonly #site: RetentionSite
  readonly #tally: Tally
  /** Only this replica ever loses data, so another one has each record. */
  readonly #victim: ServerMachine | undefined
  readonly #watched = new WeakSet<FaultyDisk>()
  /** What must not run within a call of a disk. */
  readonly #due: (() => unknown)[] = []
  readonly #aims = new WeakMap<FaultyDisk, Aim>()
  readonly #held = new WeakSet<FaultyDisk>()
  #restsUntilMs = 0
  /** The number of isolations and hand-overs that have not ended. */
  #openCount = 0

  constructor(world: World, site: RetentionSite, tally: Tally) {
    this.#world = world
    this.#site = site
    this.#tally = tally
    this.#victim = site.machines[randomBelow(world.random, site.machines.length)]
  }

  /** Called often. */
  tend(): void {
    for (const action of this.#due.splice(0)) action()
    for (const machine of this.#site.machines) if (!this.#watched.has(machine.disk)) this.#watch(machine)
  }

  /** Gives a replica an empty disk if the others are complete, so that it must copy their segments. */
  loseDisk(): void {
    if (!this.#victim || !this.#isAllowed('lostDisk')) return
    this.#world.log.info({ on: this.#victim.address, fault: 'lostDisk' }, 'EVENT')
    this.#site.replace(this.#victim)
  }

  #watch(machine: ServerMachine): void {
    const { clock, random } = this.#world
    const { disk } = machine
    this.#watched.add(disk)
    disk.fail((op) => this.isOn && this.#fails(machine, op), draw(random, { EIO: 1, ENOSPC: 1 }))
    // clients and other jobs act between the steps
    disk.slowDown(
      isStep,
      () =>
        new Promise(
          (resolve) =>
            void clock.after(randomBelow(random, this.#held.delete(disk) ? HOLD_MS_MAX : 20), resolve),
        ),
    )
  }

  /** @returns whether the call gets an error */
  #fails(machine: ServerMachine, op: DiskOp): boolean {
    if (!isStep(op)) return false
    const { clock, log, random } = this.#world
    const job = jobOf(op)
    if (job) this.#aimAt(machine, job)
    const aim = this.#aims.get(machine.disk)
    if (!aim || aim.stepsLeft-- > 0) return false
    this.#aims.delete(machine.disk)
    let fault = draw(random, aimedFaults)
    while (!this.#isAllowed(fault)) fault = draw(random, aimedFaults)
    log.info({ on: machine.address, fault, job: aim.job, call: `${op.kind} ${op.path}` }, 'EVENT')
    for (const what of [fault, `fault in a ${aim.job}`, `${fault} in a ${aim.job}`]) this.#tally.add(what)
    this.#restsUntilMs = clock.monoMs() + REST_MS
    if (fault === 'kill' || fault === 'powerLoss' || fault === 'blackout')
      machine.disk.crashAt(op.index, randomBelow(random, 3) / 2)
    else this.#held.add(machine.disk)
    this.#due.push(() => this.#isAllowed(fault) && this.#begin(fault, machine))
    return fault === 'diskError'
  }

  #aimAt(machine: ServerMachine, job: Job): void {
    const { clock, random } = this.#world
    const isResting = clock.monoMs() < this.#restsUntilMs && job !== 'copy' && job !== 'migration'
    this.#tally.add(`${job} in a ${this.#site.plan.shape}`)
    this.#aims.delete(machine.disk)
    if (!isResting && randomFraction(random) < CHANCES[job])
      this.#aims.set(machine.disk, { job, stepsLeft: randomBelow(random, STEPS_MAX) })
  }

  #isAllowed(fault: Fault): boolean {
    const site = this.#site
    const { shape } = site.plan
    // Together these replace a master that still runs, whose settings an operator must then change. The part
    // `replication` has that case.
    if (shape === 'pair' && this.#openCount > 0 && (fault === 'isolation' || fault === 'handOver'))
      return false
    if (fault === 'isolation') return shape !== 'single'
    if (fault === 'damage') return site.problem === undefined
    if (fault !== 'handOver' && fault !== 'lostDisk') return true
    if (shape === 'single' || site.problem !== undefined) return false
    return fault === 'handOver' || shape === 'group' || site.leading !== this.#victim
  }

  #begin(fault: Fault, machine: ServerMachine): void {
    const site = this.#site
    const { leading = machine, machines } = site
    const powerLoss = (): Crash => draw(this.#world.random, { lost: 1, torn: 2 })
    const successor = machine === leading ? machines.find((each) => each !== leading) : machine
    if (fault === 'kill') machine.crash('kill')
    else if (fault === 'powerLoss') machine.crash(powerLoss())
    else if (fault === 'blackout') for (const each of machines) each.crash(powerLoss())
    else if (fault === 'stop' && machine.system) void machine.restart()
    else if (fault === 'handOver' && successor) void this.#handTo(successor)
    else if (fault === 'isolation') this.#isolate(leading)
    else if (fault === 'damage' && this.#victim) this.#damage(this.#victim)
    else if (fault === 'lostDisk' && this.#victim) site.replace(this.#victim)
  }

  async #handTo(successor: ServerMachine): Promise<void> {
    this.#openCount++
    await this.#site.handTo(successor)
    this.#openCount--
  }

  #isolate(machine: ServerMachine): void {
    const { clock, network, random } = this.#world
    for (const other of this.#site.machines)
      if (other !== machine) network.partition(machine.address, other.address)
    this.#openCount++
    clock.after(1000 + randomBelow(random, 4000), () => {
      network.healAll()
      this.#openCount--
    })
  }

  /** A single broker can repair only the copies of directories. The newest log files can have unconfirmed records. */
  #damage(machine: ServerMachine): void {
    const { log, random } = this.#world
    const folder =
      this.#site.plan.shape === 'single'
        ? RUNS_FOLDER.pattern
        : draw(random, { 'commitlog/segments/': 3, [LOG_FOLDER]: 1 })
    const isOfLog = folder === LOG_FOLDER
    const fault = draw(random, {
      flipped: 2,
      zeroed: 2,
      truncated: isOfLog ? 0 : 1,
      deleted: isOfLog ? 0 : 1,
    })
    if (fault === 'truncated' || fault === 'deleted') machine.crash('kill')
    const { disk } = machine
    const paths = disk.statSync(STORE + folder)
      ? pathsIn(disk, folder)
          .filter((each) => !each.includes('/', folder.length))
          .slice(0, isOfLog ? -3 : undefined)
      : []
    const path = paths[randomBelow(random, paths.length)]
    const damage = path === undefined ? undefined : planDamage({ disk, earlier: [] }, { fault, path }, random)
    if (!damage) return
    log.info({ on: machine.address, fault, path, at: damage.at }, 'DAMAGE')
    this.#tally.add(`damage in ${folder}`)
    inflict(disk, damage)
  }
}
