import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { PausableClock } from '../../../base/host/simulated/pausable-clock.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import type { Peer } from '../../../base/peer.ts'
import { withTimeout } from '../../../base/with-timeout.ts'
import { TestCatalogue } from '../../../broker/tables/catalogue/test-kit/test-catalogue.ts'
import { testHost } from '../../../broker/test-kit/broker-fixture.ts'
import type { Command } from '../../../cluster/catalogue/survey.ts'
import { ServingClearance } from '../../../cluster/clearance.ts'
import { shareDefinitions } from '../../../cluster/topics/share-topics.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { KAFKA_MEMBERSHIP } from '../../../protocol/catalogue/kafka-cluster.ts'
import { TOPICS } from '../../../protocol/catalogue/topics.ts'
import type { RemotingCommand } from '../../../protocol/frame/remoting-command.ts'
import { type Handler, Request } from '../../../protocol/frame/request.ts'
import { GET_GROUP_VIEW, GroupViews } from '../gateway/cluster/group-views.ts'
import { GroupMembership } from '../gateway/group-membership.ts'
import type { GroupView } from '../gateway/kafka-parts.ts'
import { type KafkaState, kafkaState } from '../model/kafka-state.ts'
import { type Options, TestKafka } from './test-kafka.ts'

/** A call between two groups, on its way there or back. */
interface Passage {
  readonly from: string
  readonly to: string
  readonly code: number
  readonly way: 'request' | 'response'
}

interface Process {
  readonly kafka: TestKafka
  readonly clock: PausableClock
  readonly respond: Handler
}

/** Single brokers that are one Kafka cluster, in virtual time. Each has the number of its group as its node id. */
export class TestKafkaCluster {
  /** The first group keeps it. */
  readonly catalogue = new TestCatalogue()
  readonly clock = this.catalogue.clock
  /** Can delay a passage with a promise, or lose it with `'lost'`. */
  intercept: (passage: Passage) => unknown = () => undefined
  readonly #options: Options
  readonly #random = new SeededRandom(2)
  readonly #processes = new Map<string, Process>()
  readonly #machines = new Map<string, { disk: FaultyDisk; boots: number }>()

