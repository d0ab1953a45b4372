import { LazyAlerts } from '../../alerts/lazy-alerts.ts'
import type { Authority } from '../../auth/authority.ts'
import type { SignOnSettings } from '../../auth/identity.ts'
import { isDiskFull, messageOf } from '../../base/errors.ts'
import { repairStateFiles } from '../../base/file-checks.ts'
import { FileRepairs } from '../../base/file-repairs.ts'
import { GroupClock } from '../../base/group-clock.ts'
import { httpGet, httpPost } from '../../base/host/real/http-calls.ts'
import { keyFiles } from '../../base/host/real/real-key-files.ts'
import type { Endpoint, Host, NetSecurity, Siblings } from '../../base/host.ts'
import { LockedDisk } from '../../base/locked-disk.ts'
import { type Peer, remoteOf } from '../../base/peer.ts'
import { runToEnd } from '../../base/steps.ts'
import { Turn } from '../../base/turn.ts'
import { addressesOf, endpointOf, endpointText, isLoopback } from '../../base/written/address.ts'
import type { Broker, FeatureFactory } from '../../broker/broker.ts'
import { PeerTrust } from '../../cluster/catalogue/peer-trust.ts'
import { ServingClearance } from '../../cluster/clearance.ts'
import type { Competitor } from '../../cluster/master-slave/competitor.ts'
import type { ProcessParts } from '../../cluster/process-parts.ts'
import type { RestartOptions } from '../../cluster/promotion/role-parts.ts'
import { type KnownMasters, RunningBroker } from '../../cluster/promotion/running-broker.ts'
import type { RunningMember } from '../../cluster/raft/running-member.ts'
import type { Listeners } from '../../modules/contract/listeners.ts'
import type { NamesrvGateway } from '../../modules/rocketmq/remoting/namesrv-gateway.ts'
import { LazyTrends } from '../../monitoring/trends/lazy-trends.ts'
import { DirectAddresses, type LocalBroker } from '../../remoting/direct-addresses.ts'
import { Timing } from '../../replication/raft/timing.ts'
import { Auth } from '../../security/auth.ts'
import { securedNet } from '../../security/secured-net.ts'
import { AUTH_FOLDER, NAMESRV_AUTH_FOLDER } from '../../security/security-files.ts'
import { TlsFiles } from '../../security/tls-files.ts'
import { startReserveOf } from '../../store/retention/reserve-file.ts'
import { checkStoreFormat } from '../../store/store-format.ts'
import { allLogDirs, undurableBytesOf } from '../../store/store-settings.ts'
import { ConnectionBudget } from '../../transport/connection-budget.ts'
import { type MemoryBudget, memoryLimitsOf } from '../../transport/memory-budget.ts'
import { localHostOf } from '../config/addresses.ts'
import { commitLogDirsOf } from '../config/broker-config.ts'
import { listenFor } from '../config/listening.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { descriptorBudgetOf } from '../config/open-files.ts'
import { brokerSetupOf } from './broker-setup.ts'
import { fileCatalogueOf } from './catalogue.ts'
import { Histories } from './histories.ts'
import { listenersOf } from './listeners-setup.ts'
import { makeNamesrvGateway } from './name-server.ts'
import type { SharedParts } from './shared-parts.ts'
import { UserGate } from './user-gate.ts'

export interface SystemOptions {
  readonly host: Host
  readonly config: LiveConfig
  readonly processId: number
  /** This process's part of `memoryBytesMax`. Default: all of it. */
  readonly memoryBytes?: number
  readonly hasNamesrv: boolean
  readonly hasBroker: boolean
  /** Whether this process runs a broker itself or as child processes. Default: `hasBroker`. */
  readonly hasOwnBrokers?: boolean
  /** Whether other machines' brokers may not know this NameServer yet, so that it is asked last. Default: false. */
  readonly isNamesrvNew?: boolean | undefined
  /** Whether optional ports are opened even if they are not configured. Default: false, as in tests. */
  readonly hasDefaultPorts?: boolean
  /** Whether the broker checks for alerts. Default: false, as in tests. */
  readonly hasAlerts?: boolean
  /** Whether the broker records a history of its metrics. Default: false, as in tests. */
  readonly hasTrends?: boolean
  /** The secret and ports shared with the other processes of `--shards` and `--replicas`. */
  readonly siblings?: Siblings | undefined
  /**
   * Called when the broker cannot continue, and the process should end: another process has taken
   * the store while this one was suspended, or the broker could not start again in another role.
   */
  readonly onFailed?: (reason: string) => void
  /** Called, perhaps repeatedly, once the broker has joined a catalogue. */
  readonly onJoined?: () => void
}

