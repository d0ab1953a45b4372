import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection, Endpoint, Host, Net, Timer } from '../../base/host.ts'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import type { ReplicationPolicy } from '../../store/append/durability.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, ReplicaCalls, supportsReplicaCalls } from '../calls/replica-calls.ts'
import { serveExpiredEnds } from '../compare/expired-ends.ts'
import type { Epochs } from '../epochs.ts'
import { writeExclusion } from '../exclusion.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import { storeBytesOf } from '../segments/copy-start.ts'
import type { HaIdentity, KnownReplicas, LogBounds, Refusal } from '../stream/handshake.ts'
import { MasterComparison } from './master-comparison.ts'
import { MasterLink } from './master-link.ts'
import { RocketmqHandshake } from './rocketmq-handshake.ts'
import { SlaveHandshake } from './slave-handshake.ts'
import { SlicedConfirms } from './sliced-confirms.ts'

const CONNECT_TIMEOUT_MS = 3000
const RETRY_MS = 1000

/** Retry delay after a refusal. It is long, because an operator must fix the cause. */
const REFUSED_RETRY_MS = 5000

/** Pause between the connections of a slave that cannot store messages. */
const FULL_RETRY_MS = 20_000

/** A missing master is logged after this many failed lookups, at one per second. */
const LOOKUPS_BEFORE_WARNING = 10

/** How long a slave avoids a master that another slave is replacing. */
const AVOID_MASTER_MS = 30_000
const NO_MASTER_YET = 'no master with the same brokerName is registered'
const MASTER_BEING_REPLACED =
  'another slave replaces the registered master. If that one stays the master, this slave copies it again within 30 s'

/** The master's addresses, from the NameServer or the settings. */
export interface MasterAddress {
  /** The master's `host:port` for requests. Undefined if only its replication address is known. */
  readonly address: string | undefined
  readonly ha: Endpoint
}

/** The requests that a slave sends to its master outside the replication stream. */
export interface MasterRequests {
  /**
   * Whether the master is a TernMQ broker. A RocketMQ broker would misread the handshake as an offset.
   * @throws MqError when the master does not respond
   */
  isTernmq(address: string): Promise<boolean>
  /** Start of the log of a RocketMQ master. */
  logStart(address: string): Promise<number>
  /** The master's log file size; undefined if the master does not report it. */
  logFileBytes(address: string): Promise<number | undefined>
}

interface HaSlaveParts {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly settings: ReplicationSettings
  readonly self: HaIdentity
  readonly requests: MasterRequests
  /** The network for connecting to RocketMQ masters. Default: `host.net`. */
  readonly plainNet?: Net
  /** Returns the present master; undefined while there is none. */
  readonly findMaster: () => Promise<MasterAddress | undefined>
  /** Called when this slave begins to copy a master. */
  readonly onBegun?: () => void
  readonly onCaughtUp?: () => void
  readonly onReplicas?: (known: KnownReplicas) => void
  /** Called when this slave is too far behind and may copy the master's whole store again. */
  readonly onStartOver?: () => void
  /** Returns the offset up to which a full disk may delete unexpired messages. Default: no limit. */
  readonly forcibleEnd?: () => number
  /** Called with a RocketMQ master's address when copying from it begins, and with undefined when it ends. */
  readonly onPlainMaster: (address: string | undefined) => void
}

export type SlaveStatus = 'connecting' | 'copying' | 'refused'

/** Copies the log and the tables of the master. Connects again and again until it is stopped. */
export class HaSlave implements ReplicationPolicy {
  readonly waits = false
  readonly calls: ReplicaCalls
  status: SlaveStatus = 'connecting'
  /** Why the master has refused this slave, or why the slave refuses the master. */
  refusal: Refusal | undefined
  master: MasterAddress | undefined
  /** Why this slave does not copy the master now. */
  problem = NO_MASTER_YET
  /** Whether this slave has ever begun to copy a master. */
  hasBegun = false
  /** The log bounds of the current or last master, if the group uses segments. */
  masterBounds: LogBounds = { logStart: 0, expiredEnd: 0 }
  readonly #parts: HaSlaveParts
  readonly #copier: LogCopier
  readonly #confirms: SlicedConfirms
  /** The present connection, or the last one. */
  #link: MasterLink | undefined
  #timer: Timer | undefined
  /** A master that is being replaced, and the time until which this slave avoids it. */
  #avoidedMaster: { readonly address: string; readonly untilMs: number } | undefined
  /** The number of consecutive lookups that found no master. */
  #failedLookupCount = 0
  /** Whether this process has saved the end offsets of a master's expired queues. */
  #hasExpiredQueueEnds = false
  #comparison: MasterComparison | undefined
  /** The master whose log was found to differ from this one, in a part that the handshake does not compare. */
  #divergedFrom: MasterAddress | undefined
  #isMasterCallable = false
  #isStopped = false

