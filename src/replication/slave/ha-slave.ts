import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection, Endpoint, Host, Net, Timer } from '../../base/host.ts'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import type { CopyRule } from '../../store/append/durability.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, ReplicaCalls, takesCalls } from '../calls/replica-calls.ts'
import { serveExpiredEnds } from '../compare/expired-ends.ts'
import type { Epochs } from '../epochs.ts'
import { noteExclusion } from '../exclusion.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import { storeBytesOf } from '../segments/copy-start.ts'
import type { KnownReplicas, LogBounds, Member, Refusal } from '../stream/handshake.ts'
import { MasterComparison } from './master-comparison.ts'
import { MasterLink } from './master-link.ts'
import { PlainStart } from './plain-start.ts'
import { SlaveHandshake } from './slave-handshake.ts'
import { SlicedConfirms } from './sliced-confirms.ts'

const CONNECT_TIMEOUT_MS = 3000
const RETRY_MS = 1000

/** Pause after a refusal, which only an operator can end. */
const REFUSED_RETRY_MS = 5000

/** Pause between the connections of a slave that cannot store messages. */
const FULL_RETRY_MS = 20_000

/** Number of failed searches for a master, one per second, after which this is logged. */
const MISSED_NOTED = 10

/** How long a slave does not return to a master that another slave replaces. */
const LEFT_MS = 30_000
const NO_MASTER_YET = 'no master with the same brokerName is registered'
const LEFT_MASTER =
  'another slave replaces the registered master. If that one stays the master, this slave copies it again within 30 s'

/** The master as the NameServer or the settings name it. */
export interface MasterAddress {
  /** `host:port` for requests. Undefined if only the address of the stream is known. */
  readonly address: string | undefined
  readonly ha: Endpoint
}

/** What a slave asks of its master by requests. */
export interface MasterRequests {
  /**
   * Whether the master is a TernMQ broker. RocketMQ brokers would take the handshake for an
   * offset.
   * @throws MqError when it does not respond
   */
  isTernmq(address: string): Promise<boolean>
  /** Start of the log of a RocketMQ master. */
  logStart(address: string): Promise<number>
  /** Size of the files of its log; undefined if it does not tell. */
  logFileBytes(address: string): Promise<number | undefined>
}

interface Parts {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly settings: ReplicationSettings
  readonly self: Member
  readonly requests: MasterRequests
  /** Network for RocketMQ masters. Default: that of the host. */
  readonly plainNet?: Net
  /** Returns the present master; undefined while there is none. */
  readonly findMaster: () => Promise<MasterAddress | undefined>
  /** Called when this slave begins to copy a master. */
  readonly onBegun?: () => void
  readonly onCaughtUp?: () => void
  readonly onReplicas?: (known: KnownReplicas) => void
  /** See `Refusal.mayStartOver`. */
  readonly onStartOver?: () => void
  /** See `CopyRule.forcibleEnd`. */
  readonly forcibleEnd?: () => number
  /** Called when the log of a RocketMQ master is copied, and with undefined when that ends. */
  readonly onPlainMaster: (address: string | undefined) => void
}

export type SlaveStatus = 'connecting' | 'copying' | 'refused'

/** Copies the log and the tables of the master. Connects again and again until it is stopped. */
export class HaSlave implements CopyRule {
  readonly waits = false
  readonly calls: ReplicaCalls
  status: SlaveStatus = 'connecting'
  /** Why the master has refused this slave, or why the slave refuses the master. */
  refusal: Refusal | undefined
  master: MasterAddress | undefined
  /** Why this slave does not copy the master now. */
  problem = NO_MASTER_YET
  /** Whether it has ever begun to copy. */
  hasBegun = false
  /** Those of the present or last master, if the group uses segments. */
  masterBounds: LogBounds = { logStart: 0, expiredEnd: 0 }
  readonly #parts: Parts
  readonly #copier: LogCopier
  readonly #confirms: SlicedConfirms
  /** The present connection, or the last one. */
  #link: MasterLink | undefined
  #timer: Timer | undefined
  /** The master that this slave has left. */
  #left: { readonly address: string; readonly untilMs: number } | undefined
  /** How often no master was found in a row. */
  #missedCount = 0
  /** See `SlaveHandshake`. */
  #hasExpired = false
  #comparison: MasterComparison | undefined
  /** The master whose log differs from this one in a part that its handshake does not compare. */
  #divergedFrom: MasterAddress | undefined
  #isMasterCallable = false
  #isStopped = false

