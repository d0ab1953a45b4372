import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { draw } from '../draw.ts'
import type { Crash, World } from '../machine/machine.ts'
import { beginFault } from '../machine/machine-faults.ts'
import { Caller } from './caller.ts'
import { type Group, leadingOf } from './joined-groups.ts'
import { drainGroup, handOver } from './requests.ts'
import { anyOf, note, type Stage } from './stage.ts'

export const groupFaults = {
  crash: 2,
  crashSoon: 3,
  restart: 1,
  outage: 2,
  blackout: 1,
  pause: 2,
  slowDisk: 1,
  isolation: 2,
  groupCut: 2,
  oneWayCut: 1,
  brokenLink: 2,
  crashAndCut: 2,
} as const

export function slowSyncs(disk: ServerMachine['disk'], clock: World['clock'], delayMs: () => number): void {
  disk.slowDown(
    ({ kind }) => kind === 'datasync',
    () => new Promise((resolve) => void clock.after(delayMs(), resolve)),
  )
}

/** The faults of joined groups and their NameServer. An operator changes the cluster meanwhile. */
export class GroupFaults {
  readonly shape = 'joined cluster'
  readonly operator: Caller
  readonly #stage: Stage
  readonly #ends: (() => void)[] = []
  readonly #slowed = new WeakSet<object>()

  constructor(stage: Stage) {
    this.#stage = stage
    this.operator = new Caller(stage.world, '10.0.1.4')
  }

  get machines(): ServerMachine[] {
    return [this.#stage.site.namesrv, ...this.#stage.site.machines]
  }

  get leading(): ServerMachine | undefined {
    const { keeper } = this.#stage.site
    return keeper && leadingOf(keeper)
  }

  /** Adds a group, drains one, or hands the catalogue over. */
  async operate(): Promise<void> {
    const { log, random, site } = this.#stage
    const event = draw(random, { 'late group': site.groups.length < 5 ? 2 : 0, 'hand-over': 3, drain: 0.5 })
    const { name } = anyOf(random, site.groups)
    log.info({ event, name }, 'OPERATION')
    if (event === 'late group') site.add(`late${site.groups.length}`, draw(random, { single: 4, raft: 1 }))
    else if (
      !(await this.operator.succeeds(
        this.leading ?? anyOf(random, site.machines),
        event === 'drain' ? drainGroup('c') : handOver(name),
      ))
    )
      return
    note(this.#stage, event)
  }

  strike(): string {
    const { log, random, site } = this.#stage
    const group = anyOf(random, [site.keeper, undefined]) ?? anyOf(random, site.groups)
    const member = anyOf(random, [leadingOf(group), undefined]) ?? anyOf(random, group.machines)
    const machine = randomBelow(random, 8) === 0 ? site.namesrv : member
    const fault = draw(random, groupFaults)
    log.info({ group: group.name, machine: machine.address }, 'TARGET')
    this.#begin(fault, group, machine)
    return fault
  }

  endFaults(): void {
    for (const end of this.#ends.splice(0)) end()
    this.#stage.world.network.healAll()
  }

  /** Restarts what has crashed, and lets the syncs of new disks take time. */
  tend(): void {
    const { clock, random } = this.#stage.world
    for (const machine of this.machines) {
      if (machine.disk.hasCrashed) this.#crash(machine)
      if (this.#slowed.has(machine.disk)) continue
      this.#slowed.add(machine.disk)
      slowSyncs(machine.disk, clock, () => randomBelow(random, 20))
    }
  }

  /** In one or both directions. */
  breakLink(one: ServerMachine, other: ServerMachine): void {
    const { random, world } = this.#stage
    const way = anyOf(random, ['in', 'out', 'both'])
    if (way !== 'in') world.network.cut(one.address, other.address)
    if (way !== 'out') world.network.cut(other.address, one.address)
  }

  /** Keeps machines down until the faults end. */
  takeDown(machines: readonly ServerMachine[]): void {
    for (const machine of machines) {
      machine.retire()
      const { process } = machine
      this.#ends.push(() => process.run(() => machine.start()))
    }
  }

  #begin(fault: keyof typeof groupFaults, { machines }: Group, machine: ServerMachine): void {
    const { random } = this.#stage
    if (fault === 'crash') this.#crash(machine)
    else if (fault === 'restart') machine.process.run(() => void (machine.system && machine.restart()))
    else if (fault === 'outage') this.takeDown(machines)
    else if (fault === 'blackout')
      for (const each of anyOf(random, [machines, this.machines])) this.#crash(each)
    else if (fault === 'isolation') this.#cutOff([machine], 'partition')
    else if (fault === 'groupCut') this.#cutOff(machines, 'partition')
    else if (fault === 'oneWayCut') this.#cutOff([machine], 'cut')
    else if (fault === 'brokenLink') this.breakLink(machine, anyOf(random, this.#leadersBeside(machine)))
    else if (fault === 'crashAndCut') this.#crashAndCut(machine)
    else this.#ends.push(beginFault(fault, machine, random))
  }

  /** A group without a leader has its first machine instead. */
  #leadersBeside(machine: ServerMachine): ServerMachine[] {
    const leaders = this.#stage.site.groups.flatMap((group) => leadingOf(group) ?? group.machines[0] ?? [])
    return leaders.filter((each) => each !== machine)
  }

  /** The machine misses changes, and cannot get them when it starts a second later. */
  #crashAndCut(machine: ServerMachine): void {
    this.#crash(machine)
    const timer = machine.clock.after(990, () => this.#cutOff([machine], 'partition'))
    this.#ends.push(() => timer.cancel())
  }

  /** Clients still reach the machines. */
  #cutOff(inside: readonly ServerMachine[], how: 'cut' | 'partition'): void {
    for (const other of this.machines.filter((each) => !inside.includes(each)))
      for (const { address } of inside) this.#stage.world.network[how](other.address, address)
  }

  /** After a power loss, a master can be behind its slave, which an operator must then rebuild. */
  #crash(machine: ServerMachine): void {
    const { random, site } = this.#stage
    const hasSlave = site.groups.some(({ machines, shape }) => shape === 'pair' && machines[0] === machine)
    machine.crash(hasSlave ? 'kill' : anyOf<Crash>(random, ['kill', 'lost', 'torn']))
  }
}
