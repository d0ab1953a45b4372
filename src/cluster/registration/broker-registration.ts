import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import { StallWatch } from '../../base/stall-watch.ts'
import type { RegistrationState } from '../../broker/admin/registration-state.ts'
import type { Broker } from '../../broker/broker.ts'
import { encodeRegisterBrokerBody } from '../../protocol/body/register-broker-body.ts'
import { bodyCrc } from '../../protocol/bytes/crc32.ts'
import { LISTING_FIELD } from '../../protocol/frame/broker-listing.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { type DataVersion, encodeDataVersion } from '../../protocol/model/data-version.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { TopicConfig, TopicConfigTable } from '../../protocol/model/topic-config.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { GroupHeartbeat } from './group-heartbeat.ts'
import type { NameClaim } from './name-claim.ts'
import { rejectionOf } from './rejection.ts'
import { emptyPart, nameOnlyPart, TopicUpload } from './topic-upload.ts'

const REQUEST_TIMEOUT_MS = 3000

/** Delay before a failed registration is retried, instead of the whole period. */
const RETRY_INTERVAL_MS = 1000

/** After a NameServer refuses topics, the retry waits this many times the duration of the attempt. */
const REFUSED_PAUSE_FACTOR = 10

/** How long to wait for the other NameServers after one has named the master. A dead one would cost seconds. */
const OTHER_NAMESRVS_WAIT_MS = 300

export interface RegistrationSettings {
  /** All NameServers as `host:port`. The broker registers with each of them. */
  readonly namesrvAddrs: readonly string[]
  /** Time between periodic registrations (setting registerNameServerPeriod). */
  readonly periodMs: number
  /** Address of this broker for slaves, which get it from the NameServers. */
  readonly haServerAddr: string
  /** The broker's address in its own network. Undefined if clients get the same address. */
  readonly directAddr?: string | undefined
  /** Identifies this start of the broker to the NameServers. */
  readonly startId?: string | undefined
  /** Shared by the brokers that a process runs one after the other, such as after an election. */
  readonly history: RegistrationHistory
  /** Decides whether a Raft member may register. Undefined for other brokers. */
  readonly group?: RaftRegistrationGate
  /** Whether the broker waits for the catalogue, so that its topics may be outdated. Default: false. */
  readonly isWaiting?: boolean
}

/** Keeps a Raft group out of the routes while another group has its name. */
export interface RaftRegistrationGate {
  /** The Raft group's id. Empty while the store is in no group. */
  readonly groupId: string
  /** Whether this member may register at a NameServer. @throws MqError if the NameServer does not respond */
  mayRegister(namesrv: string): Promise<boolean>
}

/** Registration state that survives broker restarts within a process. */
export interface RegistrationHistory {
  /** Whether a NameServer has accepted all topics since the start of the process. */
  wasAccepted: boolean
}

/** The addresses of a master, as a NameServer returns them to its slaves. */
export interface RegisteredMaster {
  readonly address: string
  readonly haServerAddr: string
}

/**
 * Registers this broker and its topics with the NameServers
 * (docs/protocol/requests.md#registration). Sends all topics at the start, and whenever a
 * NameServer has a different version. Sends changed topics after each change, and a heartbeat
 * periodically.
 *
 * NameServers use the topics of a slave only while there is no master. If one restarts then,
 * consumers can still find the slave.
 */
export class BrokerRegistration {
  readonly #broker: Broker
  readonly #client: Pick<RemotingClient, 'invoke'>
  readonly #settings: RegistrationSettings
  readonly #claim: NameClaim
  /**
   * Triggers a registration after the process was suspended, because another broker may have taken
   * the name in the meantime.
   */
  readonly #stallWatch: StallWatch
  #timer: Timer | undefined
  readonly #heartbeat: GroupHeartbeat
  #isStopped = false
  /** The topic uploads, by NameServer. */
  readonly #uploads = new Map<string, TopicUpload>()
  /** NameServers whose last request has failed, with the reason. This is logged once. */
  readonly #unreachable = new Map<string, string>()
  /** NameServers that have accepted a part of the topics since their last failure. */
  readonly #accepting = new Set<string>()
  /** NameServers at which this broker has withdrawn its entry in favour of another broker. */
  readonly #withdrawn = new Set<string>()
  /** Whether a NameServer has just accepted this broker. */
  #wasJustAccepted = false
  /** The master of this slave according to the last registration. */
  #master: RegisteredMaster | undefined
  /** Whether a NameServer had a master for this slave when it was last asked. */
  #isWithMaster = false
  /** Whether the last registration reported that this slave lacks messages. */
  #lacksMessages = false
  /** Whether topics have changed in this turn. */
  #hasChanges = false
  /** Whether a NameServer has refused topics since the last registration round. */
  #isRefused = false

