import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { pino } from 'pino'
import { refuseUnfinishedRestore } from '../../backup/restore-mark.ts'
import { messageOf } from '../../base/errors.ts'
import { lowerHelperThreads } from '../../base/host/real/helper-threads.ts'
import { RealClock } from '../../base/host/real/real-clock.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { RealLockEnvironment } from '../../base/host/real/real-lock-environment.ts'
import { realUsage } from '../../base/host/real/real-usage.ts'
import { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Host, Logger } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { endpointText } from '../../base/written/address.ts'
import { terminalLines } from '../../base/written/terminal-text.ts'
import { BROKER_NAME_FILE } from '../../broker/broker-name.ts'
import { hasMainPort, listenerValues, type Protocol } from '../../modules/contract/protocol.ts'
import { pairsOf } from '../../monitoring/metrics-settings.ts'
import { refuseLedgerStore } from '../../replication/dledger/ledger-store.ts'
import { machineNameOf } from '../config/addresses.ts'
import { homeDir } from '../config/home-dir.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { type CommandLine, loadConfig } from '../config/load-config.ts'
import { descriptorBudgetOf } from '../config/open-files.ts'
import { MACHINE_FILE } from '../config/server-files.ts'
import { type Config, isSettingName, mainSettings } from '../config/settings.ts'
import { clusterAccessOf } from '../dashboard/cluster-access.ts'
import { lazyDashboard } from '../dashboard/lazy-dashboard.ts'
import { type HttpServer, startHttp } from '../http/http.ts'
import { type MetricsExport, startMetricsExport } from '../http/metrics-export.ts'
import type { HttpRouteState } from '../http/routes.ts'
import type { BrokerPlan } from '../machine/broker-plans.ts'
import type { RunningMachine } from '../machine/running-machine.ts'
import type { StartOptions } from '../machine/state-at-start.ts'
import { checkServerRuntime } from '../runtime.ts'
import { ProcessServers } from '../system/process-servers.ts'
import { siblingsOf } from '../system/siblings.ts'
import { replicasToStart } from '../system/stored-replicas.ts'
import { checkForLogAtHome, shardsToStart, warnOfOtherStore } from '../system/stored-shards.ts'
import type { System } from '../system/system.ts'
import { prepareGitIgnore } from './git-ignore.ts'
import { stopsAtHangUp } from './hang-up.ts'
import { watchHeap } from './heap-watch.ts'
import { LogOutput } from './log-output.ts'
import { ProcessStop } from './process-stop.ts'
import { recordsDirOf, ServerRecords } from './server-records.ts'
import { ServerStreams } from './server-streams.ts'
import { startFailureText } from './start-failure.ts'
import { endpointsOf, reportStart } from './start-report.ts'
import type { StartedPort } from './startup-banner.ts'
import { answerSupervisor, problemOf, sendToSupervisor } from './supervised.ts'
import { beginTemporaryRun, printAddresses } from './temporary-run.ts'

/** After the store's lock is lost, the time for sending error responses before the process exits. */
const EXIT_DELAY_MS = 100

/** Which servers a process runs, and its start options. */
export interface ServerSelection extends StartOptions {
  readonly hasNamesrv: boolean
  readonly hasBroker: boolean
}

/** Which settings to print instead of starting a server. Undefined for a normal start. */
export type ConfigPrintMode = 'all' | 'main' | undefined

/** The components that have started so far, and must stop with the process. */
interface RunningComponents {
  servers?: ProcessServers
  http?: HttpServer
  metrics?: MetricsExport | undefined
  machine?: RunningMachine
  stop?: ProcessStop
}

/**
 * Starts the servers of a process and prints their addresses. If the start fails, prints the reason
 * on standard error and ends the process with exit code 1.
 * @param parts `notes`: warnings about the command line
 */