  constructor(parts: Parts) {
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
   * Called when another slave replaces a master: confirms nothing for it from now on.
   * @param master `host:port`; empty for the present one
   */
  leave(master: string): void {
    const address = master || (this.master?.address ?? '')
    this.#left = { address, untilMs: this.#parts.host.clock.monoMs() + LEFT_MS }
    if (this.master?.address === address) this.#link?.destroy()
  }

  /** Returns a master that this slave may copy now. Otherwise notes the reason. */
  #accepted(master: MasterAddress | undefined): MasterAddress | undefined {
    if (master && this.#divergedFrom && this.#divergedFrom.address === master.address) return undefined
    const { address: left, untilMs } = this.#left ?? { address: undefined, untilMs: 0 }
    const hasLeft = master && left === master.address && this.#parts.host.clock.monoMs() < untilMs
    if (master && !hasLeft) return master
    this.problem = hasLeft ? LEFT_MASTER : NO_MASTER_YET
    return undefined
  }

  /** Monotonic time of the last bytes from the master; 0 before the first. */
  get receivedMs(): number {
    return this.#link?.receivedMs ?? 0
  }

  /** Monotonic time of the last report on this connection; 0 before the first. */
  get reportedMs(): number {
    return this.#link?.reportedMs ?? 0
  }

  /** Bytes received per second, measured over the last second. */
  get bytesPerSecond(): number {
    return this.#link?.bytesPerSecond ?? 0
  }

  /** Called when this machine has everything before `position`: reports it to the master. */
  stored(position: number): void {
    this.#confirms.stored(position)
  }

  forcibleEnd(): number {
    return this.#parts.forcibleEnd?.() ?? Number.POSITIVE_INFINITY
  }

  /** After a promotion, the other slaves need the log that the master has kept for them. */
  sortableEnd(isUrgent: boolean): number {
    return isUrgent ? Number.POSITIVE_INFINITY : this.masterBounds.logStart
  }

  /** A diverged slave keeps what only it may have. */
  async whenCommitted(): Promise<boolean> {
    return !this.refusal?.isDiverged
  }

  get holdsReads(): boolean {
    return this.#parts.store.damage.sorted.isIncomplete
  }

  /** Only the master's tables can release what the topics keep on a full disk. They come before the log. */
  get #needsTables(): boolean {
    const { host, store } = this.#parts
    return host.clock.monoMs() - this.receivedMs >= FULL_RETRY_MS && store.keeper?.hasRules === true
  }

  async #connect(): Promise<void> {
    const { findMaster, host, plainNet = host.net, requests, store } = this.#parts
    // a full disk, for example: each connection would end with the first message
    if (store.copyRefusal !== undefined && !this.#needsTables) return this.#waitForStore(store.copyRefusal)
    // only confirmed messages are compared with the master's log
    if (store.confirmedEnd < store.log.end) {
      this.#again(RETRY_MS)
      return
    }
    try {
      const master = this.#accepted(await findMaster())
      if (!master) {
        this.#noteMissing()
        this.#again(RETRY_MS)
        return
      }
      this.#missedCount = 0
      this.master = master
      this.#divergedFrom = undefined
      const isTernmq = master.address === undefined || (await requests.isTernmq(master.address))
      const logStart = isTernmq ? 0 : await this.#plainLogStart(master)
      const refusal = isTernmq ? undefined : await this.#plainRefusal(master)
      if (this.#isStopped) return
      if (refusal) {
        this.#refuse(refusal)
        this.#again(REFUSED_RETRY_MS)
        return
      }
      const connection = await (isTernmq ? host.net : plainNet).connect(master.ha, CONNECT_TIMEOUT_MS)
      if (this.#isStopped) connection.destroy()
      else this.#open(connection, isTernmq ? undefined : { address: master.address, logStart })
    } catch (error) {
      this.#failed(messageOf(error))
    }
  }

  /** Clients learn the master from this slave, also while it cannot copy. */
  async #waitForStore(refusal: string): Promise<void> {
    const { findMaster, host } = this.#parts
    try {
      this.master = (await findMaster()) ?? this.master
    } catch (error) {
      host.log.debug({ error: messageOf(error) }, 'could not find the master')
    }
    this.#failed(refusal)
  }

  /** A master that starts a little later is normal. */
  #noteMissing(): void {
    if (this.problem !== NO_MASTER_YET || ++this.#missedCount !== MISSED_NOTED) return
    const { host, self } = this.#parts
    host.log.warn(
      { brokerName: self.brokerName },
      `this slave copies nothing: ${this.problem}. If ${self.brokerName} is not the brokerName of the master, correct it`,
    )
  }

  /** The slave tries again and again, so a reason is logged once. */
  #failed(problem: string): void {
    if (this.#isStopped) return
    const { log } = this.#parts.host
    const fields = { master: this.master?.address }
    if (problem === this.problem) log.debug({ ...fields, error: problem }, 'still cannot copy the master')
    else log.warn(fields, `this slave cannot copy its master: ${problem}; retrying`)
    this.problem = problem
    this.#again(RETRY_MS)
  }

  #again(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#parts.host.clock.after(delayMs, () => void this.#connect())
  }

