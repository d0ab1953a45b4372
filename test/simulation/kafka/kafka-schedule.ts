import assert from 'node:assert/strict'
import { messageOf } from '#ternmq/base/errors.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { following } from './epoch-reader.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/kafka/gateway/gateway-code.ts'
import { ClientMachine } from '../cluster/client-machine.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { administering, type Command } from '../raft/administering.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { watchedLog } from '../watched-log.ts'
import { consumingAsRocketmq, observing, readAll } from './consuming.ts'
import { copying } from './copying.ts'
import { FaultSteps, NAMESRV } from './fault-steps.ts'
import { GroupServers } from './group-servers.ts'
import { checkCopied, KafkaLedger } from './kafka-ledger.ts'
import { KAFKA_PORT, KafkaLink } from './kafka-link.ts'
import type { KafkaStage } from './kafka-stage.ts'
import { MasterServers } from './master-servers.ts'
import { filling, sendingIdempotently, transacting } from './producing.ts'
import type { Servers } from './servers.ts'

const START_MS = 1_795_000_000_000
const TOPICS = { in: 1, out: 3, copy: 2 } as const
const TRANSACTION_TIMEOUT_MS = 8000
const IDLE_MS = 5000
const CLEAN_MS = 1000
const BRIEF = { name: 'brief', partitionCount: 1 as const, configs: [{ name: 'retention.ms', value: '1' }] }

/** The first schedules of a group begin with these in turn, because a short run has too few draws for all. */
const FIRST_FAULTS = ['kill', 'crashSoon', 'isolation', 'blackout'] as const

/** Lines of the brokers' logs that show which paths a run has taken. */
export const COUNTED_LINES = [
  'the end of the log may be lost',
  'Kafka transactions continue',
  'aborted a Kafka transaction that has timed out',
] as const

/** Lines that report a bug, unless the disk has failed. */
export const FAILURE =
  /a request of a Kafka client has failed|could not store a batch|could not find the open|failed unexpectedly/

/** Simulates Kafka's producers and consumers with one broker, a master and its slave, or a Raft group. */
export class KafkaSchedule {
  readonly #clock = new SimulationClock(START_MS)
  readonly #namesrv: ServerMachine
  readonly #servers: Servers
  readonly #stage: KafkaStage
  /** Those that faults may hit. The first three have transactions of their own. */
  readonly #clients: ClientMachine[]
  /** Hands over the leadership, creates the topics and reads them at the end. */
  readonly #operator: ClientMachine
  readonly #steps: FaultSteps
  #calmCommits = 0
  readonly #hasWholeBatches: boolean
  /** Whether the log is sorted while a producer's transactions are idle. */
  readonly #isSorting: boolean

