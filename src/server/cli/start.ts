import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { pino } from 'pino'
import { refuseUnfinishedRestore } from '../../backup/restore-mark.ts'
import { messageOf } from '../../base/errors.ts'
import { lowerHelperThreads } from '../../base/host/real/helper-threads.ts'
import { RealClock } from '../../base/host/real/real-clock.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { RealLockWorld } from '../../base/host/real/real-lock-world.ts'
import { realUsage } from '../../base/host/real/real-usage.ts'
import { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Host, Logger, Siblings } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import { endpointText } from '../../base/written/address.ts'
import { terminalLines } from '../../base/written/terminal-text.ts'
import { hasMainPort, listenerValues, type Protocol } from '../../gateways/contract/protocol.ts'
import { pairsOf } from '../../monitoring/metrics-settings.ts'
import { refuseLedgerStore } from '../../replication/dledger/ledger-store.ts'
import { homeDir } from '../config/home-dir.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { type CommandLine, loadConfig } from '../config/load-config.ts'
import { fileSharesOf } from '../config/open-files.ts'
import { type Config, isSettingName, mainSettings } from '../config/settings.ts'
import { clusterAccessOf } from '../dashboard/cluster-access.ts'
import { lazyDashboard } from '../dashboard/lazy-dashboard.ts'
import { type HttpServer, startHttp } from '../http/http.ts'
import { type MetricsExport, startMetricsExport } from '../http/metrics-export.ts'
import type { Serving } from '../http/routes.ts'
import { checkServerRuntime } from '../runtime.ts'
import type { BrokerPlan, Layout } from '../system/broker-plans.ts'
import { brokerPlans } from '../system/broker-plans.ts'
import { memberPorts } from '../system/member-ports.ts'
import { siblingsOf, siblingVariables } from '../system/siblings.ts'
import { replicasToStart } from '../system/stored-replicas.ts'
import { checkForLogAtHome, noteOtherStore, shardsToStart } from '../system/stored-shards.ts'
import { Supervisor } from '../system/supervisor.ts'
import {
  BROKER_QUESTION,
  type BrokerStarted,
  type BrokerState,
  RECOVERING,
  STARTING,
} from '../system/supervisor-messages.ts'
import { System } from '../system/system.ts'
import { prepareGitIgnore } from './git-ignore.ts'
import { stopsAtHangUp } from './hang-up.ts'
import { LogOutput } from './log-output.ts'
import { ProcessStop } from './process-stop.ts'
import { recordsDirOf, ServerRecords } from './server-records.ts'
import { ServerStreams } from './server-streams.ts'
import { startFailureText } from './start-failure.ts'
import { endpointsOf, reportStart } from './start-report.ts'
import type { StartedPort } from './startup-banner.ts'

/** After the store was lost, time to send responses that refuse messages. */
const REFUSALS_MS = 100

/** Servers that a process runs. */
export interface Parts {
  readonly hasNamesrv: boolean
  readonly hasBroker: boolean
  /**
   * Value of `--shards`: brokers in their own processes. Undefined for one broker in this process.
   */
  readonly shards?: string | undefined
  /** Value of `--replicas`: members of a Raft group in their own processes. */
  readonly replicas?: string | undefined
}

/** The settings to print instead of a start. */
export type Printed = 'all' | 'main' | undefined

/** Servers to stop with the process, as far as they have started. */
interface Running {
  system?: System
  http?: HttpServer
  metrics?: MetricsExport | undefined
  supervisor?: Supervisor
  stop?: ProcessStop
  /** The other processes of this start, once their ports are planned. */
  siblings?: Siblings
}

/**
 * Starts the servers of a process and prints their addresses. If the start fails, prints the reason
 * on standard error and ends the process with exit code 1.
 * @param parts `notes`: warnings about the command line
 */