  constructor(parts: HaSlaveParts) {
    this.#parts = parts
    const { host, store } = parts
    this.calls = new ReplicaCalls(host, {
      peers: () => (this.#isMasterCallable ? [MASTER] : []),
      send: (_, message) => this.#isMasterCallable && (this.#link?.sendCall(message) ?? false),
    })
    serveExpiredEnds(this.calls, store)
    this.#copier = store.copyLog()
    this.#confirms = new SlicedConfirms({ clock: host.clock, store, onConfirmed: () => this.#link?.report() })
  }

  start(): void {
    void this.#connect()
  }

  stop(): void {
    this.#isStopped = true
    this.calls.stop()
    this.#comparison?.stop()
    this.#timer?.cancel()
    this.#link?.destroy()
  }

  /**
   * Stops acknowledging messages to a master that another slave is replacing.
   * @param master `host:port`; empty for the current master
   */
  leave(master: string): void {
    const address = master || (this.master?.address ?? '')
    this.#avoidedMaster = { address, untilMs: this.#parts.host.clock.monoMs() + AVOID_MASTER_MS }
    if (this.master?.address === address) this.#link?.destroy()
  }

  /** Returns the master if this slave may copy it now. Otherwise `problem` has the reason. */
  #copyableMaster(master: MasterAddress | undefined): MasterAddress | undefined {
    if (master && this.#divergedFrom && this.#divergedFrom.address === master.address) return undefined
    const { address: left, untilMs } = this.#avoidedMaster ?? { address: undefined, untilMs: 0 }
    const hasLeft = master && left === master.address && this.#parts.host.clock.monoMs() < untilMs
    if (master && !hasLeft) return master
    this.problem = hasLeft ? MASTER_BEING_REPLACED : NO_MASTER_YET
    return undefined
  }

  /** Monotonic time at which this slave last received bytes from the master; 0 if it never has. */
  get receivedMs(): number {
    return this.#link?.receivedMs ?? 0
  }

  /** Monotonic time at which this slave last reported its log end on this connection; 0 if it has not yet. */
  get reportedMs(): number {
    return this.#link?.reportedMs ?? 0
  }

  /** Bytes received per second, measured over the last second. */
  get bytesPerSecond(): number {
    return this.#link?.bytesPerSecond ?? 0
  }

  /** Called when the log is stored locally up to `position`. Confirms it and reports it to the master. */
  stored(position: number): void {
    this.#confirms.stored(position)
  }

  forcibleEnd(): number {
    return this.#parts.forcibleEnd?.() ?? Number.POSITIVE_INFINITY
  }

  /** Lets this slave move into segments only what its master has, as other slaves need the rest after a promotion. */
  sortableEnd(isUrgent: boolean): number {
    return isUrgent ? Number.POSITIVE_INFINITY : this.masterBounds.logStart
  }

  /** Resolves to false at a diverged slave, which must not delete data that it alone may have. */
  async whenCommitted(): Promise<boolean> {
    return !this.refusal?.isDiverged
  }

  get holdsReads(): boolean {
    return this.#parts.store.damage.sorted.isIncomplete
  }

  /** Whether to connect despite a full disk. The master's tables arrive before the log, and can free retained data. */
  get #needsTables(): boolean {
    const { host, store } = this.#parts
    return host.clock.monoMs() - this.receivedMs >= FULL_RETRY_MS && store.retentionRules?.hasRules === true
  }

