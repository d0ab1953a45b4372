// Starts and stops the servers under test.
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { BrokerProcess, flagsOf } from '#ternmq/test/harness/broker-process.ts'
import { until } from '#ternmq/test/harness/eventually.ts'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { ServerProcess } from '#ternmq/test/harness/server-process.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { QUICK_JVM } from './jvm.mjs'
import { lieAbout } from './liar.mjs'
import { jarsOf, projectDir } from './places.mjs'
import { Child } from './processes.mjs'
import { clusterInfo, hasRuntimeInfo } from './remoting-probe.mjs'

/** RocketMQ takes half a minute on a busy machine, and longer after a kill. */
const START_MS_MAX = 180_000
const BROKER_NAME = 'broker-a'

/**
 * Differences between the targets that the checks take into account:
 *     offsetsSafeMs   time until a committed offset survives a kill. RocketMQ writes offsets 10 s after its start and
 *                     then every 5 s. TernMQ writes each one at once to a journal
 *     popsInBinary    whether pop works with binary headers, which are too small for its request code
 *     popsFullRecords whether a message is popped again if its record has no room for more properties
 *     ownsRetries     whether groups whose retry topics have the same name get only their own retries
 *     againAfterKill  whether delayed and transactional messages may be delivered again after a kill
 *     beginsAtStart   whether a new group that starts at the end gets all messages sent after its client's `start()`
 *     commitsOnce     whether a transaction is delivered once if its producer is checked twice, as on a slow machine
 *     commitsMoved    whether the offset that a pull commits is right after its queue of a static topic has moved
 */
const traits = {
  rocketmq: {
    offsetsSafeMs: 20_000,
    popsInBinary: false,
    popsFullRecords: false,
    ownsRetries: false,
    againAfterKill: true,
    beginsAtStart: false,
    commitsOnce: false,
    commitsMoved: false,
  },
  ternmq: {
    offsetsSafeMs: 0,
    popsInBinary: true,
    popsFullRecords: true,
    ownsRetries: true,
    againAfterKill: false,
    beginsAtStart: true,
    commitsOnce: true,
    commitsMoved: true,
  },
}

/** Store directories of this run. They are large, and are deleted after the run. */
export const storeDirs = new Set()

const created = new Set()

/** Kills the targets that a failed suite has left. */
export async function killTargets() {
  await Promise.all([...created].map((target) => target.kill()))
}

/** Values of `--target`. */
export const targetKinds = Object.keys(traits)

/**
 * Starts a target, passes it to `use` and kills it afterwards.
 * @param lie name of an error that a proxy introduces (lies.mjs). Default: clients connect to the
 *   target directly
 */
export async function withTarget({ lie, ...options }, use) {
  const target = await Target.start(options)
  const seen = lie ? await lieAbout(target, lie) : target
  try {
    await use(seen)
  } finally {
    await seen.kill()
  }
}

/** Keeps client settings out of the servers' environment. */
const noClientSettings = { NAMESRV_ADDR: undefined }

/** Brokers count messages by their local day. In this zone the run begins at noon, so no day ends during it. */
const hoursAfterNoon = new Date().getUTCHours() - 12
const atNoon = { TZ: `Etc/GMT${hoursAfterNoon < 0 ? '' : '+'}${hoursAfterNoon}` }

/** A NameServer and a broker on free loopback ports with one store directory, or one of the two. */
export class Target {
  #kind
  #dir
  #storeDir
  #settings
  #ports
  #signer
  #brokerName
  #runs
  #hasLineGateway
  #children = []
  #ending = new Ending()

  constructor({
    kind,
    dir,
    storeDir,
    settings,
    signer,
    ports,
    brokerName,
    runs = 'both',
    hasLineGateway = false,
  }) {
    created.add(this)
    this.#kind = kind
    this.#dir = dir
    this.#storeDir = storeDir
    storeDirs.add(storeDir)
    this.#settings = settings
    this.#ports = ports
    this.#signer = signer
    this.#brokerName = brokerName
    this.#runs = runs
    this.#hasLineGateway = hasLineGateway
  }

