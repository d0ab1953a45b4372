import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, type Ports } from '../../test/harness/free-ports.ts'
import { benchDir } from '../measure/paths.ts'
import { mavenPackage } from './maven.ts'
import { type Properties, writeProperties } from './properties.ts'
import { groupCommands, raftMembers } from './raft-members.ts'
import { ADMIN, certificatePath, USER_SETTINGS } from './security.ts'
import type { FlushDiskType, PlanOptions, ServerPlan } from './server-plan.ts'
import { type ServerCommand, ServerProcesses } from './server-processes.ts'

const G1 = [
  ...['-XX:+UseG1GC', '-XX:G1HeapRegionSize=16m', '-XX:G1ReservePercent=25'],
  ...['-XX:InitiatingHeapOccupancyPercent=30', '-XX:SoftRefLRUPolicyMSPerMB=0'],
  ...['-XX:-OmitStackTraceInFastThrow', '-XX:-UseLargePages'],
]
const METASPACE = ['-XX:MetaspaceSize=128m', '-XX:MaxMetaspaceSize=320m']

/**
 * JVM options of the broker and the NameServer. `stock` is what RocketMQ's own start scripts set.
 * `normal` uses the same collector with a heap that fits small machines. `small` is the smallest
 * heap with which every scenario worked.
 */
const heaps = {
  normal: {
    broker: ['-Xms2g', '-Xmx2g', ...G1, '-XX:MaxDirectMemorySize=2g'],
    namesrv: ['-Xms512m', '-Xmx512m', ...METASPACE, ...G1],
  },
  stock: {
    broker: ['-Xms8g', '-Xmx8g', ...G1, '-XX:+AlwaysPreTouch', '-XX:MaxDirectMemorySize=15g'],
    namesrv: ['-Xms4g', '-Xmx4g', ...METASPACE, ...G1],
  },
  small: {
    broker: [
      '-Xms512m',
      '-Xmx512m',
      '-XX:+UseG1GC',
      '-XX:-OmitStackTraceInFastThrow',
      '-XX:MaxDirectMemorySize=512m',
    ],
    namesrv: ['-Xms128m', '-Xmx128m', '-XX:+UseSerialGC', '-XX:-OmitStackTraceInFastThrow'],
  },
} as const

/** Memory settings under which the real RocketMQ can be measured. */
export type Heap = keyof typeof heaps

/** @throws RangeError if the name is not a known heap */
export function heapOf(name: string): Heap {
  if (name === 'normal' || name === 'stock' || name === 'small') return name
  throw new RangeError(`--heap must be normal, stock or small, got "${name}"`)
}

/** Folder of the pom that downloads RocketMQ. Its jars are stored in `lib/`. */
const JARS = 'peer/jars/rocketmq'
const PROXY_JARS = 'peer/jars/rocketmq-proxy'
const PROXY_HEAP = ['-Xms1g', '-Xmx1g', ...G1, '-XX:MaxDirectMemorySize=1g']

const AUTH = 'org.apache.rocketmq.auth'
const USERS: Properties = {
  ...USER_SETTINGS,
  authenticationMetadataProvider: `${AUTH}.authentication.provider.LocalAuthenticationMetadataProvider`,
  authorizationMetadataProvider: `${AUTH}.authorization.provider.LocalAuthorizationMetadataProvider`,
}
const TLS = [
  '-Dtls.test.mode.enable=false',
  `-Dtls.server.certPath=${certificatePath('server.pem')}`,
  `-Dtls.server.keyPath=${certificatePath('server.key')}`,
]

interface RocketmqOptions extends PlanOptions {
  readonly heap: Heap
  /** Further settings of the master. */
  readonly settings?: Properties
}

/**
 * Apache RocketMQ from Maven Central: a NameServer and one broker, with default settings unless
 * listed here.
 */
export async function rocketmqPlan(options: RocketmqOptions): Promise<ServerPlan> {
  mavenPackage(JARS, 'lib')
  const ports = await freePorts()
  const processes = new ServerProcesses(options.storeParent, 'rocketmq')
  writeNamesrv(processes.dir, ports.namesrv)
  writeMaster(processes.dir, ports, options)
  const slavePorts = options.masterRole ? await freePorts() : undefined
  if (slavePorts) writeSlave(processes.dir, { ...slavePorts, namesrv: ports.namesrv }, options)
  const tls = options.hasTls ? TLS : []
  const names = namesrvCommand(processes.dir, ports.namesrv, options.heap, tls)
  const master = brokerCommand(processes.dir, 'broker', ports.broker, options.heap, options.hasTls)
  return {
    label: 'rocketmq',
    about: `${aboutOf(options.heap)}, ${options.flushDiskType}`,
    processes,
    namesrvPort: ports.namesrv,
    ...(options.hasUsers && { admin: ADMIN }),
    commands: slavePorts
      ? [names, master, brokerCommand(processes.dir, 'slave', slavePorts.broker, options.heap)]
      : [names, master],
  }
}

/**
 * RocketMQ's proxy in cluster mode, in front of the broker of a plan. The port of the command is that
 * for gRPC. The proxy has no setting for its address: it listens on all.
 */
export async function proxyCommand({ processes: { dir }, namesrvPort }: ServerPlan): Promise<ServerCommand> {
  mavenPackage(PROXY_JARS, 'lib')
  const { broker: listenPort, http: httpPort } = await freePorts()
  const file = join(dir, 'proxy.json')
  const config = {
    ...{
      rocketMQClusterName: 'DefaultCluster',
      proxyMode: 'CLUSTER',
      namesrvAddr: `127.0.0.1:${namesrvPort}`,
    },
    ...{ grpcServerPort: listenPort, remotingListenPort: httpPort },
  }
  writeFileSync(file, JSON.stringify(config))
  const argv = [...java(dir, PROXY_HEAP, PROXY_JARS), 'org.apache.rocketmq.proxy.ProxyStartup', '-pc', file]
  return { name: 'proxy', argv, port: listenPort }
}

