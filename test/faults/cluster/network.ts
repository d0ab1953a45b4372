import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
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

/**
 * Machines as network namespaces. The test must have a network namespace of its own: nothing outside of it
 * is changed or can be reached.
 */
export class Network {
  readonly #cleanup: TestEnd
  #lastNumber = 1
  #cuts: (readonly [from: Machine, to: Machine])[] = []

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
    ip(machine, startOf(machine))
    return machine
  }

  /** Drops the packets from each of some machines to each of others. */
  cutOneWay(senders: readonly Machine[], receivers: readonly Machine[]): void {
    for (const from of senders) {
      for (const to of receivers) {
        ip(from, [`neighbour replace ${to.host} lladdr ${NOWHERE} dev ${from.device} nud permanent`])
        this.#cuts.push([from, to])
      }
    }
  }

  cut(some: readonly Machine[], others: readonly Machine[]): void {
    this.cutOneWay(some, others)
    this.cutOneWay(others, some)
  }

  /** Takes a machine off the switch for good. */
  unplug({ host }: Machine): void {
    ip(HUB, [`link set dev port${host.split('.').at(-1)} nomaster`])
  }

  repair(): void {
    for (const [from, to] of this.#cuts.splice(0))
      ip(from, [`neighbour delete ${to.host} dev ${from.device}`])
  }
}

function startOf({ device, host }: Machine): string[] {
  return ['link set dev lo up', `address add ${host}/24 dev ${device}`, `link set dev ${device} up`]
}

function ip({ prefix }: Machine, commands: readonly string[]): void {
  const command = [pathOf('ip') ?? 'ip', '-batch', '-'] as const
  const [program, ...args] = prefix ? [...prefix, ...command] : command
  execFileSync(program, args, { input: `${commands.join('\n')}\n`, stdio: 'pipe' })
}
