import { messageOf } from '../../base/errors.ts'
import type { Endpoint } from '../../base/host.ts'
import { ROCKETMQ } from '../../base/release.ts'
import type { GroupQueue, ReadRange } from '../../broker/topics/offsets/slave-reads.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import {
  NO_MASTER,
  NO_REPLICA,
  type ReplicaStatus,
  type ReplicationStatus,
} from '../../protocol/body/replication-status.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { type Epochs, lastWritten } from '../../replication/epochs.ts'
import { HaMaster, type SlaveState } from '../../replication/master/ha-master.ts'
import { roomOfPeers } from '../../replication/segments/room-call.ts'
import type { Member, SlaveHello } from '../../replication/stream/handshake.ts'
import type { BrokerSetup } from '../process-parts.ts'
import { LagReader } from '../replicas/lag-reader.ts'
import { type Competitor, isLater, ownHistory } from './competitor.ts'
import { MasterRepair } from './master-repair.ts'
import { missingSinceMs } from './missing-since.ts'
import { MissingSlaves } from './missing-slaves.ts'
import { epochStatus, ownStatus } from './own-status.ts'
import { ReplicaCount } from './replica-count.ts'
import { type ReplicationParts, sharedParts } from './replication-parts.ts'
import { RocketmqCopies } from './rocketmq-copies.ts'
import { readAtSlaves } from './slave-read-requests.ts'

/** A slave is in sync if it has all messages that are older than this. */
const IN_SYNC_MS_MAX = 5000

/** How long a slave that takes over may need for the last messages. */
const LAST_COPY_MS_MAX = 5000
const COPY_POLL_MS = 10

/** How long a stop waits for slaves to get the last messages. */
const STOP_MS_MAX = 1000

/** How long after its start a master can learn from a slave that it has lost its disk. */
const LATE_COMPETITOR_MS_MAX = 60_000

/** How a master starts. */
export interface MasterStart {
  /** Whether it has no messages. */
  readonly isEmpty: boolean
  /** Whether an operator has decided that it is the master. */
  readonly isDecided: boolean
  /** Called when it must not accept messages because of another broker. */
  readonly onCompetitor: (competitor: Competitor) => void
}

/** Sends the log of this broker to its slaves. */
export class MasterReplication implements Replication {
  readonly isMasterUp = false
  readonly replicaId: string | undefined
  readonly repair: MasterRepair
  readonly #parts: ReplicationParts
  readonly #master: HaMaster
  readonly #epochs: Epochs
  readonly #start: MasterStart
  readonly #startedMs: number
  readonly #rocketmqCopies: RocketmqCopies
  readonly #lags: LagReader
  readonly #count: ReplicaCount
  readonly #missing = new MissingSlaves()
  #client: Pick<RemotingClient, 'invoke'> | undefined

