import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { STORE } from '../declared-files.ts'
import { pathsIn } from '../machine/file-faults.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { AimedFaults } from './aimed-faults.ts'
import { RetentionLoad } from './retention-load.ts'
import { RetentionSite, SHAPES } from './retention-site.ts'

const START_MS = 1_795_000_000_000
const MIB = 1024 * 1024
const STEP_MS = 100
const PAUSE_MS_MAX = 900
const WAIT_MS_MAX = 150_000

/** Simulates topics with all kinds of retention, while faults hit the jobs that free their space. */
export class RetentionSchedule {
  readonly #clock = new SimulationClock(START_MS)
  readonly #random: SeededRandom
  readonly #notes: Notes
  readonly #site: RetentionSite
  readonly #faults: AimedFaults
  readonly #load: RetentionLoad

  constructor(seed: number, notes: Notes) {
    const random = new SeededRandom(`retention ${seed}`)
    const clock = this.#clock
    const log = timedLog(notes.log, clock)
    const world = {
      clock,
      log,
      network: new SimulatedNetwork(clock, random.fork('network')),
      random: random.fork('machines'),
    }
    const isOld = seed % 4 === 3
    const plan = {
      shape: SHAPES[seed % SHAPES.length] ?? 'single',
      isOld,
      isExpiring: isOld || randomBelow(random, 4) === 0,
      capacityBytes: (seed % 4 === 1 ? 3 : 32) * MIB,
    }
    log.info(plan, 'PLAN')
    this.#random = random
    this.#notes = { ...notes, log }
    this.#site = new RetentionSite(world, plan)
    this.#faults = new AimedFaults(world, this.#site, notes.tally)
    const brokerMs = plan.isExpiring ? 0 : Number.POSITIVE_INFINITY
    this.#load = new RetentionLoad({
      ...this.#site.access,
      random: random.fork('load'),
      tally: notes.tally,
      brokerMs,
    })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const site = this.#site
    site.namesrv.start()
    await this.#advance(STEP_MS)
    for (const machine of site.machines) machine.start()
    await this.#until(() => site.problem)
    await this.#finish(this.#load.start(PAUSE_MS_MAX))
    await this.#operate(5)
    if (site.plan.isOld) await this.#upgrade()
    await this.#operate(4)
    this.#faults.loseDisk()
    await this.#operate(5)
    this.#faults.isOn = false
    this.#notes.log.info({}, 'FAULTS END')
    await this.#until(() => site.problem)
    await this.#stopWithinTransaction()
    await this.#audit()
  }

  /** Lets log files expire first, so that there are carried records to migrate. */
  async #upgrade(): Promise<void> {
    const site = this.#site
    await this.#until(async () => {
      const { leading } = site
      if (leading?.system?.broker?.store.log.minOffset) return site.upgrade()
      return `no log file expires: ${leading && (await site.cleanLog(leading))}`
    }, 1000)
  }

  /** Each replica must free the log file of an open transaction. Then one of them crashes or loses its disk, and leads. */
  async #stopWithinTransaction(): Promise<void> {
    const site = this.#site
    let release: (() => void) | undefined
    const isEnded = this.#load.hold(() => new Promise((resolve) => (release = resolve)))
    await this.#until(() => (release ? undefined : 'I14: no transaction can begin'))
    const end = site.leading?.system?.broker?.store.log.end ?? 0
    await this.#until(async () => {
      const held = site.machines.find(({ system }) => (system?.broker?.store.log.minOffset ?? 0) < end)
      if (held) await site.cleanLog(held)
      return held && `I33: an open transaction holds the log of ${held.address}`
    }, 1000)
    await this.#finish(this.#load.stop())
    const machine = site.machines.find((each) => each !== site.leading) ?? site.leading
    assert(machine)
    const isReplaced = machine !== site.leading && randomBelow(this.#random, 2) === 0
    if (isReplaced) site.replace(machine)
    else machine.crash('kill')
    await this.#until(async () => {
      if (site.problem !== undefined || site.leading === machine) return site.problem
      return `${machine.address} does not lead: ${await site.handTo(machine)}`
    }, 1000)
    release?.()
    // a new slave fences the producers that have relied on the former one
    const mayFail = isReplaced && site.plan.shape === 'pair'
    assert((await this.#finish(isEnded)) || mayFail, 'I31: the idle transaction could not end')
  }

  /** The periodic passes of a broker are too rare for so short a run, so this requests more. */
  async #operate(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      await this.#advance(1000 + randomBelow(this.#random, 3000))
      for (const machine of this.#site.machines)
        if (randomBelow(this.#random, 2) === 0) void this.#site.cleanLog(machine)
    }
  }

  /** Space must be freed without any command. Then each replica leads, and is read. */
  async #audit(): Promise<void> {
    const [load, site] = [this.#load, this.#site]
    const excess = (): string | undefined => load.excessOf(Math.max(...site.machines.map(storeBytesOf)))
    await this.#until(async () => site.problem ?? (await load.audit()) ?? excess(), 10_000)
    const { leading } = site
    for (const machine of site.machines.filter((each) => each !== leading)) {
      await this.#until(async () => {
        if (site.problem !== undefined) return site.problem
        if (site.leading !== machine) return `${machine.address} does not lead: ${await site.handTo(machine)}`
        return (await load.audit()) ?? (site.leading === machine ? undefined : 'the leader has changed')
      }, 1000)
    }
  }

  async #advance(delayMs: number): Promise<void> {
    for (let leftMs = delayMs; leftMs > 0; leftMs -= STEP_MS) {
      await this.#clock.advance(STEP_MS)
      this.#faults.tend()
      for (const { disk } of this.#site.machines) this.#notes.trail.count(disk.opCount)
      this.#load.check()
    }
  }

  async #until(missing: () => Promise<string | undefined> | string | undefined, stepMs = 300): Promise<void> {
    for (const endMs = this.#clock.monoMs() + WAIT_MS_MAX; ; await this.#advance(stepMs)) {
      const text = await this.#finish(Promise.resolve(missing()))
      if (text === undefined) return
      assert(this.#clock.monoMs() < endMs, text)
    }
  }

  async #finish<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    const done = (): void => {
      isDone = true
    }
    work.then(done, done)
    for (const endMs = this.#clock.monoMs() + WAIT_MS_MAX; !isDone; await this.#advance(STEP_MS))
      if (this.#clock.monoMs() >= endMs) assert.fail(`I14: a client waits forever: ${this.#site.problem}`)
    return work
  }
}

/** The size of all log files and segments, and the used part of the files that describe their records. */
function storeBytesOf({ disk }: ServerMachine): number {
  const bytesOf = (path: string): number => {
    if (/\/(commitlog|segments)\//.test(path)) return disk.statSync(path)?.sizeBytes ?? 0
    return /\/(consumequeue|index|segment-runs|[a-z-]*checksums)\//.test(path) ? disk.dataEndSync(path, 0) : 0
  }
  return pathsIn(disk).reduce((sum, path) => sum + bytesOf(STORE + path), 0)
}
