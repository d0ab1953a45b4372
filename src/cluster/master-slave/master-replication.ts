import { messageOf } from '../../base/errors.ts'
import type { Endpoint } from '../../base/host.ts'
import { ROCKETMQ_RELEASE } from '../../base/release.ts'
import type { GroupQueue, ReadRange } from '../../broker/topics/offsets/slave-reads.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import {
  NO_MASTER,
  NO_REPLICA,
  type ReplicaStatus,
  type ReplicationStatus,
} from '../../protocol/body/replication-status.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { type Epochs, lastWrittenEpoch } from '../../replication/epochs.ts'
import { HaMaster, type SlaveState } from '../../replication/master/ha-master.ts'
import { freeSpaceOfPeers } from '../../replication/segments/free-space-call.ts'
import type { HaIdentity, SlaveHello } from '../../replication/stream/handshake.ts'
import type { BrokerSetup } from '../process-parts.ts'
import { LagReader } from '../replicas/lag-reader.ts'
import { type Competitor, hasLaterMasterMessages, ownHistory } from './competitor.ts'
import { MasterRepair } from './master-repair.ts'
import { missingSinceMs } from './missing-since.ts'
import { MissingSlaves } from './missing-slaves.ts'
import { epochStatus, ownStatus } from './own-status.ts'
import { ReplicaCount } from './replica-count.ts'
import { type ReplicationParts, sharedParts } from './replication-parts.ts'
import { RocketmqSlaveCheck } from './rocketmq-slave-check.ts'
import { readAtSlaves } from './slave-read-requests.ts'

/** A slave is in sync if it has all messages that are older than this. */
const IN_SYNC_MS_MAX = 5000

/** How long a slave that is about to become the master may take to copy the last messages. */
const LAST_COPY_MS_MAX = 5000
const COPY_POLL_MS = 10

/** How long a stop waits for slaves to get the last messages. */
const STOP_MS_MAX = 1000

/** How long after its start a master can still learn from a slave that the master's disk was lost. */
const LATE_COMPETITOR_MS_MAX = 60_000

/** What a master knows when it starts. */
export interface MasterStart {
  /** Whether the master's store has no messages. */
  readonly isEmpty: boolean
  /** Whether an operator has decided that this broker is the master. */
  readonly isDecided: boolean
  /** Called when the master must not accept messages because of another broker. */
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
  readonly #rocketmqSlaveCheck: RocketmqSlaveCheck
  readonly #lags: LagReader
  readonly #replicaCount: ReplicaCount
  readonly #missingSlaves = new MissingSlaves()
  #client: Pick<RemotingClient, 'invoke'> | undefined

