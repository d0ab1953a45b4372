import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { RaftStatus } from '#ternmq/protocol/body/replication-status.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import type { World } from '../machine/machine.ts'

export const CAPACITY_BYTES = 256 * 1024 * 1024

/** The machines of the members of a Raft group. That of n0 has the address 10.0.0.1. */
export class SimulatedGroup {
  readonly machines: ServerMachine[] = []
  readonly #world: World
  readonly #flags: Readonly<Record<string, string>>

  constructor(world: World, count: number, more: Readonly<Record<string, string>>) {
    this.#world = world
    this.#flags = more
    for (let index = 0; index < count; index++) this.add(count)
  }

  /** Adds a machine that is not started yet. */
  add(peerCount = this.machines.length + 1): ServerMachine {
    const index = this.machines.length
    const peers = Array.from({ length: peerCount }, (_, each) => `n${each}-10.0.0.${each + 1}:40911`)
    const machine = new ServerMachine(this.#world, `10.0.0.${index + 1}`, {
      part: 'broker',
      capacityBytes: CAPACITY_BYTES,
      flags: {
        ...flags,
        ...{
          connectionsPerAddressMax: '1000',
        },
        ...{ enableDLegerCommitLog: 'true', dLegerPeers: peers.join(';'), dLegerSelfId: `n${index}` },
        ...{ haSecret: 'secret', raftLingerMs: '3000', ...this.#flags },
      },
    })
    this.machines.push(machine)
    return machine
  }

  nameOf(machine: ServerMachine): string {
    return `n${this.machines.indexOf(machine)}`
  }

  /** Undefined while it does not run. */
  brokerOf({ process, system }: ServerMachine): Broker | undefined {
    return process.isDead ? undefined : system?.broker
  }

  /** The machines whose brokers lead, or think so. That of the highest term comes first. */
  get leaders(): ServerMachine[] {
    const termOf = (machine: ServerMachine): number => this.brokerOf(machine)?.replication?.term ?? 0
    const leaders = this.machines.filter((machine) => this.brokerOf(machine)?.role.isSlave === false)
    return leaders.sort((one, other) => termOf(other) - termOf(one))
  }

  get leader(): Broker | undefined {
    const [machine] = this.leaders
    return machine && this.brokerOf(machine)
  }

  get status(): RaftStatus | undefined {
    return this.leader?.replication?.status().raft
  }

  /** The machines that the leader has as voters. */
  get voters(): ServerMachine[] {
    const members = this.status?.members.filter(({ role }) => role === 'LEADER' || role === 'FOLLOWER') ?? []
    return this.machines.filter((machine) => members.some(({ name }) => name === this.nameOf(machine)))
  }

  /** Whether at least three voters run, and nothing is missing at any member. Then one may lose data. */
  get isWhole(): boolean {
    const { status, voters } = this
    const end = this.leader?.store.log.end
    const isSound = (machine: ServerMachine): boolean =>
      this.brokerOf(machine)?.store.log.writtenEnd === end && machine.system?.refusal === undefined
    const isSettled = status?.members.every(
      ({ problem, role }) =>
        problem.includes('removed') || (problem === '' && role !== 'LEARNER' && role !== 'JOINING'),
    )
    return (
      voters.length >= 3 &&
      voters.length === status?.voterCount &&
      isSettled === true &&
      voters.every(isSound)
    )
  }

  /** Whether the leader knows the present store of each member. */
  get knowsAllStores(): boolean {
    return this.status?.members.every(({ role }) => ['LEADER', 'FOLLOWER', 'LEARNER'].includes(role)) === true
  }

  /** Whether it has stopped because a voter's store is gone, and tells the operator to recover. */
  get asksForRecovery(): boolean {
    const asks = ({ system }: ServerMachine): boolean =>
      /the previous store of .*broker recover/.test(system?.refusal ?? '')
    return this.leaders.length === 0 && this.machines.some(asks)
  }

  /** Mostly the leader. */
  drawTarget(): ServerMachine {
    const { random } = this.#world
    const leader = randomBelow(random, 5) < 3 ? this.leaders[0] : undefined
    return leader ?? this.drawAny()
  }

  drawAny(): ServerMachine {
    return this.machines[randomBelow(this.#world.random, this.machines.length)] as ServerMachine
  }
}
