import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { draw } from '../draw.ts'
import type { World } from '../machine/machine.ts'
import type { Command } from '../raft/administering.ts'
import { type RaftFault, RaftFaults, raftFaults } from '../raft/raft-faults.ts'
import { SimulatedGroup } from '../raft/simulated-group.ts'
import type { Servers } from './servers.ts'

/** These test the group itself, and the part `raft` has them. */
const LEFT_OUT = { lostDeletion: 0, damagedLog: 0, damagedJournal: 0, addMember: 0, removeMember: 0 } as const

const REPAIRS = { damagedLog: 12, decayedLogs: 12, lostDisk: 12 } as const

interface Options {
  readonly commands: Command[]
  /** Makes repairs likely: of damaged log files, and of members without their disks. */
  readonly isStressed?: boolean
  /** Is tried until it has begun. The later faults are drawn. */
  readonly firstFault?: RaftFault | undefined
  readonly failed: (error: unknown) => void
}

/** A Raft group of three members. */
export class GroupServers implements Servers {
  readonly shape = 'group'
  readonly #world: World
  readonly #group: SimulatedGroup
  readonly #faults: RaftFaults
  readonly #isLazy: boolean
  readonly #weights: Readonly<Record<keyof typeof raftFaults, number>>
  #firstFault: RaftFault | undefined

  constructor(
    world: World,
    flags: Readonly<Record<string, string>>,
    { commands, failed, firstFault, isStressed }: Options,
  ) {
    const isLazy = randomBelow(world.random, 3) === 0
    const group = new SimulatedGroup(world, 3, { ...flags, raftAckFrom: isLazy ? 'PAGE_CACHE' : 'DISK' })
    this.#world = world
    this.#isLazy = isLazy
    this.#firstFault = firstFault
    this.#weights = { ...raftFaults, ...LEFT_OUT, blackout: 3, ...(isStressed && REPAIRS) }
    this.#group = group
    this.#faults = new RaftFaults({ world, group, commands, isLazy, mayLose: true, failed })
  }

  get machines(): readonly ServerMachine[] {
    return this.#group.machines
  }

  get leading(): ServerMachine | undefined {
    return this.#group.leaders[0]
  }

  get leader(): Broker | undefined {
    return this.#group.leader
  }

  get isWhole(): boolean {
    return this.#group.isWhole
  }

  get hasLost(): boolean {
    return this.#faults.hasLost
  }

  get hasLostSeen(): boolean {
    return this.hasLost
  }

  get mayRetire(): boolean {
    return this.#isLazy
  }

  strike(): string {
    const fault = this.#firstFault ?? draw(this.#world.random, this.#weights)
    if (!this.#faults.begin(fault, this.#group.drawTarget())) return 'none'
    this.#firstFault = undefined
    return fault
  }

  endFaults(): void {
    this.#faults.endAll()
  }

  tend(): void {
    for (const machine of this.machines) {
      if (machine.disk.hasCrashed) this.#faults.crash(machine, !this.#isLazy)
      this.#faults.addLatency(machine)
    }
  }
}
