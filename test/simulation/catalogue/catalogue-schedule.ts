import assert from 'node:assert/strict'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { hasEnded, OPERATIONS } from '#ternmq/protocol/catalogue/operations.ts'
import { differenceOf } from '../cluster/replica-state.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { FaultSteps } from '../kafka/fault-steps.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { watchedLog } from '../watched-log.ts'
import { Caller } from './caller.ts'
import { EditLoad } from './edit-load.ts'
import { GroupFaults } from './group-faults.ts'
import { JoinedGroups, leaderOf, leadingOf } from './joined-groups.ts'
import { type Command, deleteTopic, putTopic, send } from './requests.ts'
import { anyOf, note, type Stage } from './stage.ts'
import { KEPT, TOPIC_NAMES, TopicLoad } from './topic-load.ts'
import { USER_COUNT, UserLoad } from './user-load.ts'

const FAILURE = /failed unexpectedly|could not handle|left out a topic|stays outside|may be outdated/

/** Simulates groups that share a catalogue. */
export class CatalogueSchedule {
  readonly #clock = new SimulationClock(1_795_000_000_000)
  readonly #stage: Stage
  readonly #faults: GroupFaults
  readonly #steps: FaultSteps
  readonly #edits: EditLoad
  readonly #users: UserLoad
  readonly #topics: TopicLoad
  /** The servers and brokers that were checked after their start. */
  readonly #checked = new WeakSet<object>()

