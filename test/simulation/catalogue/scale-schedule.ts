import assert from 'node:assert/strict'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { silent } from '../schedules.ts'
import { Caller } from './caller.ts'
import { CountedNetwork } from './counted-network.ts'
import { slowSyncs } from './group-faults.ts'
import { JoinedGroups } from './joined-groups.ts'
import { type Command, createUser, deleteUser, handOver, putTopic } from './requests.ts'

const SYNC_MS = 10

/** I54: the most requests and kilobytes of each phase, for each group. They hold for 20 to 400 groups. */
const LIMITS = {
  'all join at once': [70, 200],
  'idle for 20 s': [6, 4],
  'a new topic': [3, 3],
  'a new user': [2, 2],
  '50 new users at once': [16, 20],
  'a revocation while a tenth is down': [2, 2],
  'that tenth returns': [2, 2],
  'the keeper is down for 10 s': [140, 70],
  'the keeper returns': [15, 9],
  'a hand-over': [15, 9],
} as const

/** Counts the traffic of many groups of one broker each. */
export class ScaleSchedule {
  readonly #clock = new SimulationClock(1_795_000_000_000)
  readonly #count: number
  readonly #notes: Notes
  readonly #network: CountedNetwork
  readonly #site: JoinedGroups
  readonly #operator: Caller

  constructor(seed: number, notes: Notes) {
    const random = new SeededRandom(`scale ${seed}`)
    this.#count = seed > 20 && seed <= 401 ? seed : 20
    this.#notes = notes
    this.#network = new CountedNetwork(this.#clock, random.fork('network'))
    const world = {
      clock: this.#clock,
      log: { ...silent, error: notes.log.error },
      network: this.#network,
      random,
    }
    this.#site = new JoinedGroups(world)
    this.#operator = new Caller(world, '10.0.1.1')
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const [clock, site] = [this.#clock, this.#site]
    for (let index = 0; index < this.#count; index++) site.add(`group-${index}`, 'single')
    for (const { disk } of site.machines) slowSyncs(disk, clock, () => SYNC_MS)
    const [keeper, tenth] = [site.machines.slice(0, 1), site.machines.filter((_, index) => index % 10 === 9)]
    await this.#phase('all join at once', () => this.#settle())
    await clock.advance(3000)
    await this.#phase('idle for 20 s', () => clock.advance(20_000))
    await this.#phase('a new topic', () => this.#change([putTopic('Orders', 'cluster')]))
    await this.#phase('a new user', () => this.#change([createUser('alice')]))
    await this.#phase('50 new users at once', () =>
      this.#change(Array.from({ length: 50 }, (_, index) => createUser(`user${index}`))),
    )
    for (const machine of tenth) machine.retire()
    await this.#phase('a revocation while a tenth is down', () => this.#change([deleteUser('alice')]))
    await this.#phase('that tenth returns', () => this.#settle(tenth))
    for (const machine of keeper) machine.retire()
    await this.#phase('the keeper is down for 10 s', () => clock.advance(10_000))
    await this.#phase('the keeper returns', () =>
      this.#settle(keeper).then(() => this.#change([createUser('bob')])),
    )
    await this.#phase('a hand-over', () =>
      this.#change([handOver('group-2')]).then(() => this.#change([deleteUser('bob')])),
    )
    for (const machine of [site.namesrv, ...site.machines]) machine.retire()
  }

  async #phase(name: keyof typeof LIMITS, work: () => Promise<void>): Promise<void> {
    const [{ log, trail }, { traffic }, startMs] = [this.#notes, this.#network, this.#clock.monoMs()]
    traffic.clear()
    await work()
    const sum = { requests: 0, bytes: 0 }
    for (const [request, each] of traffic) {
      log.debug(each, request)
      sum.requests += each.requests
      sum.bytes += each.bytes
    }
    log.info({ ...sum, simulatedMs: Math.round(this.#clock.monoMs() - startMs) }, name)
    trail.count(sum.requests)
    const [requestsMax, kilobytesMax] = LIMITS[name]
    assert(
      sum.requests <= requestsMax * this.#count && sum.bytes <= 1000 * kilobytesMax * this.#count,
      `I54: "${name}" took ${sum.requests} requests and ${sum.bytes} bytes`,
    )
  }

  /** Sends changes at once to a broker that is not the keeper. All running brokers must have them at the response. */
  async #change(commands: readonly Command[]): Promise<void> {
    const { brokers, machines } = this.#site
    const asked = commands.map((command) => this.#operator.ask(machines[1] as ServerMachine, command))
    for (const response of await this.#clock.advanceUntilSettled(Promise.all(asked), 10_000))
      assert(response?.code === 0, `I14: a change has failed: ${response?.remark}`)
    const revisions = new Set(brokers.map(({ catalogue }) => catalogue.applied))
    assert(revisions.size === 1, `I50: after a change, brokers have the revisions ${[...revisions]}`)
  }

  async #settle(starting: readonly ServerMachine[] = []): Promise<void> {
    for (const machine of starting) {
      slowSyncs(machine.disk, this.#clock, () => SYNC_MS)
      machine.start()
    }
    for (const dueMs = this.#clock.monoMs() + 30_000; !this.#site.isSettled; await this.#clock.advance(100))
      assert(this.#clock.monoMs() < dueMs, 'I50: not all brokers serve after 30 s')
  }
}