export async function start(
  line: CommandLine,
  parts: Parts & { printed: Printed; notes: readonly string[] },
): Promise<void> {
  // with --print-config, standard output contains only the properties file
  const streams = new ServerStreams(new RealClock(), parts.printed !== undefined)
  const running: Running = {}
  process.on('SIGHUP', () => hangUp(running, streams))
  for (const note of parts.notes) streams.printError(note)
  const output = new LogOutput((text) => streams.log.write(text), streams.terminal !== 'none')
  output.hold()
  const log = pino({ level: 'info', base: null }, output)
  streams.log.onResumed = (lines) =>
    log.error(
      { lines, total: streams.log.lostCount },
      'lines of this log were lost: its output was full or not read',
    )
  try {
    // other users of this machine may not read the store
    process.umask(0o077)
    const host = realHost(log)
    const machine = { hostName: hostname(), isForNewStores: !parts.hasNamesrv }
    const hasBroker = parts.hasBroker && parts.shards === undefined && parts.replicas === undefined
    const config = await loadConfig(host, {
      ...line,
      machine,
      hasBroker,
      isNamesrvOnly: !parts.hasBroker,
    }).catch((error) => {
      output.setFormat('auto')
      throw error
    })
    output.setFormat(config.values.logFormat)
    refuseUnfinishedRestore(host.disk, config.values.storePathRootDir)
    log.level = config.values.logLevel
    const { brokerName, dLegerSelfId, enableDLegerCommitLog } = config.values
    // the brokers of a supervisor write to one output, so each adds its name
    if (process.send) log.setBindings({ brokerName, ...(enableDLegerCommitLog && { self: dLegerSelfId }) })
    preferEventLoop(log)
    if (parts.printed) await printConfig(config, parts.printed)
    else await startParts({ host, line, config, log, output, streams, parts, running })
  } catch (error) {
    // a stop interrupts the start, and ends the process itself
    if (running.stop?.hasBegun) return
    streams.printError(startFailureText(error))
    await running.supervisor?.stop()
    await running.system?.close()
    process.exit(1)
  }
}

/** Handles SIGHUP. */
function hangUp({ stop, supervisor, system }: Running, { terminal }: ServerStreams): void {
  const canReload = system?.canReload === true
  const isSupervised = process.send !== undefined
  if (!stopsAtHangUp({ platform: process.platform, isSupervised, terminal, canReload })) {
    system?.reload()
    supervisor?.reload()
  } else if (stop) stop.begin('SIGHUP')
  // nothing is open yet
  else process.exit(0)
}

/** Parts of a start. */
interface Starting {
  readonly host: Host
  readonly line: CommandLine
  readonly config: LiveConfig
  readonly log: Logger
  readonly output: LogOutput
  readonly streams: ServerStreams
  readonly parts: Parts
  readonly running: Running
}

async function startParts(all: Starting): Promise<void> {
  const { config, host, log, parts, running, streams } = all
  const { values, sources } = config
  checkServerRuntime()
  warnOfPorts(all)
  const writeGitIgnore = prepareGitIgnore(host, values.storePathRootDir)
  const layout = planStores(all)
  const { hasNamesrv } = parts
  const hasBroker = parts.hasBroker && layout === undefined
  const onFailed = (reason: string): void => endWithoutStore(reason, all)
  const siblings = siblingsOf(host.random, all.line.environment)
  const system = new System({
    host,
    config,
    processId: process.pid,
    hasNamesrv,
    hasBroker,
    hasOwnBrokers: parts.hasBroker,
    hasDefaultPorts: true,
    hasAlerts: true,
    siblings,
    onFailed,
  })
  running.system = system
  const stop = new ProcessStop(
    async () => {
      await running.http?.close()
      await running.metrics?.close()
      await running.supervisor?.stop()
      await system.close()
      log.info({}, 'stopped')
    },
    values.enableDLegerCommitLog ? values.raftLingerMs : 0,
    streams,
  )
  running.stop = stop
  stop.listen()
  // a supervisor stops its brokers itself
  if (process.send) answerSupervisor(system)
  else recordServer(all)
  const hasHttp = (parts.hasNamesrv && parts.hasBroker) || sources.get('httpPort') !== 'default'
  if (hasHttp)
    running.http = await serveHttp(all, system, { siblings, hasOtherBrokers: layout !== undefined })
  if (hasBroker)
    running.metrics = await startMetricsExport(
      host,
      values,
      servingOf(all, system, false),
      handshakesOf(host, system),
    )
  await system.start()
  const plans = layout ? await startBrokers(all, system, layout, siblings) : []
  writeGitIgnore()
  await announceStart(all, system, plans)
}

function serveHttp(
  all: Starting,
  system: System,
  { siblings, hasOtherBrokers }: { readonly siblings: Siblings; readonly hasOtherBrokers: boolean },
): Promise<HttpServer> {
  const {
    config: { values },
    host,
    running,
  } = all
  const dashboard = lazyDashboard({
    host,
    config: values,
    pageDir: new URL('dashboard/', import.meta.url),
    users: () => system.users,
    access: (caller) => clusterAccessOf(system, running.siblings ?? siblings, caller),
  })
  const serving = servingOf(all, system, hasOtherBrokers, dashboard)
  const at = { host: values.bindAddress, port: values.httpPort }
  return startHttp(serving, at, fileSharesOf(values).httpConnections, handshakesOf(host, system))
}