  constructor(parts: ReplicationParts, start: MasterStart) {
    this.#parts = parts
    this.#start = start
    this.#startedMs = parts.host.clock.monoMs()
    const { host, store } = parts
    this.#lags = new LagReader(host, IN_SYNC_MS_MAX)
    this.#rocketmqCopies = new RocketmqCopies({
      store,
      note: parts.note,
      log: host.log,
      brokerName: parts.config.brokerName,
    })
    const common = sharedParts(parts)
    const { haTransferBatchSize, slaveTimeout, strictReplication } = parts.config
    this.#count = new ReplicaCount({
      note: parts.note,
      config: parts.config,
      log: host.log,
      onChange: () => {
        this.#master.need(this.#count.copiesNeeded)
        this.#master.sendReplicas()
      },
    })
    this.#epochs = common.epochs
    this.replicaId = common.self.replicaId
    this.#master = new HaMaster({
      ...common,
      onProven: (slave) => this.repair.learnEnd(slave, this.#epochs),
      onSlave: (slave) => {
        this.repair.connected(slave)
        this.#noteSlave(slave)
      },
      replicas: () => parts.note.replicas,
      count: this.#count,
      onCopied: () => {
        this.repair.joining.copied()
        parts.broker.confirmations.check()
      },
      onCaughtUp: () => parts.broker.confirmations.onSlaveCaughtUp?.(),
      yieldsTo: (slave) => this.#yieldsTo(slave),
      onDiverged: (slave) => this.#refused(slave),
      onRocketmqSlave: () => void this.#rocketmqCopies.learn().then(() => this.#master.sendReplicas()),
      checkRocketmq: (remoteHost, end) => this.#rocketmqCopies.check(remoteHost, end),
      settings: {
        ...common.settings,
        copiesNeeded: this.#count.copiesNeeded,
        isStrict: strictReplication,
        slaveTimeoutMs: slaveTimeout,
        frameBytesMax: haTransferBatchSize,
      },
    })
    parts.store.copyRule = this.#master
    this.repair = new MasterRepair(parts, this.#master)
  }

  get isHeld(): boolean {
    return this.#parts.broker.role.isSlave
  }

  #beginEpoch(): void {
    const { host, note, store } = this.#parts
    const { end } = store.log
    const epoch = host.random.bytes(8).toString('hex')
    this.#epochs.begin(end, epoch)
    // a decision counts after further starts too, as long as nothing was stored since
    if (this.#start.isDecided || note.decision?.logEnd === end) note.decided({ epoch, logEnd: end })
  }

  /** Begins to accept slaves. */
  async start(setup: Pick<BrokerSetup, 'listenFor'>): Promise<void> {
    const { broker, config, host } = this.#parts
    if (!this.isHeld) this.#beginEpoch()
    this.repair.start()
    const { listenPort, haListenPort } = config
    if (haListenPort === 0 && listenPort === 0) return
    const port = haListenPort || (broker.settings.direct ?? broker.settings.advertised).port + 1
    const at: Endpoint = { host: config.bindAddress, port }
    const use = { what: 'the listener for slaves', setting: 'haListenPort' } as const
    try {
      await setup.listenFor(use, at, () => this.#master.listen(at))
    } catch (error) {
      if (haListenPort !== 0 || this.#master.waits) throw error
      host.log.warn(
        { port, error: messageOf(error) },
        `slaves cannot connect to this broker, because port ${port} (listenPort + 1) is not free. If it shall have slaves, set haListenPort to a free port`,
      )
    }
  }

  stop(): Promise<void> {
    this.repair.stop()
    return this.#master.stop()
  }

  /** Called when the client ports are closed. The store can close only without held messages. */
  release(): void {
    this.#master.release()
  }

  get replicaCount(): number {
    return this.#count.value
  }

  /** @throws MqError refused; the disk's error */
  lowerReplicas(count: number): void {
    this.#count.lower(count, this.#master.caughtUpCount)
    if (count <= this.#master.caughtUpCount)
      this.#missing.forget(this.#master.slaves.map(({ member }) => member?.address))
  }

  /** Ids of the periods of the log. */
  get epochs(): readonly string[] {
    return this.#epochs.list.map(({ id }) => id)
  }

  readAtSlaves(queue: GroupQueue): Promise<readonly ReadRange[]> | undefined {
    const client = this.#client
    const slaves = this.#master.slaves.flatMap(({ member }) => member?.address ?? [])
    const { log } = this.#parts.host
    return client && slaves.length > 0 ? readAtSlaves({ client, log, slaves }, queue) : undefined
  }

  roomOfOthers(): Promise<ReadonlyMap<string, number>> {
    return roomOfPeers(this.#master.calls)
  }

  /** Called when this broker can send requests to others. */
  connected(lines: Parameters<RocketmqCopies['connected']>[0]): void {
    this.#client = lines.client
    this.#rocketmqCopies.connected(lines)
  }

  /** Steps back for a slave with messages of a later master, as the search does if that slave runs at the start. */
  #yieldsTo({ address, end, epochs }: SlaveHello): boolean {
    const { config, note, store } = this.#parts
    if (this.#start.isDecided || !(this.isHeld || config.strictReplication)) return false
    const other = { epochs: epochs.map(({ id }) => id), lastWritten: lastWritten(epochs, end)?.id }
    if (!isLater(other, ownHistory(this.#epochs.list, store.log.end, note))) return false
    this.#start.onCompetitor({ address, has: 'moreMessages' })
    return true
  }

  /**
   * Notices a lost disk if `findCompetitor` could not: the NameServer may have started together with this
   * broker, and an empty store names no slaves.
   */
  #refused({ address, epochs }: SlaveHello): void {
    const { isDecided, isEmpty, onCompetitor } = this.#start
    const isLate = this.#parts.host.clock.monoMs() - this.#startedMs > LATE_COMPETITOR_MS_MAX
    const isKnown = epochs.some(({ id }) => this.#epochs.list.some((own) => own.id === id))
    if (isEmpty && !isDecided && !isLate && !isKnown) onCompetitor({ address, has: 'onlyCopy' })
  }

  #noteSlave(slave: Member): void {
    const { host, note } = this.#parts
    this.#missing.add(slave)
    try {
      note.addSlave(slave)
    } catch (error) {
      // with a full disk, a second copy of the log is all the more important
      const fields = { slave: slave.address, error: messageOf(error) }
      host.log.warn(
        fields,
        'could not save the address of a slave: after a restart, this master does not ask it',
      )
    }
  }

  /** Bytes that a slave must still copy; undefined if it is not connected. */
  lagOf(address: string): number | undefined {
    const slave = this.#master.slaves.find(({ member }) => member?.address === address)
    return slave && Math.max(this.#parts.store.storedEnd - slave.ackedEnd, 0)
  }

  /** Whether a TernMQ slave is connected from this IP address. */
  hasSlaveAt(ip: string): boolean {
    return this.#master.slaves.some(
      ({ address, member }) => member !== undefined && address.slice(0, address.lastIndexOf(':')) === ip,
    )
  }

  /** An id that no slave has had: the wanted one, or the next that is free. One that is down may return. */
  freeId(wanted: number): number {
    const connected = this.#master.slaves.map(({ member }) => member?.brokerId)
    const taken = new Set([...connected, ...this.#parts.note.slaveIds])
    let id = wanted
    while (taken.has(id)) id++
    return id
  }

  /**
   * Waits until slaves have all messages. Nothing may be stored any more.
   * @param address the slave that must have them. Default: all that are connected, for a short time
   * @returns whether they have them in time
   */
  async isCopied(address?: string): Promise<boolean> {
    const { host, store } = this.#parts
    const { clock } = host
    const untilMs = clock.monoMs() + (address === undefined ? STOP_MS_MAX : LAST_COPY_MS_MAX)
    const isBehind = (): boolean =>
      address === undefined
        ? this.#master.slaves.some(({ ackedEnd }) => ackedEnd < store.storedEnd)
        : this.lagOf(address) !== 0
    while (isBehind()) {
      if (clock.monoMs() > untilMs) return false
      await new Promise<void>((resolve) => {
        clock.after(COPY_POLL_MS, resolve)
      })
    }
    return true
  }

  status(): ReplicationStatus {
    const { broker, config, note, processId, store } = this.#parts
    const refused = this.#master.refused.map(
      ({ address, isDiverged, reason }): ReplicaStatus => ({
        ...NO_REPLICA,
        address,
        problem: reason,
        isDiverged,
      }),
    )
    const present = [...this.#master.slaves.map((slave) => this.#statusOf(slave)), ...refused]
    return {
      ...NO_MASTER,
      role: config.brokerRole,
      self: { ...NO_REPLICA, ...ownStatus(broker, processId, store) },
      slaves: [...present, ...this.#missing.list(present)],
      formerReplicas: note.replicas,
      copiesNeeded: this.#count.copiesNeeded,
      replicaCount: this.replicaCount,
      ...(store.damage.isEndInDoubt && { isEndOpen: true }),
      ...epochStatus(this.#epochs, store),
    }
  }

  #statusOf({ ackedEnd, address, bytesPerSecond, member }: SlaveState): ReplicaStatus {
    const { store } = this.#parts
    return {
      ...NO_REPLICA,
      address: member?.address ?? address,
      connectedFrom: address,
      brokerId: member?.brokerId ?? NO_REPLICA.brokerId,
      processId: member?.processId ?? NO_REPLICA.processId,
      release: member?.release ?? ROCKETMQ,
      logEnd: ackedEnd,
      lagBytes: Math.max(store.storedEnd - ackedEnd, 0),
      // under load, the newest messages are always on their way
      ...this.#lags.of(member?.address ?? address, () => missingSinceMs(store, ackedEnd)),
      ...(member && this.repair.isLacking(member.address) && { isInSync: false }),
      bytesPerSecond,
    }
  }
}