export async function start(
  given: CommandLine,
  parts: ServerSelection & { printed: ConfigPrintMode; notes: readonly string[] },
): Promise<void> {
  // Log to stderr if stdout is reserved: for the settings (--print-config) or the addresses (--temporary).
  const streams = new ServerStreams(
    new RealClock(),
    parts.printed !== undefined || given.isTemporary === true,
  )
  const running: RunningComponents = {}
  process.on('SIGHUP', () => handleSighup(running, streams))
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
    // Create files as private, so that other users of this machine cannot read the store.
    process.umask(0o077)
    const line = given.isTemporary ? beginTemporaryRun(given, (reason) => end(running, reason)) : given
    const host = realHost(log)
    const machine = { hostName: hostname(), isForNewStores: !parts.hasNamesrv }
    // A single broker that has become the first shard keeps running in the supervisor's own process.
    const hasBroker = (rootDir: string): boolean =>
      parts.hasBroker && (!isSupervisor(parts) || BROKER_NAME_FILE.existsIn(host.disk, rootDir))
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
    // A supervisor's brokers share one log output, so each adds its name to its lines.
    if (process.send) log.setBindings({ brokerName, ...(enableDLegerCommitLog && { self: dLegerSelfId }) })
    prioritizeEventLoop(log)
    if (parts.printed) await printConfig(config, parts.printed)
    else await startServers({ host, line, config, log, output, streams, parts, running })
  } catch (error) {
    // If a shutdown has interrupted the start, that shutdown ends the process.
    if (running.stop?.hasBegun) return
    const failure = startFailureText(error)
    streams.printError(failure)
    await sendToSupervisor({ failure })
    await running.machine?.stop()
    await running.servers?.close()
    process.exit(1)
  }
}

/** Handles SIGHUP. */
function handleSighup(running: RunningComponents, { terminal }: ServerStreams): void {
  const { machine, servers } = running
  const canReload = servers?.system.canReload === true
  const isSupervised = process.send !== undefined
  if (!stopsAtHangUp({ platform: process.platform, isSupervised, terminal, canReload })) {
    servers?.system.reload()
    machine?.supervisor.reload()
  } else end(running, 'SIGHUP')
}

function end({ stop }: RunningComponents, reason: string): void {
  if (stop) stop.begin(reason)
  // Nothing is open yet, so exit at once.
  else process.exit(0)
}

/** The state that the steps of a server's startup share. */
interface StartupContext {
  readonly host: Host
  readonly line: CommandLine
  readonly config: LiveConfig
  readonly log: Logger
  readonly output: LogOutput
  readonly streams: ServerStreams
  readonly parts: ServerSelection
  readonly running: RunningComponents
}

async function startServers(all: StartupContext): Promise<void> {
  const { config, host, parts, running, streams } = all
  const { values, sources } = config
  checkServerRuntime()
  warnOfPorts(all)
  const writeGitIgnore = prepareGitIgnore(host, values.storePathRootDir)
  const machine = await checkStoresAtStart(all)
  const hasBroker = machine ? machine.ownSettings !== undefined : parts.hasBroker
  Object.assign(values, machine?.ownSettings)
  const memoryBytes = machine?.memoryBytesPerBroker ?? (values.memoryBytesMax || host.memoryBytes)
  let onJoined = (): void => undefined
  const joined = new Promise<void>((resolve) => {
    onJoined = resolve
  })
  const servers = new ProcessServers({
    host,
    config,
    memoryBytes,
    processId: process.pid,
    hasNamesrv: parts.hasNamesrv,
    hasBroker,
    hasOwnBrokers: parts.hasBroker,
    isNamesrvNew: parts.joins,
    hasDefaultPorts: true,
    hasAlerts: true,
    hasTrends: true,
    siblings: siblingsOf(host.random, all.line.environment),
    onFailed: (reason) => exitAfterLosingStore(reason, all),
    onJoined,
  })
  running.servers = servers
  const lingerMs = (): number =>
    values.enableDLegerCommitLog || running.machine?.lingersOnStop ? values.raftLingerMs : 0
  running.stop = new ProcessStop(() => stopServers(all), lingerMs, streams)
  running.stop.listen()
  if (hasBroker) watchMemory(all, servers, memoryBytes)
  // Only an unsupervised server is recorded for mqshutdown, because a supervisor stops its brokers itself.
  if (process.send) answerSupervisor(servers)
  else if (!all.line.isTemporary) recordServer(all)
  const hasHttp = (parts.hasNamesrv && parts.hasBroker) || sources.get('httpPort') !== 'default'
  if (hasHttp) running.http = await serveHttp(all, servers)
  if (hasBroker)
    running.metrics = await startMetricsExport(
      host,
      values,
      httpServingOf(all, servers),
      tlsHandshakesOf(host, servers),
    )
  await servers.system.start()
  await machine?.start()
  writeGitIgnore()
  await announceStart(all, servers.system)
  joined
    .then(() => followCatalogue(all))
    .catch((error) => all.log.error({}, `this machine cannot run further brokers: ${messageOf(error)}`))
}

