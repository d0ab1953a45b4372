import { MqError } from '../../base/errors.ts'
import { fileScrub } from '../../base/file-checks.ts'
import type { Disk, Endpoint } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { endpointText } from '../../base/written/address.ts'
import { Broker } from '../../broker/broker.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { writeExclusion } from '../../replication/exclusion.ts'
import { LogTruncation } from '../../store/copy/log-truncation.ts'
import { MessageStore } from '../../store/message-store.ts'
import { mayFetchFiles } from '../../store/recovery/missing-log.ts'
import { allLogDirs, type StoreSettings } from '../../store/store-settings.ts'
import { CatalogueMembership } from '../catalogue-membership.ts'
import { Cluster } from '../cluster.ts'
import type { Competitor } from '../master-slave/competitor.ts'
import { MasterReplication } from '../master-slave/master-replication.ts'
import { ReplicaGroupFile } from '../master-slave/replica-group-file.ts'
import { type BrokerReplication, makeReplication } from '../master-slave/replication.ts'
import { SlaveReplication } from '../master-slave/slave-replication.ts'
import { StandbyReplication } from '../master-slave/standby-replication.ts'
import type { ProcessParts } from '../process-parts.ts'
import { refuseMemberStore } from '../raft/member-store.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import type { NameClaim } from '../registration/name-claim.ts'
import { REFUSAL_FILE } from '../registration/name-conflict-file.ts'
import { BrokerRoles } from './broker-roles.ts'
import { fetchForStart } from './bucket-rest.ts'
import { beginWork } from './first-work.ts'
import { MasterSearch } from './master-search.ts'
import { NameContest } from './name-contest.ts'
import type { RestartOptions } from './role-parts.ts'

const RESTART_MS = 250

interface RunningBrokerParts extends ProcessParts {
  /** Called when this broker must not accept messages any more because of another one. */
  readonly onCompetitor: (competitor: Competitor) => void
  /** Restarts the broker after the current requests. */
  readonly restart: (how: RestartOptions) => void
  /** Whether slaves or an operator have just confirmed the end of this master's log. */
  readonly isEndSettled: boolean
}

/** A broker whose store is open. */
interface OpenedBroker {
  readonly broker: Broker
  readonly replication: BrokerReplication
  readonly cut: LogTruncation
  readonly note: ReplicaGroupFile
  readonly former: string | undefined
}

/** Why a master refuses messages until its log is repaired. Kept in memory, as a full disk may not have saved it. */
interface RepairHold {
  readonly isEndOpen: boolean
  readonly isEndUnchecked: boolean
}

/** What a restarting broker already knows about other masters with its name. */
export interface KnownMasters {
  /** Another broker because of which this one must not accept messages. */
  readonly competitor: Competitor | undefined
  /** The master that this broker replaces. */
  readonly former?: string | undefined
  /** The master that this broker has replicated until now. */
  readonly followed?: string | undefined
  /** Whether an operator has made this broker the master. */
  readonly isDecided?: boolean
}

/** A master or slave broker from one start to the next stop, with its store and its replication. */
export class RunningBroker {
  /** Set when the store is open. */
  broker: Broker | undefined
  endpoint: Endpoint | undefined
  cluster: Cluster | undefined
  /** Runs the steps that open and recover the store. */
  readonly recovery: StepRunner
  readonly #parts: RunningBrokerParts
  #replication: BrokerReplication | undefined
  #membership: CatalogueMembership | undefined
  #search: MasterSearch | undefined

  constructor(parts: RunningBrokerParts) {
    this.#parts = parts
    this.recovery = new StepRunner(parts.host.clock)
  }

  /** Why clients should use another broker; undefined if they can use this one. */
  get refusal(): string | undefined {
    const replication = this.#replication
    if (replication instanceof StandbyReplication) return replication.problem
    if (this.broker?.replication?.isHeld)
      return `this master accepts no messages yet: ${this.broker.store.damage.problem ?? 'it starts again after a repair'}`
    const staleness = replication instanceof SlaveReplication ? replication.staleness : undefined
    if (staleness === undefined) return this.broker?.refusal
    return `this slave does not copy its master: ${staleness}`
  }

