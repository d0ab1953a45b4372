import { MqError, messageOf } from '../../base/errors.ts'
import { endpointOf, endpointText, isLoopback } from '../../base/written/address.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import {
  decodeReplicationStatus,
  NO_REPLICA,
  type ReplicationStatus,
} from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { Epochs } from '../../replication/epochs.ts'
import { LogRepairer } from '../../replication/repair/log-repairer.ts'
import { RangeService } from '../../replication/repair/range-service.ts'
import { HaSlave, type MasterAddress, type MasterRequests } from '../../replication/slave/ha-slave.ts'
import { TablePoller } from '../../replication/slave/table-poller.ts'
import type { Refusal } from '../../replication/stream/handshake.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import type { Cluster } from '../cluster.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { CommitForwarder } from './commit-forwarder.ts'
import { EarlyDeletion } from './early-deletion.ts'
import { MasterTime } from './master-time.ts'
import { OtherSlaves } from './other-slaves.ts'
import { epochStatus, ownStatus } from './own-status.ts'
import { type ReplicationParts, sharedParts } from './replication-parts.ts'

const REQUEST_MS = 3000

/** The minimum replica count of a group with a slave: that slave and its master. */
const REPLICAS_WITH_ONE_SLAVE = 2

interface SlaveStartOptions {
  readonly cluster: Cluster
  readonly namesrvAddrs: readonly string[]
  /** Restarts this slave with an empty log. The new copy counts as complete at log offset `completeAt`. */
  readonly startOver: (completeAt: number) => void
}

/** Copies the log and the tables of the master. */
export class SlaveReplication implements Replication {
  readonly #earlyDeletion: EarlyDeletion
  readonly replicaId: string | undefined
  readonly #parts: ReplicationParts
  readonly #slave: HaSlave
  readonly #repairer: LogRepairer
  readonly #epochs: Epochs
  readonly #forwarder: CommitForwarder
  readonly #masterTime: MasterTime
  readonly #tableRequests: TablePoller
  /** The master's address, if it is a RocketMQ broker. */
  #rocketmqMaster: string | undefined
  /** Whether the last master that has responded was a RocketMQ broker. */
  #isMasterRocketmq: boolean | undefined
  #cluster: Cluster | undefined
  #startOver: SlaveStartOptions['startOver'] | undefined
  #otherSlaves: OtherSlaves | undefined

  readonly #openedMs: number
  #masterLogStart = 0
  /** The master's log end, from its last response. Undefined if the master does not know its end. */
  #masterLogEnd: number | undefined
  /** The master's log end when this slave connected. Everything confirmed before the slave's start is below it. */
  #catchUpEnd = Number.POSITIVE_INFINITY
  #hadOpenEnd = false

