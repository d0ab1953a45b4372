import assert from 'node:assert/strict'
import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { MemoryObjects } from '#ternmq/base/host/simulated/memory-bucket.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Logger } from '#ternmq/base/host.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { type Client, ClientError, connect } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
// a server loads them on demand, which would take real time
import '#ternmq/modules/kafka/gateway/gateway-code.ts'
import '#ternmq/server/system/tier-code.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { KAFKA_PORT } from '../kafka/kafka-link.ts'
import { Machine, type World } from '../machine/machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { CAPACITY_BYTES, SimulatedGroup } from '../raft/simulated-group.ts'
import { timedLog } from '../timed-log.ts'

/** A Raft group of three, or a sync master with its slave. */
export type Shape = 'group' | 'pair'

export const START_MS = 1_795_000_000_000
export const DAY_MS = 86_400_000

/** When the cells start. The machines were off until then, so timers are in files and not in memory. */
export const RESUME_MS = 7_200_000

/** Size of a file of the key index. */
export const INDEX_ENTRIES = 100

export const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' } as const

const NAMESRV = '10.0.0.9'
const STEP_MS = 100
const WAIT_MS_MAX = 40_000

const settings = {
  ...{ namesrvAddr: `${NAMESRV}:9876`, brokerName: 'matrix', haSecret: 'secret' },
  ...{
    mappedFileSizeCommitLog: '65536',
    mappedFileSizeConsumeQueue: '400',
    maxIndexNum: String(INDEX_ENTRIES),
  },
  ...{ connectionsPerAddressMax: '1000', enablePropertyFilter: 'true', dedupWindowMs: String(DAY_MS) },
  ...{ kafkaListenPort: String(KAFKA_PORT), kafkaTransactionTimeoutMsMax: String(DAY_MS) },
  ...{ transactionCheckMax: '1000', authenticationEnabled: 'true', authorizationEnabled: 'true' },
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
  // level 1 is delivered before the machines stop. Each round has one of the others
  messageDelayLevel: '1s 7194s 7174s 7154s',
} as const

/** The replicas of one broker name, their NameServer, and a machine for clients. */
export class Replicas {
  readonly shape: Shape
  readonly clock = new SimulationClock(START_MS)
  readonly bucket = new MemoryObjects(this.clock)
  readonly machines: readonly ServerMachine[]
  readonly clientMachine: Machine
  readonly #world: World
  readonly #namesrv: ServerMachine
  #operator: Client | undefined
  #lastError = 'none'

  /** @param options `disks` are copied. Default: empty ones. With `objects`, the replicas have a bucket */
  constructor(
    shape: Shape,
    options: {
      seed: string
      log: Logger
      disks?: readonly FaultyDisk[]
      objects?: ReadonlyMap<string, Buffer> | undefined
    },
  ) {
    const { clock } = this
    const random = new SeededRandom(options.seed)
    const log = timedLog(options.log, clock)
    const error: Logger['error'] = (fields, text) => {
      this.#lastError = `${text} ${JSON.stringify(fields)}`
      log.error(fields, text)
    }
    const network = new SimulatedNetwork(clock, random.fork('network'), { slowShare: 0, cutShare: 0 })
    const world: World = {
      bucketsOf: () => (_settings, folder) => this.bucket.open(folder),
      clock,
      random,
      network,
      log: { ...log, error },
    }
    this.shape = shape
    this.#world = world
    this.machines =
      shape === 'group'
        ? new SimulatedGroup(world, 3, settings).machines
        : [0, 1].map((id) => brokerIn(world, id))
    this.#namesrv = new ServerMachine(world, NAMESRV, {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    this.clientMachine = new Machine(world, '10.0.1.1', CAPACITY_BYTES)
    for (const [key, content] of options.objects ?? []) this.bucket.objects.set(key, content)
    if (options.objects)
      for (const machine of this.machines) machine.configure({ tieredStoreUrl: 's3://memory' })
    if (options.disks) clock.pass(RESUME_MS)
    for (const [index, disk] of options.disks?.entries() ?? []) this.machines[index]?.replaceDisk(disk)
  }

  /** The machine that accepts messages. */
  get leading(): ServerMachine | undefined {
    return this.machines.find(
      ({ system }) =>
        system?.isReady && system.broker?.role.isSlave === false && system.refusal === undefined,
    )
  }