function servingOf(
  { config, host, running, streams }: Starting,
  system: System,
  hasOtherBrokers: boolean,
  dashboard?: Serving['dashboard'],
): Serving {
  return {
    problem: async () => problemOf(system) ?? (hasOtherBrokers ? problemOfBrokers(running) : undefined),
    get broker() {
      return system.broker
    },
    clock: host.clock,
    usage: realUsage,
    lostLogLines: () => streams.log.lostCount,
    memory: system.connectionMemory,
    labels: Object.fromEntries(pairsOf(config.values.metricsLabel)),
    dashboard,
  }
}

function handshakesOf({ clock, log }: Host, { tls }: System): TlsHandshakes | undefined {
  return tls?.server && new TlsHandshakes(tls.server, new SparseLog(log, clock))
}

/** Tells the user or the supervisor what has been started. */
async function announceStart(
  { config: { protocols, values }, host, log, output, running }: Starting,
  system: System,
  plans: readonly BrokerPlan[],
): Promise<void> {
  const members = plans.filter(({ member }) => member !== undefined)
  const registrationProblem =
    members.length > 0 ? await running.supervisor?.untilLeaders() : system.registrationProblem
  const { brokerEndpoint: broker, namesrvEndpoint: namesrv } = system
  const http = running.http?.endpoint
  const startMs = Math.round(process.uptime() * 1000)
  const ports = protocols
    .filter((protocol) => !hasMainPort(protocol))
    .map((protocol) => startedPort(protocol, system, running))
  const servers = { advertised: advertisedText(values, system, plans), namesrv, broker, http, ports, members }
  const started = { config: values, ...servers, startMs, registrationProblem }
  // a member is not ready before its group has a leader, which its supervisor waits for
  if (process.connected && values.enableDLegerCommitLog)
    log.info({ broker, ...endpointsOf(ports), http }, 'listening')
  else {
    const isReady = async (): Promise<boolean> =>
      (members.length > 0 ? await problemOfBrokers(running) : problemOf(system)) === undefined
    reportStart(started, { clock: host.clock, log, output, isReady })
  }
  const addresses = Object.fromEntries(ports.map((port) => [port.protocol.name, port.addresses]))
  if (process.connected) process.send?.({ addresses } satisfies BrokerStarted)
}

function startedPort(protocol: Protocol, { listeners }: System, { supervisor }: Running): StartedPort {
  const { address = '', endpoint, offReason } = listeners?.port(protocol.name) ?? {}
  const addresses = supervisor?.addressesOf(protocol.name).join(protocol.listener.shown?.separator) ?? address
  return { protocol, endpoint, addresses, offReason }
}

/** The addresses that clients get. For several brokers, only if the settings name them. */
function advertisedText(
  { advertisedAddress }: Config,
  { broker }: System,
  plans: readonly BrokerPlan[],
): string | undefined {
  if (broker) return endpointText(broker.settings.advertised)
  if (advertisedAddress === '') return undefined
  return plans.map(({ settings }) => settings.advertisedAddress ?? advertisedAddress).join(';')
}

/** Lets `ternmq mqshutdown` find this process. A server also runs without that, as in a read-only container. */
function recordServer({ config: { values }, log, parts: { hasBroker, hasNamesrv } }: Starting): void {
  const records = new ServerRecords(new RealLockWorld(), recordsDirOf(process.env))
  const parts = [...(hasNamesrv ? ['namesrv'] : []), ...(hasBroker ? ['broker'] : [])]
  const names = parts.map((part) => (part === 'broker' ? `broker ${values.brokerName}` : 'NameServer'))
  const note = (error: unknown): void =>
    log.debug({ error: messageOf(error) }, 'could not update the list of servers for mqshutdown')
  const noting = (work: () => void): void => {
    try {
      work()
    } catch (error) {
      note(error)
    }
  }
  noting(() => {
    const about = `${names.join(' and ')} in ${resolve(values.storePathRootDir)}`
    const remove = records.add({ parts, about })
    process.once('exit', () => noting(remove))
    // removes the records of killed servers
    records.running().catch(note)
  })
}

