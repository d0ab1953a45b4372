import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { slowSyncs } from '../catalogue/group-faults.ts'
import { type Group, leadingOf } from '../catalogue/joined-groups.ts'
import { anyOf, note, type Stage } from '../catalogue/stage.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import type { KafkaStage } from '../kafka/kafka-stage.ts'
import type { Crash } from '../machine/machine.ts'
import { type Aim, nameOf, type Occurrence } from './steps.ts'

/** Waits for a step, and then makes its coordinator, its participant or all brokers fail. */
export class SpreadFaults {
  /** The ledger's step at the last fault that may have taken acknowledged writes. 0: none. */
  lostAt = 0
  /** Then records can be lost that consumers have seen before their acknowledgement. */
  hasPromoted = false
  /** See `Servers`. */
  mayRetire = false
  /** Until its step has come. */
  aim: Aim | undefined
  readonly #stage: Stage & KafkaStage
  readonly #ends: (() => void)[] = []
  readonly #slowed = new WeakSet<object>()

  constructor(stage: Stage & KafkaStage) {
    this.#stage = stage
  }

  onStep(occurrence: Occurrence): void {
    const { aim } = this
    const { log, random, world } = this.#stage
    log.debug(occurrence, 'STEP')
    if (aim?.step.name !== occurrence.name) return
    this.aim = undefined
    const strike = (): void => this.#strike(aim, occurrence)
    // before or after the writes and responses of this turn
    if (randomBelow(random, 2) === 0) queueMicrotask(strike)
    else world.clock.after(0, strike)
  }

  endFaults(): void {
    this.#stage.log.info({}, 'FAULTS END')
    for (const end of this.#ends.splice(0)) end()
    this.#stage.world.network.healAll()
  }

  /** Lets the syncs of started brokers take time. */
  tend(): void {
    const { clock, random } = this.#stage.world
    for (const { disk, system } of this.#stage.site.machines) {
      if (!system || this.#slowed.has(disk)) continue
      this.#slowed.add(disk)
      this.mayRetire ||= system.broker?.store.recovery?.cut !== undefined
      slowSyncs(disk, clock, () => 2 + randomBelow(random, randomBelow(random, 10) === 0 ? 60 : 6))
    }
  }

  #strike(aim: Aim, step: Occurrence): void {
    const { log, random, site, world } = this.#stage
    const { fault, role } = aim.blow
    const targets = role === 'all' ? site.machines : [this.#targetOf(aim, step)]
    log.info({ ...step, fault, role, targets: targets.map(({ address }) => address) }, 'EVENT')
    note(this.#stage, nameOf(aim))
    if (fault === 'late' && step.hold) world.clock.after(randomBelow(random, 1500), step.hold())
    for (const machine of targets) {
      if (fault === 'kill') machine.crash('kill')
      else if (fault === 'powerLoss') this.#losePower(machine)
      else if (fault === 'partition') this.#cutOff(machine)
      else if (fault === 'pause') this.#pause(machine)
    }
  }

  /** If the host of a role is unknown, the leader of any other group has it. */
  #targetOf({ blow, step }: Aim, occurrence: Occurrence): ServerMachine {
    const { random, site } = this.#stage
    const host = blow.role === step.at ? occurrence.host : occurrence.other
    const other = anyOf(
      random,
      site.groups.filter((group) => !has(group, occurrence.host)),
    )
    return (
      site.machines.find(({ address }) => address === host) ??
      leadingOf(other) ??
      anyOf(random, other.machines)
    )
  }

  #pause({ process }: ServerMachine): void {
    process.pause()
    this.#ends.push(() => process.resume())
  }

  /** In one or both directions. Clients still reach the machine. */
  #cutOff({ address }: ServerMachine): void {
    const { random, site, world } = this.#stage
    const way = anyOf(random, ['in', 'out', 'both', 'both'])
    for (const other of site.machines.filter((each) => each.address !== address)) {
      if (way !== 'in') world.network.cut(address, other.address)
      if (way !== 'out') world.network.cut(other.address, address)
    }
  }

  #losePower(machine: ServerMachine): void {
    const { random, site } = this.#stage
    const group = site.groups.find((each) => has(each, machine.address)) as Group
    if (group.shape === 'pair') {
      // a master that has lost what its slave has would wait for an operator
      if (machine === group.machines[0] && !this.hasPromoted) this.#promote(group)
      else machine.crash('kill')
      return
    }
    // a torn end looks like damage
    this.mayRetire ||= group.shape === 'single' || !site.isSyncFlush
    if (!site.isSyncFlush) this.lostAt = this.#stage.ledger.next()
    machine.crash(anyOf<Crash>(random, ['lost', 'lost', 'torn']))
  }

  /** The master returns as an empty slave. */
  #promote({ machines: [master, slave] }: Group): void {
    this.hasPromoted = true
    note(this.#stage, 'slave promoted')
    master?.configure({ brokerRole: 'SLAVE', brokerId: '1' })
    master?.loseDisk()
    slave?.configure({ brokerRole: 'SYNC_MASTER', brokerId: '0' })
    slave?.crash('kill')
  }
}

function has({ machines }: Group, host: string): boolean {
  return machines.some(({ address }) => address === host)
}
