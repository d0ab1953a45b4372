import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { LOG_FOLDER } from '../cluster/replica-state.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { StoreDamage } from '../cluster/store-damage.ts'
import type { World } from '../machine/machine.ts'
import { beginFault, type MachineFault, machineFaults } from '../machine/machine-faults.ts'
import { type Command, creationOf, DELETION } from './administering.ts'
import type { SimulatedGroup } from './simulated-group.ts'

const groupFaults = {
  kill: 3,
  powerLoss: 1.5,
  blackout: 1,
  restart: 1.5,
  outage: 2,
  isolation: 3,
  oneWayCut: 1.5,
  pairCut: 2,
  reset: 1,
  lostDisk: 1.5,
  lostWitness: 2,
  lostDeletion: 1,
  damagedLog: 1,
  damagedJournal: 1,
  addMember: 0.7,
  removeMember: 1,
  transfer: 1.5,
} as const

/** Faults and their weights. */
export const raftFaults = { ...machineFaults, ...groupFaults } as const

/** Faults that only the part `raft` has. Decay hits running members, and `decayedLogs` all of them. */
export const memberFaults = {
  damagedFile: 2,
  decayedFile: 1,
  decayedLogs: 2,
  slowSyncs: 1,
  clockSkew: 1.5,
} as const

/** Only schedules that stress it have `lostCreation`. */
export type RaftFault = keyof typeof raftFaults | keyof typeof memberFaults | 'lostCreation'

/** Faults that take data from a member. */
export const LOSSES: readonly RaftFault[] = [
  'lostDisk',
  'lostWitness',
  'damagedLog',
  'damagedJournal',
  'damagedFile',
  'decayedFile',
  'decayedLogs',
]

const HOUR_MS = 3_600_000
const SKEWS_MS = [-8 * HOUR_MS, -10_000, 10_000, 8 * HOUR_MS, 9000 * HOUR_MS]

interface Parts {
  readonly world: World
  readonly group: SimulatedGroup
  readonly commands: Command[]
  /** Whether members confirm from the page cache. */
  readonly isLazy: boolean
  /** Whether all of them may lose power all the same. The group must continue then, but with fewer messages. */
  readonly mayLose: boolean
  readonly failed: (error: unknown) => void
}

/** Makes the members of a group and their network fail, within what the group promises to survive. */
export class RaftFaults {
  readonly damage: StoreDamage
  /** Whether acknowledged messages may be lost. */
  hasLost = false
  /** Whether all lost their page caches before a lost disk was replaced. Then the group cannot be sure. */
  mayStop = false
  #hasLostDisk = false
  #isLossAhead = false
  #skewed: ServerMachine | undefined
  readonly #syncMs = new Map<ServerMachine, number>()
  readonly #parts: Parts
  readonly #slowed = new WeakSet<object>()
  readonly #ends: (() => void)[] = []

  constructor(parts: Parts) {
    this.#parts = parts
    this.damage = new StoreDamage(parts.world)
  }