/** Warns about settings with which clients cannot find the server. */
function warnOfPorts({ config: { protocols, sources, values }, log, parts }: Starting): void {
  if (parts.hasBroker && !parts.hasNamesrv && values.namesrvAddr === '')
    log.warn({}, 'no NameServer is set, so clients cannot find this broker: add -n host:9876')
  for (const { clients, listener } of protocols) {
    const { address, more, port } = listenerValues(listener, values)
    if (address !== '' && port < 0 && more.length === 0 && sources.get(listener.portSetting) === 'default')
      log.warn(
        {},
        `${listener.addressSetting} has no effect, so ${clients} cannot connect: set ${listener.portSetting} too`,
      )
  }
  if (!parts.hasBroker && sources.get('listenPort') !== 'default' && sources.get('namesrvPort') === 'default')
    log.warn(
      {},
      `listenPort is the port of the broker. This NameServer listens on ${values.namesrvPort}: set namesrvPort to change it`,
    )
}

/**
 * Checks the existing stores before anything is opened.
 * @returns undefined for a single broker in this process
 */
function planStores({ config, host, log, parts }: Starting): Layout | undefined {
  if (!parts.hasBroker) return undefined
  refuseLedgerStore(host.disk, config.values, config.properties().storePathDLedgerCommitLog)
  noteOtherStore(host.disk, config, homeDir(), log)
  checkForLogAtHome(host.disk, config.values, homeDir())
  const shards = shardsToStart(host.disk, config.values, parts.shards)
  const replicas = replicasToStart(host.disk, config.values, { replicas: parts.replicas, shards })
  return shards === undefined && replicas === undefined ? undefined : { shards, replicas }
}

/**
 * Starts the brokers of `--shards` and `--replicas`. Each has its own process and registers with the
 * NameServer of this process.
 */
async function startBrokers(
  { config: { values }, host, line, log, running }: Starting,
  system: System,
  layout: Layout,
  siblings: Siblings,
): Promise<BrokerPlan[]> {
  const plans = brokerPlans(values, layout, await memberPorts(host, values, layout))
  const namesrvAddr = system.namesrvAddrs().join(';')
  const variables = siblingVariables(siblings, plans, system.namesrvEndpoint?.port)
  running.siblings = siblingsOf(host.random, variables)
  running.supervisor = new Supervisor({ plans, line, log, clock: host.clock, namesrvAddr, variables })
  await running.supervisor.start()
  return plans
}

/** Why clients cannot use the servers of this process. Undefined if they can. */
function problemOf({ isReady, isRecovering, refusal, registrationProblem }: System): string | undefined {
  if (isRecovering) return RECOVERING
  return refusal ?? registrationProblem ?? (isReady ? undefined : STARTING)
}

/** Like `problemOf`, for the brokers in other processes. They start after this process's NameServer. */
async function problemOfBrokers({ supervisor }: Running): Promise<string | undefined> {
  return supervisor ? supervisor.problem() : STARTING
}

/** Tells the supervisor of this broker whether clients can use it. */
function answerSupervisor(system: System): void {
  process.on('message', (message) => {
    if (message !== BROKER_QUESTION) return
    const isLeader = system.broker?.role.isSlave === false
    const cpu = process.cpuUsage()
    const usage = { cpuUs: cpu.user + cpu.system, residentBytes: process.memoryUsage.rss() }
    const state: BrokerState = { problem: problemOf(system) ?? '', isLeader, usage }
    // an error means that the supervisor has ended: then `disconnect` stops this broker
    process.send?.(state, undefined, undefined, () => undefined)
  })
}

/** Prints a properties file that `-c` can read. */
async function printConfig(config: LiveConfig, printed: Printed): Promise<void> {
  const { stringify } = await import('dot-properties')
  const format = { keySep: '=', latin1: false, lineWidth: null }
  const entries = Object.entries(config.properties()).filter(
    ([name]) => printed === 'all' || (isSettingName(name) && mainSettings.has(name)),
  )
  process.stdout.write(`${terminalLines(stringify(entries, format))}\n`)
}

/**
 * Ends the process after another one has taken the store. A clean stop is not possible. A
 * supervisor that restarts this process then gets the name of the other process in the error.
 */
function endWithoutStore(reason: string, { log, output, streams }: Starting): void {
  log.error({}, reason)
  // pending work fails now, and would log that it retries
  output.end()
  streams.printError(reason)
  setTimeout(() => process.exit(1), REFUSALS_MS)
}

function preferEventLoop(log: Logger): void {
  try {
    lowerHelperThreads()
  } catch (error) {
    log.debug({ error: messageOf(error) }, "could not lower the priority of V8's helper threads")
  }
}