  constructor(seed: number, notes: Notes) {
    const [clock, random] = [this.#clock, new SeededRandom(`catalogue ${seed}`)]
    const failed = (error: unknown): void => {
      this.#stage.failure ??= error
    }
    const log = watchedLog(timedLog(notes.log, clock), { failure: FAILURE, tally: notes.tally, failed })
    const network = new SimulatedNetwork(clock, random.fork('network'))
    const world = { clock, log, network, random: random.fork('machines') }
    const site = new JoinedGroups(world, { isSyncFlush: seed % 4 >= 2 })
    const stage = { ...notes, log, world, random, site, failure: undefined }
    this.#stage = stage
    this.#faults = new GroupFaults(stage)
    this.#edits = new EditLoad(stage)
    this.#users = new UserLoad(stage)
    this.#topics = new TopicLoad(stage)
    this.#steps = new FaultSteps({
      ...{ world, random, stage, servers: this.#faults, liveness: 'I50' },
      clients: [this.#users.caller, this.#topics.admin],
      check: () => this.#checkStarts(),
    })
    site.add('a', seed % 2 === 0 ? 'raft' : 'single')
    site.add('b', (['single', 'raft', 'pair'] as const)[seed % 3] ?? 'single')
    site.add('c', 'single')
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    await this.#settle()
    for (const name of TOPIC_NAMES) await this.#order(putTopic(name, 'spread'))
    await this.#done(Promise.all(Array.from({ length: USER_COUNT }, () => this.#users.create())))
    await this.#runFaults()
    await this.#audit()
    await this.#runWithBrokenLink()
    await this.#runWithoutKeeper()
    await this.#finishDrain()
    await this.#stage.site.close()
  }

  async #runFaults(): Promise<void> {
    const loads = [
      [new Caller(this.#stage.world, '10.0.1.5'), 1500, () => this.#edits.step()],
      [this.#users.caller, 1500, () => this.#users.step()],
      [this.#topics.admin, 1200, () => this.#topics.change()],
      [this.#topics.producer, 200, () => this.#topics.send()],
      [this.#faults.operator, 8000, () => this.#faults.operate()],
    ] as const
    for (const [caller, pauseMsMax, step] of loads) caller.repeat(pauseMsMax, step)
    await this.#steps.run()
    for (const [caller] of loads) caller.stop()
    await this.#steps.advance(6000)
    await this.#settle()
  }

  async #audit(): Promise<void> {
    const { site } = this.#stage
    const logEnds = (name: string): Set<number> =>
      new Set(site.brokers.flatMap(({ catalogue, store }) => (catalogue.group === name ? store.log.end : [])))
    await this.#steps.until(
      () => site.isSettled && site.groups.every(({ name }) => logEnds(name).size === 1),
      'replicas have the log',
    )
    const copies = site.brokers.map(({ catalogue }) =>
      catalogue.table.log.entries().map((entry) => JSON.stringify(entry)),
    )
    const difference = differenceOf(copies)
    assert(difference === undefined, `I50: ${difference}`)
    this.#edits.check()
    for (const broker of site.brokers) this.#topics.check(broker)
    await this.#done(this.#users.check())
  }

  /** Only a Raft keeper has followers that can relay calls. */
  async #runWithBrokenLink(): Promise<void> {
    const { log, random, site } = this.#stage
    const { keeper = assert.fail('I50: no group is the keeper') } = site
    if (keeper.shape !== 'raft') return
    // c can be draining, and then takes no topic
    const others = site.groups.filter((group) => group !== keeper && group.name !== 'c')
    const [one, other] = [keeper, anyOf(random, others)].map(leadingOf) as [ServerMachine, ServerMachine]
    log.info({ between: [one.address, other.address] }, 'BROKEN LINK')
    this.#faults.breakLink(one, other)
    for (const machine of [other, one]) {
      const endMs = this.#clock.monoMs() + 20_000
      const command = putTopic(`Made${machine === one ? 'Here' : 'There'}`, 'broker')
      for (
        ;
        !(await this.#done(this.#topics.admin.succeeds(machine, command)));
        await this.#steps.advance(300)
      )
        assert(this.#clock.monoMs() < endMs, `I68: ${machine.address} cannot change the catalogue`)
    }
    await this.#steps.until(() => site.isSettled, 'all brokers have the changes (I68)', 20_000)
    note(this.#stage, 'changed over a broken link')
    this.#faults.endFaults()
    await this.#settle()
  }

  /** Raft groups also lose their leader. */
  async #runWithoutKeeper(): Promise<void> {
    const { groups, keeper = assert.fail('I50: no group is the keeper') } = this.#stage.site
    const others = groups.filter(
      (group) => group !== keeper && leaderOf(group)?.topics.get(KEPT)?.config.perm === 6,
    )
    this.#stage.log.info({ keeper: keeper.name }, 'WITHOUT THE KEEPER')
    this.#faults.takeDown(keeper.machines)
    for (const group of others) if (group.shape === 'raft') leadingOf(group)?.crash('kill')
    await this.#steps.advance(2000)
    for (const group of others) {
      const serves = (): boolean =>
        leadingOf(group) !== undefined && group.machines.every(({ system }) => system && !system.refusal)
      await this.#steps.until(serves, `${group.name} serves without the keeper (I53)`, 20_000)
      const response = await this.#done(
        this.#topics.producer.ask(leadingOf(group) ?? assert.fail(), send(KEPT, '0')),
      )
      assert(
        response?.code === 0,
        `I53: ${group.name} refuses a send without the keeper: ${response?.remark}`,
      )
    }
    this.#faults.endFaults()
    await this.#settle()
  }

  /** A drain waits for the messages, which have no consumer. */
  async #finishDrain(): Promise<void> {
    const { random, site } = this.#stage
    const isOver = (): boolean =>
      [...anyOf(random, site.brokers).catalogue.all(OPERATIONS)].every(([, each]) => hasEnded(each))
    if (isOver()) return
    for (const name of TOPIC_NAMES) await this.#order(deleteTopic(name))
    await this.#steps.until(isOver, 'the drain ends')
    note(this.#stage, 'drain ended')
  }

  /** A start or an election is where revoked users and deleted messages would return. */
  #checkStarts(): void {
    this.#topics.noteRevision()
    for (const server of this.#faults.machines) {
      const { process, system } = server
      if (!system || process.isDead || this.#checked.has(system.broker ?? system)) continue
      if (system.refusal || system.userProblem) {
        if (this.#clock.monoMs() % 500 < 100) void this.#users.probe(server)
        continue
      }
      this.#checked.add(system.broker ?? system)
      void this.#users.probe(server)
      if (system.broker?.role.isSlave === false) this.#topics.checkDeleted(system.broker)
    }
  }

  async #order(command: Command): Promise<void> {
    const { leading = assert.fail('I50: no group is the keeper'), operator } = this.#faults
    const response = await this.#done(operator.ask(leading, command))
    assert(response?.code === 0, `I14: request ${command.code} has failed: ${response?.remark}`)
  }

  async #settle(): Promise<void> {
    const { site } = this.#stage
    for (const dueMs = this.#clock.monoMs() + 60_000; !site.isSettled; await this.#steps.advance(300))
      assert(
        this.#clock.monoMs() < dueMs,
        `I50: not all brokers serve with the same revision:\n${site.state}`,
      )
  }

  #done<Result>(work: Promise<Result>): Promise<Result> {
    return this.#clock.advanceUntilSettled(work, 120_000)
  }
}