  constructor(parts: ReplicationParts, start: MasterStart) {
    this.#parts = parts
    this.#start = start
    this.#startedMs = parts.host.clock.monoMs()
    const { host, store } = parts
    this.#lags = new LagReader(host, IN_SYNC_MS_MAX)
    this.#rocketmqSlaveCheck = new RocketmqSlaveCheck({
      store,
      note: parts.note,
      log: host.log,
      brokerName: parts.config.brokerName,
    })
    const common = sharedParts(parts)
    const { haTransferBatchSize, slaveTimeout, strictReplication } = parts.config
    this.#replicaCount = new ReplicaCount({
      note: parts.note,
      config: parts.config,
      log: host.log,
      onChange: () => {
        this.#master.setCopiesNeeded(this.#replicaCount.copiesNeeded)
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
        this.#recordSlave(slave)
      },
      replicas: () => parts.note.replicas,
      count: this.#replicaCount,
      onCopied: () => {
        this.repair.joining.copied()
        parts.broker.confirmations.check()
      },
      onCaughtUp: () => parts.broker.confirmations.onSlaveCaughtUp?.(),
      yieldsTo: (slave) => this.#yieldsTo(slave),
      onDiverged: (slave) => this.#checkForLostDisk(slave),
      onRocketmqSlave: () =>
        void this.#rocketmqSlaveCheck.recordSlaveAddresses().then(() => this.#master.sendReplicas()),
      checkRocketmq: (remoteHost, end) => this.#rocketmqSlaveCheck.check(remoteHost, end),
      settings: {
        ...common.settings,
        copiesNeeded: this.#replicaCount.copiesNeeded,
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
    // A forced promotion also applies after later restarts, as long as nothing was stored since.
    if (this.#start.isDecided || note.decision?.logEnd === end)
      note.recordForcedPromotion({ epoch, logEnd: end })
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

  /** Releases the messages that wait for slaves, so that the store can close. Called after the client ports close. */
  release(): void {
    this.#master.release()
  }

  get replicaCount(): number {
    return this.#replicaCount.value
  }

  /** Lowers the stored number of replicas. @throws MqError refused; the disk's error */
  lowerReplicas(count: number): void {
    this.#replicaCount.lower(count, this.#master.caughtUpCount)
    if (count <= this.#master.caughtUpCount)
      this.#missingSlaves.forget(this.#master.slaves.map(({ member }) => member?.address))
  }

  /** Ids of the log's epochs (master terms). */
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
    return freeSpaceOfPeers(this.#master.calls)
  }

  /** Called when this broker can send requests to others. */
  connected(lines: Parameters<RocketmqSlaveCheck['connected']>[0]): void {
    this.#client = lines.client
    this.#rocketmqSlaveCheck.connected(lines)
  }

  /** Steps down if a connecting slave has a later master's messages. The startup search misses a slave that is down. */
  #yieldsTo({ address, end, epochs }: SlaveHello): boolean {
    const { config, note, store } = this.#parts
    if (this.#start.isDecided || !(this.isHeld || config.strictReplication)) return false
    const other = { epochs: epochs.map(({ id }) => id), lastWritten: lastWrittenEpoch(epochs, end)?.id }
    if (!hasLaterMasterMessages(other, ownHistory(this.#epochs.list, store.log.end, note))) return false
    this.#start.onCompetitor({ address, has: 'moreMessages' })
    return true
  }

  /**
   * Detects a lost disk from a diverged slave. `findCompetitor` can miss it: the NameServer may have just started too,
   * and an empty store lists no slaves.
   */
  #checkForLostDisk({ address, epochs }: SlaveHello): void {
    const { isDecided, isEmpty, onCompetitor } = this.#start
    const isLate = this.#parts.host.clock.monoMs() - this.#startedMs > LATE_COMPETITOR_MS_MAX
    const isKnown = epochs.some(({ id }) => this.#epochs.list.some((own) => own.id === id))
    if (isEmpty && !isDecided && !isLate && !isKnown) onCompetitor({ address, has: 'onlyCopy' })
  }

  #recordSlave(slave: HaIdentity): void {
    const { host, note } = this.#parts
    this.#missingSlaves.add(slave)
    try {
      note.addSlave(slave)
    } catch (error) {
      // Accept the slave anyway: with a full disk, a second copy of the log is all the more important.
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

  /** Returns `wanted` or the next broker id that no slave has ever had, because a slave that is down may return. */
  freeId(wanted: number): number {
    const connected = this.#master.slaves.map(({ member }) => member?.brokerId)
    const taken = new Set([...connected, ...this.#parts.note.slaveIds])
    let id = wanted
    while (taken.has(id)) id++
    return id
  }

  /**
   * Waits until slaves have all messages. No more messages may be stored meanwhile.
   * @param address the slave that must have them. Default: all connected slaves, with a short timeout
   * @returns whether they got them in time
   */
  async waitUntilCopied(address?: string): Promise<boolean> {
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
      slaves: [...present, ...this.#missingSlaves.list(present)],
      formerReplicas: note.replicas,
      copiesNeeded: this.#replicaCount.copiesNeeded,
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
      release: member?.release ?? ROCKETMQ_RELEASE,
      logEnd: ackedEnd,
      lagBytes: Math.max(store.storedEnd - ackedEnd, 0),
      // Judge the lag by age, not by bytes: under load, the newest messages are always in transit.
      ...this.#lags.of(member?.address ?? address, () => missingSinceMs(store, ackedEnd)),
      ...(member && this.repair.isRepairing(member.address) && { isInSync: false }),
      bytesPerSecond,
    }
  }
}