  get isMaster(): boolean {
    return this.#replication instanceof MasterReplication
  }

  /**
   * Opens the store and all ports. If that fails, `close` stops what is already running.
   * @param known undefined if this broker must search for another master
   */
  async start(known?: KnownMasters, held?: RepairHold): Promise<void> {
    const isHeld = held !== undefined
    const { host, isEndSettled, setup } = this.#parts
    const { broker, competitor, cut, note, replication, search } = await this.#open(known, held)
    const { damage } = broker.store
    const obstacle = isHeld ? undefined : await beginWork(broker, search, isEndSettled)
    broker.store.isUnused = isHeld || obstacle === 'held'
    if (broker.store.isUnused) broker.store.deletions.expectLostEnd()
    if (obstacle) {
      await closeUnused(broker, replication)
      return obstacle === 'held' ? this.start(known, damage) : this.start({ competitor: obstacle })
    }
    if (!competitor) note.settled()
    if (!isHeld) this.#recordRole(note, broker, known)
    // Add the system topics: a kill can lose them, and NameServers refuse a new broker with only one topic.
    else if (broker.topics.isFound) broker.topics.addSystemTopics()
    this.broker = broker
    this.#replication = replication
    setup.opened(broker)
    if (replication instanceof StandbyReplication)
      host.log.error({ master: replication.competitor }, replication.problem)
    await search?.takeCommits(broker)
    await this.#search?.stop()
    if (replication instanceof MasterReplication) await replication.start(setup)
    const slavesAtStart = search?.runningSlaves(endpointText(broker.settings.advertised)) ?? []
    await this.#serve({ broker, replication, cut, note, former: known?.former }, slavesAtStart)
    if (isHeld) this.#startAfterRepair(known)
  }

