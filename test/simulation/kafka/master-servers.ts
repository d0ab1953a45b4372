import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { flags as serverFlags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { draw } from '../draw.ts'
import type { World } from '../machine/machine.ts'
import { beginFault, machineFaults } from '../machine/machine-faults.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'
import type { Servers } from './servers.ts'

const faults = { ...machineFaults, crashSoon: 4, kill: 2, powerLoss: 2, restart: 1 } as const
const pairFaults = { takeover: 3, slaveKill: 1, slaveCut: 2 } as const
const noPair = { takeover: 0, slaveKill: 0, slaveCut: 0 } as const

const SLAVE = { brokerRole: 'SLAVE', brokerId: '1' } as const

type Flags = Readonly<Record<string, string>>

interface Options {
  readonly hasSlave: boolean
  /** Makes rare cases likely: the promotion of a sync slave, or power losses of a single broker with ASYNC_FLUSH. */
  readonly isStressed: boolean
  readonly failed: (error: unknown) => void
}

const STRESSED = { pair: { takeover: 30 }, single: { powerLoss: 100 } } as const

/** One broker, or a master with a slave. */
export class MasterServers implements Servers {
  readonly shape: 'single' | 'pair'
  hasLost = false
  hasLostSeen = false
  hasLostLate = false
  mayRetire = false
  leading: ServerMachine
  readonly #world: World
  readonly #flags: Flags
  readonly #masterFlags: Flags
  readonly #isSyncFlush: boolean
  /** Whether a machine with ASYNC_FLUSH may lose power. */
  readonly #mayLose: boolean
  readonly #stressed: { takeover?: number; powerLoss?: number } = {}
  readonly #failed: (error: unknown) => void
  readonly #ends: (() => void)[] = []
  #slave: ServerMachine | undefined
  #hasChanged = false
  #wasSlaveAway = false

  constructor(world: World, flags: Flags, { failed, hasSlave, isStressed }: Options) {
    const { random } = world
    this.shape = hasSlave ? 'pair' : 'single'
    this.#world = world
    this.#failed = failed
    if (isStressed) this.#stressed = STRESSED[this.shape]
    this.#isSyncFlush = !isStressed && randomBelow(random, 2) === 0
    // a master that has lost what its slave has waits for an operator
    this.#mayLose = !hasSlave && (isStressed || randomBelow(random, 3) > 0)
    const isSync = hasSlave && (isStressed || randomBelow(random, 2) === 0)
    const isByTopic = hasSlave && !isSync && 'kafkaListenPort' in flags && randomBelow(random, 2) === 0
    this.#masterFlags = { brokerRole: isSync ? 'SYNC_MASTER' : 'ASYNC_MASTER', brokerId: '0' }
    this.#flags = {
      ...{ ...serverFlags, ...flags, flushDiskType: this.#isSyncFlush ? 'SYNC_FLUSH' : 'ASYNC_FLUSH' },
      ...(hasSlave && { brokerName: 'pair', haSecret: 'secret', inSyncReplicas: isSync ? '2' : '1' }),
      ...(isByTopic && { kafkaMinInsyncReplicas: '2' }),
    }
    this.leading = this.#machineAt('10.0.0.1', this.#masterFlags)
    if (hasSlave) this.#slave = this.#machineAt('10.0.0.2', SLAVE)
  }

  get machines(): readonly ServerMachine[] {
    return this.#slave ? [this.leading, this.#slave] : [this.leading]
  }

  get leader(): Broker | undefined {
    return this.leading.process.isDead ? undefined : this.leading.system?.broker
  }

  get isWhole(): boolean {
    const end = this.leader?.store.log.end
    return this.machines.every(({ system }) => system?.broker && system.broker.store.log.end === end)
  }

  strike(): string {
    const { network, random } = this.#world
    const [master, slave] = [this.leading, this.#slave]
    const fault = draw(random, { ...faults, ...(slave ? pairFaults : noPair), ...this.#stressed })
    this.#wasSlaveAway ||= fault === 'slaveCut' || fault === 'slaveKill'
    if (fault === 'kill') master.crash('kill')
    else if (fault === 'powerLoss') this.#losePower()
    else if (fault === 'restart') {
      if (master.system) master.restart().catch(this.#failed)
    } else if (fault === 'takeover') return this.#takeOver()
    else if (fault === 'slaveKill') slave?.crash('kill')
    else if (fault !== 'slaveCut') this.#ends.push(beginFault(fault, master, random))
    else if (slave) {
      network.partition(master.address, slave.address)
      this.#ends.push(() => network.heal(master.address, slave.address))
    }
    return fault
  }

  endFaults(): void {
    for (const end of this.#ends.splice(0)) end()
  }

  tend(): void {
    // an operator has promoted it
    if (this.#slave?.system?.broker?.role.isSlave === false)
      [this.leading, this.#slave] = [this.#slave, this.leading]
    if (!this.leading.disk.hasCrashed) return
    if (randomBelow(this.#world.random, 2) === 0) this.leading.crash('kill')
    else this.#losePower()
  }

  #losePower(): void {
    const how = randomBelow(this.#world.random, 2) === 0 ? 'lost' : 'torn'
    const isLoss = !this.#isSyncFlush && this.#mayLose
    // a torn end looks like damage
    this.mayRetire = true
    this.hasLost ||= isLoss
    this.hasLostSeen ||= isLoss
    this.#world.log.info({ how, isLoss, isSyncFlush: this.#isSyncFlush }, 'POWER LOSS')
    this.leading.crash(this.#isSyncFlush || isLoss ? how : 'kill')
  }

  /** The machine of the master is lost. This happens once, as the new slave may not have all messages yet. */
  #takeOver(): string {
    const [old, next] = [this.leading, this.#slave]
    if (!next || this.#hasChanged) return 'none'
    this.#hasChanged = true
    this.hasLostSeen = true
    const isAsync = this.#masterFlags.brokerRole === 'ASYNC_MASTER'
    this.hasLost = isAsync && this.#flags.kafkaMinInsyncReplicas === undefined
    this.mayRetire ||= isAsync
    const copiedEnd = next.system?.broker?.store.log.end ?? Number.POSITIVE_INFINITY
    this.hasLostLate = this.#wasSlaveAway && (this.leader?.store.confirmedEnd ?? 0) > copiedEnd
    old.retire()
    this.endFaults()
    this.leading = next
    next.configure(this.#masterFlags)
    next.crash('kill')
    this.#slave = this.#machineAt('10.0.0.3', SLAVE)
    this.#slave.start()
    return 'takeover'
  }

  #machineAt(address: string, role: Flags): ServerMachine {
    const flags = { ...this.#flags, ...role }
    const machine: ServerMachine = new ServerMachine(this.#world, address, {
      ...{ part: 'broker', flags, capacityBytes: CAPACITY_BYTES },
      // a start cannot tell half a write from an acknowledged record that the disk has damaged
      onServing: () => {
        this.mayRetire ||= machine.system?.broker?.store.recovery?.cut !== undefined
      },
    })
    return machine
  }
}
