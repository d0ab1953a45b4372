import { isDeepStrictEqual } from 'node:util'
import type { Host } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { endpointText } from '../../base/written/address.ts'
import { safeguardsOf } from '../../protocol/catalogue/safeguards.ts'
import { CATALOGUE_NAMESPACE } from '../../protocol/catalogue/status.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { CommandLine } from '../config/load-config.ts'
import { type Config, MEMORY_BYTES_MIN } from '../config/settings.ts'
import type { ProcessServers } from '../system/process-servers.ts'
import { siblingVariables } from '../system/siblings.ts'
import { STARTING_REASON } from '../system/supervisor-messages.ts'
import { type BrokerPlan, brokerPlans } from './broker-plans.ts'
import { MachineAgent, type MemberRunner } from './machine-agent.ts'
import { MachineLink } from './machine-link.ts'
import {
  isInProcess,
  type MachineMember,
  type MachineState,
  memberKeyOf,
  readMachineState,
} from './machine-state.ts'
import { MemberFolders } from './member-folders.ts'
import { MemberPorts } from './member-ports.ts'
import { type StartOptions, stateAtStart } from './state-at-start.ts'
import { Supervisor } from './supervisor.ts'

/** How long a machine with an empty store waits to find its entry in the catalogue. */
const ENTRY_LOOKUP_WAIT_MS = 1500

/** How long startup waits for the NameServer to find the keeper and load the catalogue's users. */
const USERS_WAIT_MS = 12_000

interface RunningMachineParts {
  readonly host: Host
  readonly config: LiveConfig
  readonly line: CommandLine
  readonly options: StartOptions
  /** Returns this process's own servers. It is not called before the machine has started. */
  readonly servers: () => ProcessServers
}

/** Runs the brokers of `ternmq start`: first as the command line says, later as the catalogue assigns them. */
export class RunningMachine implements MemberRunner {
  readonly supervisor: Supervisor
  readonly #parts: RunningMachineParts
  /** A copy of the settings, because the in-process broker changes the original. */
  readonly #config: Config
  readonly #folders: MemberFolders
  readonly #ports: MemberPorts
  readonly #saved: MachineState | undefined
  #state: MachineState
  #agent: MachineAgent | undefined
  #link: MachineLink | undefined
  #hasStarted = false
  #isStopped = false

  /**
   * Checks the stores without changing them.
   * @throws MqError badSetting, storeUnreadable
   */
  constructor(parts: RunningMachineParts) {
    const {
      config: { sources, values },
      host,
      line,
      options,
      servers,
    } = parts
    const saved = readMachineState(host.disk, values.storePathRootDir)
    const keepsName = saved?.isManaged && sources.get('brokerName') === 'default'
    const config = { ...values, ...(keepsName && { brokerName: saved.brokerName }) }
    this.#parts = parts
    this.#config = config
    this.#saved = saved
    this.#folders = new MemberFolders(host, config)
    this.#state = stateAtStart({ host, config, options, isEmpty: this.#folders.isEmpty }, saved)
    this.#ports = new MemberPorts(host, config, this.#state)
    this.supervisor = new Supervisor({
      ...{ line, clock: host.clock, log: host.log },
      variables: () => siblingVariables(servers().siblings),
      onStartEnded: () => this.#agent?.scheduleSync(),
      onJoined: () => this.follow(),
    })
  }