  /** @returns false if the group need not survive this fault now */
  begin(fault: RaftFault, machine: ServerMachine): boolean {
    const { group, isLazy } = this.#parts
    const isLoss = LOSSES.includes(fault) || (isLazy && fault === 'powerLoss')
    if (isLoss && (!group.isWhole || this.#isWeakened)) return false
    if (isLazy && fault === 'blackout' && !this.#parts.mayLose) return false
    this.hasLost ||= isLazy && fault === 'blackout'
    this.#hasLostDisk ||= fault === 'lostDisk'
    this.mayStop ||= isLazy && fault === 'blackout' && this.#hasLostDisk && !group.knowsAllStores
    return this.#begin(fault, machine)
  }

  #begin(fault: RaftFault, machine: ServerMachine): boolean {
    const { world } = this.#parts
    if (fault === 'wallJump' || fault === 'clockSkew') this.#ends.push(() => machine.clock.setAhead(0))
    if (fault === 'slowSyncs' || fault === 'clockSkew') return this.#impair(fault, machine)
    if (fault in machineFaults) this.#ends.push(beginFault(fault as MachineFault, machine, world.random))
    else if (['isolation', 'oneWayCut', 'pairCut', 'reset'].includes(fault)) this.#cut(fault, machine)
    else if (['addMember', 'removeMember', 'transfer'].includes(fault)) return this.#change(fault, machine)
    else return this.#hit(fault, machine)
    return true
  }

  /** Lets each sync of the present disk take a moment, so that other things happen meanwhile. */
  addLatency(machine: ServerMachine): void {
    const { disk } = machine
    const { clock, random } = this.#parts.world
    if (this.#slowed.has(disk)) return
    this.#slowed.add(disk)
    disk.slowDown(
      ({ kind }) => kind === 'datasync',
      () =>
        new Promise(
          (resolve) => void clock.after(this.#syncMs.get(machine) ?? randomBelow(random, 20), resolve),
        ),
    )
  }

  endAll(): void {
    if (!this.#isLossAhead) for (const end of this.#ends.splice(0)) end()
  }

  /** Kills the process, in some cases with a power loss. */
  crash(machine: ServerMachine, mayLosePower: boolean): void {
    const kinds = mayLosePower ? (['kill', 'lost', 'torn'] as const) : (['kill'] as const)
    machine.crash(kinds[randomBelow(this.#parts.world.random, kinds.length)] ?? 'kill')
  }

  /** A member notices a damaged message only when it reads it. */
  get #isWeakened(): boolean {
    return !this.damage.isRepaired || this.#isLossAhead
  }

  #hit(fault: RaftFault, machine: ServerMachine): boolean {
    const { failed, group, world } = this.#parts
    const powerLoss = (): 'lost' | 'torn' => (randomBelow(world.random, 2) === 0 ? 'lost' : 'torn')
    if (!machine.system) return false
    if (fault === 'kill') machine.crash('kill')
    else if (fault === 'powerLoss') machine.crash(powerLoss())
    else if (fault === 'blackout') for (const each of group.machines) each.crash(powerLoss())
    else if (fault === 'restart') machine.restart().catch(failed)
    else if (fault === 'outage') this.#keepDown(machine)
    else if (fault === 'lostWitness') this.#loseWitness()
    else if (fault === 'lostDeletion') this.#loseCommand(machine, DELETION)
    else if (fault === 'lostCreation')
      this.#loseCommand(machine, creationOf(`Lost${randomBelow(world.random, 1e6)}`))
    else if (fault === 'lostDisk') machine.loseDisk()
    else return this.#damage(fault, machine)
    return true
  }

  #keepDown(machine: ServerMachine): void {
    machine.retire()
    const { process } = machine
    this.#ends.push(() => process.run(() => machine.start()))
  }

  /**
   * One follower misses some entries. Then another one loses them, and the leader goes down. These two must
   * not elect each other.
   */
  #loseWitness(): void {
    const { group, isLazy, world } = this.#parts
    const [leader] = group.leaders as [ServerMachine]
    const [behind, witness] = group.voters.filter((each) => each !== leader) as [ServerMachine, ServerMachine]
    world.network.partition(leader.address, behind.address)
    this.#isLossAhead = true
    const lose = (): void => {
      if (!this.#isLossAhead) return
      this.#isLossAhead = false
      if (isLazy) witness.crash('lost')
      else witness.loseDisk()
      this.#keepDown(leader)
      world.network.heal(leader.address, behind.address)
    }
    world.clock.after(400, lose)
  }

  /** A member that has just been cut off is asked to delete or create a topic. */
  #loseCommand(machine: ServerMachine, command: Command): void {
    this.#cut('isolation', machine)
    this.#parts.commands.push({ ...command, to: `${machine.address}:10911` })
  }

  #damage(fault: RaftFault, machine: ServerMachine): boolean {
    const { leader, voters } = this.#parts.group
    // a removed member has no replica, and only what is committed must be repaired
    if (!voters.includes(machine) || leader?.store.confirmedEnd !== leader?.store.log.end) return false
    if (fault === 'damagedLog') return this.damage.strike(machine, LOG_FOLDER)
    if (fault === 'damagedJournal') return this.damage.strike(machine, 'ternmq/raft/')
    if (fault === 'damagedFile') return this.damage.strike(machine)
    return fault === 'decayedFile' ? this.damage.decay([machine]) : this.damage.decay(voters, LOG_FOLDER)
  }

  /** Both faults outlast restarts. Only one machine ever has a skewed clock, so that a majority has the true time. */
  #impair(fault: RaftFault, machine: ServerMachine): boolean {
    const { group, world } = this.#parts
    if (fault === 'slowSyncs') {
      this.#syncMs.set(machine, 400 + randomBelow(world.random, 1000))
      this.#ends.push(() => this.#syncMs.delete(machine))
      return true
    }
    if (!group.isWhole || (this.#skewed ?? machine) !== machine) return false
    this.#skewed = machine
    machine.clock.setAhead(SKEWS_MS[randomBelow(world.random, SKEWS_MS.length)] ?? 0)
    return true
  }

  #cut(fault: RaftFault, machine: ServerMachine): void {
    const { group, world } = this.#parts
    const { network } = world
    const others = group.machines.filter((each) => each !== machine)
    const isOutward = randomBelow(world.random, 2) === 0
    const some =
      fault === 'isolation' || fault === 'oneWayCut'
        ? others
        : [others[randomBelow(world.random, others.length)]]
    for (const { address } of some as ServerMachine[]) {
      if (fault === 'reset') network.reset(machine.address, address)
      else if (fault !== 'oneWayCut') network.partition(machine.address, address)
      else network.cut(isOutward ? machine.address : address, isOutward ? address : machine.address)
      this.#ends.push(() => network.heal(machine.address, address))
    }
  }

  #change(fault: RaftFault, machine: ServerMachine): boolean {
    const { commands, group } = this.#parts
    const extFields = { name: group.nameOf(group.drawAny()) }
    if (fault === 'transfer') commands.push({ code: RequestCode.TERN_TRANSFER_LEADER, extFields })
    else if (fault === 'addMember' && group.machines.length < 5 && machine.system) group.add().start()
    else if (fault === 'removeMember' && group.voters.length > 3 && commands.length === 0)
      commands.push({ code: RequestCode.TERN_REMOVE_MEMBER, extFields })
    else return false
    return true
  }
}
