import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Client, connect } from '#ternmq/client/index.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { BrokerProcess, type Settings, type StartOptions } from '../harness/broker-process.ts'
import { type Cluster, type ClusterOptions, startCluster } from '../harness/cluster.ts'
import { freePorts } from '../harness/free-ports.ts'
import { TestCli } from '../harness/test-cli.ts'
import { type Build, PORTS, type Protocol } from './releases.ts'

export type Shape = ClusterOptions['shape']

/** Small files, and no limits that depend on the disk of this machine. */
export const SETTINGS = {
  brokerName: 'group',
  mappedFileSizeCommitLog: 1024 * 1024,
  maxHashSlotNum: 1000,
  maxIndexNum: 100_000,
  cleanFileForciblyEnable: false,
  diskSpaceWarningLevelRatio: 100,
  // half messages are checked soon, and never parked
  transactionTimeOut: 500,
  transactionCheckInterval: 500,
  transactionCheckMax: 10_000,
}

const BY_SHAPE = { single: {}, raft: { raftLingerMs: 500 }, 'master-slave': { inSyncReplicas: 2 } }

const SECRETS = {
  TERNMQ_INIT_AUTHENTICATION_USER: GUARDED.initAuthenticationUser,
  TERNMQ_INNER_CLIENT_AUTHENTICATION_CREDENTIALS: GUARDED.innerClientAuthenticationCredentials,
  TERNMQ_HA_SECRET: 'the secret of the replicas',
}

export interface GroupOptions {
  /** Default: `single`. */
  readonly shape?: Shape
  /** Requires logins. The clients then use the super user. */
  readonly hasUsers?: boolean
  readonly settings?: Settings
  /** Default: one of its own. */
  readonly nameServer?: BrokerProcess
}

/** Where clients reach the master or leader of a group. */
export interface Site {
  readonly t: TestContext
  readonly namesrv: string
  readonly brokerName: string
  /** `host:port` for RocketMQ's clients. */
  readonly address: string
  readonly ports: Ports
  readonly protocols: readonly Protocol[]
  readonly user: Login | undefined
  readonly cli: TestCli
  /** Added to the settings of each topic that a sample creates with a Kafka client. */
  readonly kafkaConfigs?: { name: string; value: string }[]
}

export interface Login {
  readonly accessKey: string
  readonly secretKey: string
}

type Ports = Readonly<Record<Protocol, number>>

/** A broker group whose members change their release. Each member opens all ports that its release has. */
export class Group {
  readonly brokers: readonly BrokerProcess[]
  readonly nameServer: BrokerProcess
  readonly options: GroupOptions
  readonly cli: TestCli
  readonly #t: TestContext
  readonly #cluster: Cluster | undefined
  readonly #members: Map<BrokerProcess, { readonly ports: Ports; build: Build }>

