import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { TestEnd } from '../../harness/test-end.ts'
import { pathOf } from '../tool.ts'

/** A place with an address. */
export interface Machine {
  readonly host: string
  /** Its network device. */
  readonly device: string
  /** Command that runs another one there. Undefined at the place of the test itself. */
  readonly prefix?: readonly [string, ...string[]]
}

const SUBNET = '10.77.0'

/** The place of the test and its clients. It has the switch that connects all machines. */
export const HUB: Machine = { host: `${SUBNET}.1`, device: 'switch' }

/** A hardware address that no device has. Packets to it vanish without an error, as in a broken network. */
const NOWHERE = '02:00:00:00:00:01'

const LOSS_SLICE_MS = 20

/**
 * Machines as network namespaces. The test must have a network namespace of its own: nothing outside of it
 * is changed or can be reached.
 */
export class Network {
  readonly #cleanup: TestEnd
  #lastNumber = 1
  #cuts: (readonly [from: Machine, to: Machine])[] = []
  #losses: (() => void)[] = []

  constructor(cleanup: TestEnd) {
    this.#cleanup = cleanup
    // without an address of its own, the switch would change it whenever a machine is added
    ip(HUB, [`link add name ${HUB.device} address 02:00:00:00:00:02 type bridge`, ...startOf(HUB)])
  }

  /** Adds a machine. It exists until the next cleanup. */
  async add(): Promise<Machine> {
    const number = ++this.#lastNumber
    const keeper = spawn('unshare', ['--net', 'sh', '-c', 'echo && exec cat'])
    const ended = once(keeper, 'exit')
    this.#cleanup.after(async () => {
      keeper.kill('SIGKILL')
      await ended
    })
    await Promise.race([once(keeper.stdout, 'data'), ended])
    if (keeper.exitCode !== null) throw new Error(`unshare --net ended with ${keeper.exitCode}`)
    const prefix = ['nsenter', `--net=/proc/${keeper.pid}/ns/net`] as const
    const machine = { host: `${SUBNET}.${number}`, device: 'cable', prefix }
    ip(HUB, [
      `link add name port${number} type veth peer name ${machine.device} netns ${keeper.pid}`,
      `link set dev port${number} master ${HUB.device} up`,
    ])
    ip(machine, [`link set dev ${machine.device} address ${hardwareAddressOf(machine)}`, ...startOf(machine)])
    return machine
  }

  /** Drops the packets from each of some machines to each of others. */
  cutOneWay(senders: readonly Machine[], receivers: readonly Machine[]): void {
    for (const from of senders) {
      for (const to of receivers) {
        ip(from, [lineTo(from, to, NOWHERE)])
        this.#cuts.push([from, to])
      }
    }
  }

  cut(some: readonly Machine[], others: readonly Machine[]): void {
    this.cutOneWay(some, others)
    this.cutOneWay(others, some)
  }

  /** Drops the packets in both directions during a share of short slices of time. That needs no module of the kernel. */
  lose(some: readonly Machine[], others: readonly Machine[], how: { random: Random; percent: number }): void {
    for (const [from, receivers] of [
      ...some.map((each) => [each, others] as const),
      ...others.map((each) => [each, some] as const),
    ]) {
      const [program, ...args] = batchCommand(from)
      const batch = spawn(program, args, { stdio: ['pipe', 'ignore', 'inherit'] })
      const timer = setInterval(() => {
        for (const to of receivers)
          batch.stdin.write(
            `${lineTo(from, to, randomBelow(how.random, 100) < how.percent ? NOWHERE : hardwareAddressOf(to))}\n`,
          )
      }, LOSS_SLICE_MS)
      this.#losses.push(() => {
        clearInterval(timer)
        batch.stdin.end(receivers.map((to) => `neighbour flush to ${to.host} nud all\n`).join(''))
      })
    }
  }

  /** Takes a machine off the switch for good. */
  unplug({ host }: Machine): void {
    ip(HUB, [`link set dev port${host.split('.').at(-1)} nomaster`])
  }

  repair(): void {
    for (const end of this.#losses.splice(0)) end()
    for (const [from, to] of this.#cuts.splice(0))
      ip(from, [`neighbour delete ${to.host} dev ${from.device}`])
  }
}

function startOf({ device, host }: Machine): string[] {
  return ['link set dev lo up', `address add ${host}/24 dev ${device}`, `link set dev ${device} up`]
}

function hardwareAddressOf({ host }: Machine): string {
  return `02:00:00:00:01:${Number(host.split('.').at(-1)).toString(16).padStart(2, '0')}`
}

function lineTo(from: Machine, to: Machine, address: string): string {
  return `neighbour replace ${to.host} lladdr ${address} dev ${from.device} nud permanent`
}

function batchCommand({ prefix }: Machine): readonly [string, ...string[]] {
  const command = [pathOf('ip') ?? 'ip', '-batch', '-'] as const
  return prefix ? [...prefix, ...command] : command
}

function ip(machine: Machine, commands: readonly string[]): void {
  const [program, ...args] = batchCommand(machine)
  execFileSync(program, args, { input: `${commands.join('\n')}\n`, stdio: 'pipe' })
}