/** NameServer and broker of one process, with their gateways. */
export class System {
  namesrvEndpoint: Endpoint | undefined
  brokerEndpoint: Endpoint | undefined
  namesrv: NamesrvGateway | undefined
  /** The client ports. Undefined without a broker. */
  listeners: Listeners | undefined
  /** Whether the log is recovered and the broker has tried to register. */
  isReady = false
  readonly clearance = new ServingClearance()
  #options: SystemOptions
  readonly #tls: TlsFiles
  readonly #turn: Turn
  readonly #connectionBudget: ConnectionBudget
  #storeDisk: LockedDisk | undefined
  #auth: Auth | undefined
  #userGate: UserGate | undefined
  #histories: Histories | undefined
  #alerts: LazyAlerts | undefined
  #trends: LazyTrends | undefined
  #tierFactory: FeatureFactory | undefined
  #runningBroker: RunningBroker | undefined
  /** The running broker if it is a Raft member. Otherwise `#runningBroker` is set. */
  #raftMember: RunningMember | undefined
  /** The broker restart in progress, if any. */
  #restarting: Promise<void> | undefined
  #isClosing = false
  #closing: Promise<void> | undefined
  #deferredAction: (() => void) | undefined

  /** @throws MqError badSetting when a certificate or key is invalid */
  constructor(options: SystemOptions) {
    const { host, config, siblings } = options
    this.#tls = new TlsFiles(config.values, { ...host, siblings }, keyFiles())
    const net = securedNet(host.net, config.values, this.#tls.security)
    const processBytes = options.memoryBytes ?? (config.values.memoryBytesMax || host.memoryBytes)
    const fileRepairs = new FileRepairs(host.clock)
    this.#options = { ...options, host: { ...host, net, fileRepairs, processBytes } }
    this.#turn = new Turn(host.clock)
    const { cacheMemoryBytes, connectionsPerAddressMax, connectionsPerSecondMax } = config.values
    const memory = memoryLimitsOf({
      processBytes,
      heapBytesMax: host.heapBytesMax ?? Number.POSITIVE_INFINITY,
      cacheBytes: cacheMemoryBytes + Math.max(config.values.tailMemoryBytes, undurableBytesOf(processBytes)),
      bufferBytesMax: config.values.connectionMemoryBytes,
    })
    this.#connectionBudget = new ConnectionBudget(
      host.clock,
      {
        totalMax: descriptorBudgetOf(config.values, host.socketFilesMax).connections,
        perAddressMax: connectionsPerAddressMax,
        perSecondMax: connectionsPerSecondMax,
        memory,
      },
      host.largeBuffers?.(),
    )
  }

