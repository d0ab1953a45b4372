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
import { STARTING } from '../system/supervisor-messages.ts'
import { type BrokerPlan, brokerPlans } from './broker-plans.ts'
import { MachineAgent, type MemberRunner } from './machine-agent.ts'
import { MachineLink } from './machine-link.ts'
import { isOwn, keyOf, type MachineState, type Member, readMachineState } from './machine-state.ts'
import { MemberFolders } from './member-folders.ts'
import { MemberPorts } from './member-ports.ts'
import { type StartOptions, stateAtStart } from './state-at-start.ts'
import { Supervisor } from './supervisor.ts'

/** Time for an empty machine to find an entry of its name. */
const LOOKUP_MS = 1500

/** The NameServer finds the keeper within this time after its start. */
const USERS_MS = 12_000

interface Parts {
  readonly host: Host
  readonly config: LiveConfig
  readonly line: CommandLine
  readonly options: StartOptions
  /** Not called before `start`. */
  readonly servers: () => ProcessServers
}

/** The brokers of `ternmq start`: those of its command line, and later those of its entry in the catalogue. */
export class RunningMachine implements MemberRunner {
  readonly supervisor: Supervisor
  readonly #parts: Parts
  /** A copy, because the broker of this process changes its settings. */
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
   * Checks the stores, and changes nothing.
   * @throws MqError badSetting, storeUnreadable
   */
  constructor(parts: Parts) {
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
      onStartEnded: () => this.#agent?.changed(),
      onJoined: () => this.follow(),
    })
  }

  /** What the broker of this process must start with. Undefined if there is none. */
  get ownSettings(): Partial<Config> | undefined {
    const own = this.#state.members.find(isOwn)
    return own && { machineName: this.#state.name, dLegerPeers: own.peers }
  }

  /** Whether a stop can take `raftLingerMs` longer. */
  get lingers(): boolean {
    return this.#state.replicas === 0 && this.#state.members.some(({ name }) => name !== '')
  }

  /**
   * Starts the other processes, after the servers of this one.
   * @throws MqError badSetting if one fails; the disk's error
   */
  async start(): Promise<void> {
    const { givenAddress, isManaged, members, wasBlank } = this.#state
    this.#state = { ...this.#state, members: await this.#ports.addressed(members) }
    // a full disk must not prevent a start that changes nothing
    if ((isManaged || this.#saved) && !isDeepStrictEqual(this.#state, this.#saved))
      this.#folders.save(this.#state)
    if (isManaged) this.follow()
    else if (!this.#saved && wasBlank && givenAddress !== '' && this.#config.namesrvAddr !== '') {
      // after the loss of a disk, the command line can describe members that have moved away
      this.follow()
      await waitUntil(this.#parts.host.clock, () => this.#state.seen.clusterId !== '', LOOKUP_MS)
    }
    const plans = await this.#plans()
    this.#hasStarted = true
    this.#agent?.changed()
    // only an operation can remove a member that fails, and it needs the others
    await (this.#state.isManaged ? this.supervisor.run(plans) : this.supervisor.start(plans))
  }

  /**
   * Waits for what needs no other machine.
   * @returns the problem if that takes too long
   */
  async untilReady(): Promise<string | undefined> {
    const problem = await this.#untilBrokers()
    if (problem === undefined) await waitUntil(this.#parts.host.clock, () => !this.#userProblem, USERS_MS)
    return problem ?? this.#userProblem
  }

  get #userProblem(): string | undefined {
    return this.#parts.servers().system.userProblem
  }

  async #untilBrokers(): Promise<string | undefined> {
    if (this.#state.replicas > 0) return this.supervisor.untilLeaders()
    if (this.#state.members.some((member) => this.failureOf(member) !== '')) return this.problem()
    if (this.#state.members.length > 0) return this.supervisor.untilServing()
    await waitUntil(this.#parts.host.clock, () => this.#absence === undefined, LOOKUP_MS)
    return this.#absence
  }

  /** Why clients cannot use some brokers in other processes. Undefined if they can use all. */
  async problem(): Promise<string | undefined> {
    return this.#hasStarted
      ? (this.#absence ?? (await this.supervisor.problem()) ?? this.#userProblem)
      : STARTING
  }

  /** Called when the machine is known to be in a catalogue. */
  follow(): void {
    if (this.#agent || this.#isStopped) return
    const { config, host, servers } = this.#parts
    const catalogue = new MachineLink(this.#state.name, this.#config.brokerClusterName, () =>
      this.#agent?.changed(),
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
    if (this.#hasStarted) void this.supervisor.run(await this.#plans())
    await this.#markNamesrv()
  }

  async remove(member: Member): Promise<void> {
    const { host, servers } = this.#parts
    host.log.info(
      { group: member.group, member: member.name },
      'the catalogue has removed a member from this machine',
    )
    if (!isOwn(member)) return this.supervisor.remove(keyOf(member))
    await servers().retireBroker()
    await this.#link?.close()
    if (!this.#isStopped) this.#link?.open(servers().system)
  }

  failureOf(member: Member): string {
    return this.supervisor.failureOf(keyOf(member))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#agent?.stop()
    await Promise.all([this.#link?.close(), this.supervisor.stop()])
  }

  /** The mark makes a NameServer take its users from the catalogue. The keeper may not know the one of this machine. */
  async #markNamesrv(): Promise<void> {
    const kv = this.#parts.servers().system.namesrv?.nameServer.kv
    const [cluster, { clusterId }] = [this.#config.brokerClusterName, this.#state.seen]
    if (clusterId !== '' && kv?.get(CATALOGUE_NAMESPACE, cluster) === undefined)
      await kv?.put(CATALOGUE_NAMESPACE, cluster, clusterId)
  }

  /** Why an empty machine is not in the catalogue yet. */
  get #absence(): string | undefined {
    const { members, seen } = this.#state
    if (members.length > 0 || seen.revision > 0) return undefined
    const reason = this.#agent?.problem || this.#link?.problem || 'its keeper has not responded'
    return `this machine is not in the catalogue of ${this.#config.brokerClusterName}: ${reason}. Check -n, brokerClusterName and the credentials`
  }

  /** The part of `memoryBytesMax` for each broker. */
  get memoryShare(): number {
    const bytes = this.#config.memoryBytesMax || this.#parts.host.memoryBytes
    return Math.max(Math.floor(bytes / Math.max(this.#state.members.length, 1)), MEMORY_BYTES_MIN)
  }

  /** Updates this process, and returns the plans for the others. */
  async #plans(): Promise<BrokerPlan[]> {
    const { isSpanning, keeper, name } = this.#state
    const members = await this.#ports.addressed(this.#state.members)
    const servers = this.#parts.servers()
    const { system } = servers
    const ownPorts = [system.namesrvEndpoint, system.brokerEndpoint].flatMap((each) => each?.port ?? [])
    const plans = brokerPlans(
      this.#config,
      { isSpanning, members },
      ownPorts,
      await this.#ports.listenPorts(members),
    )
    const own = plans[members.findIndex(isOwn)]
    servers.update(own?.update ?? { siblingPorts: plans[0]?.update.siblingPorts ?? ownPorts })
    const shared = {
      namesrvAddr: system.namesrvAddrs().join(';'),
      machineName: name,
      catalogueGroup: keeper,
      memoryBytesMax: String(this.memoryShare),
    }
    return plans
      .filter((plan) => plan !== own)
      .map((plan) => ({ ...plan, settings: { ...plan.settings, ...shared } }))
  }
}