  async #connect(): Promise<void> {
    const { findMaster, host, plainNet = host.net, requests, store } = this.#parts
    // Wait while the store refuses writes, as on a full disk: each connection would fail at its first message.
    if (store.copyRefusal !== undefined && !this.#needsTables) return this.#waitForStore(store.copyRefusal)
    // Wait until all messages are confirmed, because only those are compared with the master's log.
    if (store.confirmedEnd < store.log.end) {
      this.#scheduleConnect(RETRY_MS)
      return
    }
    try {
      const master = this.#copyableMaster(await findMaster())
      if (!master) {
        this.#warnIfNoMaster()
        this.#scheduleConnect(RETRY_MS)
        return
      }
      this.#failedLookupCount = 0
      this.master = master
      this.#divergedFrom = undefined
      const isTernmq = master.address === undefined || (await requests.isTernmq(master.address))
      const logStart = isTernmq ? 0 : await this.#rocketmqLogStart(master)
      const refusal = isTernmq ? undefined : await this.#rocketmqRefusal(master)
      if (this.#isStopped) return
      if (refusal) {
        this.#refuse(refusal)
        this.#scheduleConnect(REFUSED_RETRY_MS)
        return
      }
      const connection = await (isTernmq ? host.net : plainNet).connect(master.ha, CONNECT_TIMEOUT_MS)
      if (this.#isStopped) connection.destroy()
      else this.#open(connection, isTernmq ? undefined : { address: master.address, logStart })
    } catch (error) {
      this.#failed(messageOf(error))
    }
  }

  /** Retries later, but still looks up the master, because clients learn its address from this slave. */
  async #waitForStore(refusal: string): Promise<void> {
    const { findMaster, host } = this.#parts
    try {
      this.master = (await findMaster()) ?? this.master
    } catch (error) {
      host.log.debug({ error: messageOf(error) }, 'could not find the master')
    }
    this.#failed(refusal)
  }

  /** Warns of a missing master only after several lookups, because a master may start a little later. */
  #warnIfNoMaster(): void {
    if (this.problem !== NO_MASTER_YET || ++this.#failedLookupCount !== LOOKUPS_BEFORE_WARNING) return
    const { host, self } = this.#parts
    host.log.warn(
      { brokerName: self.brokerName },
      `this slave copies nothing: ${this.problem}. If ${self.brokerName} is not the brokerName of the master, correct it`,
    )
  }

  /** Schedules a retry after a failure. Each reason is logged as a warning only once. */
  #failed(problem: string): void {
    if (this.#isStopped) return
    const { log } = this.#parts.host
    const fields = { master: this.master?.address }
    if (problem === this.problem) log.debug({ ...fields, error: problem }, 'still cannot copy the master')
    else log.warn(fields, `this slave cannot copy its master: ${problem}; retrying`)
    this.problem = problem
    this.#scheduleConnect(RETRY_MS)
  }

  #scheduleConnect(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#parts.host.clock.after(delayMs, () => void this.#connect())
  }

