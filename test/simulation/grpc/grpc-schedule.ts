import assert from 'node:assert/strict'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { clientLeftovers } from '../cluster/bounds.ts'
import { ClientMachine } from '../cluster/client-machine.ts'
import { ClusterLedger } from '../cluster/cluster-ledger.ts'
import { Deliveries } from '../cluster/deliveries.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { FaultSteps, NAMESRV } from '../kafka/fault-steps.ts'
import { GroupServers } from '../kafka/group-servers.ts'
import { MasterServers } from '../kafka/master-servers.ts'
import type { Servers } from '../kafka/servers.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { administering, type Command } from '../raft/administering.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'
import type { Notes } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { watchedLog } from '../watched-log.ts'
import { Consumer, GROUPS } from './consuming.ts'
import { GRPC_PORT, KEEPALIVE_MS } from './grpc-link.ts'
import { type GrpcStage, INVISIBLE_MS, watch } from './grpc-stage.ts'
import { Producer } from './producing.ts'
import { ReceiptLedger } from './receipt-ledger.ts'

const START_MS = 1_795_000_000_000
const CALM_MS = 3000

const FLAGS = {
  namesrvAddr: `${NAMESRV}:9876`,
  grpcServerPort: String(GRPC_PORT),
  defaultInvisibleTimeMills: String(INVISIBLE_MS),
  minInvisibleTimeMillsForRecv: String(INVISIBLE_MS),
} as const

/** Lines that report a bug, unless the disk has failed. */
const FAILURE =
  /a gRPC call has failed|HTTP\/2|could not renew receipts|could not load the code|failed unexpectedly/

/** Simulates 5.x producers and consumers with one broker or a Raft group. */
export class GrpcSchedule {
  readonly #clock = new SimulationClock(START_MS)
  readonly #namesrv: ServerMachine
  readonly #servers: Servers
  readonly #stage: GrpcStage
  readonly #clients: readonly ClientMachine[]
  readonly #steps: FaultSteps
  readonly #deliveries: Deliveries
  #term = 0
  /** The sum of the errors of all wall clocks. */
  #aheadMs = 0
  #aheadMsMax = 0
  /** Messages that were sent until then may be lost. */
  #excusedMs = 0