  /** Setting overrides for the in-process broker. Undefined if this process runs no broker. */
  get ownSettings(): Partial<Config> | undefined {
    const own = this.#state.members.find(isInProcess)
    return own && { machineName: this.#state.name, dLegerPeers: own.peers }
  }

  /** Whether shutdown can take `raftLingerMs` longer, because a Raft member keeps forwarding requests. */
  get lingersOnStop(): boolean {
    return this.#state.replicas === 0 && this.#state.members.some(({ name }) => name !== '')
  }

  /**
   * Starts the child broker processes. Call it after this process's servers have started.
   * @throws MqError badSetting if one fails; the disk's error
   */
  async start(): Promise<void> {
    const { givenAddress, isManaged, members, wasBlank } = this.#state
    this.#state = { ...this.#state, members: await this.#ports.withPeerAddresses(members) }
    // The state is saved only if it changed, so that a full disk does not prevent an ordinary start.
    if ((isManaged || this.#saved) && !isDeepStrictEqual(this.#state, this.#saved))
      this.#folders.save(this.#state)
    if (isManaged) this.follow()
    else if (!this.#saved && wasBlank && givenAddress !== '' && this.#config.namesrvAddr !== '') {
      // After a disk loss the command line can list brokers that have moved away, so the catalogue is asked first.
      this.follow()
      await waitUntil(this.#parts.host.clock, () => this.#state.seen.clusterId !== '', ENTRY_LOOKUP_WAIT_MS)
    }
    const plans = await this.#updatePlans()
    this.#hasStarted = true
    this.#agent?.scheduleSync()
    // With a catalogue, start even if a broker fails: removing it takes a cluster operation, which needs the others.
    await (this.#state.isManaged ? this.supervisor.run(plans) : this.supervisor.start(plans))
  }

  /**
   * Waits until the brokers and the NameServer are ready, except for steps that need other machines.
   * @returns the problem on timeout
   */
  async untilReady(): Promise<string | undefined> {
    const problem = await this.#untilBrokersReady()
    if (problem === undefined)
      await waitUntil(this.#parts.host.clock, () => !this.#userProblem, USERS_WAIT_MS)
    return problem ?? this.#userProblem
  }

  get #userProblem(): string | undefined {
    return this.#parts.servers().system.userProblem
  }

  async #untilBrokersReady(): Promise<string | undefined> {
    if (this.#state.replicas > 0) return this.supervisor.untilLeaders()
    if (this.#state.members.some((member) => this.failureOf(member) !== '')) return this.problem()
    if (this.#state.members.length > 0) return this.supervisor.untilServing()
    await waitUntil(this.#parts.host.clock, () => this.#notJoinedReason === undefined, ENTRY_LOOKUP_WAIT_MS)
    return this.#notJoinedReason
  }

  /** Returns why some child broker processes are not ready for clients. Undefined if all are. */
  async problem(): Promise<string | undefined> {
    return this.#hasStarted
      ? (this.#notJoinedReason ?? (await this.supervisor.problem()) ?? this.#userProblem)
      : STARTING_REASON
  }

  /** Starts syncing with the catalogue. Called once the machine is known to belong to one. */
  follow(): void {
    if (this.#agent || this.#isStopped) return
    const { config, host, servers } = this.#parts
    const catalogue = new MachineLink(this.#state.name, this.#config.brokerClusterName, () =>
      this.#agent?.scheduleSync(),
    )
    this.#link = catalogue
    const port = servers().system.namesrvEndpoint?.port
    const namesrvAddr = port ? endpointText({ host: this.#ports.site.host, port }) : undefined
    const safeguards = safeguardsOf(config.givenValues)
    const overrides = Object.entries(safeguards).filter(([name]) =>
      ['flag', 'environment'].includes(config.sources.get(name) ?? ''),
    )
    const site = {
      ...this.#ports.site,
      namesrvAddr,
      safeguards,
      overrides: Object.fromEntries(overrides),
    }
    this.#agent = new MachineAgent(
      { host, catalogue, site, folders: this.#folders, runner: this },
      this.#state,
    )
    catalogue.open(servers().system)
  }

  async run(state: MachineState): Promise<void> {
    this.#state = state
    if (this.#hasStarted) void this.supervisor.run(await this.#updatePlans())
    await this.#linkNamesrvToCatalogue()
  }

  async remove(member: MachineMember): Promise<void> {
    const { host, servers } = this.#parts
    host.log.info(
      { group: member.group, member: member.name },
      'the catalogue has removed a member from this machine',
    )
    if (!isInProcess(member)) return this.supervisor.remove(memberKeyOf(member))
    await servers().retireBroker()
    await this.#link?.close()
    if (!this.#isStopped) this.#link?.open(servers().system)
  }

  failureOf(member: MachineMember): string {
    return this.supervisor.failureOf(memberKeyOf(member))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#agent?.stop()
    await Promise.all([this.#link?.close(), this.supervisor.stop()])
  }

  /** Tells the local NameServer to load its users from the catalogue, since the keeper may not know this NameServer. */
  async #linkNamesrvToCatalogue(): Promise<void> {
    const kv = this.#parts.servers().system.namesrv?.nameServer.kv
    const [cluster, { clusterId }] = [this.#config.brokerClusterName, this.#state.seen]
    if (clusterId !== '' && kv?.get(CATALOGUE_NAMESPACE, cluster) === undefined)
      await kv?.put(CATALOGUE_NAMESPACE, cluster, clusterId)
  }

  /** Why a machine without brokers has not joined the catalogue yet. */
  get #notJoinedReason(): string | undefined {
    const { members, seen } = this.#state
    if (members.length > 0 || seen.revision > 0) return undefined
    const reason = this.#agent?.problem || this.#link?.problem || 'its keeper has not responded'
    return `this machine is not in the catalogue of ${this.#config.brokerClusterName}: ${reason}. Check -n, brokerClusterName and the credentials`
  }

  /** Each broker's equal part of `memoryBytesMax`, in bytes. */
  get memoryBytesPerBroker(): number {
    const bytes = this.#config.memoryBytesMax || this.#parts.host.memoryBytes
    return Math.max(Math.floor(bytes / Math.max(this.#state.members.length, 1)), MEMORY_BYTES_MIN)
  }

  /** Applies this process's own broker plan, and returns the plans for the child processes. */
  async #updatePlans(): Promise<BrokerPlan[]> {
    const { isSpanning, keeper, name } = this.#state
    const members = await this.#ports.withPeerAddresses(this.#state.members)
    const servers = this.#parts.servers()
    const { system } = servers
    const ownPorts = [system.namesrvEndpoint, system.brokerEndpoint].flatMap((each) => each?.port ?? [])
    const plans = brokerPlans(
      this.#config,
      { isSpanning, members },
      ownPorts,
      await this.#ports.listenPorts(members),
    )
    const own = plans[members.findIndex(isInProcess)]
    servers.update(own?.update ?? { siblingPorts: plans[0]?.update.siblingPorts ?? ownPorts })
    const shared = {
      namesrvAddr: system.namesrvAddrs().join(';'),
      // It can come from `dLegerPeers`, which differs for each child.
      ...(this.#config.brokerIP1 && { brokerIP1: this.#config.brokerIP1 }),
      machineName: name,
      catalogueGroup: keeper,
      memoryBytesMax: String(this.memoryBytesPerBroker),
    }
    return plans
      .filter((plan) => plan !== own)
      .map((plan) => ({ ...plan, settings: { ...plan.settings, ...shared } }))
  }
}