function watchMemory(
  { host, log, running }: StartupContext,
  servers: ProcessServers,
  processBytes: number,
): void {
  watchHeap({
    log,
    processBytes,
    heapBytesMax: host.heapBytesMax ?? Number.POSITIVE_INFINITY,
    isLimitSet: processBytes < host.memoryBytes,
    budget: () => servers.system.connectionMemory.heap,
    isLoading: () => servers.system.isLoading,
    stop: (then) => running.stop?.begin('the restart with a larger heap', then),
  })
}

async function stopServers({
  config,
  log,
  running: { http, machine, metrics, servers },
}: StartupContext): Promise<void> {
  await http?.close()
  await metrics?.close()
  // Stop this process's servers last, unless its broker is a Raft member, which must drain together with the others.
  const lingersToo = config.values.enableDLegerCommitLog && machine?.ownSettings !== undefined
  await Promise.all([machine?.stop(), lingersToo && servers?.close()])
  await servers?.close()
  log.info({}, 'stopped')
}

/** Called when this process's broker has joined a catalogue. From then on, `ternmq start` is also a supervisor. */
async function followCatalogue(all: StartupContext): Promise<void> {
  const { parts, running } = all
  if (!parts.hasNamesrv) return sendToSupervisor({ isJoined: true })
  if (running.stop?.hasBegun) return
  if (!running.machine) await (await openMachine(all)).start()
  running.machine?.follow()
}

function serveHttp(all: StartupContext, servers: ProcessServers): Promise<HttpServer> {
  const {
    config: { values },
    host,
  } = all
  const dashboard = lazyDashboard({
    host,
    config: values,
    pageDir: new URL('dashboard/', import.meta.url),
    users: () => servers.system.users,
    signOn: () => servers.system.signOn,
    access: (caller) => clusterAccessOf(servers.system, servers.siblings, caller),
  })
  const serving = httpServingOf(all, servers, dashboard)
  const at = { host: values.bindAddress, port: values.httpPort }
  return startHttp(serving, at, descriptorBudgetOf(values).httpConnections, tlsHandshakesOf(host, servers))
}

function httpServingOf(
  { config, host, running, streams }: StartupContext,
  servers: ProcessServers,
  dashboard?: HttpRouteState['dashboard'],
): HttpRouteState {
  return {
    problem: async () => problemOf(servers.system) ?? running.machine?.problem(),
    childCatchUpProblem: async () => running.machine?.supervisor.catchUpProblem(),
    get broker() {
      return servers.system.broker
    },
    clock: host.clock,
    usage: realUsage,
    lostLogLines: () => streams.log.lostCount,
    get memory() {
      return servers.system.connectionMemory
    },
    labels: Object.fromEntries(pairsOf(config.values.metricsLabel)),
    rabbitmqVersion: config.values.metricsForRabbitmq
      ? () => config.propertiesForTools().amqpVersion ?? ''
      : undefined,
    dashboard,
  }
}

function tlsHandshakesOf({ clock, log }: Host, servers: ProcessServers): TlsHandshakes | undefined {
  const first = servers.system.tls?.server
  if (!first) return undefined
  const tls = {
    ...first,
    // Look the certificates up each time, because `servers.system` can be replaced, and only the new one reloads them.
    get credentials() {
      return (servers.system.tls?.server ?? first).credentials
    },
  }
  return new TlsHandshakes(tls, new RateLimitedLog(log, clock))
}

/** Tells the user or the supervisor what has been started. */
async function announceStart(
  { config: { protocols, values }, host, line, log, output, running }: StartupContext,
  system: System,
): Promise<void> {
  const { machine } = running
  const plans = machine?.supervisor.plans ?? []
  const members = plans.filter(({ member }) => member !== undefined)
  const registrationProblem = (await machine?.untilReady()) ?? system.registrationProblem
  const { brokerEndpoint: broker, namesrvEndpoint: namesrv } = system
  const http = running.http?.endpoint
  const startMs = Math.round(process.uptime() * 1000)
  const ports = protocols
    .filter((protocol) => !hasMainPort(protocol))
    .map((protocol) => startedPort(protocol, system, running))
  const servers = { advertised: advertisedText(values, system, plans), namesrv, broker, http, ports, members }
  const started = { config: values, ...servers, startMs, registrationProblem }
  // A supervised Raft member is not ready until its group has a leader, so the supervisor reports readiness.
  if (process.connected && values.enableDLegerCommitLog)
    log.info({ broker, ...endpointsOf(ports), http }, 'listening')
  else {
    const isReady = async (): Promise<boolean> =>
      (problemOf(system) ?? (await machine?.problem())) === undefined
    const onReady = line.isTemporary ? printAddresses : undefined
    reportStart(started, { clock: host.clock, log, output, isReady, onReady })
  }
  const addresses = Object.fromEntries(ports.map((port) => [port.protocol.name, port.addresses]))
  await sendToSupervisor({ addresses })
}