  /**
   * Starts all parts. If one fails, those before it are stopped.
   * @throws MqError portTaken, storeLocked, storeUnreadable, badSetting; the error of the disk
   */
  async start(): Promise<void> {
    try {
      if (this.#options.hasBroker) await this.#lockStore()
      const shared = this.#sharedParts(await this.#openAuth())
      this.#userGate = new UserGate(
        shared,
        this.#options.hasBroker ? this.clearance : undefined,
        this.#options.isNamesrvNew,
      )
      if (this.#options.hasNamesrv) await this.#startNamesrv(shared, this.#userGate)
      if (this.#options.hasBroker) {
        if (shared.config.values.tieredStoreUrl !== '') await this.#loadTier()
        const parts = this.#processParts(shared, await this.#openPorts(shared))
        await (shared.config.values.enableDLegerCommitLog
          ? this.#startMember(parts)
          : this.#startBroker(parts))
      }
      this.#tls.watch()
      this.#alerts?.start()
      this.#trends?.start()
      this.#markReady()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  get #brokerOrMember(): RunningMember | RunningBroker | undefined {
    return this.#raftMember ?? this.#runningBroker
  }

  get broker(): Broker | undefined {
    return this.#brokerOrMember?.broker
  }

  /** Whether the broker is opening its store, which can take minutes. */
  get isRecovering(): boolean {
    return this.#brokerOrMember?.recovery.isRunning ?? false
  }

  /** Whether the broker is still loading its state into memory, so that no client depends on this process yet. */
  get isLoading(): boolean {
    return !this.#connectionBudget.memory.heap.hasLoaded && this.broker?.queues.isLoaded !== true
  }

  get connectionMemory(): MemoryBudget {
    return this.#connectionBudget.memory
  }

  get signOn(): SignOnSettings | undefined {
    return this.#auth?.issuers?.signOn
  }

  /** The users who can log in. Undefined without authentication, and until they are up to date. */
  get users(): Authority | undefined {
    return this.userProblem ? undefined : this.#auth?.users
  }

  /** Why the NameServer and the dashboard currently refuse all logins. Undefined if they do not. */
  get userProblem(): string | undefined {
    return this.#userGate?.isWaiting ? 'the NameServer waits for the users of the catalogue' : undefined
  }

  /** The key with which the dashboard proves its users' addresses. Undefined if requests need no signature. */
  get originKey(): string | undefined {
    return this.#auth?.originKey
  }

  /** The dependencies for creating another cluster client in this process. */
  get clientParts(): Pick<ProcessParts, 'host' | 'signer' | 'turn'> & {
    readonly trust: PeerTrust | undefined
    readonly timing: Timing
  } {
    const { config, host } = this.#options
    const signer = this.#auth?.signer
    const timing = new Timing(config.values.raftElectionTimeoutMs)
    return { host, signer, timing, turn: this.#turn, trust: PeerTrust.of(config.values, signer) }
  }

  /** The process's client and server TLS configuration. Undefined if TLS is off. */
  get tls(): NetSecurity | undefined {
    return this.#tls.security
  }

  /** Why the broker refuses messages. Undefined if it accepts them, or if there is no broker. */
  get refusal(): string | undefined {
    return this.#brokerOrMember?.refusal ?? this.clearance.problem
  }

  /** Why clients cannot find the broker although it runs. Undefined if they can. */
  get registrationProblem(): string | undefined {
    return this.#brokerOrMember?.cluster?.registration.problem
  }

  /** Whether the broker is still waiting for the catalogue, or registering its topics afterwards. */
  get isWaitingForCatalogue(): boolean {
    const isRegistering = this.#brokerOrMember?.cluster?.registration.isPending === true
    return !this.clearance.isCleared || isRegistering || this.listeners?.holdReason !== undefined
  }

  /** Whether there are certificates or account files to reload. */
  get canReload(): boolean {
    const { protocols, values } = this.#options.config
    return (
      this.#tls.hasFiles ||
      (this.#auth?.plainAcl ?? this.#auth?.issuers) !== undefined ||
      protocols.some((each) => each.hasFiles?.(values))
    )
  }

  /** Reads changed certificates, keys and accounts again. New connections use them. */
  reload(): void {
    this.#tls.reload()
    void this.#auth?.plainAcl?.reload()
    this.#auth?.issuers?.reload()
    this.listeners?.reload()
  }

  /** Stops everything after all messages and tables are on disk. */
  close(): Promise<void> {
    // The promise is shared, because an interrupted `start` also calls `close`.
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.isReady = false
    this.#tls.stop()
    this.#isClosing = true
    this.#runningBroker?.recovery.stop()
    if (this.#alerts) await this.#alerts.stop()
    const trendsStopped = this.#trends?.stop()
    // A Raft member keeps its ports open, because it forwards requests for a while.
    if (!this.#raftMember) await this.listeners?.stopListening()
    await this.#restarting
    await this.#closeBroker()
    await this.#raftMember?.close()
    await this.listeners?.close()
    this.#raftMember = undefined
    await this.namesrv?.close()
    await this.#userGate?.close()
    await this.#histories?.close()
    if (trendsStopped) await trendsStopped
    await this.#auth?.close()
    this.#storeDisk?.release()
  }

  /** Stops the broker. Returns whether the slave `handTo`, if given, received all messages. */
  async #closeBroker(handTo?: string): Promise<boolean> {
    const isCopied = (await this.#runningBroker?.close(handTo)) ?? true
    this.#runningBroker = undefined
    return isCopied
  }

  #markReady(): void {
    this.isReady = true
    if (!this.#restarting) this.#runDeferredAction()
  }

  /** Runs the action that was deferred until the broker had started. */
  #runDeferredAction(): void {
    const next = this.#deferredAction
    this.#deferredAction = undefined
    next?.()
  }

  /** Restarts this master as a standby that accepts no messages, because another broker claims to be master. */
  #standBy(parts: ProcessParts, competitor: Competitor): void {
    const standBy = (): void => {
      if (this.#runningBroker?.isMaster) this.#restart(parts, { competitor })
    }
    if (this.isReady) standBy()
    else this.#deferredAction = standBy
  }

  /** Starts the broker again in this process. */
  #restart(
    parts: ProcessParts,
    { former, handTo, competitor, isEndSettled, role, searches }: RestartOptions,
  ): void {
    const { config, host } = this.#options
    const restart = async (): Promise<void> => {
      this.isReady = false
      try {
        const followed = this.broker?.replication?.status().masterAddress || undefined
        const isCopied = await this.#closeBroker(handTo)
        if (isCopied && role) config.changeRole(role)
        if (!isCopied && handTo !== undefined)
          host.log.error(
            { slave: handTo },
            'a slave did not get the last messages in time: this broker stays the master',
          )
        if (this.#isClosing) return
        const isDecided = role !== undefined && role.brokerRole !== 'SLAVE'
        await this.#startBroker(
          parts,
          searches || !isCopied ? undefined : { competitor, former, followed, isDecided },
          isEndSettled,
        )
        this.#markReady()
        host.log.info({ role: config.values.brokerRole }, 'the broker has started again')
      } catch (error) {
        this.#onRestartFailed(error)
      }
    }
    if (this.#restarting || this.#isClosing) return
    // The restart is deferred, so that the request that caused it gets its response first.
    this.#restarting = new Promise<void>((resolve) => {
      host.clock.after(0, () => void restart().then(resolve))
    }).then(() => {
      this.#restarting = undefined
      if (this.isReady) this.#runDeferredAction()
    })
  }

  #onRestartFailed(error: unknown): void {
    if (!this.#isClosing) this.#reportFailure(`the broker could not start again: ${messageOf(error)}`)
  }

  #reportFailure(reason: string): void {
    const { host, onFailed } = this.#options
    if (onFailed) onFailed(reason)
    else host.log.error({}, reason)
  }

  /** Locks the store before anything in it is read, as another broker may be using it. */
  async #lockStore(): Promise<void> {
    const { host, config } = this.#options
    const rootDir = config.values.storePathRootDir
    const [commitLogDir, ...moreLogDirs] = allLogDirs(commitLogDirsOf(config.values))
    const take = (): Promise<LockedDisk> =>
      LockedDisk.take(host.disk, { rootDir, commitLogDir, moreLogDirs }, host.log)
    const disk = await take().catch((error) => {
      if (!isDiskFull(error)) throw error
      startReserveOf(host.disk, rootDir).release()
      return take()
    })
    disk.onLost = (reason) => this.#reportFailure(reason)
    this.#storeDisk = disk
    // The format is checked before repairs, so that a newer version's store is never changed.
    checkStoreFormat(host, rootDir)
    runToEnd(repairStateFiles({ ...host, disk }, rootDir, fileCatalogueOf(config.modules)))
    config.useDisk(disk)
    this.#options = { ...this.#options, host: { ...host, disk } }
  }

  /** Opens the user accounts. A NameServer without a broker keeps its own, as a broker may share its folder. */
  async #openAuth(): Promise<Auth> {
    const { host, config, hasBroker } = this.#options
    const rootDir = config.values.storePathRootDir
    const dir = hasBroker ? AUTH_FOLDER.pathIn(rootDir) : NAMESRV_AUTH_FOLDER.pathIn(rootDir)
    this.#auth = await Auth.open(host, this.#turn, config.values, dir, httpGet)
    return this.#auth
  }

  /**
   * With authentication, every accepted client may change settings. Without it, only clients on
   * this machine may (R24).
   */
  #mayChangeSettings(peer: Peer): boolean {
    return this.#auth?.authority !== undefined || isLocalPeer(peer)
  }

