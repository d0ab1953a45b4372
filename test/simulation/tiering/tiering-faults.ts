import type { RequestKind } from '#ternmq/base/bucket.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { draw } from '../draw.ts'
import type { Machine } from '../machine/machine.ts'
import type { RetentionSite } from '../retention/retention-site.ts'
import { isStep } from '../retention/segment-jobs.ts'
import type { FaultyBucket } from './faulty-bucket.ts'
import { DELETE_DELAY_MS, noteEvent, oneOf, type Stage } from './stage.ts'

/** With weights. */
export const faults = {
  crash: 5,
  diskCrash: 2,
  stop: 1,
  pause: 1,
  outage: 1,
  ownOutage: 1,
  damage: 3,
  fullDisk: 1,
  handOver: 3,
  twoLeaders: 6,
} as const

/** The requests at which a fault can begin. */
export const AIMS = {
  manifest: /put.*manifests/,
  upload: /put.*objects/,
  segment: /put.*-(segment|volume)-/,
  deletion: /^delete/,
  read: /^get/,
} as const

type Fault = keyof typeof faults

const REST_MS_MAX = 3000
const DISK_STEPS_MAX = 30

/** The faults that must lose nothing. */
export class TieringFaults {
  /** An asynchronous slave can be ahead after a power loss, and behind at a hand-over. */
  isAsync = false
  readonly #stage: Stage
  readonly #site: () => RetentionSite
  readonly #bucket: FaultyBucket
  #aim: { readonly at: keyof typeof AIMS; readonly action: () => void } | undefined
  #nextMs = Number.POSITIVE_INFINITY

  constructor(stage: Stage, site: () => RetentionSite, bucket: FaultyBucket) {
    this.#stage = stage
    this.#site = site
    this.#bucket = bucket
    bucket.onRequest = (machine, kind, path) => this.#requested(machine, kind, path)
  }

  get #isOn(): boolean {
    return Number.isFinite(this.#nextMs)
  }

  start(): void {
    const { clock, random } = this.#stage
    this.#nextMs = clock.monoMs() + randomBelow(random, REST_MS_MAX / 2)
    this.#bucket.faultShare = oneOf(random, [0, 0.01, 0.04]) ?? 0
  }

  /** Requests to the bucket still have faults. */
  stop(): void {
    this.#nextMs = Number.POSITIVE_INFINITY
    this.#aim = undefined
  }

  /** Called often. */
  tend(): void {
    const { clock, random } = this.#stage
    const { leading, machines } = this.#site()
    for (const machine of machines) if (machine.disk.hasCrashed) this.#crash(machine)
    const machine = clock.monoMs() >= this.#nextMs && oneOf(random, [leading, ...machines])
    if (!machine) return
    let fault = draw(random, faults)
    while (!this.#isAllowed(fault)) fault = draw(random, faults)
    this.#nextMs = clock.monoMs() + 1000 + randomBelow(random, REST_MS_MAX)
    if (randomBelow(random, 3) === 0) this.#begin(fault, machine)
    else this.aim(fault, () => this.#isOn && this.#isAllowed(fault) && this.#begin(fault, machine))
  }

  /** Runs an action while one of the leader's next requests is under way. */
  aim(name: string, action: () => unknown): void {
    const at = draw(this.#stage.random, { manifest: 4, upload: 2, segment: 2, deletion: 1, read: 1 })
    this.#aim = {
      at,
      action: () => {
        if (name === 'crash' || name === 'pause') this.#stage.tally.add(`${name} at ${at}`)
        action()
      },
    }
  }

  #requested(machine: Machine, kind: RequestKind, path: string): void {
    const aim = this.#aim
    if (!aim || machine !== this.#site().leading || !AIMS[aim.at].test(`${kind} ${path}`)) return
    this.#aim = undefined
    this.#stage.clock.after(0, aim.action)
  }

  #isAllowed(fault: Fault): boolean {
    const { machines, plan } = this.#site()
    if (fault === 'twoLeaders')
      return plan.shape === 'group' && machines.every(({ process }) => !process.isPaused)
    return (
      fault !== 'handOver' || (plan.shape !== 'single' && !this.isAsync && this.#site().problem === undefined)
    )
  }

  #begin(fault: Fault, machine: ServerMachine): void {
    const { random } = this.#stage
    const site = this.#site()
    const { leading = machine, machines } = site
    const forMs = 200 + randomBelow(random, 2500)
    const actions: Record<Fault, () => unknown> = {
      crash: () => this.#crash(machine),
      diskCrash: () => this.#crashInJob(machine),
      stop: () => machine.system && !machine.process.isPaused && machine.restart(),
      pause: () => this.#pause(machine, forMs),
      outage: () => this.#bucket.cutOff(machines, forMs),
      ownOutage: () => this.#bucket.cutOff([machine], 2 * forMs),
      damage: () => this.#bucket.damage(2 * forMs),
      fullDisk: () => this.#fill(machine, forMs),
      handOver: () =>
        site.handTo(
          oneOf(
            random,
            machines.filter((each) => each !== leading),
          ) ?? machine,
        ),
      twoLeaders: () => this.#pause(leading, 4 * DELETE_DELAY_MS + forMs),
    }
    noteEvent(this.#stage, fault, { on: machine.address, forMs })
    actions[fault]()
  }

  #crash(machine: ServerMachine): void {
    const how = this.isAsync ? 'kill' : draw(this.#stage.random, { kill: 2, lost: 1, torn: 2 })
    noteEvent(this.#stage, how === 'kill' ? how : 'powerLoss', { on: machine.address })
    machine.crash(how)
  }

  #crashInJob(machine: ServerMachine): void {
    const { disk } = machine
    // `tend` would not start a replaced machine again
    const isTended = (): boolean => this.#isOn && this.#site().machines.includes(machine)
    const { random } = this.#stage
    let stepsLeft = randomBelow(random, DISK_STEPS_MAX)
    disk.fail((op) => {
      if (isTended() && isStep(op) && stepsLeft-- === 0) disk.crashAt(op.index, randomBelow(random, 3) / 2)
      return false
    }, 'EIO')
  }

  #pause({ process }: ServerMachine, forMs: number): void {
    process.pause()
    this.#stage.clock.after(forMs, () => process.resume())
  }

  /** Segments and their directories find no space. */
  #fill({ disk }: ServerMachine, forMs: number): void {
    const end = disk.fail(({ kind, path }) => kind === 'write' && path.includes('/segment'), 'ENOSPC')
    this.#stage.clock.after(forMs, end)
  }
}