  async #open(
    known: KnownMasters | undefined,
    held: RepairHold | undefined,
  ): Promise<
    Omit<OpenedBroker, 'former'> & { competitor: Competitor | undefined; search: MasterSearch | undefined }
  > {
    const { config, host, ports, processId, setup, turn, users } = this.#parts
    const { values } = config
    refuseMemberStore(host.disk, values.storePathRootDir)
    const advertised = await setup.advertised(await ports.reserve())
    const note = new ReplicaGroupFile(host.disk, values.storePathRootDir, host.clock.nowMs())
    const storeSettings = setup.storeSettings()
    const isEmpty = isEmptyStore(host.disk, storeSettings, note)
    const search = known || held || values.brokerRole === 'SLAVE' ? undefined : this.#createMasterSearch(note)
    const other = (await search?.run({ ownAddress: endpointText(advertised), isEmpty })) ?? known?.competitor
    const competitor = other && this.#revertsToSlave(other, note) ? undefined : other
    if (known && !competitor) REFUSAL_FILE.deleteIn(host.disk, values.storePathRootDir)
    const isSlave = values.brokerRole === 'SLAVE' || competitor !== undefined || held !== undefined
    const settings = setup.brokerSettings(advertised)
    const cut = new LogTruncation(host.disk, values.storePathRootDir)
    await cut.finish(host, turn, storeSettings, this.recovery, setup.files)
    const create = (isSlave: boolean): Broker => {
      const store = new MessageStore(host, turn, storeSettings, this.#parts.groupClock)
      const role = { isSlave, brokerId: values.brokerId }
      const memory = this.#parts.budget.memory.heap
      const { features, monitors } = setup
      return new Broker({ settings, role, host, turn, memory, store, processId, features, monitors })
    }
    if (setup.hasBucket && note.wasSlave && search && !isSlave)
      await fetchForStart(create(true), this.recovery)
    const broker = create(isSlave)
    const { store } = broker
    const replication = makeReplication(
      { host, config: values, store, broker, processId, note, users },
      { competitor, isEmpty, isDecided: known?.isDecided === true, onCompetitor: this.#parts.onCompetitor },
    )
    broker.replication = replication
    store.scrubber.add(fileScrub(host, storeSettings.rootDir, setup.files))
    const awaited = isSlave ? undefined : search?.awaitedSlaves
    store.damage.startsWithOpenEnd = held?.isEndOpen ?? awaited === 'all'
    store.damage.isEndUnchecked = held?.isEndUnchecked ?? awaited === 'one'
    await this.recovery.run(broker.lifecycle.openingStore())
    if (values.brokerRole !== 'SLAVE') await refuseIncomplete(broker, cut)
    return { broker, competitor, cut, note, replication, search }
  }

  #startAfterRepair(known: KnownMasters | undefined): void {
    const { config, host, restart } = this.#parts
    const { brokerId, brokerRole } = config.values
    const how = known?.isDecided
      ? { role: { brokerId, brokerRole }, former: known.former }
      : { searches: true }
    host.log.warn({}, 'this master accepts no messages until its slaves have confirmed or repaired its log')
    if (this.#replication instanceof MasterReplication)
      this.#replication.repair.whenComplete((isEndSettled) => restart({ ...how, isEndSettled }))
  }

  #recordRole(note: ReplicaGroupFile, { role, settings }: Broker, known: KnownMasters | undefined): void {
    const { isSlave } = role
    const isNewMaster = note.wasSlave && !isSlave
    const address = endpointText(settings.advertised)
    note.recordStart(isSlave, { address, brokerId: role.brokerId })
    // Only for masters: a slave learns of its exclusion from its master.
    if (role.brokerId === MASTER_ID)
      writeExclusion(
        this.#parts.host,
        this.#parts.config.values.storePathRootDir,
        isSlave ? 'it was refused as the master' : undefined,
      )
    if (!isNewMaster) return
    const { host, leaders } = this.#parts
    const before = known?.former ?? known?.followed
    leaders.add({ atMs: host.clock.nowMs(), leader: address, address, before })
  }

  /**
   * Stops the broker after all messages are on disk.
   * @param handTo a slave that must have them too
   * @returns whether that slave has them
   */
  async close(handTo?: string): Promise<boolean> {
    this.#membership?.scope.close()
    await this.#search?.stop()
    const replication = this.#replication
    const master = replication instanceof MasterReplication ? replication : undefined
    // Stop a slave's replication first, because it sends requests through the cluster's client.
    if (!master) await replication?.stop()
    const { ports } = this.#parts
    ports.drain()
    // Unregister first, so that clients lose the route before the main port closes.
    await this.cluster?.registration.unregister()
    await ports.stop()
    await this.cluster?.close()
    master?.release()
    await this.broker?.close()
    // Wait for the slaves only after closing, so that they also get the messages that the broker writes as it stops. A
    // slave that takes over would otherwise lack them.
    const isCopied = (await master?.waitUntilCopied(handTo)) ?? true
    await master?.stop()
    return isCopied
  }

  #createMasterSearch(note: ReplicaGroupFile): MasterSearch {
    this.#search = new MasterSearch({ ...this.#parts, config: this.#parts.config.values, note })
    return this.#search
  }

  /**
   * Makes a promoted broker a slave again if another one is the master now. Its settings still say SLAVE, so no
   * operator needs to decide.
   *
   * Not for a RocketMQ master that never replicated this broker: it may be the old one, started by mistake, whose
   * tables would replace the newer ones here.
   */
  #revertsToSlave({ address, has, isRocketmq }: Competitor, note: ReplicaGroupFile): boolean {
    const { config, host } = this.#parts
    if (config.givenRole.brokerRole !== 'SLAVE' || (isRocketmq && !note.registered.includes(address)))
      return false
    config.changeRole(config.givenRole)
    const reason =
      has === 'name' ? `${address} is the master now` : `${address} has messages that are missing here`
    host.log.warn({ other: address }, `this broker is a slave again, as in its settings: ${reason}`)
    return true
  }

  /** Opens the main port, registers, and begins to serve clients. */
  async #serve(opened: OpenedBroker, slavesAtStart: readonly string[]): Promise<void> {
    const { broker, cut, replication } = opened
    const { clearance, config, direct, host, namesrvAddrs, ports, restart, setup, signer, turn } = this.#parts
    const registration = setup.registration(broker)
    const cluster = new Cluster(broker, { turn, signer, direct, registration, slavesAtStart, clearance })
    this.cluster = cluster
    const { client } = cluster
    const requests = new GroupRequests({ client, log: host.log, brokerName: config.values.brokerName })
    this.#contestName(opened, cluster.registration.claim, requests)
    cluster.roleChanges = new BrokerRoles({
      ...{ host, config, cut, replication, client, namesrvAddrs, restart },
      store: broker.store,
      ownAddress: endpointText(broker.settings.advertised),
    })
    const membership = new CatalogueMembership(broker, cluster, this.#parts)
    this.#membership = membership
    await membership.prepare()
    ports.opened(broker, cluster)
    this.endpoint = await ports.listen()
    await cluster.registration.announce()
    const startOver = (completeAt: number): void => {
      cut.planStartOver(completeAt)
      restart({})
    }
    broker.store.deletions.onUndeleted = (topics) => {
      host.log.warn(
        { topics: topics.slice(0, 10), count: topics.length },
        'the master never got the deletion of these topics; starting again to rebuild their queues',
      )
      // Repeat the request, because a restart is ignored until the previous one has ended.
      membership.scope.every(RESTART_MS, () => restart({}))
    }
    if (replication instanceof SlaveReplication) replication.start({ cluster, namesrvAddrs, startOver })
    if (replication instanceof MasterReplication) replication.connected({ client, namesrvAddrs })
    if (replication instanceof StandbyReplication)
      replication.start(requests, () => restart({ searches: true }))
    ports.serve()
    membership.open()
    await membership.settled()
  }

  #contestName({ former, note, replication }: OpenedBroker, claim: NameClaim, requests: GroupRequests): void {
    const { host, onCompetitor } = this.#parts
    const contest = new NameContest({
      ...{ clock: host.clock, note, requests, former, standBy: onCompetitor },
      epochs: () => (replication instanceof MasterReplication ? replication.epochs : []),
      regain: (from) => claim.regain(from),
    })
    claim.onLost = (holder) => void contest.onNameLost(holder)
    claim.onContested = (address) => void contest.onNameClaimed(address)
  }
}

function isEmptyStore(disk: Disk, settings: StoreSettings, note: ReplicaGroupFile): boolean {
  return (
    allLogDirs(settings).every((dir) => disk.listSync(dir).length === 0) &&
    !(note.hasCopies && mayFetchFiles(disk, settings))
  )
}

async function closeUnused(broker: Broker, replication: BrokerReplication): Promise<void> {
  if (replication instanceof MasterReplication) replication.release()
  await broker.close()
  await replication.stop()
}

/**
 * Refuses to start a slave as the master while it is still being rebuilt.
 * @throws MqError badSetting
 */
async function refuseIncomplete(broker: Broker, cut: LogTruncation): Promise<void> {
  const { end } = broker.store.log
  if (end >= cut.completeAt) {
    if (cut.completeAt > 0) cut.forget()
    return
  }
  await broker.close()
  throw new MqError(
    'badSetting',
    `this store was being rebuilt as that of a slave, and has its log only up to ${end} of ${cut.completeAt}: set brokerRole=SLAVE, so that it copies the rest. ` +
      `To lose the rest, delete ${cut.path}`,
  )
}
