import { DeadlineTimer } from '../../base/deadline-timer.ts'
import { messageOf } from '../../base/errors.ts'
import type { Connection, Endpoint, Host, Listener, Timer } from '../../base/host.ts'
import { ROCKETMQ } from '../../base/release.ts'
import type { OwnCommit } from '../../protocol/model/own-commit.ts'
import type { CopyRule } from '../../store/append/durability.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { ReplicaCalls } from '../calls/replica-calls.ts'
import { localLog, serveLog } from '../compare/compared-log.ts'
import { takeLostEnds } from '../compare/expired-ends.ts'
import type { Epochs } from '../epochs.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import { type EncodedTable, encodeTables } from '../replica-tables.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import { SortLimit } from '../segments/sort-limit.ts'
import {
  ControlKind,
  encodeControl,
  encodeTable,
  type Member,
  type SlaveHello,
  type Welcome,
} from '../stream/handshake.ts'
import type { Own } from './admission.ts'
import { BoundsSender } from './bounds-sender.ts'
import { CopyWait } from './copy-wait.ts'
import { HeldMessages } from './held-messages.ts'
import { type HandshakeResult, MasterHandshake } from './master-handshake.ts'
import { Newcomers } from './newcomers.ts'
import { Refusals, type RefusedSlave } from './refusals.ts'
import { type RocketmqRefusal, RocketmqSlaves } from './rocketmq-slaves.ts'
import { SlaveLink } from './slave-link.ts'
import { slaveTransport } from './slave-transport.ts'

const TICK_MS = 1000

/** A new slave counts as a replica when it lacks no more than this, so that sends do not wait for its first copy. */
const CAUGHT_UP_BYTES = 4 * 1024 * 1024

export interface MasterSettings extends ReplicationSettings {
  /** Number of copies that a message needs, including that of the master. 1: slaves do not count. */
  readonly copiesNeeded: number
  /** Whether consumers get only messages that have these copies (strictReplication). */
  readonly isStrict?: boolean
  /** How long a message waits for its copies (slaveTimeout). */
  readonly slaveTimeoutMs: number
  /** Maximum size of a frame for RocketMQ slaves (haTransferBatchSize). */
  readonly frameBytesMax: number
}

interface Parts {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly settings: MasterSettings
  readonly self: Member
  /** Called for an authenticated slave before its log is compared with this one. */
  readonly onProven?: (slave: SlaveHello) => void
  /** Called for each TernMQ slave that begins to copy. */
  readonly onSlave?: (slave: SlaveHello) => void
  /** Called when a slave has reported the end of its log. */
  readonly onCopied?: () => void
  /** Called when `caughtUpIds` may have grown. */
  readonly onCaughtUp?: () => void
  /** Returns the addresses of all known replicas. */
  readonly replicas?: () => readonly string[]
  /** The stored number of replicas. `seen` gets `caughtUpCount` when that may be higher. */
  readonly count?: { readonly value: number; seen(count: number): void }
  /** Called when a TernMQ slave has messages that this master does not have. */
  readonly onDiverged?: (slave: SlaveHello) => void
  /** Called before that. If this master steps back, the slave has the better log, and must not count as diverged. */
  readonly yieldsTo?: (slave: SlaveHello) => boolean
  /** Called when a RocketMQ slave begins to copy. */
  readonly onRocketmqSlave?: () => void
  /** Compares a RocketMQ slave at this host, whose log has this end, with this master. */
  readonly checkRocketmq?: (host: string, end: number) => Promise<RocketmqRefusal | undefined>
}

/** A slave that was accepted, as operators see it. */
export interface SlaveState {
  readonly address: string
  readonly member: Member | undefined
  readonly ackedEnd: number
  readonly sentEnd: number
  readonly sentBytes: number
  readonly bytesPerSecond: number
}