  constructor(seed: number, notes: Notes) {
    this.#hasWholeBatches = seed % 3 !== 0
    const random = new SeededRandom(`kafka ${seed}`)
    const clock = this.#clock
    const failed = (error: unknown): void => {
      this.#stage.failure ??= error
    }
    const log = watchedLog(timedLog(notes.log, clock), {
      counted: COUNTED_LINES,
      failure: FAILURE,
      tally: notes.tally,
      failed,
    })
    const network = new SimulatedNetwork(clock, random.fork('network'))
    // without segments and whole batches
    const isOld = seed % 5 === 4
    this.#isSorting = !isOld && seed % 7 < 2
    const world = { clock, isOld, log, network, random: random.fork('machines') }
    const namesrv = `${NAMESRV}:9876`
    const more = {
      namesrvAddr: namesrv,
      kafkaListenPort: String(KAFKA_PORT),
      connectionsPerAddressMax: '1000',
    }
    const commands: Command[] = []
    const servers =
      seed % 4 === 3
        ? new GroupServers(world, more, { commands, failed, firstFault: FIRST_FAULTS[Math.floor(seed / 4)] })
        : new MasterServers(world, more, { hasSlave: seed % 4 === 1, isStressed: seed % 40 >= 32, failed })
    const hosts = (): string[] => servers.machines.map(({ address }) => address)
    const stage = {
      ...notes,
      log,
      hosts,
      ...{ partitionCounts: TOPICS, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS, groupId: 'copiers' },
      mayRetire: () => servers.mayRetire,
      hasLost: () => servers.hasLost,
      ledger: new KafkaLedger(),
      isSending: true,
      isCalm: false,
      failure: undefined,
    }
    this.#servers = servers
    this.#stage = stage
    this.#namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    const onCommit = (): void => {
      if (stage.isCalm) this.#calmCommits++
    }
    this.#clients = [
      ...['own', 'shared', 'shared'].map((id) =>
        transacting(stage, id, onCommit, this.#isSorting && id === 'own' ? IDLE_MS : 0),
      ),
      ...[copying(stage, 'worker-1'), copying(stage, 'worker-2')],
      ...[sendingIdempotently(stage), observing(stage), consumingAsRocketmq(stage)],
      following(stage),
      ...(this.#isSorting ? [filling(stage, BRIEF.name)] : []),
    ].map((program, index) => new ClientMachine(world, `10.0.1.${index + 1}`, { namesrv, program }))
    const broker = (): string => `${servers.leading?.address ?? hosts()[0]}:10911`
    const program = administering({ trail: notes.trail, isSending: false }, { commands, broker, bytesMax: 0 })
    this.#operator = new ClientMachine(world, '127.0.0.2', { namesrv, program })
    this.#steps = new FaultSteps({ world, random, servers, stage, clients: this.#clients, liveness: 'I23' })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const servers = this.#servers
    this.#namesrv.start()
    await this.#steps.until(() => this.#namesrv.system !== undefined, 'the NameServer is ready')
    for (const machine of servers.machines) machine.start()
    await this.#steps.until(() => servers.isWhole, 'the brokers are ready')
    await this.#createTopics()
    for (const client of [...this.#clients, this.#operator]) client.start()
    if (this.#isSorting) this.#clean()
    await this.#steps.run()
    await this.#finish()
  }

  /** The periodic passes of a broker are too rare for so short a run. */
  #clean(): void {
    const { isCalm, log, tally } = this.#stage
    for (const { process, system } of isCalm ? [] : this.#servers.machines) {
      const store = process.isDead || process.isPaused ? undefined : system?.broker?.store
      if (!store?.isOpen) continue
      if (store.segments.firstUndecided().length > 0) tally.add('open transaction in segments')
      store.deleteExpired().catch((error) => log.info({ error: messageOf(error) }, 'NOT CLEANED'))
    }
    if (!isCalm) this.#clock.after(CLEAN_MS, () => this.#clean())
  }

  async #createTopics(): Promise<void> {
    const configs = this.#hasWholeBatches ? [] : [{ name: 'ternmq.whole.batches', value: 'false' }]
    const topics = Object.entries(TOPICS).map(([name, partitionCount]) => ({ name, partitionCount, configs }))
    if (this.#isSorting) topics.push(BRIEF)
    const link = new KafkaLink({ ...this.#stage, isCalm: true }, this.#operator)
    const created = link.ask(CreateTopics, { topics }, (response) => response.topics[0]?.errorCode)
    assert.equal(await this.#clock.advanceUntilSettled(created, 60_000), ErrorCode.NONE)
    await this.#steps.advance(1000)
  }

  /** Lets producers vanish within their transactions. Then it reads all topics. */
  async #finish(): Promise<void> {
    const [servers, stage] = [this.#servers, this.#stage]
    stage.isCalm = true
    await this.#steps.until(
      () => this.#calmCommits >= 2 && servers.isWhole,
      'transactions are committed again',
    )
    stage.isSending = false
    for (const client of this.#clients.slice(0, 3)) client.crashAs('kill')
    await this.#steps.advance(TRANSACTION_TIMEOUT_MS / 2)
    await this.#steps.until(() => this.#isSettled, 'no transaction is open, and all input is copied')
    const link = new KafkaLink(stage, this.#operator)
    // a sort drops markers and aborted records. The states of finished transactions can cause one
    const isSorted = (): boolean => this.#isSorting || servers.leader?.store.log.minOffset !== 0
    const isDense = (topic: string): boolean => !servers.hasLostSeen && (topic === 'in' || !isSorted())
    const read = (topic: keyof typeof TOPICS): ReturnType<typeof readAll> =>
      this.#clock.advanceUntilSettled(readAll(link, topic, isDense(topic)), 60_000)
    const [input, out, copy] = [await read('in'), await read('out'), await read('copy')]
    stage.ledger.checkIdempotent(input, servers.hasLost)
    checkCopied(input, copy)
    const isFollowed = (): boolean => input.flat().every(({ value }) => stage.ledger.followed.has(value))
    await this.#steps.until(isFollowed, 'the consumer with leader epochs has all records (I30)')
    const isDelivered = (): boolean => out.flat().every(({ value }) => stage.ledger.delivered.has(value))
    if (!servers.hasLostSeen) await this.#steps.until(isDelivered, 'the RocketMQ consumer has all commits')
    stage.ledger.checkTransactions(out, servers.hasLost ? stage.ledger.next() : 0, servers.hasLostSeen)
    if (!servers.hasLostSeen) stage.ledger.checkDelivered(out)
    stage.tally.add(`${servers.shape} ${servers.hasLost ? 'with' : 'without'} losses`)
    for (const client of [...this.#clients, this.#operator]) client.crashAs('kill')
    const stops = [...servers.machines, this.#namesrv].map(({ system }) => system?.close())
    await this.#clock.advanceUntilSettled(Promise.all(stops), 60_000)
  }

  get #isSettled(): boolean {
    const broker = this.#servers.leader
    if (!broker?.producers.isKnown() || broker.producers.openTransactions().length > 0) return false
    const offset = broker.offsets.find(this.#stage.groupId, 'in')?.get(0) ?? 0
    const input = broker.store.queues.existing('in', 0)
    // offsets of lost records have nothing to copy
    for (let at = offset; input && at < input.nextOffset; at++)
      if (!broker.store.isRecordLost(input, at)) return false
    return true
  }
}
