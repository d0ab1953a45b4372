import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
// a later `import()` then reads no file, and takes no simulated time
import '#ternmq/cluster/catalogue-code.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { NAMESRV } from '../kafka/fault-steps.ts'
import type { World } from '../machine/machine.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'

export const ROOT = { accessKey: 'root', secretKey: 'root-secret' } as const

const FLAGS = {
  ...flags,
  connectionsPerAddressMax: '1000',
  autoCreateTopicEnable: 'false',
} as const

const USER_FLAGS = {
  authenticationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: ROOT.accessKey, password: ROOT.secretKey }),
  innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"inner-secret"}',
} as const

const SIZES = { single: 1, pair: 2, raft: 3 } as const

export interface Group {
  readonly name: string
  readonly shape: keyof typeof SIZES
  readonly machines: readonly ServerMachine[]
}

interface Options {
  readonly isSyncFlush?: boolean
  /** For all servers. Default: those for authentication. */
  readonly flags?: Readonly<Record<string, string>>
  /** Brokers at these addresses start with a copy of the disk. */
  readonly disks?: ReadonlyMap<string, FaultyDisk> | undefined
}

/** A NameServer and the groups of one catalogue. Each server has its own machine. */
export class JoinedGroups {
  readonly namesrv: ServerMachine
  readonly groups: Group[] = []
  /** Otherwise a power loss can take messages from a single broker, but no change of the catalogue. */
  readonly isSyncFlush: boolean
  readonly #world: World
  readonly #flags: Readonly<Record<string, string>>
  readonly #disks: Options['disks']

  constructor(world: World, { disks, flags: more = USER_FLAGS, isSyncFlush = false }: Options = {}) {
    this.#flags = { ...FLAGS, ...more }
    this.#disks = disks
    this.isSyncFlush = isSyncFlush
    this.#world = world
    this.namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags: this.#flags,
      capacityBytes: CAPACITY_BYTES,
    })
    this.namesrv.start()
  }

  get machines(): ServerMachine[] {
    return this.groups.flatMap(({ machines }) => machines)
  }

  /** Those that run. */
  get brokers(): Broker[] {
    return this.machines.flatMap((machine) => brokerOf(machine) ?? [])
  }

  get keeper(): Group | undefined {
    return this.groups.find((group) => leaderOf(group)?.catalogue.isKeeper)
  }

  /** Whether all brokers serve, and have applied the same revision. */
  get isSettled(): boolean {
    const head = this.brokers[0]?.catalogue.position.head
    const isCurrent = (machine: ServerMachine): boolean => {
      const catalogue = brokerOf(machine)?.catalogue
      return (
        catalogue?.isJoined === true &&
        catalogue.applied === head &&
        catalogue.position.head === head &&
        !machine.system?.refusal
      )
    }
    return (
      this.machines.every(isCurrent) &&
      this.groups.every(leaderOf) &&
      (this.#flags.authenticationEnabled ? this.namesrv.system?.users : this.namesrv.system) !== undefined
    )
  }

  /** A line for each broker. */
  get state(): string {
    const lines = this.machines.map((machine) => {
      const { applied, position } = brokerOf(machine)?.catalogue ?? {}
      return `${machine.address}: revision ${applied} of ${position?.head} ${machine.system?.refusal ?? ''}`
    })
    return lines.join('\n')
  }

  /** Starts a group. The first one founds the catalogue. */
  add(name: string, shape: Group['shape'], more: Options['flags'] = {}): Group {
    const number = 256 + this.groups.length
    const hosts = Array.from(
      { length: SIZES[shape] },
      (_, index) => `10.${number >> 8}.${number & 255}.${index + 1}`,
    )
    const machines = hosts.map(
      (host, index) =>
        new ServerMachine(this.#world, host, {
          part: 'broker',
          capacityBytes: CAPACITY_BYTES,
          flags: {
            ...{ ...this.#flags, namesrvAddr: `${NAMESRV}:9876`, haSecret: 'secret' },
            ...{ brokerName: name, catalogueGroup: this.groups[0]?.name ?? name },
            ...(this.isSyncFlush && shape !== 'raft' && { flushDiskType: 'SYNC_FLUSH' }),
            ...(shape === 'raft' && { raftAckFrom: 'DISK' }),
            ...more,
            ...roleFlags(shape, hosts, index),
          },
        }),
    )
    const group = { name, shape, machines }
    this.groups.push(group)
    for (const machine of machines) {
      const disk = this.#disks?.get(machine.address)
      if (disk) machine.replaceDisk(disk)
      machine.start()
    }
    return group
  }

  async close(): Promise<void> {
    for (const machines of [this.machines, [this.namesrv]])
      await this.#world.clock.advanceUntilSettled(
        Promise.all(machines.map(({ system }) => system?.close())),
        60_000,
      )
  }
}

/** Undefined while it does not run. */
export function brokerOf({ process, system }: ServerMachine): Broker | undefined {
  return process.isDead ? undefined : system?.broker
}

export function leadingOf({ machines }: Group): ServerMachine | undefined {
  return machines.find((machine) => brokerOf(machine)?.role.isSlave === false)
}

export function leaderOf(group: Group): Broker | undefined {
  return leadingOf(group)?.system?.broker
}

function roleFlags(shape: Group['shape'], hosts: readonly string[], index: number): Record<string, string> {
  if (shape !== 'raft') return index > 0 ? { brokerRole: 'SLAVE', brokerId: '1' } : {}
  const dLegerPeers = hosts.map((host, each) => `n${each}-${host}:40911`).join(';')
  return {
    enableDLegerCommitLog: 'true',
    dLegerPeers,
    dLegerSelfId: `n${index}`,
    raftLingerMs: '500',
  }
}