function startedPort(protocol: Protocol, { listeners }: System, { machine }: RunningComponents): StartedPort {
  const { address = '', endpoint, offReason } = listeners?.port(protocol.name) ?? {}
  const addresses = [address, ...(machine?.supervisor.addressesOf(protocol.name) ?? [])]
    .filter((each) => each !== '')
    .join(protocol.listener.shown?.separator)
  return { protocol, endpoint, addresses, offReason }
}

/** Returns the advertised broker addresses. With several brokers, only if `advertisedAddress` is set. */
function advertisedText(
  { advertisedAddress }: Config,
  { broker }: System,
  plans: readonly BrokerPlan[],
): string | undefined {
  if (broker) return endpointText(broker.settings.advertised)
  if (advertisedAddress === '') return undefined
  return plans.map(({ settings }) => settings.advertisedAddress ?? advertisedAddress).join(';')
}

/** Records this process for `ternmq mqshutdown`. A failure, as in a read-only container, is only logged. */
function recordServer({ config: { values }, log, parts: { hasBroker, hasNamesrv } }: StartupContext): void {
  const records = new ServerRecords(new RealLockEnvironment(), recordsDirOf(process.env))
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
    // List the running servers only for its side effect of removing the records of killed ones.
    records.running().catch(note)
  })
}

/** Warns about settings that would keep clients from finding the server. */
function warnOfPorts({ config: { protocols, sources, values }, log, parts }: StartupContext): void {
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
 * @returns the machine's supervisor, or undefined for a single broker in this process
 */
async function checkStoresAtStart(all: StartupContext): Promise<RunningMachine | undefined> {
  const { config, host, log, parts } = all
  if (!parts.hasBroker) return undefined
  refuseLedgerStore(host.disk, config.values, config.properties().storePathDLedgerCommitLog)
  if (!process.send) warnOfOtherStore(host.disk, config, homeDir(), log)
  checkForLogAtHome(host.disk, config.values, homeDir())
  const isRecorded = parts.hasNamesrv && MACHINE_FILE.in(host.disk, config.values.storePathRootDir).read()
  if (isRecorded || isSupervisor(parts)) return openMachine(all)
  const shards = shardsToStart(host.disk, config.values, undefined)
  replicasToStart(host.disk, config.values, { replicas: undefined, shards })
  if (parts.hasNamesrv) Object.assign(config.values, { machineName: machineNameOf(host, config.values) })
  return undefined
}

function isSupervisor({ joins = false, replicas, shards }: StartOptions): boolean {
  return joins || shards !== undefined || replicas !== undefined
}

async function openMachine({ config, host, line, parts, running }: StartupContext): Promise<RunningMachine> {
  const code = await import('../machine/machine-code.ts')
  const servers = (): ProcessServers => running.servers as ProcessServers
  running.machine = new code.RunningMachine({ host, config, line, options: parts, servers })
  return running.machine
}

/** Prints a properties file that `-c` can read. */
async function printConfig(config: LiveConfig, printed: ConfigPrintMode): Promise<void> {
  const { stringify } = await import('dot-properties')
  const format = { keySep: '=', latin1: false, lineWidth: null }
  const entries = Object.entries(config.properties()).filter(
    ([name]) => printed === 'all' || (isSettingName(name) && mainSettings.has(name)),
  )
  process.stdout.write(`${terminalLines(stringify(entries, format))}\n`)
}

/**
 * Exits without a clean stop, because another process has taken the store's lock. If a service manager restarts this
 * process, the error names the other process.
 */
function exitAfterLosingStore(reason: string, { log, output, streams }: StartupContext): void {
  log.error({}, reason)
  // Silence the log, because pending work now fails and would misleadingly log retries.
  output.end()
  streams.printError(reason)
  setTimeout(() => process.exit(1), EXIT_DELAY_MS)
}

function prioritizeEventLoop(log: Logger): void {
  try {
    lowerHelperThreads()
  } catch (error) {
    log.debug({ error: messageOf(error) }, "could not lower the priority of V8's helper threads")
  }
}
