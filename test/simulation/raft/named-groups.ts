import assert from 'node:assert/strict'
// the command line loads it on demand, which would take real time
import '#ternmq/admin/cli/run-verb.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { deleteBelow } from '#ternmq/store/files/delete-below.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { type CliRun, TestCli } from '../../harness/test-cli.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { Machine, type World } from '../machine/machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { CAPACITY_BYTES } from './simulated-group.ts'

const WAIT_MS_MAX = 60_000

export type Three = [ServerMachine, ServerMachine, ServerMachine]

/** Machines for Raft groups that all have the name broker-a. Machine 1 has the address 10.0.0.1. */
export class NamedGroups {
  readonly clock = new SimulationClock(1_795_000_000_000)
  readonly world: World
  readonly namesrv: ServerMachine
  readonly cli: TestCli
  /** The bodies of the acknowledged messages. */
  readonly sent: string[] = []
  /** The machines on which a broker has begun to lead since the last `clear`. */
  readonly leaders = new Set<ServerMachine>()
  readonly #machines = new Map<number, ServerMachine>()
  readonly #namesrvAddr: string
  readonly #isEmbedded: boolean
  readonly #tool: Machine

  /** @param isEmbedded whether each machine has a NameServer. Those of machines 1 to 3 are in use then */
  constructor(isEmbedded = false) {
    const { clock } = this
    const random = new SeededRandom('one name')
    this.world = {
      clock,
      log: SILENT_LOG,
      random,
      network: new SimulatedNetwork(clock, random.fork('network')),
    }
    this.#isEmbedded = isEmbedded
    this.#namesrvAddr = (isEmbedded ? [1, 2, 3] : [9]).map((number) => `10.0.0.${number}:9876`).join(';')
    this.namesrv = this.startNamesrv(9)
    this.#tool = new Machine(this.world, '10.0.0.20', CAPACITY_BYTES)
    this.cli = Object.assign(new TestCli({ namesrv: this.#namesrvAddr }), { clock, host: this.#tool.host })
  }

  startNamesrv(number: number): ServerMachine {
    const machine = new ServerMachine(this.world, `10.0.0.${number}`, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    machine.start()
    return machine
  }

  /** Sets up these machines as n0, n1 and so on, without starting them. They keep their disks. */
  members<const Numbers extends readonly number[]>(
    numbers: Numbers,
    more: Readonly<Record<string, string>> = {},
  ): { -readonly [Index in keyof Numbers]: ServerMachine } {
    const dLegerPeers = numbers.map((number, index) => `n${index}-10.0.0.${number}:40911`).join(';')
    const common = {
      enableDLegerCommitLog: 'true',
      haSecret: 'secret',
      raftLingerMs: '0',
      connectionsPerAddressMax: '1000',
    }
    return numbers.map((number, index) => {
      const options = {
        part: this.#isEmbedded ? 'both' : 'broker',
        flags,
        capacityBytes: CAPACITY_BYTES,
      } as const
      const info = (_: object, text: string): void => {
        if (text === 'this member is the leader') this.leaders.add(machine)
      }
      const world = { ...this.world, log: { ...SILENT_LOG, info } }
      const machine: ServerMachine =
        this.#machines.get(number) ?? new ServerMachine(world, `10.0.0.${number}`, options)
      this.#machines.set(number, machine)
      machine.configure({
        ...common,
        brokerName: 'broker-a',
        defaultTopicQueueNums: '1',
        namesrvAddr: this.#namesrvAddr,
        dLegerPeers,
        dLegerSelfId: `n${index}`,
        ...more,
      })
      return machine
    }) as { -readonly [Index in keyof Numbers]: ServerMachine }
  }

  /** Starts a group on machines 1 to 3, and sends a message. Machine 1 leads. */
  async begin(): Promise<Three> {
    const group = this.members([1, 2, 3])
    await this.start(group)
    await this.send('first')
    return group
  }

  /** Starts the machines that do not run, and waits until all are in sync. */
  async start(group: readonly ServerMachine[]): Promise<void> {
    for (const machine of group) if (!machine.system) machine.start()
    await this.untilInSync(group)
  }

  async untilInSync(group: readonly ServerMachine[]): Promise<void> {
    await this.until(() => group.every(({ system }) => system?.broker?.replication?.status().self.isInSync))
    // for the registrations
    await this.clock.advance(2500)
  }

  async untilRefusing(machines: readonly ServerMachine[], reason: RegExp): Promise<void> {
    await this.until(() => machines.every(({ system }) => reason.test(system?.refusal ?? '')))
  }

  async until(isDone: () => boolean): Promise<void> {
    for (const endMs = this.clock.monoMs() + WAIT_MS_MAX; !isDone(); await this.clock.advance(250))
      if (this.clock.monoMs() > endMs)
        assert.fail(
          [...this.#machines.values()]
            .map(({ address, system }) => `${address}: ${system ? system.refusal : 'down'}`)
            .join('\n'),
        )
  }

  async send(body: string): Promise<void> {
    const { status } = await this.asClient((client) => client.producer().send({ topic: 'orders', body }))
    assert.equal(status, 'SEND_OK')
    this.sent.push(body)
    // followers learn of the commit
    await this.clock.advance(500)
  }

  /** Checks that the routes have exactly these machines, and that they get a new message after all earlier ones. */
  async expectInService(group: readonly ServerMachine[]): Promise<void> {
    const { brokerAddrTable } = await this.asClient(({ admin }) => admin.clusterInfo())
    const routed = [...(brokerAddrTable.get('broker-a')?.brokerAddrs.values() ?? [])]
    assert.deepEqual(routed.sort(), group.map(({ address }) => `${address}:10911`).sort())
    await this.send(`message ${this.sent.length}`)
    for (const { system } of group)
      assert.deepEqual(
        storedMessages(system?.broker ?? assert.fail(), 'orders').map(({ body }) => body.toString()),
        this.sent,
      )
  }

  async run(words: string): Promise<CliRun> {
    // commands load this on demand, which takes real time
    await import('#ternmq/admin/cli/run-verb.ts')
    return this.clock.advanceUntilSettled(this.cli.run(...words.split(' ')), WAIT_MS_MAX)
  }

  asClient<Result>(
    use: (client: Client) => Promise<Result>,
    { host }: Machine = this.#tool,
  ): Promise<Result> {
    const result = connect({ namesrv: this.#namesrvAddr, host }).then((client) =>
      use(client).finally(() => client.close()),
    )
    return this.clock.advanceUntilSettled(result, WAIT_MS_MAX)
  }
}

export function retire(machines: readonly ServerMachine[]): void {
  for (const machine of machines) machine.retire()
}

/** The step of a manual recovery. */
export function deleteRaftFolder({ disk }: ServerMachine): void {
  deleteBelow(disk, '/store/ternmq/raft')
  disk.rmdirSync('/store/ternmq/raft')
}

/** Leaves a store as a restore does, or a manual recovery after 0.2.0: without a trace of its group. */
export function forgetGroup(machine: ServerMachine): void {
  deleteRaftFolder(machine)
  for (const name of machine.disk.listSync('/store/ternmq'))
    if (name.startsWith('raft-')) machine.disk.unlinkSync(`/store/ternmq/${name}`)
}