  /** Has no groups yet. It is closed after the test. */
  constructor(t: Pick<TestContext, 'after'>, options: Options = {}) {
    const masters = { masterNames: async () => [...this.catalogue.running.keys()] }
    this.#options = options
    this.catalogue.level = KAFKA_MEMBERSHIP.level
    this.catalogue.prepare = ({ broker }) =>
      shareDefinitions(broker, masters, { start: async () => undefined })
    t.after(async () => {
      for (const group of [...this.#processes.keys()].reverse()) await this.stop(group)
    })
  }

  static async open(
    t: Pick<TestContext, 'after'>,
    groups: readonly string[] = ['a', 'b'],
    options: Options = {},
  ): Promise<TestKafkaCluster> {
    const cluster = new TestKafkaCluster(t, options)
    for (const group of groups) await cluster.add(group)
    return cluster
  }

  /** Each start makes a new one. */
  at(group: string): TestKafka {
    return this.#processes.get(group)?.kafka ?? assert.fail(`${group} is down`)
  }

  stateOf(group: string): KafkaState {
    return this.at(group).test.broker.feature(kafkaState)
  }

  /** Starts a new group, and waits until it has entered, if the level of the catalogue allows that. */
  async add(group: string): Promise<TestKafka> {
    const kafka = await this.start(group)
    const entry = { state: 'active', isRaft: false, takesTopics: true, members: [] } as const
    await this.catalogue.run(kafka.test.broker.catalogue.change((draft) => draft.set(GROUPS, group, entry)))
    if (this.catalogue.level >= KAFKA_MEMBERSHIP.level)
      await kafka.until(() => this.stateOf(group).peers.isMember)
    await this.catalogue.settle()
    return kafka
  }

  async start(group: string): Promise<TestKafka> {
    const machine = this.#machines.get(group) ?? { disk: new FaultyDisk({ clock: this.clock }), boots: 0 }
    this.#machines.set(group, machine)
    const clock = new PausableClock(this.clock)
    const random = new SeededRandom(this.#random.u32())
    const host = { ...testHost(machine.disk, this.clock), random, bootId: String(machine.boots) }
    const test = await this.catalogue.start(group, {
      ...this.#options,
      host,
      processClock: clock,
      features: [kafkaState],
    })
    const prepare = (kafka: TestKafka): void => {
      this.#options.prepare?.(kafka)
      listAllGroups(kafka)
      this.#join(group, kafka, clock)
    }
    return TestKafka.open({ after: () => undefined }, { ...this.#options, prepare, test })
  }

  async stop(group: string): Promise<void> {
    const kafka = this.at(group)
    this.#processes.delete(group)
    this.catalogue.running.delete(group)
    await kafka.close()
  }

  /** @param how `lost`: a power loss, which takes all that is not synced */
  crash(group: string, how: 'kill' | 'lost' = 'kill'): void {
    const { boots, disk } = this.#machines.get(group) ?? assert.fail(`${group} is unknown`)
    this.#processes.get(group)?.clock.pause()
    this.at(group).test.broker.catalogue.changes = undefined
    this.#processes.delete(group)
    this.catalogue.running.delete(group)
    this.#machines.set(
      group,
      how === 'kill'
        ? { boots, disk: disk.afterProcessKill() }
        : { boots: boots + 1, disk: disk.afterPowerLoss(how, this.#random) },
    )
  }

  async restart(group: string, how: 'stop' | 'kill' | 'lost' = 'stop'): Promise<TestKafka> {
    if (how === 'stop') await this.stop(group)
    else this.crash(group, how)
    return this.start(group)
  }

  /** Leaves a group's copy of the catalogue without the pages from its first topic on, until the next call to the keeper. */
  cutCatalogue(group: string): void {
    const { table } = this.at(group).test.broker.catalogue
    const all = table.log.entries()
    const revision = (all.find(({ kind }) => kind === TOPICS.name) ?? assert.fail('no topic')).revision - 1
    const entries = all.filter((each) => each.revision <= revision)
    table.addPage({ after: 0, entries, position: { ...table.log.position, revision } })
  }

  #join(group: string, kafka: TestKafka, clock: PausableClock): void {
    const groupCallHandler: Handler = () => ({})
    const invokeAtLeader = (to: string, command: Command, timeoutMs: number): Promise<Buffer> =>
      withTimeout(clock, this.#carry(process, to, command), timeoutMs)
    const cluster = {
      clearance: new ServingClearance(),
      groupCallHandler,
      groups: { invokeAtLeader },
      role: 'leader',
    } as const
    const process: Process = { kafka, clock, respond: (request) => cluster.groupCallHandler(request) }
    this.#processes.set(group, process)
    const { broker } = kafka.test
    const { update } = new GroupMembership(broker, {
      cluster,
      port: { isServed: true, gateway: kafka },
      settings: kafka.settings,
    })
    broker.catalogue.listen(update)
    update()
  }

  /** Each way takes a millisecond. A call that is held up can arrive at a later process of its group. */
  async #carry(sender: Process, to: string, command: Command): Promise<Buffer> {
    const pause = (): Promise<void> => new Promise((resolve) => sender.clock.after(1, resolve))
    const pass = async (way: Passage['way']): Promise<void> => {
      const from = sender.kafka.test.broker.settings.brokerName
      if ((await this.intercept({ from, to, way, code: Number(command.extFields?.call) })) === 'lost')
        throw new MqError('connectionLost', `the ${way} is lost`)
    }
    await pause()
    try {
      await pass('request')
      const receiver = this.#processes.get(to)
      if (!receiver) throw new MqError('busy', `${to} is down`)
      const request = new Request({ body: Buffer.alloc(0), ...command } as RemotingCommand, {} as Peer)
      const { body } = await receiver.respond(request)
      if (this.#processes.get(to) !== receiver) throw new MqError('connectionLost', `${to} has ended`)
      await pass('response')
      return body ?? assert.fail('a response has no body')
    } finally {
      await pause()
    }
  }
}

function listAllGroups({ cluster, test: { broker } }: TestKafka): void {
  const { peers } = broker.feature(kafkaState)
  const views = new GroupViews(broker, peers)
  const own = (): GroupView => ({
    leaderId: peers.number,
    leaderEpoch: broker.history.epoch,
    nodes: [{ id: peers.number, host: peers.own, port: 9092, isInSync: true }],
    downIds: [],
  })
  peers.serve(GET_GROUP_VIEW, own, { awaitsCommit: false })
  cluster.viewOf = (group) => (group === peers.own ? own() : views.of(group))
  cluster.refresh = () => views.refresh()
  cluster.lookUp = async () => void (await views.refresh())
  Object.defineProperties(cluster, {
    nodes: { get: () => views.withAllGroups(own()).nodes },
    downIds: { get: () => views.withAllGroups(own()).downIds },
    ownId: { get: () => peers.number },
    leaderId: { get: () => peers.number },
  })
}