/** The master of a group of brokers: sends its log to the slaves, and waits for their copies. */
export class HaMaster implements CopyRule {
  readonly calls: ReplicaCalls
  readonly #parts: Parts
  readonly #links = new Set<SlaveLink>()
  readonly #caughtUp = new Set<SlaveLink>()
  readonly #handshakes = new Map<SlaveLink, MasterHandshake>()
  readonly #rocketmqSlaves = new RocketmqSlaves()
  readonly #newcomers = new Newcomers<SlaveLink>()
  readonly #refusals = new Refusals()
  readonly #wait: CopyWait
  readonly #sortLimit: SortLimit
  readonly #bounds: BoundsSender
  readonly #timer: DeadlineTimer
  #held: HeldMessages | undefined
  /** Whether `release` has left messages without their copies in the queues. */
  #hasReleased = false
  #listener: Listener | undefined
  #tick: Timer | undefined
  #unfollow: (() => void) | undefined
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#sortLimit = new SortLimit(parts.host.clock)
    this.#bounds = new BoundsSender(parts.store)
    this.calls = new ReplicaCalls(parts.host, slaveTransport(this.#links))
    serveLog(this.calls, localLog(parts.store))
    const { copiesNeeded, slaveTimeoutMs } = parts.settings
    this.#wait = new CopyWait(copiesNeeded - 1, slaveTimeoutMs)
    if (parts.settings.isStrict) this.#held = new HeldMessages(parts.store, parts.host.log)
    this.#timer = new DeadlineTimer(parts.host.clock, () => this.#expire())
    parts.store.features.onChange = () => this.#sendFeatures()
  }

  get waits(): boolean {
    return this.#wait.slavesNeeded > 0
  }

  get copiesNeeded(): number {
    return this.#wait.slavesNeeded + 1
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
    return [...this.#caughtUp].flatMap(({ member }) => member?.replicaId ?? [])
  }

  get lacksSlaves(): boolean {
    let missingCount = this.#wait.slavesNeeded
    if (missingCount > 0) for (const { ackedEnd } of this.#links) if (ackedEnd >= 0) missingCount--
    return missingCount > 0
  }

  get uncopiedRefusal(): string | undefined {
    return this.#held?.refusal
  }

  get holdsReads(): boolean {
    return (
      this.#hasReleased ||
      (this.#held !== undefined && this.#held.recoveredEnd > 0) ||
      this.#parts.store.damage.sorted.isIncomplete
    )
  }

  /** Changes `copiesNeeded`, also for the messages that wait. */
  need(copies: number): void {
    this.#wait.slavesNeeded = copies - 1
    this.#confirm(this.copiedEnd() ?? this.#parts.store.storedEnd)
  }

  /** Ends `isStrict`. No consumer may be left. */
  release(): void {
    if (this.#held) this.#hasReleased = this.#held.end > 0 || this.#held.recoveredEnd > 0
    this.#confirm(this.#held?.end ?? 0)
    this.#held = undefined
  }

  /** Replicas that have nearly the whole log, with this master. A RocketMQ slave can have a stale second connection. */
  get caughtUpCount(): number {
    const links = [...this.#links].filter((link) => this.#isNearEnd(link))
    return 1 + new Set(links.map(({ connection, member }) => member?.address ?? connection.remote.host)).size
  }

  /** Accepts slaves at an address. */
  async listen(at: Endpoint): Promise<Endpoint> {
    if (this.#held && this.waits) this.#held.recoveredEnd = this.#parts.store.confirmedEnd
    const listener = await this.#parts.host.net.listen(at, (connection) => this.#accept(connection))
    this.#listener = listener
    if (this.#isStopped) await listener.close()
    return listener.endpoint
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.calls.stop()
    this.#tick?.cancel()
    this.#timer.cancel()
    this.#unfollow?.()
    await this.#listener?.close()
    for (const link of [...this.#links]) link.end()
  }

  /** The connected slaves. */
  get slaves(): readonly SlaveState[] {
    return [...this.#links].filter(({ ackedEnd }) => ackedEnd >= 0)
  }

  /** Slaves that were refused and did not return since. */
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

  /** Called when this machine has everything before `position`. */
  stored(position: number): void {
    const { host, store } = this.#parts
    if (this.waits) {
      this.#wait.stored(position, host.clock.monoMs())
      this.#timer.fireBy(this.#wait.nextDueMs as number)
    } else store.confirm(position)
    for (const link of this.#links) link.send()
  }

  copiedEnd(): number | undefined {
    return this.waits ? this.#wait.copiedEnd(this.replicaEnds()) : undefined
  }

  #settle(): void {
    const { count } = this.#parts
    if (count && this.#links.size >= count.value) count.seen(this.caughtUpCount)
    const copied = this.copiedEnd()
    if (copied !== undefined) this.#confirm(copied)
    this.#parts.onCopied?.()
    if (this.#caughtUp.size < this.#links.size) this.#noteCaughtUp()
  }

  #noteCaughtUp(): void {
    const before = this.#caughtUp.size
    for (const link of this.#links) if (this.#isNearEnd(link)) this.#caughtUp.add(link)
    if (this.#caughtUp.size > before) this.#parts.onCaughtUp?.()
  }

  #isNearEnd({ ackedEnd }: SlaveLink): boolean {
    return ackedEnd >= Math.max(this.#parts.store.storedEnd - CAUGHT_UP_BYTES, 0)
  }

  #confirm(copied: number): void {
    const { store } = this.#parts
    const end = Math.min(copied, store.storedEnd)
    this.#held?.copied(end)
    if (end <= store.confirmedEnd) return
    store.confirm(end)
    this.#wait.confirmed(end)
  }

  /** Answers producers whose messages have waited too long for their copies. */
  #expire(): number | undefined {
    const { host, store } = this.#parts
    const end = this.#wait.lateEnd(host.clock.monoMs())
    if (end > store.confirmedEnd) {
      if (this.#held) this.#held.hold(end)
      else store.confirmUncopied(end)
    }
    this.#wait.confirmed(end)
    return this.#wait.nextDueMs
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
          from.member ? this.calls.take(from.member.address, content) : this.#message(from, content),
        stranger: ({ address }) => log.debug({ address }, 'closed a connection that is not from a slave'),
        plainStart: (from, offset) => this.#plainStart(from, offset),
        acked: () => this.#settle(),
        closed: (closed) => this.#closed(closed),
      },
    })
    this.#links.add(link)
    this.#newcomers.add(link, clock.monoMs())
    this.#armTick()
  }

  #closed(link: SlaveLink): void {
    // the next process on its store can be a RocketMQ slave
    this.#rocketmqSlaves.sent(link.sentEnd)
    if (!this.#links.delete(link)) return
    this.#newcomers.delete(link)
    this.#handshakes.delete(link)
    this.#caughtUp.delete(link)
    if (link.member) this.calls.disconnected(link.member.address)
    if (link.ackedEnd >= 0 && !this.#isStopped)
      this.#parts.host.log.warn({ ...nameOf(link), ackedEnd: link.ackedEnd }, 'a slave has disconnected')
    if (![...this.#links].some(({ member }) => member)) {
      this.#unfollow?.()
      this.#unfollow = undefined
    }
  }

  #armTick(): void {
    this.#tick ??= this.#parts.host.clock.after(TICK_MS, () => {
      this.#tick = undefined
      const nowMs = this.#parts.host.clock.monoMs()
      this.#newcomers.tick(nowMs)
      for (const link of [...this.#links]) link.tick(nowMs)
      for (const link of this.#links) this.#bounds.sendIfChanged(link)
      if (this.#links.size > 0 && !this.#isStopped) this.#armTick()
    })
  }

  /** A RocketMQ slave has no identity. Its first report is the offset at which it begins. */
  #plainStart(link: SlaveLink, reported: number): void {
    const { checkRocketmq, epochs, settings, store } = this.#parts
    const remoteHost = link.connection.remote.host
    if (!settings.isPlainAllowed(remoteHost)) {
      this.#refuseHost(
        link,
        'it does not authenticate. If it is a RocketMQ broker, add its address to haRocketmqPeers',
      )
      return
    }
    const rocketmqSlaves = this.#rocketmqSlaves
    // a held master has begun no epoch, and its whole log is from before its start
    rocketmqSlaves.sent(store.isUnused ? store.storedEnd : (epochs.list.at(-1)?.start ?? 0))
    // the slave's former connection may still be open
    for (const { isRocketmq, sentEnd } of this.#links) if (isRocketmq) rocketmqSlaves.sent(sentEnd)
    const start = rocketmqSlaves.startOf(reported, store.log.minOffset)
    if (typeof start !== 'number') this.#refuseHost(link, start.reason, start.isDiverged)
    else if (!checkRocketmq) this.#beginPlain(link, start, reported)
    else
      void checkRocketmq(remoteHost, reported).then((refusal) => {
        if (refusal) this.#refuseHost(link, refusal.reason, refusal.isDiverged)
        else this.#beginPlain(link, start, reported)
      })
  }

  #beginPlain(link: SlaveLink, start: number, reported: number): void {
    try {
      this.#parts.store.features.admit(ROCKETMQ)
    } catch (error) {
      this.#refuseHost(link, messageOf(error))
      return
    }
    this.#refusals.delete(link.connection.remote.host)
    this.#newcomers.delete(link)
    this.#parts.host.log.info({ slave: link.address, from: start }, 'a RocketMQ slave copies the log')
    link.beginPlain(start, reported)
    this.#parts.onRocketmqSlave?.()
    this.#settle()
  }

  /** Refuses a slave of which only the host is known. */
  #refuseHost(link: SlaveLink, reason: string, isDiverged = false): void {
    const { host } = link.connection.remote
    this.#refused(host, { address: host, reason, isDiverged, commonEnd: undefined })
    link.destroy()
  }

  /** Reports a refused slave. It tries again and again, so only the first time is logged. */
  #refused(key: string, slave: RefusedSlave): void {
    const { clock, log } = this.#parts.host
    if (this.#refusals.add(key, slave, clock.monoMs()))
      log.error({ slave: slave.address }, `refused a slave: ${slave.reason}`)
  }

  #message(link: SlaveLink, content: Buffer): void {
    const handshake = this.#handshakes.get(link) ?? this.#handshake(link)
    try {
      const result = handshake.take(content)
      if (result) this.#handshakeEnded(link, result)
    } catch (error) {
      this.#refuseHost(link, messageOf(error))
    }
  }

  #handshake(link: SlaveLink): MasterHandshake {
    const { epochs, host, self, settings, store } = this.#parts
    const own = (): Own => ({ epochs: epochs.list, self, store })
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
      this.#welcome(link, result.hello, result.commits)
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
    // a stranger can send the address of any slave
    const key = hello?.address ?? link.connection.remote.host
    this.#refused(key, { ...refusal, address: key })
    link.end(encodeControl(ControlKind.REFUSAL, refusal))
  }

  #welcome(link: SlaveLink, hello: SlaveHello, commits: readonly OwnCommit[]): void {
    const { host, store, tables } = this.#parts
    store.features.admit(hello.release)
    if (hello.machineMs !== undefined) store.groupClock.compareStart(hello.machineMs)
    this.#refusals.delete(hello.address)
    this.#refusals.delete(link.connection.remote.host)
    this.#newcomers.delete(link)
    // a slave that connects again replaces its former connection, which no longer counts as a copy
    for (const other of this.#links) {
      const hasSameId = hello.replicaId !== undefined && other.member?.replicaId === hello.replicaId
      if (other === link || !(hasSameId || other.member?.address === hello.address)) continue
      other.end()
      this.#closed(other)
    }
    this.#parts.onSlave?.(hello)
    tables.takeCommits(commits)
    const contents = tables.contents()
    // from now on, changes wait in the link until its stream begins
    link.member = hello
    this.#followTables()
    encodeTables(contents, host.clock)
      .then((encoded) => this.#begin(link, hello, encoded))
      .catch((error) => {
        host.log.error(
          { err: error, slave: hello.address },
          'could not send the tables to a slave; it will connect again',
        )
        link.end()
        this.#closed(link)
      })
  }

  /** Sends all tables, then the log and the changes since. */
  #begin(link: SlaveLink, hello: SlaveHello, tables: readonly EncodedTable[]): void {
    const { epochs, host, self, store } = this.#parts
    if (!this.#links.has(link) || this.#isStopped) return
    const from = hello.end === 0 ? store.log.minOffset : hello.end
    const welcome: Welcome = { ...self, epochs: epochs.list, from, features: store.features.state }
    link.write(encodeControl(ControlKind.WELCOME, welcome))
    for (const [name, table] of tables) link.write(encodeTable(name, table))
    host.log.info({ ...nameOf(link), from, behindBytes: store.storedEnd - from }, 'a slave copies the log')
    link.begin(from)
    this.sendReplicas()
    this.#settle()
    if (hello.wantsExpired && store.log.minOffset > 0) void this.#sendExpired(link)
    void takeLostEnds({ calls: this.calls, logger: host.log, store }, hello.address)
  }

  /** The search opens all queues, so the log does not wait for it. */
  async #sendExpired(link: SlaveLink): Promise<void> {
    const { host, store } = this.#parts
    try {
      link.sendChanges(encodeControl(ControlKind.EXPIRED, await store.expiredQueues.encode()))
    } catch (error) {
      if (this.#isStopped) return
      host.log.warn(
        { ...nameOf(link), error: messageOf(error) },
        'could not send the ends of queues without messages to a slave; it asks again when it connects again',
      )
    }
  }

  /** A slave that does not support the new state gets the reason when it connects again. */
  #sendFeatures(): void {
    const { features } = this.#parts.store
    for (const link of [...this.#links]) {
      const release = link.member?.release ?? (link.sentEnd >= 0 ? ROCKETMQ : undefined)
      if (release && features.refusalOf(release) !== undefined) link.destroy()
    }
    this.#writeToAll(encodeControl(ControlKind.FEATURES, features.state))
  }

  /** Sends changes of tables to all TernMQ slaves. */
  #followTables(): void {
    const sendAll = (frame: Buffer): void => {
      for (const link of this.#links) if (link.member) link.sendChanges(frame)
    }
    this.#unfollow ??= this.#parts.tables.follow(
      (lines) => sendAll(encodeControl(ControlKind.CHANGES, Buffer.from(lines))),
      (name, content) => sendAll(encodeTable(name, [content])),
    )
  }
}

function nameOf({ address, member }: SlaveLink): object {
  return member ? { slave: member.address, brokerId: member.brokerId } : { slave: address }
}