  async #startNamesrv(parts: SharedParts, users: UserGate): Promise<void> {
    const { config, hasBroker, hasOwnBrokers = hasBroker } = this.#options
    const namesrv = makeNamesrvGateway({ ...parts, hasBroker, hasOwnBrokers, users })
    this.namesrv = namesrv
    const listen = (setting: 'namesrvPort' | 'namesrvDirectPort'): Promise<Endpoint> => {
      const at = { host: config.values.bindAddress, port: config.values[setting] }
      return listenFor({ what: 'the NameServer', setting }, at, () => namesrv.listen(at))
    }
    this.namesrvEndpoint = await listen('namesrvPort')
    users.follow(namesrv.nameServer.kv, this.namesrvEndpoint.port, this.namesrvAddrs())
    if (config.values.namesrvDirectPort > 0) await listen('namesrvDirectPort')
  }

  async #openPorts(parts: SharedParts): Promise<Listeners> {
    const { config, hasDefaultPorts = false } = this.#options
    this.listeners = listenersOf(parts, this.#tls.security?.server)
    await this.listeners.open(
      ({ listener: { modeSetting, portSetting } }) =>
        hasDefaultPorts || modeSetting === undefined || config.sources.get(portSetting) !== 'default',
    )
    return this.listeners
  }

  async #loadTier(): Promise<void> {
    const { tierFeatureOf } = await import('./tier-code.ts')
    this.#tierFactory = tierFeatureOf(this.#options.host, this.#options.config)
  }

  async #startBroker(parts: ProcessParts, known?: KnownMasters, isEndSettled = false): Promise<void> {
    const running = new RunningBroker({
      ...parts,
      isEndSettled,
      onCompetitor: (competitor) => this.#standBy(parts, competitor),
      restart: (how) => this.#restart(parts, how),
    })
    this.#runningBroker = running
    await running.start(known)
    this.brokerEndpoint ??= running.endpoint
  }

  async #startMember(parts: ProcessParts): Promise<void> {
    const { RunningMember } = await import('../../cluster/raft/running-member.ts')
    this.#raftMember = new RunningMember(parts)
    await this.#raftMember.start()
    this.brokerEndpoint = this.#raftMember.endpoint
  }

  #processParts({ auth, budget, histories, startId, turn }: SharedParts, ports: Listeners): ProcessParts {
    const { config, host, processId } = this.#options
    const namesrvAddrs = this.namesrvAddrs()
    return {
      ...{ host, turn, processId, budget, config, namesrvAddrs },
      groupClock: new GroupClock(host.clock),
      setup: brokerSetupOf({
        ...this.#options,
        auth,
        startId,
        namesrvAddrs,
        alerting: this.#alerts,
        trends: this.#trends,
        tier: this.#tierFactory,
        certificates: this.#tls,
      }),
      ports,
      signer: auth.signer,
      direct: new DirectAddresses({}),
      users: auth.copies,
      directory: auth.directory,
      clearance: this.clearance,
      leaders: histories.leaders,
    }
  }

  #sharedParts(auth: Auth): SharedParts {
    const { config, hasAlerts, hasBroker, hasTrends, host } = this.#options
    this.#histories = new Histories(host, this.#turn, config.values)
    const broker = (): Broker | undefined => (this.#restarting ? undefined : this.broker)
    if (hasBroker && hasAlerts)
      this.#alerts = new LazyAlerts({ ...host, config: config.values, broker, post: httpPost })
    if (hasBroker && hasTrends && config.values.historyBytesMax > 0)
      this.#trends = new LazyTrends({ ...host, config: config.values, broker })
    const mayChangeSettings = (peer: Peer): boolean => this.#mayChangeSettings(peer)
    return {
      turn: this.#turn,
      budget: this.#connectionBudget,
      config,
      auth,
      histories: this.#histories,
      host,
      mayChangeSettings,
      startId: `${this.#options.processId}-${host.clock.nowMs()}`,
    }
  }

  /** How the dashboard reaches this process's broker. Undefined if there is no broker. */
  get homeBroker(): LocalBroker | undefined {
    const [at, address] = [this.brokerEndpoint, this.#options.config.values.advertisedAddress]
    if (!at || address === '') return at && {}
    return {
      own: {
        address: endpointText(endpointOf(address)),
        direct: endpointText({ host: localHostOf(at.host), port: at.port }),
      },
    }
  }

  /** NameServers for the brokers of this process: its own, and those of the settings. */
  namesrvAddrs(): string[] {
    const { namesrvAddr } = this.#options.config.values
    const given = addressesOf(namesrvAddr)
    const own = this.namesrvEndpoint
    if (!own) return given
    const address = endpointText({ host: localHostOf(own.host), port: own.port })
    return [...new Set(this.#options.isNamesrvNew ? [...given, address] : [address, ...given])]
  }
}

/** Whether a client is on this machine. A tool that acts for a user on another machine does not count. */
function isLocalPeer(peer: Peer): boolean {
  const { ip } = remoteOf(peer)
  const stated = peer.origin?.address ?? ip
  return (peer.isLocal === true || isLoopback(ip)) && (stated === ip || isLoopback(stated))
}