  /**
   * Returns the start of the log of a RocketMQ master, if this slave is empty.
   * @throws MqError refused, if that master may not be copied; connectionLost, timeout
   */
  async #plainLogStart({ address, ha }: MasterAddress): Promise<number> {
    const { requests, settings, store } = this.#parts
    if (!settings.isPlainAllowed(ha.host))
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
  async #plainRefusal({ address }: MasterAddress): Promise<Refusal | undefined> {
    const { requests, store } = this.#parts
    const { fileBytes } = store.log.files
    const masterBytes = address === undefined ? undefined : await requests.logFileBytes(address)
    if (masterBytes === undefined || masterBytes === fileBytes) return undefined
    const reason = `its mappedFileSizeCommitLog is ${fileBytes}, that of the master ${masterBytes}: both must be the same`
    return { reason, isDiverged: false, commonEnd: undefined }
  }

  /** @param plain set for a RocketMQ master */
  #open(
    connection: Connection,
    plain: { readonly address: string | undefined; readonly logStart: number } | undefined,
  ): void {
    const { clock, log } = this.#parts.host
    const { store } = this.#parts
    const copier = this.#copier
    copier.restart()
    try {
      const handshake = plain ? this.#plainStart(connection, plain) : this.#handshake(connection)
      const link = new MasterLink({
        ...{ connection, clock, log, store, copier },
        frames: handshake,
        onUnsupported: (reason) => this.#refuse({ reason, isDiverged: false, commonEnd: undefined }),
        onClosed: () => this.#closed(link),
      })
      this.#link = link
      handshake.begin()
    } catch (error) {
      // an open connection counts as a slave at a RocketMQ master
      connection.destroy()
      throw error
    }
  }

  #handshake(connection: Connection): SlaveHandshake {
    return new SlaveHandshake({
      ...this.#parts,
      copier: this.#copier,
      connection,
      hasExpired: this.#hasExpired,
      onExpired: () => {
        this.#hasExpired = true
      },
      onBounds: (bounds) => {
        this.masterBounds = bounds
      },
      onWelcome: ({ release }) => {
        this.#isMasterCallable = takesCalls(release)
        if (this.#isMasterCallable) this.#compare()
        this.#begun()
      },
      onCall: (message) => this.calls.take(MASTER, message),
      onRefused: (refusal) => this.#refuse(refusal),
    })
  }

  #plainStart(
    connection: Connection,
    { address, logStart }: { readonly address: string | undefined; readonly logStart: number },
  ): PlainStart {
    const { epochs, onPlainMaster, self, store } = this.#parts
    return new PlainStart({
      store,
      copier: this.#copier,
      connection,
      logStart,
      ownAddress: self.address,
      onBegun: () => {
        store.features.follow(FIRST_LEVEL)
        epochs.forget()
        this.#begun()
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

  #begun(): void {
    const { host, store } = this.#parts
    this.status = 'copying'
    this.hasBegun = true
    this.problem = ''
    this.refusal = undefined
    noteExclusion(host, store.settings.rootDir, undefined)
    host.log.info({ master: this.master?.address, from: store.log.end }, 'copying the log of the master')
    this.#link?.begin()
    this.#parts.onBegun?.()
  }

  #refuse(refusal: Refusal): void {
    this.status = 'refused'
    if (this.refusal?.reason !== refusal.reason)
      this.#parts.host.log.error(refusal, `this slave does not copy its master: ${refusal.reason}`)
    this.refusal = refusal
    noteExclusion(this.#parts.host, this.#parts.store.settings.rootDir, refusal.reason)
    this.#link?.destroy()
    const { onStartOver, store } = this.#parts
    // a full slave must not give up its copy for one that cannot become complete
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
    this.#again(this.status === 'refused' ? REFUSED_RETRY_MS : RETRY_MS)
  }
}