  private constructor(
    t: TestContext,
    options: GroupOptions,
    servers: Cluster | BrokerProcess,
    { build, ports }: { build: Build; ports: readonly Ports[] },
  ) {
    this.#t = t
    this.options = options
    this.#cluster = servers instanceof BrokerProcess ? undefined : servers
    this.brokers = servers instanceof BrokerProcess ? [servers] : servers.brokers
    this.nameServer = servers instanceof BrokerProcess ? (options.nameServer ?? servers) : servers.nameServer
    this.#members = new Map(
      this.brokers.map((each, at) => [each, { build, ports: ports[at] ?? assert.fail() }]),
    )
    this.cli = new TestCli(this.nameServer)
    this.cli.credentials = this.#user
  }

  /** Prepares a single broker without starting it. */
  static async create(t: TestContext, build: Build, options: GroupOptions = {}): Promise<Group> {
    const { nameServer } = options
    const broker = await BrokerProcess.create(t, {
      ...(nameServer && { command: 'broker', settings: { namesrvAddr: nameServer.namesrv } }),
    })
    return new Group(t, { ...options, shape: 'single' }, broker, { build, ports: [await reservePorts()] })
  }

  static async start(t: TestContext, build: Build, options: GroupOptions = {}): Promise<Group> {
    const { nameServer, shape = 'single' } = options
    if (shape === 'single') {
      const group = await Group.create(t, build, options)
      await group.start(build)
      return group
    }
    const ports = await Promise.all(Array.from({ length: shape === 'raft' ? 3 : 2 }, reservePorts))
    const cluster = await startCluster({
      ...{ t, shape, main: build.main, brokerCount: ports.length, ...(nameServer && { nameServer }) },
      each: (at) => startOptions(build, ports[at] ?? assert.fail(), options),
    })
    return new Group(t, options, cluster, { build, ports })
  }

  get name(): string {
    return String(this.options.settings?.brokerName ?? SETTINGS.brokerName)
  }

  get #user(): Login | undefined {
    return this.options.hasUsers ? ROOT : undefined
  }

  broker(index = 0): BrokerProcess {
    return this.brokers[index] ?? assert.fail(`there is no broker ${index}`)
  }

  /** The options with which a member runs this build from now on. */
  switchTo(build: Build, broker: BrokerProcess): StartOptions {
    const member = this.#member(broker)
    member.build = build
    return startOptions(build, member.ports, this.options)
  }

  /** Starts all members, and waits until they have settled. */
  async start(build: Build): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.start(this.switchTo(build, broker))))
    await this.settled()
  }

  async end(how: 'stop' | 'kill'): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker[how]()))
  }

  async restart(build: Build): Promise<void> {
    await this.end('stop')
    await this.start(build)
  }

  /** Waits until all running members are in sync. @returns the master or leader */
  async settled(): Promise<BrokerProcess> {
    return this.#cluster ? this.#cluster.settled() : this.broker()
  }

  async site(): Promise<Site> {
    const leader = this.#cluster ? await this.#cluster.leader() : this.broker()
    const { build, ports } = this.#member(leader)
    return {
      ...{ t: this.#t, namesrv: this.nameServer.namesrv, brokerName: this.name, address: leader.address },
      ...{ ports, protocols: build.protocols, user: this.#user, cli: this.cli },
    }
  }

  /** Checks the version and the feature level that `ternmq broker replication` shows for each member. */
  async expectLevel(level: number): Promise<void> {
    const rows = await this.cli.rows<Record<string, unknown>>('broker', 'replication')
    for (const [{ address }, { build }] of this.#members) {
      const row = rows.find((each) => each.address === address)
      assert.deepEqual([row?.version, row?.featureLevel], [build.version, level], address)
    }
  }

  #member(broker: BrokerProcess): { readonly ports: Ports; build: Build } {
    return this.#members.get(broker) ?? assert.fail(`${broker.address} is no member`)
  }
}

/** Options of a producer that must not fail on a busy machine. */
export const PATIENT = { timeoutMs: 30_000 }

/** Connects `ternmq/client`, by default as the user of the site. */
export function clientAt({ namesrv, user }: Site, login = user): Promise<Client> {
  return connect({ namesrv, ...login })
}

async function reservePorts(): Promise<Ports> {
  const { broker, grpc, http, kafka, namesrv, raft, spare } = await freePorts()
  return { grpc, kafka, amqp: broker, management: http, mqtt: namesrv, stomp: raft, openwire: spare }
}

function startOptions({ main, protocols }: Build, ports: Ports, options: GroupOptions): StartOptions {
  const { hasUsers, settings, shape = 'single' } = options
  const opened = Object.entries(PORTS).map(([name, setting]) => {
    const protocol = protocols.find((each) => each === name)
    return [setting, protocol && ports[protocol]]
  })
  return {
    main,
    environment: hasUsers ? SECRETS : {},
    settings: {
      ...{ ...SETTINGS, ...BY_SHAPE[shape], ...Object.fromEntries(opened) },
      kafkaInitialRebalanceDelayMs: protocols.includes('kafka') ? 0 : undefined,
      ...(hasUsers && { authenticationEnabled: true, authorizationEnabled: true }),
      ...settings,
    },
  }
}