  /**
   * Returns the start of the log of a RocketMQ master, if this slave is empty.
   * @throws MqError refused, if that master may not be copied; connectionLost, timeout
   */
  async #rocketmqLogStart({ address, ha }: MasterAddress): Promise<number> {
    const { requests, settings, store } = this.#parts
    if (!settings.isRocketmqAllowed(ha.host))
      throw new MqError(
        'refused',
        `the master ${ha.host} is a RocketMQ broker, which does not authenticate: add its address to haRocketmqPeers`,
      )
    return store.log.files.isEmpty && address !== undefined ? requests.logStart(address) : 0
  }

  /**
   * Why this slave must not copy a RocketMQ master, which does not compare settings itself.
   * @throws MqError connectionLost, timeout
   */
  async #rocketmqRefusal({ address }: MasterAddress): Promise<Refusal | undefined> {
    const { requests, store } = this.#parts
    const { fileBytes } = store.log.files
    const masterBytes = address === undefined ? undefined : await requests.logFileBytes(address)
    if (masterBytes === undefined || masterBytes === fileBytes) return undefined
    const reason = `its mappedFileSizeCommitLog is ${fileBytes}, that of the master ${masterBytes}: both must be the same`
    return { reason, isDiverged: false, commonEnd: undefined }
  }

  /** Starts replicating over a connection. @param plain set if the master is a RocketMQ broker */
  #open(
    connection: Connection,
    plain: { readonly address: string | undefined; readonly logStart: number } | undefined,
  ): void {
    const { clock, log } = this.#parts.host
    const { store } = this.#parts
    const copier = this.#copier
    copier.restart()
    try {
      const handshake = plain ? this.#rocketmqHandshake(connection, plain) : this.#handshake(connection)
      const link = new MasterLink({
        ...{ connection, clock, log, store, copier },
        frames: handshake,
        onUnsupported: (reason) => this.#refuse({ reason, isDiverged: false, commonEnd: undefined }),
        onClosed: () => this.#closed(link),
      })
      this.#link = link
      handshake.begin()
    } catch (error) {
      // Close the connection, because a RocketMQ master counts any open one as a slave.
      connection.destroy()
      throw error
    }
  }

  #handshake(connection: Connection): SlaveHandshake {
    return new SlaveHandshake({
      ...this.#parts,
      copier: this.#copier,
      connection,
      hasExpired: this.#hasExpiredQueueEnds,
      onExpired: () => {
        this.#hasExpiredQueueEnds = true
      },
      onBounds: (bounds) => {
        this.masterBounds = bounds
      },
      onWelcome: ({ release }) => {
        this.#isMasterCallable = supportsReplicaCalls(release)
        if (this.#isMasterCallable) this.#compare()
        this.#onCopyBegun()
      },
      onCall: (message) => this.calls.handleMessage(MASTER, message),
      onRefused: (refusal) => this.#refuse(refusal),
    })
  }

  #rocketmqHandshake(
    connection: Connection,
    { address, logStart }: { readonly address: string | undefined; readonly logStart: number },
  ): RocketmqHandshake {
    const { epochs, onPlainMaster, self, store } = this.#parts
    return new RocketmqHandshake({
      store,
      copier: this.#copier,
      connection,
      logStart,
      ownAddress: self.address,
      onBegun: () => {
        store.features.follow(FIRST_LEVEL)
        epochs.forget()
        this.#onCopyBegun()
        onPlainMaster(address)
      },
      onRefused: (refusal) => this.#refuse(refusal),
    })
  }

  #compare(): void {
    const onDiverged = (refusal: Refusal): void => {
      this.#divergedFrom = this.master
      this.#refuse(refusal)
    }
    this.#comparison = new MasterComparison({ ...this.#parts, calls: this.calls, onDiverged })
  }

  #onCopyBegun(): void {
    const { host, store } = this.#parts
    this.status = 'copying'
    this.hasBegun = true
    this.problem = ''
    this.refusal = undefined
    writeExclusion(host, store.settings.rootDir, undefined)
    host.log.info({ master: this.master?.address, from: store.log.end }, 'copying the log of the master')
    this.#link?.begin()
    this.#parts.onBegun?.()
  }

  #refuse(refusal: Refusal): void {
    this.status = 'refused'
    if (this.refusal?.reason !== refusal.reason)
      this.#parts.host.log.error(refusal, `this slave does not copy its master: ${refusal.reason}`)
    this.refusal = refusal
    writeExclusion(this.#parts.host, this.#parts.store.settings.rootDir, refusal.reason)
    this.#link?.destroy()
    const { onStartOver, store } = this.#parts
    // A slave with a full disk must not discard its data for a copy that would not fit.
    const fits = store.refusal === undefined || (refusal.storeBytes ?? 0) < storeBytesOf(store)
    if (refusal.mayStartOver && fits) onStartOver?.()
  }

  #closed(link: MasterLink): void {
    if (this.#link !== link) return
    const { host, onPlainMaster } = this.#parts
    this.#copier.restart()
    this.#isMasterCallable = false
    this.calls.disconnected(MASTER)
    this.#comparison?.stop()
    onPlainMaster(undefined)
    if (this.#isStopped) return
    if (this.status === 'copying') {
      host.log.warn({ master: this.master?.address }, 'lost the connection to the master; connecting again')
      this.status = 'connecting'
      this.problem = 'lost the connection to the master'
    }
    this.#scheduleConnect(this.status === 'refused' ? REFUSED_RETRY_MS : RETRY_MS)
  }
}