/** Options of `dledgerPlan`. */
export interface DledgerOptions {
  readonly label: string
  readonly storeParent: string
  readonly heap: Heap
  /** Whether the leader sends several entries in one request. RocketMQ's default is false. */
  readonly enableBatchPush: boolean
}

/** Apache RocketMQ with DLedger: a NameServer and a group of three brokers. */
export async function dledgerPlan(options: DledgerOptions): Promise<ServerPlan> {
  mavenPackage(JARS, 'lib')
  const { label, heap, enableBatchPush } = options
  const { namesrv: namesrvPort } = await freePorts()
  const processes = new ServerProcesses(options.storeParent, label)
  const { dir } = processes
  writeNamesrv(dir, namesrvPort)
  const members = (await raftMembers()).map(({ name, ports, settings }) => {
    mkdirSync(join(dir, name, 'store'), { recursive: true })
    writeProperties(join(dir, `${name}.conf`), {
      ...brokerSettings(join(dir, name), { ...ports, namesrv: namesrvPort }, 'ASYNC_FLUSH'),
      ...settings,
      enableBatchPush,
    })
    return brokerCommand(dir, name, ports.broker, heap)
  })
  return {
    label,
    about: `${aboutOf(heap)}, DLedger, enableBatchPush=${enableBatchPush}`,
    processes,
    namesrvPort,
    commands: groupCommands(namesrvCommand(dir, namesrvPort, heap), members),
  }
}

function aboutOf(heap: Heap): string {
  return `Apache RocketMQ 5.5.0, heap ${heap} (broker ${heaps[heap].broker[1].slice(4)})`
}

function namesrvCommand(dir: string, port: number, heap: Heap, jvm: readonly string[] = []): ServerCommand {
  const main = 'org.apache.rocketmq.namesrv.NamesrvStartup'
  const argv = [...java(dir, [...heaps[heap].namesrv, ...jvm], JARS), main, '-c', join(dir, 'namesrv.conf')]
  return { name: 'namesrv', argv, port }
}

/** @param name also names its file of settings */
function brokerCommand(dir: string, name: string, port: number, heap: Heap, hasTls = false): ServerCommand {
  // the jars of the proxy include the broker and BoringSSL, which Netty then uses instead of the JDK's TLS
  const [jvm, jars] = hasTls ? [TLS, PROXY_JARS] : [[], JARS]
  mavenPackage(jars, 'lib')
  const main = 'org.apache.rocketmq.broker.BrokerStartup'
  const argv = [...java(dir, [...heaps[heap].broker, ...jvm], jars), main, '-c', join(dir, `${name}.conf`)]
  return { name, argv, port }
}

/** A command up to its main class. */
function java(dir: string, jvm: readonly string[], jars: string): string[] {
  return [
    ...['java', '-server', ...jvm],
    ...['--add-opens', 'java.base/java.nio=ALL-UNNAMED', '--add-opens', 'java.base/sun.nio.ch=ALL-UNNAMED'],
    `-Duser.home=${join(dir, 'home')}`, // folder of logs and offsets
    `-Drocketmq.home.dir=${join(dir, 'home')}`,
    `-Djava.io.tmpdir=${join(dir, 'tmp')}`,
    ...['-cp', join(benchDir, jars, 'lib/*')],
  ]
}

/** Also creates the folders that all processes share. */
function writeNamesrv(dir: string, port: number): void {
  for (const folder of ['home/conf', 'tmp', 'namesrv']) mkdirSync(join(dir, folder), { recursive: true })
  writeProperties(join(dir, 'namesrv.conf'), {
    listenPort: port,
    bindAddress: '127.0.0.1',
    kvConfigPath: join(dir, 'namesrv/kvConfig.json'),
    configStorePath: join(dir, 'namesrv/namesrv.properties'),
  })
}

function writeMaster(dir: string, ports: Ports, options: RocketmqOptions): void {
  mkdirSync(join(dir, 'store'))
  const role = options.masterRole ? { brokerRole: options.masterRole, inSyncReplicas: 2 } : {}
  writeProperties(join(dir, 'broker.conf'), {
    ...brokerSettings(dir, ports, options.flushDiskType),
    ...role,
    ...(options.hasUsers && USERS),
    ...options.settings,
  })
}

function writeSlave(dir: string, ports: Ports, options: PlanOptions): void {
  const settings = {
    ...brokerSettings(join(dir, 'slave'), ports, options.flushDiskType),
    brokerRole: 'SLAVE',
    brokerId: 1,
  }
  mkdirSync(join(dir, 'slave/store'), { recursive: true })
  writeProperties(join(dir, 'slave.conf'), settings)
}

function brokerSettings(dir: string, ports: Ports, flushDiskType: FlushDiskType): Properties {
  return {
    brokerClusterName: 'DefaultCluster',
    brokerName: 'broker-a',
    brokerId: 0,
    brokerIP1: '127.0.0.1',
    brokerIP2: '127.0.0.1',
    bindAddress: '127.0.0.1',
    listenPort: ports.broker,
    namesrvAddr: `127.0.0.1:${ports.namesrv}`,
    storePathRootDir: join(dir, 'store'),
    storePathCommitLog: join(dir, 'store/commitlog'),
    autoCreateTopicEnable: true,
    flushDiskType,
    deleteWhen: '04',
    fileReservedTime: 48,
  }
}
