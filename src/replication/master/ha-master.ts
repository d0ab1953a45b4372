import { DeadlineTimer } from '../../base/deadline-timer.ts'
import { messageOf } from '../../base/errors.ts'
import type { Connection, Endpoint, Host, Listener, Timer } from '../../base/host.ts'
import { ROCKETMQ_RELEASE } from '../../base/release.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import type { ReplicationPolicy } from '../../store/append/durability.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { ReplicaCalls } from '../calls/replica-calls.ts'
import { localLog, serveLog } from '../compare/compared-log.ts'
import { fetchLostQueueEnds } from '../compare/expired-ends.ts'
import type { Epochs } from '../epochs.ts'
import { type EncodedTable, encodeTables, type ReplicaTables } from '../replica-tables.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import { SortLimit } from '../segments/sort-limit.ts'
import {
  ControlKind,
  encodeControl,
  encodeTable,
  type HaIdentity,
  type SlaveHello,
  type Welcome,
} from '../stream/handshake.ts'
import type { MasterState } from './admission.ts'
import { BoundsSender } from './bounds-sender.ts'
import { HeldMessages } from './held-messages.ts'
import { type HandshakeResult, MasterHandshake } from './master-handshake.ts'
import { PendingConnections } from './pending-connections.ts'
import { type RefusedSlave, RefusedSlaves } from './refused-slaves.ts'
import { ReplicationWait } from './replication-wait.ts'
import { type RocketmqRefusal, RocketmqSlaves } from './rocketmq-slaves.ts'
import { SlaveLink } from './slave-link.ts'
import { slaveTransport } from './slave-transport.ts'

const TICK_MS = 1000

/** A new slave counts as a replica once it lags by at most this much, so sends do not wait for its initial copy. */
const CAUGHT_UP_BYTES = 4 * 1024 * 1024

export interface MasterSettings extends ReplicationSettings {
  /** Number of copies that a message needs, including that of the master. 1: slaves do not count. */
  readonly copiesNeeded: number
  /** Whether consumers get only messages that have `copiesNeeded` copies (strictReplication). */
  readonly isStrict?: boolean
  /** How long a message waits for its copies (slaveTimeout). */
  readonly slaveTimeoutMs: number
  /** Maximum size of a frame for RocketMQ slaves (haTransferBatchSize). */
  readonly frameBytesMax: number
}

interface HaMasterParts {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly settings: MasterSettings
  readonly self: HaIdentity
  /** Called for an authenticated slave before its log is compared with this one. */
  readonly onProven?: (slave: SlaveHello) => void
  /** Called for each TernMQ slave that begins to copy the log. */
  readonly onSlave?: (slave: SlaveHello) => void
  /** Called when a slave has reported the end of its log. */
  readonly onCopied?: () => void
  /** Called when another slave may have caught up. */
  readonly onCaughtUp?: () => void
  /** Returns the addresses of all known replicas. */
  readonly replicas?: () => readonly string[]
  /** The stored number of replicas. `raiseTo` is called whenever more brokers than that may have caught up. */
  readonly count?: { readonly value: number; raiseTo(count: number): void }
  /** Called when a TernMQ slave has messages that this master does not have. */
  readonly onDiverged?: (slave: SlaveHello) => void
  /** Called before `onDiverged`. Returns true if this master steps down because the slave has the better log. */
  readonly yieldsTo?: (slave: SlaveHello) => boolean
  /** Called when a RocketMQ slave begins to copy. */
  readonly onRocketmqSlave?: () => void
  /** Checks a RocketMQ slave, given by its host and log end, against this master. */
  readonly checkRocketmq?: (host: string, end: number) => Promise<RocketmqRefusal | undefined>
}

/** The status of an accepted slave, for operators. */
export interface SlaveState {
  readonly address: string
  readonly member: HaIdentity | undefined
  readonly ackedEnd: number
  readonly sentEnd: number
  readonly sentBytes: number
  readonly bytesPerSecond: number
}

