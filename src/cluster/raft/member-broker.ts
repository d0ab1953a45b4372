import { MqError, messageOf } from '../../base/errors.ts'
import { fileScrub } from '../../base/file-checks.ts'
import type { Logger } from '../../base/host.ts'
import type { StepRunner, Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { Broker } from '../../broker/broker.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { ReplicaCalls } from '../../replication/calls/replica-calls.ts'
import { localLog, serveLog } from '../../replication/compare/compared-log.ts'
import { serveExpiredEnds } from '../../replication/compare/expired-ends.ts'
import { CopyLimit } from '../../replication/copy-limit.ts'
import { DerivedFiles } from '../../replication/raft/derived-files.ts'
import { type Handicap, LeaderFitness } from '../../replication/raft/leader-fitness.ts'
import { FrameKind } from '../../replication/raft/links/frame-link.ts'
import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import { meshTransport } from '../../replication/raft/links/mesh-transport.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { encodeChanges, NO_POSITION } from '../../replication/raft/log/entry.ts'
import type { JournalContent } from '../../replication/raft/log/journal-format.ts'
import {
  committedRangesOf,
  type Divergence,
  type RaftFolder,
  type RaftFolderContent,
  recoverableEnd,
} from '../../replication/raft/log/raft-folder.ts'
import { RaftLog, type RaftLogParts } from '../../replication/raft/log/raft-log.ts'
import { votersOf } from '../../replication/raft/log/roster.ts'
import type { Seal } from '../../replication/raft/log/seal.ts'
import { NO_SNAPSHOT, type Snapshot } from '../../replication/raft/log/snapshot.ts'
import { type NodeEvents, type NodeParts, RaftNode } from '../../replication/raft/raft-node.ts'
import { restoreTables } from '../../replication/raft/raft-tables.ts'
import { isQuorumWithoutSelf } from '../../replication/raft/spare-member.ts'
import type { LogRepairer } from '../../replication/repair/log-repairer.ts'
import { encodeTablesSync } from '../../replication/replica-tables.ts'
import type { ReplicationPolicy } from '../../store/append/durability.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import { LogTruncation } from '../../store/copy/log-truncation.ts'
import { MessageStore } from '../../store/message-store.ts'
import { CatalogueMembership } from '../catalogue-membership.ts'
import { Cluster, type RaftMembership } from '../cluster.ts'
import type { AdvertisedAddress, ProcessParts } from '../process-parts.ts'
import type { RaftRegistrationGate } from '../registration/broker-registration.ts'
import { ownAddressOf } from './member-mesh.ts'
import { withSavedMessages } from './member-rebuild.ts'
import { repairerOfMember } from './member-repair.ts'
import { MemberTables } from './member-tables.ts'
import { followerIdOf } from './raft-peers.ts'

const LOADING: Handicap = { kind: 'loading', text: 'it is still loading its queues' }

export interface MemberParts extends ProcessParts, Pick<NodeParts, 'syncTimes' | 'timing'> {
  /** Returns the problem of this process or machine that makes it a poor leader, if any. */
  readonly handicap: () => Handicap | undefined
  /** Monotonic time of the start of the member. */
  readonly bootMonoMs: number
  /** Address for clients. */
  readonly advertised: AdvertisedAddress
  readonly folder: RaftFolder
  /** Id of the machine's current boot, which shows whether a power loss may have happened. */
  readonly bootId: string
  readonly peers: ReadonlyMap<string, Peer>
  readonly replication: Replication
  readonly membership: RaftMembership
  readonly group: RaftRegistrationGate
  readonly events: NodeEvents
  /** Called when the store begins to refuse messages. */
  readonly onRefusal: () => void
  /** Returns the log offset up to which messages may be deleted to free disk space. */
  readonly forcibleEnd: () => number
  readonly sortableEnd: (isUrgent: boolean) => number
}

/** A Raft member's broker, from one opening of its store to the next close. */
export class MemberBroker {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly membership: CatalogueMembership
  readonly calls: ReplicaCalls
  readonly fitness = new LeaderFitness()
  /** Undefined while the store belongs to no group, or is damaged. */
  node: RaftNode | undefined
  /** Why the store cannot be used. */
  damage: string | undefined
  /** The term, vote and last log position that the store had recorded before it lost its Raft log. */
  seal: Seal | undefined
  /** What remains of the Raft log, if the store has messages or damage but no running Raft node. */
  loss: RaftFolderContent | undefined
  divergence: Divergence | undefined
  readonly #parts: MemberParts
  readonly #follower: LogFollower
  readonly #tables: MemberTables
  readonly #copyLimit: CopyLimit
  readonly #repairer: LogRepairer
  readonly #derivedFiles: DerivedFiles
  /** The group whose log this store has. Empty if that is unknown. */
  #groupId = ''
  #isAbandoned = false
  /** Whether this member may have lost Raft entries and has seen no leader since, so all members may have lost them. */
  #isInDoubt = false

  /** Opens and recovers the member's store. @throws MqError; the disk's error */
  static async open(parts: MemberParts, recovery: StepRunner): Promise<MemberBroker> {
    const { config, folder, host, setup, turn } = parts
    const { values } = config
    config.changeRole({ brokerRole: 'SLAVE', brokerId: followerIdOf(values.dLegerSelfId) })
    // Use asynchronous flushes, because the Raft log syncs the commit log itself.
    const settings = Object.assign(setup.storeSettings(), {
      flushDiskType: 'ASYNC_FLUSH',
    })
    const cut = new LogTruncation(host.disk, values.storePathRootDir)
    await cut.finish(host, turn, settings, recovery, setup.files)
    const found = await recovery.run(folder.read(parts.bootId))
    const committedEnd = recoverableEnd(found)
    const committedRanges = found.kind === 'journal' ? committedRangesOf(found.journaled) : []
    const opened = new MemberBroker(
      parts,
      new MessageStore(host, turn, { ...settings, committedEnd, committedRanges }, parts.groupClock),
    )
    opened.#groupId = (found.kind === 'journal' ? found.journaled.state : found.seal)?.groupId ?? ''
    // Yield to the event loop, because creating the broker has used up this turn's time.
    await new WorkSlices(host.clock).pause()
    await recovery.run(opened.broker.lifecycle.openingStore())
    try {
      await opened.#begin(found, recovery)
    } catch (error) {
      await opened.close(false)
      throw error
    }
    return opened
  }

  private constructor(parts: MemberParts, store: MessageStore) {
    const { advertised, config, host, processId, setup, turn, users } = parts
    this.#parts = parts
    const broker = new Broker({
      settings: setup.brokerSettings(advertised),
      role: { isSlave: true, brokerId: parts.config.values.brokerId },
      host: { ...host, log: quietWhen(() => this.#isAbandoned, host.log) },
      turn,
      memory: parts.budget.memory.heap,
      store,
      processId,
      features: setup.features,
      monitors: setup.monitors,
      bootMonoMs: parts.bootMonoMs,
    })
    this.broker = broker
    this.calls = new ReplicaCalls(
      host,
      meshTransport(parts.peers, () => (this.divergence ? '' : this.#groupId)),
    )
    broker.replication = parts.replication
    store.scrubber.add(fileScrub(host, store.settings.rootDir, setup.files))
    store.copyRule = this.#replicationPolicy(parts)
    this.#copyLimit = new CopyLimit(host.clock, () =>
      isQuorumWithoutSelf(parts.peers.values()) ? config.values.raftCopyBytesPerSecond : 0,
    )
    this.#repairer = repairerOfMember({
      ...{ host, store, config: config.values, calls: this.calls, fitness: this.fitness, peers: parts.peers },
      copyLimit: this.#copyLimit,
      node: () => this.node,
      isCompacted: (topic) => broker.policies.of(topic).isCompacted,
      isDiverged: () => this.divergence !== undefined,
      isInGroup: () => this.#groupId !== '',
    })
    this.#derivedFiles = new DerivedFiles(host, config.values.storePathRootDir, parts.setup.files)
    this.#follower = store.followLog()
    this.fitness.add(parts.handicap)
    this.fitness.add(() => (this.#follower.refusal === undefined ? undefined : fullDisk(broker)))
    // Only a follower counts as unfit while its queues load: a leader's handover would interrupt clients a second time.
    this.fitness.add(() => (broker.role.isSlave && !broker.queues.isLoaded ? LOADING : undefined))
    this.#tables = new MemberTables(broker, users, config)
    const { clearance, direct, membership, signer } = parts
    const registration = { ...setup.registration(broker), group: parts.group }
    this.cluster = new Cluster(broker, { turn, signer, direct, registration, membership, clearance })
    this.membership = new CatalogueMembership(broker, this.cluster, parts)
  }

  #replicationPolicy(parts: MemberParts): ReplicationPolicy {
    const voterCount = (): number => (this.node ? votersOf(this.node.roster).length : 1)
    return {
      get copiesNeeded() {
        return majorityOf(voterCount())
      },
      replicaEnds: () => this.node?.leadership?.replicaEnds ?? [],
      waits: true,
      isRevocable: true,
      stored: (position) => this.node?.stored(position),
      writesLater: () => this.node?.appended(),
      failed: (error) => this.node?.failed(error),
      refuses: parts.onRefusal,
      keepConfirmed: () => this.node?.syncApplied(),
      isLazy: parts.config.values.raftAckFrom === 'PAGE_CACHE',
      whenKept: () => new Promise((resolve) => this.node?.whenKept(resolve)),
      forcibleEnd: parts.forcibleEnd,
      sortableEnd: parts.sortableEnd,
      whenCommitted: async () => (await this.node?.commitTables()) ?? false,
    }
  }

  /** Id of the store's Raft group, even if the store is damaged. Undefined if it has none, or that is unknown. */
  get groupId(): string | undefined {
    return this.node?.report.groupId ?? (this.damage === undefined ? undefined : this.seal?.groupId)
  }

  /** Founds a Raft group with this store's content. This member is its only voter at first. */
  foundGroup({
    groupId,
    term,
    votersAwaited,
  }: {
    groupId: string
    term: number
    votersAwaited: number
  }): void {
    const { config } = this.#parts
    const name = config.values.dLegerSelfId
    const node = this.#randomNodeId()
    const seats = [{ name, node, address: ownAddressOf(config.values), isVoter: true }]
    const roster = { seats, votersAwaited, removed: [] }
    const tables = encodeChanges(encodeTablesSync(this.#tables.contents()))
    const snapshot = { index: 1, term, logEnd: this.broker.store.confirmedEnd, roster, tables }
    this.#createRaftLog({ groupId, node }, snapshot)
  }

  /** Lets an empty store join a group. */
  join({ features, groupId }: Pick<MemberReport, 'features' | 'groupId'>): void {
    this.broker.store.features.adopt(features)
    this.#createRaftLog({ groupId, node: this.#randomNodeId() }, NO_SNAPSHOT)
  }

  /** Does the member's periodic work. @param leader the serving leader, if that is another member */
  tick(leader: Peer | undefined): void {
    if (leader) this.#isInDoubt = false
    this.node?.tick()
    if (this.node) this.#derivedFiles.tick(leader)
  }

  /**
   * Handles a frame of another member.
   * @throws MqError badFrame
   */
  handleFrame(peer: Peer, kind: number, content: Buffer): void {
    if (kind === FrameKind.CALL) this.calls.handleMessage(peer.name, content)
    else if (kind === FrameKind.FILE) this.#derivedFiles.handleResponse(content)
    else if (kind !== FrameKind.READ_FILE) this.node?.frame(peer, kind, content)
    else if (!this.broker.role.isSlave) this.#derivedFiles.respond(peer, content)
    this.broker.confirmations.check()
  }

  /** Makes the broker the leader. Called when the Raft node begins to serve. */
  lead(): void {
    this.#derivedFiles.stop()
    const { broker } = this
    this.#parts.config.changeRole({ brokerRole: 'SYNC_MASTER', brokerId: MASTER_ID })
    broker.lifecycle.lead(this.#isInDoubt)
    this.membership.update()
  }

  /** Stops the broker from changing anything or returning results to clients. Ends long polls. */
  abandon(): void {
    this.#isAbandoned = true
    this.membership.scope.close()
    this.calls.stop()
    this.#repairer.stop()
    this.#derivedFiles.stop()
    this.#tables.stop()
    this.#follower.abandon()
    this.#parts.ports.abort()
    this.broker.longRequests.stop()
    this.broker.lifecycle.refuseWaiting()
  }

  /**
   * Closes the store. The broker stays registered until `cluster` is closed.
   * @param isLast whether the process stops
   */
  async close(isLast: boolean): Promise<void> {
    const { host } = this.#parts
    this.abandon()
    const closed = this.node?.close(isLast).catch((error) => {
      host.log.warn({ error: messageOf(error) }, 'could not sync the Raft log before it was closed')
    })
    await new Promise<void>((resolve) => {
      const timer = host.clock.after(this.broker.store.settings.syncFlushTimeoutMs, resolve)
      void Promise.resolve(closed).then(() => {
        timer.cancel()
        resolve()
      })
    })
    await this.broker.close()
  }

  async #begin(found: RaftFolderContent, runner: StepRunner): Promise<void> {
    const { config, folder, setup } = this.#parts
    const { broker } = this
    setup.opened(broker)
    serveLog(this.calls, localLog(broker.store))
    serveExpiredEnds(this.calls, broker.store)
    broker.lifecycle.follow()
    // The end of the commit log is not in doubt, because the Raft journal records it.
    broker.store.damage.isEndOpen = false
    this.#repairer.start()
    if (found.kind !== 'journal') return this.#recordLostLog(found)
    const { name } = found.journaled.state
    if (name !== config.values.dLegerSelfId)
      throw new MqError(
        'badSetting',
        `dLegerSelfId is ${config.values.dLegerSelfId}, but this store is that of ${name}: correct dLegerSelfId or storePathRootDir`,
      )
    const { confirmedEnd } = broker.store
    if (confirmedEnd < found.committedEnd)
      this.damage = `its log ends at ${confirmedEnd}, before the committed offset ${found.committedEnd}`
    if (this.damage !== undefined) {
      folder.markDamaged(this.damage)
      return this.#recordLostLog(await runner.run(folder.read()))
    }
    await runner.run(broker.tableCopies.asOneChange(restoreTables(this.#tables, found.journaled)))
    const log = this.#logOf(found.journaled)
    await log.prepareOpen(runner)
    await runner.run(this.#startingNode(log))
  }

  #recordLostLog(found: RaftFolderContent): void {
    const { store } = this.broker
    if (found.kind !== 'journal') this.seal = found.seal
    if (found.kind === 'damaged' || store.log.end > 0) this.loss = found
    if (found.kind !== 'damaged') return
    this.damage = found.reason
    this.divergence = found.divergence && withSavedMessages({ ...this.#parts, store }, found.divergence)
  }

  /** Starts the Raft node as a recovery step, so that it is skipped after a stop. */
  *#startingNode(log: RaftLog): Steps {
    yield
    this.#startNode(log)
  }

  #createRaftLog({ groupId, node }: { groupId: string; node: number }, snapshot: Snapshot): void {
    const { config, folder } = this.#parts
    const { index, term } = snapshot
    const state = {
      ...{ groupId, name: config.values.dLegerSelfId, node, term, vote: 0 },
      ...{ positionMin: NO_POSITION, isInDoubt: false, unsyncedBoot: undefined },
    }
    folder.create(state, snapshot)
    this.#startNode(
      this.#logOf({ state, snapshot, entries: [], durable: index, applied: index, hasLost: false }),
    )
  }

  #logOf(journaled: JournalContent): RaftLog {
    const { bootId, folder, host } = this.#parts
    return new RaftLog({ ...this.#storage, bootId, folder, host }, journaled)
  }

  #startNode(log: RaftLog): void {
    const { config, events, host, peers, syncTimes, timing, turn } = this.#parts
    const address = ownAddressOf(config.values)
    this.#groupId = log.state.groupId
    this.#isInDoubt = log.state.isInDoubt
    this.node = new RaftNode(
      {
        ...this.#storage,
        host,
        turn,
        tables: this.#tables,
        address,
        peers,
        events,
        syncTimes,
        timing,
        fitness: this.fitness,
        calls: this.calls,
        copyLimit: this.#copyLimit,
      },
      log,
    )
  }

  get #storage(): Pick<RaftLogParts, 'store' | 'follower' | 'isLazy'> {
    const isLazy = this.#parts.config.values.raftAckFrom === 'PAGE_CACHE'
    return { store: this.broker.store, follower: this.#follower, isLazy }
  }

  #randomNodeId(): number {
    return Math.max(this.#parts.host.random.u32(), 1)
  }
}

function fullDisk({ refusal }: Broker): Handicap {
  return { kind: 'fullDisk', text: `it cannot store messages: ${refusal}. Check its disk, and free space` }
}

/** Logs an abandoned broker's warnings as debug. Its store refuses all writes, and the next leader does that work. */
function quietWhen(isQuiet: () => boolean, log: Logger): Logger {
  return {
    debug: (fields, text) => log.debug(fields, text),
    info: (fields, text) => log.info(fields, text),
    warn: (fields, text) => log[isQuiet() ? 'debug' : 'warn'](fields, text),
    error: (fields, text) => log.error(fields, text),
  }
}