  /**
   * @param dir folder for configuration and logs, and for the store if `storeDir` is not given
   * @param settings additional lines of broker.conf. `shards` and `replicas` become flags of TernMQ
   * @param signer account that signs the runner's own requests, if the settings require it
   * @param hasLineGateway whether TernMQ also has the gateway of test/gateways
   * @param runs `namesrv`: without a broker, for brokers that are added later
   */
  static async start({
    kind,
    dir,
    storeDir = join(dir, 'store'),
    settings = {},
    signer,
    hasLineGateway,
    runs,
  }) {
    const place = {
      ports: await freePorts({ brokerCount: brokerCountOf(settings) }),
      brokerName: BROKER_NAME,
      hasLineGateway,
      runs,
    }
    const target = new Target({ kind, dir, storeDir, settings, signer, ...place })
    await target.#start()
    return target
  }

  /** Starts another broker that registers with this target's NameServer. */
  async addBroker({ dir, brokerName = this.#brokerName, kind = this.#kind, settings = this.#settings }) {
    const ports = { ...(await freePorts()), namesrv: this.#ports.namesrv }
    const other = new Target({
      kind,
      settings,
      signer: this.#signer,
      dir,
      storeDir: join(dir, 'store'),
      ports,
      brokerName,
      runs: 'broker',
    })
    await other.#start()
    return other
  }

  /** Process ids. The last one is the broker's. */
  get pids() {
    return this.#children.map(({ pid }) => pid)
  }

  get namesrv() {
    return `127.0.0.1:${this.#ports.namesrv}`
  }

  get broker() {
    return `${this.#settings.brokerIP1 ?? '127.0.0.1'}:${this.#ports.broker}`
  }

  /** Port of the line gateway. */
  get linePort() {
    return this.#ports.spare
  }

  get storeDir() {
    return this.#storeDir
  }

  get traits() {
    return traits[this.#kind]
  }

  /** Clean stop, then start on the same store and ports. */
  async restart({ forget = false } = {}) {
    await this.stop()
    await this.#startAgain(forget)
  }

  /** kill -9 of every process, then start on the same store and ports. */
  async killAndStart({ forget = false } = {}) {
    await this.kill()
    await this.#startAgain(forget)
  }

  async stop() {
    for (const child of this.#children.splice(0).reverse()) await child.stop('SIGTERM')
    await this.#ending.run()
  }

  async kill() {
    const kill = (child) =>
      brokerCountOf(this.#settings) > 1 ? child.killWithChildren() : child.stop('SIGKILL')
    await Promise.all(this.#children.splice(0).map(kill))
    await this.#ending.run()
  }

  /** Lets the next start use another store. */
  moveStore(storeDir) {
    this.#storeDir = storeDir
    storeDirs.add(storeDir)
  }

  /** Starts after a stop or kill, on the same store and ports, with other settings. */
  async startAs(settings) {
    this.#settings = settings
    await this.#start()
  }

  /** @param forget deletes the store first, to introduce an error */
  async #startAgain(forget) {
    if (forget) await rm(this.#storeDir, { recursive: true })
    await this.#start()
  }

  /** Leaves no process behind if the start fails. */
  async #start() {
    await mkdir(this.#dir, { recursive: true })
    this.#children = this.#kind === 'ternmq' ? [await this.#ternmq()] : await this.#rocketmq()
    try {
      await this.#ready()
    } catch (error) {
      await this.kill()
      throw error
    }
  }

  /**
   * Waits until the NameServer returns the broker's address and the broker returns its runtime
   * info.
   */
  async #ready() {
    let hasEnded = false
    for (const { ended } of this.#children)
      void ended.then(() => {
        hasEnded = true
      })
    const options = { what: `${this.#kind} in ${this.#dir}`, withinMs: START_MS_MAX }
    await until(() => hasEnded || this.#isInBusiness().catch(() => false), options)
    if (!hasEnded) return
    const tails = this.#children.map((child) => (child instanceof Child ? child.tail() : child.tail))
    throw new Error(`${this.#kind} ended during its start\n${(await Promise.all(tails)).join('\n')}`)
  }

  async #isInBusiness() {
    // a supervisor is ready when all its groups are
    if (
      brokerCountOf(this.#settings) > 1 &&
      !this.#children[0].log().some(({ clients, msg }) => msg === 'ready' && clients)
    )
      return false
    const known = await clusterInfo(this.#ports.namesrv, this.#signer)
    if (this.#runs === 'namesrv') return true
    return known.includes(this.broker) && (await hasRuntimeInfo(this.#ports.broker, this.#signer))
  }

  /** TernMQ as started by its users: one process of the built program. */
  async #ternmq() {
    const place = { cwd: this.#dir, logPath: join(this.#dir, 'ternmq.log'), environment: atNoon }
    if (this.#hasLineGateway) return this.#withLineGateway(place)
    const { shards, replicas, ...settings } = this.#settings
    const file = join(this.#dir, 'broker.conf')
    await writeFile(file, properties({ grpcServerPort: this.#ports.grpc, ...settings }))
    const server = await BrokerProcess.create(this.#ending, {
      ...{ ...place, dir: this.#storeDir, ports: this.#ports, args: ['-c', file] },
      command: this.#runs === 'both' ? 'start' : this.#runs,
      settings: {
        ...{ shards, replicas, grpcServerPort: undefined },
        ...(this.#runs === 'broker' && { namesrvAddr: this.namesrv, brokerName: this.#brokerName }),
        // shards and replicas would take the ports after it
        ...(brokerCountOf(this.#settings) > 1 && { httpPort: 0 }),
      },
    })
    return server.spawn()
  }

  #withLineGateway(place) {
    const { broker: listenPort, namesrv: namesrvPort } = this.#ports
    const args = flagsOf({
      linePort: this.linePort,
      namesrvPort,
      listenPort,
      storePathRootDir: this.#storeDir,
    })
    return new ServerProcess(this.#ending, args, {
      ...place,
      main: join(projectDir, 'dist/test/gateways/serve.js'),
    })
  }

  /** The real RocketMQ with jars from Maven: a NameServer and a broker with small heaps. */
  async #rocketmq() {
    const home = join(this.#dir, 'home')
    await mkdir(join(home, 'conf'), { recursive: true })
    await writeFile(
      join(this.#dir, 'namesrv.conf'),
      properties({
        listenPort: this.#ports.namesrv,
        bindAddress: '127.0.0.1',
        kvConfigPath: join(this.#dir, 'namesrv/kvConfig.json'),
        configStorePath: join(this.#dir, 'namesrv/namesrv.properties'),
        ...(this.#runs === 'namesrv' && this.#settings),
      }),
    )
    await writeFile(
      join(this.#dir, 'broker.conf'),
      properties({
        brokerClusterName: 'DefaultCluster',
        brokerName: this.#brokerName,
        brokerId: 0,
        brokerIP1: '127.0.0.1',
        brokerIP2: '127.0.0.1', // slaves connect to this address
        bindAddress: '127.0.0.1',
        listenPort: this.#ports.broker,
        haListenPort: this.#ports.ha,
        namesrvAddr: this.namesrv,
        storePathRootDir: this.#storeDir,
        storePathCommitLog: join(this.#storeDir, 'commitlog'),
        autoCreateTopicEnable: true,
        ...this.#settings,
      }),
    )
    // without TLS, no server creates a certificate, which takes most of the time of its start
    const tlsMode = this.#settings.tlsServerCertPath ? 'permissive' : 'disabled'
    const java = (name, main, heap) =>
      new Child({
        name,
        command: 'java',
        args: [
          ...[`-Xmx${heap}`, ...QUICK_JVM, '-XX:MaxDirectMemorySize=512m'],
          ...[
            '--add-opens',
            'java.base/java.nio=ALL-UNNAMED',
            '--add-opens',
            'java.base/sun.nio.ch=ALL-UNNAMED',
          ],
          `-Dtls.server.mode=${tlsMode}`,
          ...[`-Duser.home=${home}`, `-Drocketmq.home.dir=${home}`, `-Djava.io.tmpdir=${home}`],
          ...['-cp', jarsOf('rocketmq'), main, '-c', join(this.#dir, `${name}.conf`)],
        ],
        cwd: this.#dir,
        env: { ...noClientSettings, ...atNoon },
        logFile: join(this.#dir, `${name}.log`),
      })
    const namesrv = () => java('namesrv', 'org.apache.rocketmq.namesrv.NamesrvStartup', '128m')
    const broker = () => java('broker', 'org.apache.rocketmq.broker.BrokerStartup', '768m')
    return { both: [namesrv, broker], broker: [broker], namesrv: [namesrv] }[this.#runs].map((start) =>
      start(),
    )
  }
}

export function brokerCountOf({ shards = 1, replicas = 1 }) {
  return shards * replicas
}

/** The text of a properties file. */
export function properties(table) {
  return Object.entries(table)
    .map(([key, value]) => `${key}=${value}\n`)
    .join('')
}