  constructor(parts: ReplicationParts) {
    this.#parts = parts
    this.#openedMs = parts.host.clock.monoMs()
    this.#masterTime = new MasterTime(parts.store.groupClock, parts.host.log)
    const shared = sharedParts(parts)
    this.#epochs = shared.epochs
    this.replicaId = shared.self.replicaId
    this.#tableRequests = new TablePoller({
      clock: parts.host.clock,
      log: parts.host.log,
      tables: shared.tables,
      logEnd: () => parts.store.confirmedEnd,
      invoke: (address, request) => this.#invoke(address, request),
      plainMaster: () => this.#rocketmqMaster,
    })
    this.#earlyDeletion = new EarlyDeletion({
      ...parts,
      isStrict: parts.config.strictReplication,
      masterLogStart: () => this.masterLogStart(),
    })
    this.#slave = new HaSlave({
      ...shared,
      forcibleEnd: () => this.#earlyDeletion.forcibleEnd(),
      requests: this.#requests,
      findMaster: () => this.#findMaster(),
      onBegun: () => this.#onAccepted(),
      onStartOver: () => this.#startOver?.(this.#masterLogEnd ?? parts.store.log.end),
      onCaughtUp: () => this.#caughtUp(),
      onReplicas: ({ count, replicas }) => {
        parts.note.addOthers(replicas)
        if (count !== undefined) parts.note.setReplicaCount(Math.max(count, REPLICAS_WITH_ONE_SLAVE))
      },
      onPlainMaster: (address) => {
        this.#rocketmqMaster = address
        if (address !== undefined) this.#tableRequests.pollNow()
      },
    })
    parts.store.copyRule = this.#slave
    this.#repairer = repairerOfSlave(parts, this.#slave, this.#epochs)
    this.#forwarder = new CommitForwarder({
      clock: parts.host.clock,
      log: parts.host.log,
      tables: parts.broker.tableCopies,
      masterAddress: () => (this.isMasterUp ? this.#slave.master?.address : undefined),
      invoke: (address, command) => this.#invoke(address, command),
    })
  }

  /** Called when a master has accepted this slave. */
  #onAccepted(): void {
    const { broker, note } = this.#parts
    this.#otherSlaves?.forget()
    this.#applyMasterEnd()
    broker.slaveReads.begin()
    const address = this.#slave.master?.address
    if (address !== undefined) note.addOthers([address])
    // An older master sends no replica count, so assume at least two.
    note.setReplicaCount(Math.max(note.replicaCount, REPLICAS_WITH_ONE_SLAVE))
  }

  #applyMasterEnd(): void {
    if (this.#masterLogEnd === undefined) return
    this.#catchUpEnd = Math.min(this.#catchUpEnd, this.#masterLogEnd)
    this.#hadOpenEnd ||= this.#parts.store.damage.isEndOpen
    this.#parts.store.damage.isEndOpen = false
  }

  /** Asks a RocketMQ master for its log end, if it did not report it when this slave connected. */
  async #askForEnd(address: string): Promise<void> {
    if (this.#masterLogEnd !== undefined) return
    const end = await this.#groupRequests.logEndAt(address)
    if (!this.isMasterUp || this.#rocketmqMaster !== address) return
    this.#masterLogEnd ??= end
    this.#applyMasterEnd()
  }

  /** Records that this slave has caught up, but only once the master is sure of its own log end. */
  #caughtUp(): void {
    this.#applyMasterEnd()
    if (this.#masterLogEnd === undefined) return
    this.#parts.broker.history.caughtUp.markCaughtUp()
    // Save the confirmed log end, or the next start would doubt it, and refuse messages after a promotion.
    if (this.#hadOpenEnd) this.#parts.store.damage.tryToSave()
    this.#hadOpenEnd = false
  }

  /** Begins to replicate the master. */
  start({ cluster, namesrvAddrs, startOver }: SlaveStartOptions): void {
    this.#startOver = startOver
    this.#cluster = cluster
    const { broker, host } = this.#parts
    const { advertised, brokerName } = broker.settings
    this.#otherSlaves = new OtherSlaves({
      ...{ brokerName, clock: host.clock, client: cluster.client, log: host.log, namesrvAddrs },
      ownAddress: endpointText(advertised),
      own: () => this.status(),
    })
    this.#slave.start()
    this.#repairer.start()
    this.#earlyDeletion.start()
    this.#forwarder.start()
    this.#masterTime.start(() => {
      const address = this.isMasterUp ? this.#slave.master?.address : undefined
      if (address === undefined) return undefined
      return this.#isMasterRocketmq ? this.#askForEnd(address) : this.#requests.isTernmq(address)
    })
    this.#tableRequests.start()
  }

  async stop(): Promise<void> {
    this.#earlyDeletion.stop()
    this.#forwarder.stop()
    this.#masterTime.stop()
    this.#tableRequests.stop()
    this.#repairer.stop()
    this.#slave.stop()
  }

  /** Describes the data that this slave lacks before the end of its log. Undefined if there are no gaps. */
  get missingDataProblem(): string | undefined {
    return this.#parts.store.damage.problem ?? this.#earlyDeletion.problem
  }

  get replicaCount(): number {
    return this.#parts.note.replicaCount
  }

  get isMasterUp(): boolean {
    return this.#slave.status === 'copying'
  }

  /** Why this slave does not copy its master; undefined if it does, or has no master. */
  get refusal(): Refusal | undefined {
    return this.#slave.refusal
  }

  /** Why this slave keeps falling behind its master until an operator acts. Undefined while there is no master. */
  get staleness(): string | undefined {
    return this.#slave.status === 'refused' ? this.refusal?.reason : undefined
  }

  /** Whether a master has accepted this slave since it started. */
  get hasReachedMaster(): boolean {
    return this.#slave.hasBegun
  }

  /** Whether this slave has caught up since its start. Until then, its store may be stale or silently truncated. */
  get hasCaughtUp(): boolean {
    return this.#parts.store.log.end >= this.#catchUpEnd
  }

  get isRefused(): boolean {
    return this.refusal !== undefined
  }

  get isBehind(): boolean {
    return this.#otherSlaves?.hasMore === true
  }

  /** Whether the last master was a RocketMQ broker. A log copied from one has no epochs. */
  get hadRocketmqMaster(): boolean {
    return this.#isMasterRocketmq ?? (this.#epochs.list.length === 0 && !this.#parts.store.log.files.isEmpty)
  }

  /** Disconnects from a master that another slave is replacing. */
  leave(master: string): void {
    this.#slave.leave(master)
  }

  /** Takes over offsets that consumers have committed at other slaves. */
  takeCommits(commits: readonly SlaveCommit[]): void {
    this.#parts.broker.tableCopies.takeCommits(commits)
  }

  /** Called when this slave has all messages of its master, which accepts no more. */
  hasAllMessages(): void {
    this.#parts.broker.history.hasAllMessages()
  }

  /** Called before this slave replaces a failed master. */
  takingOver(): void {
    if (!this.hasCaughtUp) this.#parts.broker.history.caughtUp.forget()
  }

  /** Records the replicas whose logs were compared with this one before a promotion. */
  compared(replicaIds: readonly string[]): void {
    this.#parts.broker.history.caughtUp.compared(replicaIds)
  }

  /** Address of the present or last master; undefined if it is unknown. */
  async masterAddress(): Promise<string | undefined> {
    return this.#slave.master?.address ?? (await this.#cluster?.registration.findMaster())?.address
  }

  status(): ReplicationStatus {
    const { broker, host, processId, store } = this.#parts
    const { bytesPerSecond, master, problem, receivedMs, refusal, reportedMs, status } = this.#slave
    const [monoMs, nowMs] = [host.clock.monoMs(), host.clock.nowMs()]
    const wallMs = (atMs: number): number => (atMs === 0 ? 0 : Math.round(nowMs - (monoMs - atMs)))
    const isCopying = status === 'copying'
    return {
      role: 'SLAVE',
      self: {
        ...NO_REPLICA,
        ...ownStatus(broker, processId, store),
        lagMs: isCopying ? 0 : Math.round(monoMs - (receivedMs || this.#openedMs)),
        isInSync: isCopying && this.missingDataProblem === undefined,
        bytesPerSecond,
        // A slave that may not register does not get its master's address, so report the registration problem.
        problem: isCopying
          ? (this.missingDataProblem ?? '')
          : (refusal?.reason ?? this.#cluster?.registration.problem ?? this.#withAdvice(problem)),
        isDiverged: refusal?.isDiverged ?? false,
      },
      masterAddress: master?.address ?? '',
      masterHaAddress: master ? endpointText(master.ha) : '',
      masterReadMs: wallMs(receivedMs),
      masterWriteMs: wallMs(reportedMs),
      slaves: [],
      copiesNeeded: 1,
      ...(this.hasCaughtUp && { hasCaughtUp: true }),
      caughtUpId: this.hasCaughtUp && broker.history.caughtUp.isCaughtUp ? this.replicaId : undefined,
      ...epochStatus(this.#epochs, store),
    }
  }

  /** Adds advice about `haMasterAddress`, because operators would not look for the cause in the slave's settings. */
  #withAdvice(problem: string): string {
    const { haMasterAddress } = this.#parts.config
    const hasAdvice = problem.includes('. ')
    if (haMasterAddress === '' || hasAdvice) return problem
    return (
      `${problem}. This slave only copies haMasterAddress=${haMasterAddress}. ` +
      'If another broker is the master now, remove haMasterAddress from the settings of this slave, and restart it'
    )
  }

  async #findMaster(): Promise<MasterAddress | undefined> {
    const { haMasterAddress } = this.#parts.config
    const found = await this.#cluster?.registration.findMaster()
    if (!found) void this.#otherSlaves?.compare()
    const problem = found ? undefined : this.#cluster?.registration.problem
    if (problem !== undefined && haMasterAddress === '') throw new MqError('connectionLost', problem)
    if (haMasterAddress === '') return found && { address: found.address, ha: endpointOf(found.haServerAddr) }
    const ha = endpointOf(haMasterAddress)
    const { advertised, direct: own = advertised } = this.#parts.broker.settings
    const isOwnHost = ha.host === own.host || (isLoopback(ha.host) && isLoopback(own.host))
    if (isOwnHost && ha.port === own.port)
      throw new MqError(
        'badSetting',
        `haMasterAddress=${haMasterAddress} is the address of this slave itself. Set that of its master`,
      )
    // Compare only the ports: the host can be a name, or another address of the same machine.
    const portsOfMaster = found && [found.address, found.haServerAddr].map((text) => endpointOf(text).port)
    if (found && portsOfMaster?.lastIndexOf(ha.port) === 0)
      throw new MqError(
        'badSetting',
        `haMasterAddress=${haMasterAddress} is the address of the master for clients. Set its address for slaves: ${found.haServerAddr}`,
      )
    // Without a NameServer that knows the master, assume that its client port is just below its replication port.
    const address = found?.address ?? endpointText({ host: ha.host, port: ha.port - 1 })
    if (!found) await this.#checkGuess(address)
    return { address, ha }
  }

  /**
   * Checks a guessed master address. The operator never typed it, so the error says where it comes from.
   * @throws MqError refused, if no broker responds there
   */
  async #checkGuess(address: string): Promise<void> {
    try {
      await this.#invoke(address, { code: RequestCode.TERN_GET_REPLICATION })
    } catch (error) {
      // The master has responded at this address before, so the guess is right.
      if (this.#slave.master?.address === address) throw error
      const { haMasterAddress } = this.#parts.config
      throw new MqError(
        'refused',
        `the master does not respond at ${address}, the port before haMasterAddress=${haMasterAddress}: ${messageOf(error)}. ` +
          'Set namesrvAddr to a NameServer of the master, so that this slave learns its address. ' +
          'Without one, haMasterAddress must have the haListenPort of the master, and that must be its listenPort + 1',
      )
    }
  }

  async masterLogStart(): Promise<number> {
    if (usesSegments(this.#parts.store)) return this.#slave.masterBounds.expiredEnd
    const address = this.isMasterUp ? this.#slave.master?.address : undefined
    try {
      const info = address === undefined ? undefined : await this.#runtimeInfo(address)
      // Ignore the reported log start if the master now uses segments, which the replication stream may not show yet.
      if (info && !info.has('commitLogExpiredOffset')) this.#masterLogStart = logStartIn(info)
    } catch (error) {
      this.#parts.host.log.debug({ master: address, error: messageOf(error) }, 'the master does not respond')
    }
    return this.#masterLogStart
  }

  /** First offset of the master's log. */
  logStartOf(address: string): Promise<number> {
    return this.#requests.logStart(address)
  }

  readonly #requests: MasterRequests = {
    isTernmq: async (address) => {
      const askedMs = this.#parts.host.clock.monoMs()
      const { body, code, remark } = await this.#invoke(address, { code: RequestCode.TERN_GET_REPLICATION })
      if (code === ResponseCode.SUCCESS) this.#masterTime.applyStatus(body, askedMs)
      const isRocketmq = code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED
      if (isRocketmq || code === ResponseCode.SUCCESS) {
        this.#isMasterRocketmq = isRocketmq
        this.#masterLogEnd = isRocketmq ? await this.#groupRequests.logEndAt(address) : knownEndOf(body)
        return !isRocketmq
      }
      // Do not guess the master's type: RocketMQ would read the handshake as an offset, and then confirm all messages
      // as if this slave had them.
      throw new MqError(
        'refused',
        `the master ${address} refuses requests of this slave: ${remark ?? `code ${code}`}. If it requires authentication, set innerClientAuthenticationCredentials of this slave to a super user of the master`,
      )
    },
    logStart: async (address) => logStartIn(await this.#runtimeInfo(address)),
    logFileBytes: (address) => this.#groupRequests.logFileBytesAt(address),
  }

  async #runtimeInfo(address: string): Promise<ReadonlyMap<string, string>> {
    const { body } = await this.#invoke(address, { code: RequestCode.GET_BROKER_RUNTIME_INFO })
    return decodeKvTable(body)
  }

  get #groupRequests(): GroupRequests {
    const { config, host } = this.#parts
    const { client } = this.#cluster as Cluster
    return new GroupRequests({ client, log: host.log, brokerName: config.brokerName })
  }

  #invoke(
    address: string,
    command: Parameters<RemotingClient['invoke']>[1],
  ): ReturnType<RemotingClient['invoke']> {
    return (this.#cluster as Cluster).client.invoke(address, command, REQUEST_MS)
  }
}

function logStartIn(runtimeInfo: ReadonlyMap<string, string>): number {
  // An empty log reports -1.
  return Math.max(Number(runtimeInfo.get('commitLogMinOffset') ?? 0), 0)
}

function knownEndOf(status: Buffer): number | undefined {
  const { isEndOpen, self } = decodeReplicationStatus(status)
  return isEndOpen ? undefined : self.logEnd
}

/** Creates a slave's log repairer. It asks only the master, which asks other slaves for what it lacks itself. */
function repairerOfSlave(
  { broker, config, host, store }: ReplicationParts,
  { calls }: HaSlave,
  epochs: Epochs,
): LogRepairer {
  // A RocketMQ master has no epochs, and cannot be asked for repairs.
  store.damage.hasReplicas = () => epochs.list.length > 0
  new RangeService({ store, calls })
  const master = (): string =>
    store.refusal === undefined ? 'its master' : `its master, but does not connect: ${store.refusal}`
  return new LogRepairer({
    ...{ host, store, calls },
    isCompacted: (topic) => broker.policies.of(topic).isCompacted,
    othersThan: (answered) => (answered.length === 0 && store.damage.hasReplicas() ? master() : undefined),
    waitsForAbsent: () => config.waitForAbsentReplicas,
  })
}