/** The master of a group of brokers: sends its log to the slaves, and waits for their copies. */
export class HaMaster implements ReplicationPolicy {
  readonly calls: ReplicaCalls
  readonly #parts: HaMasterParts
  readonly #links = new Set<SlaveLink>()
  readonly #caughtUpLinks = new Set<SlaveLink>()
  readonly #handshakes = new Map<SlaveLink, MasterHandshake>()
  readonly #rocketmqSlaves = new RocketmqSlaves()
  readonly #pendingConnections = new PendingConnections<SlaveLink>()
  readonly #refusals = new RefusedSlaves()
  readonly #replicationWait: ReplicationWait
  readonly #sortLimit: SortLimit
  readonly #boundsSender: BoundsSender
  readonly #timer: DeadlineTimer
  #heldMessages: HeldMessages | undefined
  /** Whether ending strict replication has put messages with too few copies into the queues. */
  #hasUncopiedInQueues = false
  #listener: Listener | undefined
  #tickTimer: Timer | undefined
  #unsubscribeTables: (() => void) | undefined
  #isStopped = false

  constructor(parts: HaMasterParts) {
    this.#parts = parts
    this.#sortLimit = new SortLimit(parts.host.clock)
    this.#boundsSender = new BoundsSender(parts.store)
    this.calls = new ReplicaCalls(parts.host, slaveTransport(this.#links))
    serveLog(this.calls, localLog(parts.store))
    const { copiesNeeded, slaveTimeoutMs } = parts.settings
    this.#replicationWait = new ReplicationWait(copiesNeeded - 1, slaveTimeoutMs)
    if (parts.settings.isStrict) this.#heldMessages = new HeldMessages(parts.store, parts.host.log)
    this.#timer = new DeadlineTimer(parts.host.clock, () => this.#expireWaits())
    parts.store.features.onChange = () => this.#sendFeatures()
  }

  get waits(): boolean {
    return this.#replicationWait.slavesNeeded > 0
  }

  get copiesNeeded(): number {
    return this.#replicationWait.slavesNeeded + 1
  }

  replicaEnds(): number[] {
    return this.slaves.map(({ ackedEnd }) => ackedEnd)
  }

  sortableEnd(isUrgent: boolean): number {
    const end = this.#sortLimit.endFor(this.replicaEnds(), (this.#parts.count?.value ?? 1) - 1)
    return isUrgent ? Number.POSITIVE_INFINITY : end
  }

  async whenCommitted(): Promise<boolean> {
    return !this.#parts.store.damage.sorted.isIncomplete
  }

  endOf(replicaId: string): number {
    for (const { ackedEnd, member } of this.#links) if (member?.replicaId === replicaId) return ackedEnd
    return -1
  }

  caughtUpIds(): string[] {
    return [...this.#caughtUpLinks].flatMap(({ member }) => member?.replicaId ?? [])
  }

  get lacksSlaves(): boolean {
    let missingCount = this.#replicationWait.slavesNeeded
    if (missingCount > 0) for (const { ackedEnd } of this.#links) if (ackedEnd >= 0) missingCount--
    return missingCount > 0
  }

  get uncopiedRefusal(): string | undefined {
    return this.#heldMessages?.refusal
  }

  get holdsReads(): boolean {
    return (
      this.#hasUncopiedInQueues ||
      (this.#heldMessages !== undefined && this.#heldMessages.recoveredEnd > 0) ||
      this.#parts.store.damage.sorted.isIncomplete
    )
  }

  /** Changes `copiesNeeded`, also for messages that are already waiting. */
  setCopiesNeeded(copies: number): void {
    this.#replicationWait.slavesNeeded = copies - 1
    this.#confirm(this.copiedEnd() ?? this.#parts.store.storedEnd)
  }

  /** Ends strict replication and confirms the messages that lack copies. No consumer may be connected. */
  release(): void {
    if (this.#heldMessages)
      this.#hasUncopiedInQueues = this.#heldMessages.end > 0 || this.#heldMessages.recoveredEnd > 0
    this.#confirm(this.#heldMessages?.end ?? 0)
    this.#heldMessages = undefined
  }

  /** Counts this master and its caught-up slaves, by address: a RocketMQ slave can have a stale second connection. */
  get caughtUpCount(): number {
    const links = [...this.#links].filter((link) => this.#isNearEnd(link))
    return 1 + new Set(links.map(({ connection, member }) => member?.address ?? connection.remote.host)).size
  }

  /** Accepts slaves at an address. */
  async listen(at: Endpoint): Promise<Endpoint> {
    if (this.#heldMessages && this.waits) this.#heldMessages.recoveredEnd = this.#parts.store.confirmedEnd
    const listener = await this.#parts.host.net.listen(at, (connection) => this.#accept(connection))
    this.#listener = listener
    if (this.#isStopped) await listener.close()
    return listener.endpoint
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.calls.stop()
    this.#tickTimer?.cancel()
    this.#timer.cancel()
    this.#unsubscribeTables?.()
    await this.#listener?.close()
    for (const link of [...this.#links]) link.end()
  }

  /** The connected slaves. */
  get slaves(): readonly SlaveState[] {
    return [...this.#links].filter(({ ackedEnd }) => ackedEnd >= 0)
  }

  /** Slaves that were refused recently and have not been accepted since. */
  get refused(): readonly RefusedSlave[] {
    return this.#refusals.list(this.#parts.host.clock.monoMs())
  }

  /** Sends the known replicas to all TernMQ slaves. */
  sendReplicas(): void {
    const replicas = this.#parts.replicas?.()
    if (replicas)
      this.#writeToAll(encodeControl(ControlKind.REPLICAS, { replicas, count: this.#parts.count?.value }))
  }

  /** Sends a frame ahead of all later data, to the TernMQ slaves whose stream has begun. */
  #writeToAll(frame: Buffer): void {
    for (const link of this.#links) if (link.member && link.sentEnd >= 0) link.write(frame)
  }

  /** Called when the master has stored the log up to `position`. Sends the new bytes to the slaves. */
  stored(position: number): void {
    const { host, store } = this.#parts
    if (this.waits) {
      this.#replicationWait.stored(position, host.clock.monoMs())
      this.#timer.fireBy(this.#replicationWait.nextDueMs as number)
    } else store.confirm(position)
    for (const link of this.#links) link.send()
  }

  copiedEnd(): number | undefined {
    return this.waits ? this.#replicationWait.copiedEnd(this.replicaEnds()) : undefined
  }

  #onSlaveProgress(): void {
    const { count } = this.#parts
    if (count && this.#links.size >= count.value) count.raiseTo(this.caughtUpCount)
    const copied = this.copiedEnd()
    if (copied !== undefined) this.#confirm(copied)
    this.#parts.onCopied?.()
    if (this.#caughtUpLinks.size < this.#links.size) this.#updateCaughtUp()
  }

  #updateCaughtUp(): void {
    const before = this.#caughtUpLinks.size
    for (const link of this.#links) if (this.#isNearEnd(link)) this.#caughtUpLinks.add(link)
    if (this.#caughtUpLinks.size > before) this.#parts.onCaughtUp?.()
  }

  #isNearEnd({ ackedEnd }: SlaveLink): boolean {
    return ackedEnd >= Math.max(this.#parts.store.storedEnd - CAUGHT_UP_BYTES, 0)
  }

  #confirm(copied: number): void {
    const { store } = this.#parts
    const end = Math.min(copied, store.storedEnd)
    this.#heldMessages?.copied(end)
    if (end <= store.confirmedEnd) return
    store.confirm(end)
    this.#replicationWait.confirmed(end)
  }

  /** Answers the producers whose replication has timed out. Returns the next deadline. */
  #expireWaits(): number | undefined {
    const { host, store } = this.#parts
    const end = this.#replicationWait.timedOutEnd(host.clock.monoMs())
    if (end > store.confirmedEnd) {
      if (this.#heldMessages) this.#heldMessages.hold(end)
      else store.confirmUncopied(end)
    }
    this.#replicationWait.confirmed(end)
    return this.#replicationWait.nextDueMs
  }

  #accept(connection: Connection): void {
    const { host, settings, store } = this.#parts
    if (this.#isStopped) {
      connection.destroy()
      return
    }
    const { clock, log } = host
    const link = new SlaveLink({
      connection,
      clock,
      log,
      store,
      plainFrameBytes: settings.frameBytesMax,
      events: {
        message: (from, content) =>
          from.member
            ? this.calls.handleMessage(from.member.address, content)
            : this.#onHandshakeMessage(from, content),
        stranger: ({ address }) => log.debug({ address }, 'closed a connection that is not from a slave'),
        rocketmqStart: (from, offset) => this.#admitRocketmqSlave(from, offset),
        acked: () => this.#onSlaveProgress(),
        closed: (closed) => this.#closed(closed),
      },
    })
    this.#links.add(link)
    this.#pendingConnections.add(link, clock.monoMs())
    this.#armTick()
  }

  #closed(link: SlaveLink): void {
    // Record how much log any slave was sent, because a RocketMQ slave may later run on that slave's store.
    this.#rocketmqSlaves.sent(link.sentEnd)
    if (!this.#links.delete(link)) return
    this.#pendingConnections.delete(link)
    this.#handshakes.delete(link)
    this.#caughtUpLinks.delete(link)
    if (link.member) this.calls.disconnected(link.member.address)
    if (link.ackedEnd >= 0 && !this.#isStopped)
      this.#parts.host.log.warn({ ...logFieldsOf(link), ackedEnd: link.ackedEnd }, 'a slave has disconnected')
    if (![...this.#links].some(({ member }) => member)) {
      this.#unsubscribeTables?.()
      this.#unsubscribeTables = undefined
    }
  }

  #armTick(): void {
    this.#tickTimer ??= this.#parts.host.clock.after(TICK_MS, () => {
      this.#tickTimer = undefined
      const nowMs = this.#parts.host.clock.monoMs()
      this.#pendingConnections.tick(nowMs)
      for (const link of [...this.#links]) link.tick(nowMs)
      for (const link of this.#links) this.#boundsSender.sendIfChanged(link)
      if (this.#links.size > 0 && !this.#isStopped) this.#armTick()
    })
  }

  /** Admits or refuses a RocketMQ slave. It sends no identity, only the offset at which it wants to begin. */
  #admitRocketmqSlave(link: SlaveLink, reported: number): void {
    const { checkRocketmq, epochs, settings, store } = this.#parts
    const remoteHost = link.connection.remote.host
    if (!settings.isRocketmqAllowed(remoteHost)) {
      this.#refuseHost(
        link,
        'it does not authenticate. If it is a RocketMQ broker, add its address to haRocketmqPeers',
      )
      return
    }
    const rocketmqSlaves = this.#rocketmqSlaves
    // Slaves can have the log from before this start. If the broker has not begun an epoch yet, that is all of it.
    rocketmqSlaves.sent(store.isUnused ? store.storedEnd : (epochs.list.at(-1)?.start ?? 0))
    // Include the open connections, because one may be this slave's former connection.
    for (const { isRocketmq, sentEnd } of this.#links) if (isRocketmq) rocketmqSlaves.sent(sentEnd)
    const start = rocketmqSlaves.startOf(reported, store.log.minOffset)
    if (typeof start !== 'number') this.#refuseHost(link, start.reason, start.isDiverged)
    else if (!checkRocketmq) this.#beginRocketmqStream(link, start, reported)
    else
      void checkRocketmq(remoteHost, reported).then((refusal) => {
        if (refusal) this.#refuseHost(link, refusal.reason, refusal.isDiverged)
        else this.#beginRocketmqStream(link, start, reported)
      })
  }

  #beginRocketmqStream(link: SlaveLink, start: number, reported: number): void {
    try {
      this.#parts.store.features.admit(ROCKETMQ_RELEASE)
    } catch (error) {
      this.#refuseHost(link, messageOf(error))
      return
    }
    this.#refusals.delete(link.connection.remote.host)
    this.#pendingConnections.delete(link)
    this.#parts.host.log.info({ slave: link.address, from: start }, 'a RocketMQ slave copies the log')
    link.beginRocketmq(start, reported)
    this.#parts.onRocketmqSlave?.()
    this.#onSlaveProgress()
  }

  /** Refuses a slave that is known only by its host. */
  #refuseHost(link: SlaveLink, reason: string, isDiverged = false): void {
    const { host } = link.connection.remote
    this.#recordRefusal(host, { address: host, reason, isDiverged, commonEnd: undefined })
    link.destroy()
  }

  /** Records a refused slave. Logs each reason only once, because the slave keeps retrying. */
  #recordRefusal(key: string, slave: RefusedSlave): void {
    const { clock, log } = this.#parts.host
    if (this.#refusals.add(key, slave, clock.monoMs()))
      log.error({ slave: slave.address }, `refused a slave: ${slave.reason}`)
  }

  #onHandshakeMessage(link: SlaveLink, content: Buffer): void {
    const handshake = this.#handshakes.get(link) ?? this.#createHandshake(link)
    try {
      const result = handshake.handleMessage(content)
      if (result) this.#handshakeEnded(link, result)
    } catch (error) {
      this.#refuseHost(link, messageOf(error))
    }
  }

  #createHandshake(link: SlaveLink): MasterHandshake {
    const { epochs, host, self, settings, store } = this.#parts
    const own = (): MasterState => ({ epochs: epochs.list, self, store })
    const handshake = new MasterHandshake({
      link,
      settings,
      random: host.random,
      own,
      onProven: this.#parts.onProven,
    })
    this.#handshakes.set(link, handshake)
    return handshake
  }

  #handshakeEnded(link: SlaveLink, result: HandshakeResult): void {
    if ('commits' in result) {
      this.#acceptSlave(link, result.hello, result.commits)
      return
    }
    const { hello, refusal } = result
    if (hello && refusal.isDiverged) {
      if (this.#parts.yieldsTo?.(hello)) {
        link.end()
        return
      }
      this.#parts.onDiverged?.(hello)
    }
    // Use only an authenticated address, because anybody can claim a slave's address.
    const key = hello?.address ?? link.connection.remote.host
    this.#recordRefusal(key, { ...refusal, address: key })
    link.end(encodeControl(ControlKind.REFUSAL, refusal))
  }

  #acceptSlave(link: SlaveLink, hello: SlaveHello, commits: readonly SlaveCommit[]): void {
    const { host, store, tables } = this.#parts
    store.features.admit(hello.release)
    if (hello.machineMs !== undefined) store.groupClock.compareStart(hello.machineMs)
    this.#refusals.delete(hello.address)
    this.#refusals.delete(link.connection.remote.host)
    this.#pendingConnections.delete(link)
    // A reconnecting slave replaces its old connection, which must no longer count as a copy.
    for (const other of this.#links) {
      const hasSameId = hello.replicaId !== undefined && other.member?.replicaId === hello.replicaId
      if (other === link || !(hasSameId || other.member?.address === hello.address)) continue
      other.end()
      this.#closed(other)
    }
    this.#parts.onSlave?.(hello)
    tables.takeCommits(commits)
    const contents = tables.contents()
    // From now on, table changes are queued in the link until its stream begins.
    link.member = hello
    this.#followTables()
    encodeTables(contents, host.clock)
      .then((encoded) => this.#beginStream(link, hello, encoded))
      .catch((error) => {
        host.log.error(
          { err: error, slave: hello.address },
          'could not send the tables to a slave; it will connect again',
        )
        link.end()
        this.#closed(link)
      })
  }

  /** Sends all tables to a slave, then streams the log and later table changes. */
  #beginStream(link: SlaveLink, hello: SlaveHello, tables: readonly EncodedTable[]): void {
    const { epochs, host, self, store } = this.#parts
    if (!this.#links.has(link) || this.#isStopped) return
    const from = hello.end === 0 ? store.log.minOffset : hello.end
    const welcome: Welcome = { ...self, epochs: epochs.list, from, features: store.features.state }
    link.write(encodeControl(ControlKind.WELCOME, welcome))
    for (const [name, table] of tables) link.write(encodeTable(name, table))
    host.log.info(
      { ...logFieldsOf(link), from, behindBytes: store.storedEnd - from },
      'a slave copies the log',
    )
    link.begin(from)
    this.sendReplicas()
    this.#onSlaveProgress()
    if (hello.wantsExpired && store.log.minOffset > 0) void this.#sendExpired(link)
    void fetchLostQueueEnds({ calls: this.calls, logger: host.log, store }, hello.address)
  }

  /** Sends the end offsets of expired queues. That opens all queues, so it runs beside the log stream. */
  async #sendExpired(link: SlaveLink): Promise<void> {
    const { host, store } = this.#parts
    try {
      link.sendChanges(encodeControl(ControlKind.EXPIRED, await store.expiredQueues.encode()))
    } catch (error) {
      if (this.#isStopped) return
      host.log.warn(
        { ...logFieldsOf(link), error: messageOf(error) },
        'could not send the ends of queues without messages to a slave; it asks again when it connects again',
      )
    }
  }

  /** Sends the group's format features, and disconnects slaves that lack them. They learn why when they reconnect. */
  #sendFeatures(): void {
    const { features } = this.#parts.store
    for (const link of [...this.#links]) {
      const release = link.member?.release ?? (link.sentEnd >= 0 ? ROCKETMQ_RELEASE : undefined)
      if (release && features.refusalOf(release) !== undefined) link.destroy()
    }
    this.#writeToAll(encodeControl(ControlKind.FEATURES, features.state))
  }

  /** Subscribes to table changes and forwards them to all TernMQ slaves. */
  #followTables(): void {
    const sendAll = (frame: Buffer): void => {
      for (const link of this.#links) if (link.member) link.sendChanges(frame)
    }
    this.#unsubscribeTables ??= this.#parts.tables.follow(
      (lines) => sendAll(encodeControl(ControlKind.CHANGES, Buffer.from(lines))),
      (name, content) => sendAll(encodeTable(name, [content])),
    )
  }
}

function logFieldsOf({ address, member }: SlaveLink): object {
  return member ? { slave: member.address, brokerId: member.brokerId } : { slave: address }
}