  get leader(): Broker {
    return this.leading?.system?.broker ?? assert.fail('no replica accepts messages')
  }

  /** Why not all replicas are in sync. */
  get problem(): string | undefined {
    if (!this.leading)
      return `no replica accepts messages: ${this.machines.map(({ system }) => system?.refusal).join('; ')}`
    const { replication, store } = this.leader
    const status = replication?.status()
    const listed = status?.raft?.members ?? (status ? [status.self, ...status.slaves] : [])
    if (listed.length !== this.machines.length) return `${listed.length} replicas are listed`
    if (status?.raft?.members.some(({ role }) => role !== 'LEADER' && role !== 'FOLLOWER'))
      return 'not all members vote'
    const unsound = listed.find(({ isInSync, problem }) => !isInSync || problem !== '')
    if (unsound) return `${unsound.address} is not in sync: ${unsound.problem}`
    const behind = this.machines.find(({ system }) => system?.broker?.store.confirmedEnd !== store.log.end)
    return behind && `${behind.address} is behind`
  }

  /** Returns a further slave for a pair. It is not one of `machines`. */
  newSlave(): ServerMachine {
    return brokerIn(this.#world, 2)
  }

  async startNamesrv(): Promise<void> {
    this.#namesrv.start()
    await this.until(() => (this.#namesrv.system ? undefined : 'the NameServer is not ready'))
  }

  connect(user: { readonly accessKey: string; readonly secretKey: string }): Promise<Client> {
    const { host } = this.clientMachine
    return connect({ namesrv: settings.namesrvAddr, host, instanceName: user.accessKey, ...user })
  }

  /** Does what `ternmq broker promote` does. @returns why it was refused */
  async promote(machine: ServerMachine, isForced: boolean): Promise<string | undefined> {
    this.#operator ??= await this.finish('the login of the operator', this.connect(ADMIN))
    const request =
      this.shape === 'group'
        ? {
            code: RequestCode.TERN_TRANSFER_LEADER,
            extFields: { name: `n${this.machines.indexOf(machine)}` },
          }
        : { code: RequestCode.TERN_PROMOTE_SLAVE, extFields: { isForced: String(isForced) } }
    try {
      await this.finish('the promotion', this.#operator.admin.ask(`${machine.address}:10911`, request))
      return undefined
    } catch (error) {
      if (error instanceof ClientError) return error.message
      throw error
    }
  }

  /** Requests a planned change until this machine leads. */
  async handTo(machine: ServerMachine): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      await this.until(() => (this.leading && this.shape === 'group' ? undefined : this.problem))
      if (this.leading === machine) return
      const refusal = await this.promote(machine, true)
      assert(attempt < 40, `the replica does not become the leader: ${refusal ?? this.problem}`)
      await this.clock.advanceUntil(() => this.leading === machine, 500)
    }
  }

  /** Advances the time until `missing` describes nothing. */
  async until(missing: () => string | undefined, firstStepMs = STEP_MS): Promise<void> {
    const endMs = this.clock.monoMs() + WAIT_MS_MAX
    for (let text = missing(), stepMs = firstStepMs; text !== undefined; text = missing(), stepMs *= 1.1) {
      if (this.clock.monoMs() >= endMs) assert.fail(`${text}. Last error: ${this.#lastError}`)
      await this.clock.advance(Math.round(stepMs))
    }
  }

  /** Advances the time until the work is done. */
  async finish<Result>(what: string, work: Promise<Result>): Promise<Result> {
    let isDone = false
    const done = (): void => {
      isDone = true
    }
    work.then(done, done)
    await this.clock.advanceUntil(() => isDone, WAIT_MS_MAX)
    assert(isDone, `${what} does not end. Last error: ${this.#lastError}`)
    return work
  }

  /** For work that runs while the time advances. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(delayMs, resolve))
  }
}

function brokerIn(world: World, id: number): ServerMachine {
  const shared = { ...flags, ...settings, inSyncReplicas: '2', strictReplication: 'true' }
  const brokerRole = id === 0 ? 'SYNC_MASTER' : 'SLAVE'
  return new ServerMachine(world, `10.0.0.${id + 1}`, {
    part: 'broker',
    capacityBytes: CAPACITY_BYTES,
    flags: { ...shared, brokerRole, brokerId: String(id) },
  })
}