  constructor(seed: number, notes: Notes) {
    const random = new SeededRandom(`grpc ${seed}`)
    const clock = this.#clock
    const failed = (error: unknown): void => {
      this.#stage.failure ??= error
    }
    const log = watchedLog(timedLog(notes.log, clock), { failure: FAILURE, tally: notes.tally, failed })
    const network = new SimulatedNetwork(clock, random.fork('network'))
    const world = { clock, log, network, random: random.fork('machines') }
    const commands: Command[] = []
    const servers: Servers =
      seed % 3 === 2
        ? new GroupServers(world, FLAGS, { commands, failed })
        : new MasterServers(world, FLAGS, { hasSlave: false, isStressed: false, failed })
    const stage: GrpcStage = {
      ...{ ...notes, log, clock, ledger: new ClusterLedger(), receipts: new ReceiptLedger() },
      ...{ isSending: true, isCalm: false, failure: undefined },
      hosts: () => servers.machines.map(({ address }) => address),
      brokerMs: () => (servers.leader?.host.clock ?? servers.leading?.clock ?? clock).nowMs(),
      hasLost: () => servers.hasLost,
    }
    const namesrv = FLAGS.namesrvAddr
    const clients = [undefined, undefined, ...GROUPS, ...GROUPS].map(
      (group, index) =>
        new ClientMachine(world, `10.0.1.${index + 1}`, {
          namesrv,
          program: (_, machine) =>
            watch(stage, (group ? new Consumer(stage, machine, group) : new Producer(stage, machine)).run()),
        }),
    )
    const broker = (): string => `${servers.leading?.address ?? stage.hosts()[0]}:10911`
    const program = administering({ trail: notes.trail, isSending: false }, { commands, broker, bytesMax: 0 })
    this.#clients = [...clients, new ClientMachine(world, '127.0.0.2', { namesrv, program })]
    this.#namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    this.#servers = servers
    this.#stage = stage
    this.#deliveries = new Deliveries(stage, () => servers.leader)
    this.#steps = new FaultSteps({
      ...{ world, random, servers, stage, clients, liveness: 'I14' },
      check: () => this.#excuse(),
    })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const [servers, steps] = [this.#servers, this.#steps]
    this.#namesrv.start()
    await steps.until(() => this.#namesrv.system !== undefined, 'the NameServer is ready')
    for (const machine of servers.machines) machine.start()
    await steps.until(() => servers.isWhole, 'the brokers are ready')
    this.#leader.groups.put(subscriptionGroupConfig('ordered', { consumeMessageOrderly: true }))
    await steps.advance(1000)
    for (const client of this.#clients) client.start()
    await steps.run()
    await this.#settle()
    await this.#runCalmly()
    for (const client of this.#clients) client.crashAs('kill')
    await steps.advance(500)
    assert.deepEqual(clientLeftovers(this.#leader), [], 'I13: the broker keeps data of clients that are gone')
    const stops = [...servers.machines, this.#namesrv].map(({ system }) => system?.close())
    await this.#clock.advanceUntilSettled(Promise.all(stops), 60_000)
  }

  get #leader(): Broker {
    return this.#servers.leader ?? assert.fail('I14: there is no leader')
  }

  /** Tells the ledgers what the faults so far may have taken. */
  #excuse(): void {
    const { isCalm, ledger, receipts } = this.#stage
    const { hasLost, leader, machines } = this.#servers
    if (isCalm) return
    const nowMs = this.#clock.monoMs()
    const term = leader?.replication?.term ?? 0
    const aheadMs = machines.reduce((sum, { clock }) => sum + clock.aheadMs, 0)
    if (hasLost || term > this.#term) ledger.masterChanged()
    if (aheadMs !== this.#aheadMs) ledger.clockSet(nowMs)
    if (hasLost) this.#excusedMs = nowMs
    if (hasLost || aheadMs !== this.#aheadMs) receipts.forget(nowMs)
    this.#term = Math.max(this.#term, term)
    this.#aheadMs = aheadMs
    for (const { clock } of machines) this.#aheadMsMax = Math.max(this.#aheadMsMax, clock.aheadMs)
  }

  /** Waits until the clients have replaced their dead connections, and have all messages. */
  async #settle(): Promise<void> {
    const [servers, stage] = [this.#servers, this.#stage]
    stage.isSending = false
    await this.#steps.until(() => servers.isWhole, 'the brokers are ready again')
    // a delayed message has a fixed time, so it waits for a clock that was set back
    for (const { clock } of servers.machines) clock.setAhead(this.#aheadMsMax)
    this.#excuse()
    await this.#steps.advance(2 * KEEPALIVE_MS)
    for (const sent of stage.ledger.sent)
      if (sent.outcome === 'ok' && sent.sentMs <= this.#excusedMs) sent.outcome = 'unknown'
    await this.#untilDelivered()
    stage.tally.add(`${servers.shape} ${servers.hasLost ? 'with' : 'without'} losses`)
  }

  /** Now each call must succeed, and each message must be on time. */
  async #runCalmly(): Promise<void> {
    const stage = this.#stage
    stage.log.info({}, 'CALM')
    stage.isCalm = true
    await this.#steps.advance(CALM_MS)
    const { count } = stage.ledger
    stage.isSending = true
    await this.#steps.advance(CALM_MS)
    stage.isSending = false
    await this.#steps.advance(2 * INVISIBLE_MS)
    await this.#untilDelivered()
    for (const { decision, handledBy, id, isCalm, outcome } of stage.ledger.sent) {
      assert(!isCalm || outcome === 'ok', `I14: ${id} is ${outcome} after the faults`)
      assert(
        !isCalm || decision !== 'commit' || handledBy.size > 0,
        `I5: ${id} was parked despite its commit`,
      )
      assert(outcome !== 'refused' || handledBy.size === 0, `I12: ${id} was refused after its delivery`)
    }
    assert(stage.ledger.count > count, 'I14: no producer has started')
    this.#deliveries.checkStored()
  }

  async #untilDelivered(): Promise<void> {
    for (let seconds = 0; ; seconds++) {
      const outstanding = this.#servers.isWhole
        ? this.#deliveries.outstanding()
        : 'the brokers are not in sync'
      if (outstanding === undefined) return
      assert(seconds < 120, `I14: ${outstanding}`)
      await this.#steps.advance(1000)
    }
  }
}