  constructor(
    broker: Broker,
    parts: {
      readonly client: Pick<RemotingClient, 'invoke' | 'connected'>
      readonly claim: NameClaim
      readonly settings: RegistrationSettings
    },
  ) {
    this.#broker = broker
    this.#client = parts.client
    this.#claim = parts.claim
    this.#settings = parts.settings
    this.#heartbeat = new GroupHeartbeat(broker, {
      client: parts.client,
      isRaftMember: parts.settings.group !== undefined,
      wasRegistered: () => parts.settings.history.wasAccepted,
      hasOneNamesrv: () => this.#uploads.size === 1,
      identity: () => this.#identityFields(),
    })
    this.#stallWatch = new StallWatch(broker.host.clock, () => void this.#registerAll())
    for (const address of parts.settings.namesrvAddrs) this.#addNamesrv(address)
    if (broker.role.isSlave || parts.settings.isWaiting) return
    broker.topics.follow((configs) => this.#topicsChanged(configs))
    broker.topics.followRemovals(({ config }) => this.#topicsChanged([config]))
  }

  /**
   * Registers the broker, now and periodically.
   * @returns number of NameServers that have accepted it
   */
  async start(): Promise<number> {
    this.#broker.registrations = () => this.#registrationStates()
    this.#stallWatch.start()
    this.#claim.storedName.warnIfRenamed()
    this.#heartbeat.start()
    return this.#registerAll()
  }

  /** Sets further NameServers to register with, besides those in the settings. */
  registerAlso(namesrvs: readonly string[]): void {
    const wanted = new Set([...this.#settings.namesrvAddrs, ...namesrvs])
    for (const [address, upload] of this.#uploads) {
      if (wanted.delete(address)) continue
      upload.reset()
      for (const table of [this.#uploads, this.#unreachable, this.#heartbeat.namesrvs]) table.delete(address)
      this.#claim.forget(address)
    }
    for (const address of wanted) this.#addNamesrv(address)
    if (wanted.size > 0) this.#registerAgain(0)
  }

  #addNamesrv(address: string): void {
    const register = (topics: TopicConfigTable, deleted: readonly string[]): Promise<boolean> =>
      this.#register(address, topics, deleted)
    this.#uploads.set(
      address,
      new TopicUpload(this.#broker, { register, dataVersion: () => this.#dataVersion }),
    )
  }

  /** This slave's former brokerName, if it has a different one now and replicates no master. */
  get groupBefore(): string | undefined {
    return this.#claim.storedName.formerName
  }

  /**
   * Why no NameServer has accepted all topics since process start. Undefined if one has, or none is set. Later outages
   * do not count, as clients keep their routes.
   */
  get problem(): string | undefined {
    if (this.#settings.history.wasAccepted || this.#uploads.size === 0) return undefined
    if (this.#settings.group && this.#withdrawn.size > 0)
      return 'this member registers when it is in the Raft group that has its name. See: ternmq broker replication'
    const [failure] = this.#unreachable
    if (failure === undefined || this.#accepting.size > 0)
      return 'this broker is registering its topics with the NameServers'
    const [address, reason] = failure
    return (
      `this broker is not registered with any NameServer, so clients cannot find it. The error for ${address} is: ${reason}. ` +
      'Check that NameServer and namesrvAddr. This broker tries again every second'
    )
  }

  uploadTo(namesrv: string): TopicUpload | undefined {
    return this.#uploads.get(namesrv)
  }

  #registrationStates(): RegistrationState[] {
    return Array.from(this.#uploads, ([namesrv, { hasAll }]) => ({
      namesrv,
      isRegistered: hasAll,
      error: this.#unreachable.get(namesrv),
    }))
  }

  /** Registers again soon after a lost connection, because a restarted NameServer knows no brokers. */
  connectionClosed(address: string): void {
    this.#uploads.get(address)?.reset()
    this.checkSoon(address)
  }

  /** Checks the registration before the end of the period, if this is the address of a NameServer. */
  checkSoon(address: string): void {
    if (this.#uploads.has(address)) this.#registerAgain(RETRY_INTERVAL_MS)
  }

  /**
   * Asks the NameServers for the master of this slave, by registering again.
   * @returns undefined when none is registered
   */
  async findMaster(): Promise<RegisteredMaster | undefined> {
    this.#master = undefined
    // Skip NameServers where another broker has this name and id: registering would replace it.
    const own = [...this.#uploads.keys()].filter((address) => !this.#claim.isNameTaken(address))
    if (!this.#isStopped) await this.#searchMaster(own)
    if (!this.#master && this.#lacksMessages !== this.#isPoorReadSource) await this.#registerAll()
    return this.#master
  }

  async #searchMaster(namesrvAddrs: readonly string[]): Promise<void> {
    let timer: Timer | undefined
    await new Promise<void>((resolve) => {
      const searches = namesrvAddrs.map(async (address) => {
        await this.#attempt(address, () => this.#registerWithMaster(address))
        if (this.#master) timer ??= this.#broker.host.clock.after(OTHER_NAMESRVS_WAIT_MS, resolve)
      })
      void Promise.all(searches).then(() => resolve())
    })
    timer?.cancel()
  }

  /** Registers this slave if a master is listed: only a registration returns the master's replication address. */
  async #registerWithMaster(address: string): Promise<boolean> {
    if (!(await this.#hasMaster(address))) return true
    return this.#register(address, emptyPart(this.#broker, this.#dataVersion))
  }

  async #hasMaster(address: string): Promise<boolean> {
    this.#isWithMaster = (await this.#claim.memberAt(address, MASTER_ID)) !== undefined
    return this.#isWithMaster
  }

  /** Whether clients should read from another slave. An empty slave is acceptable if it has a master to replicate. */
  get #isPoorReadSource(): boolean {
    const { replication, role, settings, store } = this.#broker
    // A Raft member is always a good read source, because it forwards requests to its leader.
    if (!role.isSlave || settings.isRaftMember) return false
    if (replication?.isRefused === true) return true
    return !this.#isWithMaster && (store.log.files.isEmpty || replication?.isBehind === true)
  }

  /** Stops all registrations and heartbeats, without unregistering. */
  pause(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#heartbeat.stop()
    this.#stallWatch.stop()
    for (const upload of this.#uploads.values()) upload.reset()
  }

  /** Unregisters from the NameServers. */
  async stop(): Promise<void> {
    this.pause()
    const hasLeft = this.#claim.leave()
    // Skip names that others hold: RocketMQ 4 NameServers check only name and id, and would remove their entry.
    const own = [...this.#uploads.keys()].filter(
      (address) => !this.#claim.isNameTaken(address) && !this.#withdrawn.has(address),
    )
    await Promise.all(
      own.map((address) =>
        this.#attempt(address, async () => {
          await this.#unregister(address)
          return true
        }),
      ),
    )
    await hasLeft
    await this.#claim.storedName.settled()
  }

  async #registerAll(): Promise<number> {
    this.#claim.storedName.saveIfConfirmed()
    const { periodMs } = this.#settings
    const { clock } = this.#broker.host
    if (this.#lacksMessages !== this.#isPoorReadSource)
      for (const upload of this.#uploads.values()) upload.reset()
    // Schedule the next round now: the other NameServers need heartbeats during an upload to a slow one.
    this.#registerAgain(periodMs)
    const startMs = clock.monoMs()
    const results = await Promise.all(
      Array.from(this.#uploads, ([address, upload]) =>
        this.#attempt(address, () => this.#refresh(address, upload)),
      ),
    )
    const registered = results.filter((isDone) => isDone).length
    // Two brokers of one name may register at the same time, and RocketMQ's NameServers then keep
    // the last one. Checking again soon lets the first one detect that.
    const isSettled =
      registered === this.#uploads.size &&
      !this.#wasJustAccepted &&
      [...this.#uploads.values()].every(({ hasAll }) => hasAll)
    const pauseMs = this.#isRefused
      ? Math.min(periodMs, REFUSED_PAUSE_FACTOR * (clock.monoMs() - startMs))
      : 0
    this.#wasJustAccepted = false
    this.#isRefused = false
    this.#registerAgain(isSettled ? periodMs : Math.max(RETRY_INTERVAL_MS, pauseMs))
    return registered
  }

  #registerAgain(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#broker.host.clock.after(delayMs, () => void this.#registerAll())
  }

  /**
   * Sends a heartbeat, and all topics if the NameServer has a different version.
   * @returns false if another broker has the name
   */
  async #refresh(address: string, upload: TopicUpload): Promise<boolean> {
    if (this.#claim.isStandby) return this.#standBy(address)
    const { group } = this.#settings
    if (group && !(await group.mayRegister(address))) return this.#withdraw(address)
    const wasListed = this.#claim.isListedAt(address)
    if (!(await this.#claim.isFree(address))) return false
    const wasBusy = upload.isBusy
    const response = await this.#client.invoke(
      address,
      {
        code: RequestCode.QUERY_DATA_VERSION,
        extFields: this.#identityFields(),
        body: encodeDataVersion(this.#dataVersion),
      },
      REQUEST_TIMEOUT_MS,
    )
    // Do not register again after the stop.
    if (this.#isStopped) return true
    const isSame = response.code === ResponseCode.SUCCESS && response.extFields.changed === 'false'
    const isUpToDate = isSame || wasBusy || upload.isBusy
    // A broker that was the master before may still be listed with its former id.
    const isKnown = isUpToDate && !upload.isOutdated && this.#claim.isRegisteredAt(address)
    // Check the routes too: RocketMQ's NameServers accept heartbeats from a broker whose entry another has taken.
    if (isKnown && this.#claim.isListedAt(address)) return true
    if (isKnown && wasListed) this.#reportDisplaced(address)
    if (!(await this.#registerAllTopics(address, upload))) return false
    this.#wasJustAccepted ||= !isKnown
    return true
  }

  /** Registers all topics at a NameServer. @returns false if another broker has the name */
  async #registerAllTopics(address: string, upload: TopicUpload): Promise<boolean> {
    if (this.#settings.isWaiting)
      return this.#register(address, nameOnlyPart(this.#broker, this.#dataVersion))
    const isUseless = this.#broker.role.isSlave && (await this.#hasMaster(address))
    if (this.#isStopped) return true
    if (!(await upload.sendAll(!isUseless))) return false
    this.#settings.history.wasAccepted = true
    return true
  }

  #reportDisplaced(namesrv: string): void {
    const { host, role, settings } = this.#broker
    // Only a master can be displaced this way: NameServers also leave out slaves that lack messages.
    if (role.isSlave || settings.isRaftMember) return
    host.log.warn(
      { namesrv },
      `another master has had the name ${settings.brokerName} at this NameServer, and is gone; registering again. Messages that it has accepted are not here`,
    )
  }

  /**
   * Removes the entry that this broker had as the master, so that clients find the present one.
   * @returns false, as this broker is not registered
   */
  async #standBy(address: string): Promise<boolean> {
    await this.#withdraw(address)
    await this.#claim.standBy(address)
    return false
  }

  /** Removes the entry of this broker, if there is one. @returns false, as this broker is not registered */
  async #withdraw(address: string): Promise<boolean> {
    const listed = await this.#claim.memberAt(address, this.#broker.role.brokerId)
    if (listed === this.#claim.ownAddress && !this.#isStopped) await this.#unregister(address)
    this.#withdrawn.add(address)
    return false
  }

  async #unregister(address: string): Promise<void> {
    const command = { code: RequestCode.UNREGISTER_BROKER, extFields: this.#identityFields() }
    await this.#client.invoke(address, command, REQUEST_TIMEOUT_MS)
  }

  /**
   * Sends one registration to a NameServer.
   * @returns false if another broker has the name
   * @throws MqError refused
   */
  async #register(
    address: string,
    topics: TopicConfigTable,
    deleted: readonly string[] = [],
  ): Promise<boolean> {
    const body = encodeRegisterBrokerBody({ topics, filterServerList: [] }, false)
    const { formerHolder } = this.#claim
    const { directAddr, group, startId } = this.#settings
    this.#lacksMessages = this.#isPoorReadSource
    const extFields = {
      ...this.#identityFields(),
      ...(formerHolder !== undefined && { formerHolder }),
      // These fields are for TernMQ NameServers. Others ignore them.
      ...(directAddr !== undefined && { directAddr }),
      ...(startId !== undefined && { startId }),
      ...(group?.groupId ? { raftGroup: group.groupId } : {}),
      ...(this.#lacksMessages && { lacksMessages: 'true' }),
      ...(deleted.length > 0 && { deletedTopics: deleted.join(' ') }),
      ...this.#heartbeat.fields,
      haServerAddr: this.#settings.haServerAddr,
      enableActingMaster: 'false',
      compressed: 'false',
      bodyCrc32: String(bodyCrc(body)),
    }
    const response = await this.#client.invoke(
      address,
      { code: RequestCode.REGISTER_BROKER, extFields, body },
      REQUEST_TIMEOUT_MS,
    )
    if (response.code === ResponseCode.SUCCESS) {
      this.#claim.registered(address)
      this.#accepting.add(address)
      // Only TernMQ's NameServers send this field, and only they get the group heartbeat.
      if (response.extFields[LISTING_FIELD] !== undefined) this.#heartbeat.namesrvs.add(address)
      this.#withdrawn.delete(address)
      const { haServerAddr, masterAddr } = response.extFields
      if (masterAddr && haServerAddr) this.#master = { address: masterAddr, haServerAddr }
      return true
    }
    const { heldBy } = response.extFields
    if (heldBy !== undefined) {
      this.#claim.nameTaken(address, heldBy)
      return false
    }
    this.#isRefused = true
    throw rejectionOf(response.code, response.remark)
  }

  /** Sends changed topics at the end of the turn. The NameServer merges them with the known ones. */
  #topicsChanged(configs: readonly TopicConfig[]): void {
    if (this.#isStopped) return
    if (!this.#hasChanges) this.#broker.host.clock.endOfTurn(() => this.#registerChanged())
    this.#hasChanges = true
    for (const upload of this.#uploads.values())
      for (const { topicName } of configs) upload.markChanged(topicName)
  }

  #registerChanged(): void {
    this.#hasChanges = false
    for (const [address, upload] of this.#uploads) {
      // Reset the upload, so that all topics are sent to this NameServer once the brokerName is free.
      if (this.#claim.isNameTaken(address)) upload.reset()
      // During a full upload, the changes go with its next part, or with all topics later.
      if (!upload.hasAll) continue
      if (upload.isOutdated) {
        this.#registerAgain(0)
        continue
      }
      this.#attempt(address, () => upload.sendChanged()).then((isDone) => {
        // Clients wait for new topics, so retry before the period ends.
        if (!isDone) this.#registerAgain(RETRY_INTERVAL_MS)
      })
    }
  }

  /** Runs a request to a NameServer. @param action returns whether it succeeded, and logs the reason itself if not */
  async #attempt(address: string, action: () => Promise<boolean>): Promise<boolean> {
    try {
      const isDone = await action()
      if (this.#unreachable.delete(address) && !this.#isStopped)
        this.#broker.host.log.info({ namesrv: address }, 'NameServer responds again')
      if (!isDone) this.#uploads.get(address)?.reset()
      return isDone
    } catch (error) {
      this.#uploads.get(address)?.reset()
      const { log } = this.#broker.host
      const reason = messageOf(error)
      const fields = { namesrv: address, error: reason }
      if (this.#isStopped) log.debug(fields, 'cannot register with NameServer while stopping')
      else if (this.#unreachable.has(address)) log.debug(fields, 'still cannot register with NameServer')
      else log.warn(fields, 'cannot register with NameServer, so clients may not find this broker; retrying')
      this.#unreachable.set(address, reason)
      this.#accepting.delete(address)
      return false
    }
  }

  /** The topics' version, with the Raft term as state version: NameServers ignore a broker with a lower one. */
  get #dataVersion(): DataVersion {
    const { replication, topics } = this.#broker
    const stateVersion = replication?.term
    // While waiting for the catalogue, send a false version. With the true one, NameServers would skip the topics
    // later.
    const version = this.#settings.isWaiting ? { ...topics.dataVersion, counter: -1 } : topics.dataVersion
    return stateVersion === undefined ? version : { ...version, stateVersion }
  }

  #identityFields(): Readonly<Record<string, string>> {
    const { brokerName, brokerClusterName } = this.#broker.settings
    const { brokerId } = this.#broker.role
    return {
      brokerName,
      brokerAddr: this.#claim.ownAddress,
      clusterName: brokerClusterName,
      brokerId: String(brokerId),
    }
  }
}
