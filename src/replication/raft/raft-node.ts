import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import type { CopyLimit } from '../copy-limit.ts'
import { storeBytesOf } from '../segments/copy-start.ts'
import { DivergenceCheck } from './divergence-check.ts'
import { ElectionRules } from './election-rules.ts'
import type { Engine, EngineMessage, Ready } from './engine/engine.ts'
import { RaftInbox } from './inbox.ts'
import { Leadership } from './leader/leadership.ts'
import { Proposals } from './leader/proposals.ts'
import type { LeaderFitness } from './leader-fitness.ts'
import { decodeEnvelope } from './links/envelope.ts'
import { FrameKind } from './links/frame-link.ts'
import type { NodeReport } from './links/member-report.ts'
import type { Peer } from './links/peer.ts'
import { CHANGE_LINES, type RaftEntry } from './log/entry.ts'
import { RaftPersistence } from './log/persistence.ts'
import type { LogBytes, RaftLog } from './log/raft-log.ts'
import type { Roster } from './log/roster.ts'
import type { SyncTimes } from './log/sync-times.ts'
import type { NodeEndReason } from './node-end-reason.ts'
import { RaftOutbox } from './outbox.ts'
import { checkEntries, type RaftTables } from './raft-tables.ts'
import { Snapshotter } from './snapshotter.ts'
import { startEngine } from './start-engine.ts'
import { StateMachine } from './state-machine.ts'
import type { Timing } from './timing.ts'

const COMMIT_MS_MAX = 5000

export interface NodeEvents {
  /** Called when this member is the leader and has applied all earlier entries, so its broker can serve clients. */
  serve(): void
  /** Called when the member's term, role or leader has changed. */
  changed(): void
  ended(ending: NodeEndReason): void
}

export interface NodeParts {
  readonly host: Host
  readonly turn: Turn
  readonly store: MessageStore
  readonly follower: LogFollower
  readonly tables: RaftTables
  /** Whether entries are acknowledged before they are synced. */
  readonly isLazy: boolean
  /** The `host:port` at which other members reach this one. */
  readonly address: string
  readonly peers: ReadonlyMap<string, Peer>
  readonly events: NodeEvents
  readonly fitness: LeaderFitness
  readonly calls: ReplicaCalls
  readonly copyLimit: CopyLimit
  readonly syncTimes: SyncTimes
  readonly timing: Timing
}

/**
 * Drives the Raft engine for one member, from opening the store to closing it. As a follower, the broker only applies
 * committed entries. As a serving leader, the broker writes first and its writes become entries, so the node ends when
 * it loses the leadership.
 */
export class RaftNode {
  /** Undefined unless the engine has made this member the leader. */
  leadership: Leadership | undefined
  readonly #parts: NodeParts
  readonly #log: RaftLog
  readonly #stateMachine: StateMachine
  readonly #engine: Engine
  readonly #persistence: RaftPersistence
  readonly #outbox: RaftOutbox
  readonly #snapshots: Snapshotter
  readonly #elections: ElectionRules
  readonly #divergenceCheck: DivergenceCheck
  readonly #inbox: RaftInbox
  /** Undefined until this member serves as leader. */
  #proposals: Proposals | undefined
  #leaderNodeId = 0
  #leaderName: string | undefined
  /** The number of the engine's last `Ready`, and of the last one reported as persisted. */
  #lastReadyNumber = 0
  #persistedReadyNumber = 0
  /** Raft messages that must not be sent until their `Ready` is persisted. */
  readonly #messagesAwaitingPersist: { readonly number: number; readonly message: EngineMessage }[] = []
  #lastReady: Ready | undefined
  /** Whether this leader must repair its log before it serves clients. */
  #awaitsRepair = false
  #isScheduled = false
  #hasEnded = false
  /** Whether the Raft log may be written. False after an error, and once the journal is closed. */
  #isWritable = true

  /**
   * The tables must already be restored by `restoreTables`.
   * @param log must not be open yet
   * @throws the disk's error; MqError
   */
  constructor(parts: NodeParts, log: RaftLog) {
    const { follower, host, isLazy, store, tables } = parts
    this.#parts = parts
    this.#log = log
    const run = (step: () => void): void => this.#run(step)
    const resume = (): void => run(() => this.#applyReady(this.#lastReady as Ready, false))
    try {
      this.#stateMachine = new StateMachine({ clock: host.clock, log, store, follower, tables, resume })
      log.open()
      this.#engine = startEngine(host, log, this.roster, parts.timing)
    } catch (error) {
      log.close()
      throw error
    }
    const end = (ending: NodeEndReason): void => this.end(ending)
    const shared = {
      engine: this.#engine,
      log,
      logger: host.log,
      store,
      follower,
      run,
      end,
      failed: this.failed,
    }
    const roster = (): Roster => this.roster
    const persisted = (number: number): void => run(() => this.#onPersisted(number))
    const unreadable = (entry: RaftEntry, isDamaged: boolean): void =>
      this.#onUnreadableEntry(entry, isDamaged)
    this.#persistence = new RaftPersistence({
      syncEnds: () => this.#proposeHeldMessages(),
      ...shared,
      clock: host.clock,
      isLazy,
      persisted,
      syncTimes: parts.syncTimes,
    })
    this.#outbox = new RaftOutbox({ ...shared, peerOf: (node) => this.#peerOf(node), unreadable })
    this.#snapshots = new Snapshotter({ ...shared, clock: host.clock, tables, roster })
    const reachesAll = (): boolean =>
      [...parts.peers.values()].every(({ report }) => report !== undefined && report.standing !== 'paused')
    this.#elections = new ElectionRules({
      ...shared,
      roster,
      reachesAll,
      peers: this.#peers,
      fitness: parts.fitness,
      timing: parts.timing,
    })
    this.#divergenceCheck = new DivergenceCheck({ ...parts, ...shared, roster })
    this.#inbox = new RaftInbox({
      ...shared,
      copyLimit: parts.copyLimit,
      agreement: this.#divergenceCheck,
      clock: host.clock,
      tables,
      machine: this.#stateMachine,
      elections: this.#elections,
      isServing: () => this.#proposals !== undefined,
      drain: (received) => this.#processReadies(received),
    })
  }

  get roster(): Roster {
    return this.#stateMachine.roster
  }

  get isInDoubt(): boolean {
    return this.#log.state.isInDoubt
  }

  /** Why diverged logs or lost entries keep this member from following or electing a leader, for operators. */
  get disagreement(): string | undefined {
    return this.leadership ? undefined : (this.#divergenceCheck.problem ?? this.#elections.problem)
  }

  get report(): NodeReport {
    const { follower, store } = this.#parts
    const { last, state } = this.#log
    const isServing = this.#proposals !== undefined && !this.#hasEnded
    const { weight } = this.#elections
    const hasFullFollower = isServing && this.#peers().some(({ report }) => report?.isFull)
    return {
      groupId: state.groupId,
      node: state.node,
      term: state.term,
      last: { index: last.index, term: last.term },
      committed: this.#log.committed,
      roster: this.roster,
      isLeader: this.leadership !== undefined,
      isServing,
      isAccepting: isServing && store.refusal === undefined,
      isFit: weight === 0,
      weight,
      lacksData: this.#parts.fitness.lacksData || this.disagreement !== undefined,
      isFull: follower.refusal !== undefined,
      hasSomeSpace: store.hasSomeSpace,
      hasSpareSpace: store.hasSpareSpace || undefined,
      storeBytes: hasFullFollower ? storeBytesOf(store) : undefined,
      needsSpace: store.needsSpace,
      isCopying: this.#inbox.copy !== undefined,
    }
  }

  /** Processes the members' existing reports. Begins an election at once if this member is the only voter. */
  start(): void {
    for (const peer of this.#peers()) this.peerChanged(peer)
    if (this.#elections.mayLeadAlone) this.#run(() => this.#engine.campaign())
  }

  tick(): void {
    this.#run(() => {
      const ticks = this.#elections.tick(this.#leaderNodeId !== 0)
      for (let done = 0; done < ticks; done++) this.#engine.tick()
      this.#processReadies()
      this.#inbox.copy?.tick()
      this.leadership?.tick()
      if (this.#awaitsRepair) this.#tickAwaitingRepair()
      this.#parts.store.refuseForGroup(this.leadership?.refusal, this.leadership?.spaceLeft)
      this.#snapshots.tick()
      this.#log.tick()
      this.#divergenceCheck.tick()
      // Try again to serve clients, because the leader may have been waiting for the end offsets of expired queues.
      if (this.leadership && !this.#proposals) this.#updateRole(this.#lastReady as Ready, false)
      this.#persistence.tick()
      if (this.#proposals || this.#snapshots.isDue) this.#schedule()
    })
  }

  /** Called when a report of another member has arrived, or its connection is lost. */
  peerChanged(peer: Peer): void {
    if (peer.name === this.#leaderName && peer.report?.standing !== 'running') this.#elections.leaderGone()
    if (!this.#hasEnded) this.#divergenceCheck.peerChanged(peer)
    if (!this.#isOfGroup(peer)) return
    this.#run(() => {
      this.#adoptFeatures(peer)
      this.leadership?.reported(peer)
    })
  }

  /** Adopts the format features that a peer reports. Its report arrives before the entries that need them. */
  #adoptFeatures({ release, report }: Peer): void {
    if (!release || !report) return
    const { features } = this.#parts.store
    if (report.isLeader && report.term >= this.#log.state.term) features.follow(report.features)
    else features.merge(report.features)
    if (this.leadership) features.admit(release)
  }

  /** Handles a frame from another member. @throws MqError badFrame */
  frame(peer: Peer, kind: number, content: Buffer): void {
    if (this.#hasEnded || !this.#isOfGroup(peer)) return
    if (kind === FrameKind.MESSAGE) {
      const envelope = decodeEnvelope(content)
      this.#run(() => this.#inbox.receive(peer, envelope))
    } else if (kind === FrameKind.FETCH && this.leadership)
      this.#outbox.respondToFetch(peer, content).catch(this.#fetchFailed)
    else if (kind === FrameKind.LIST_EXPIRED && this.leadership)
      this.#outbox.respondWithExpired(peer).catch(this.#fetchFailed)
    else if (kind === FrameKind.LOG) this.#run(() => this.#inbox.copy?.handleLog(content))
    else if (kind === FrameKind.GAP) this.#run(() => this.#inbox.copy?.handleGap(content))
    else if (kind === FrameKind.EXPIRED) this.#inbox.copy?.handleExpiredQueues(Buffer.from(content))
  }

  /** Calls back when all writes up to the end of this turn are committed, but never if leadership is lost before. */
  whenCommitted(callback: () => void): void {
    this.#proposals?.whenCommitted(callback)
    this.#schedule()
  }

  /** The snapshot's commit log offset. The log after it must be kept, because later entries refer to it. */
  get snapshotEnd(): number {
    return this.#log.snapshot.logEnd
  }

  /**
   * Waits until the current tables are committed. Resolves to false if no data may be deleted based on them.
   * @throws the disk's error
   */
  async commitTables(): Promise<boolean> {
    const { host, store } = this.#parts
    if (this.#inbox.copy || this.#log.snapshot.index === 0 || store.damage.sorted.blocksReclaiming)
      return false
    let isCommitted = this.#proposals === undefined
    if (!isCommitted)
      this.whenCommitted(() => {
        isCommitted = true
      })
    await waitUntil(host.clock, () => isCommitted || this.#hasEnded, COMMIT_MS_MAX)
    if (!isCommitted || this.#hasEnded) return false
    this.syncApplied()
    // Store the applied index, so that a restart cannot return to older tables with shorter retention.
    this.#run(() => this.#log.syncAppliedIndex())
    return !this.#hasEnded
  }

  /** Asks another voter to take over. */
  transfer({ report }: Peer): void {
    // Propose the held messages first, because the engine accepts no entry during a transfer.
    this.#proposeHeldMessages()
    if (report) this.#run(() => this.#engine.transfer(report.node))
  }

  /** Called when the store has written its own or copied messages up to an offset. */
  stored(position: number): void {
    if (this.#hasEnded) return
    if (this.#inbox.copy) this.#parts.store.confirm(position)
    else this.appended()
  }

  /** Called when the store has new messages, written or not. */
  appended(): void {
    if (this.#proposals) this.#schedule()
  }

  /** Calls back once confirmed messages are synced locally. That suffices: the most complete log wins an election. */
  whenKept(callback: () => void): void {
    this.#persistence.whenKept(callback)
  }

  /**
   * Syncs the applied entries. Only lazy mode needs this; otherwise entries are durable before they are applied.
   * @throws the disk's error
   */
  syncApplied(): void {
    if (!this.#parts.isLazy || !this.#isWritable) return
    try {
      this.#log.syncNow()
    } catch (error) {
      this.#isWritable = false
      this.failed(error)
      throw error
    }
  }

  /** Ends this node because of an error. */
  readonly failed = (error: unknown): void => this.end({ kind: 'failed', error })

  end(ending: NodeEndReason): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#isWritable &&= ending.kind !== 'failed'
    this.leadership = undefined
    this.#inbox.copy?.stop()
    this.#parts.events.ended(ending)
  }

  /**
   * Closes the journal.
   * @param isLast whether to make everything durable, for a stop of the process
   * @throws the disk's error
   */
  async close(isLast: boolean): Promise<void> {
    // Propose the held messages now: no client waits for a one-way send, so it could be lost.
    if (isLast) this.#proposeHeldMessages()
    const isSound = !this.#hasEnded
    this.#hasEnded = true
    const stopped = this.#persistence.stop()
    try {
      this.#snapshots.stop()
      this.#inbox.copy?.stop()
      // Sync the applied entries, because closing the store writes a checkpoint.
      if (!isLast || !isSound) return this.syncApplied()
      await stopped
      await this.#log.sync()
      this.#log.markSynced()
    } finally {
      this.#isWritable = false
      this.#log.close()
    }
  }

  /** Runs a step, and then processes the engine's pending work. Any error ends the node. */
  #run(step: () => void): void {
    if (this.#hasEnded) return
    try {
      this.#outbox.sendWaiting()
      step()
      this.#processReadies()
    } catch (error) {
      this.failed(error)
    }
  }

  /**
   * Processes each engine `Ready`: stores entries, sends messages and applies committed entries.
   * @param received set after a message with entries or a snapshot, whose responses must wait for persistence
   */
  #processReadies(received?: LogBytes): void {
    while (!this.#hasEnded) {
      const ready = this.#engine.ready()
      if (!ready) return
      const isChanged = this.#storeReady(ready, received)
      for (const message of ready.messages) this.#outbox.send(message)
      for (const message of ready.persistedMessages) this.#sendPersisted(message, received !== undefined)
      this.#applyReady(ready, isChanged)
    }
  }

  #applyReady(ready: Ready, isNewTerm: boolean): void {
    this.#lastReady = ready
    if (!this.#inbox.copy) this.#apply(ready.applicable)
    this.#updateRole(ready, isNewTerm)
  }

  /** Stores a `Ready`'s term, vote, snapshot and entries. Returns whether the term has changed. */
  #storeReady({ entries, number, snapshot, term, vote }: Ready, received: LogBytes | undefined): boolean {
    const log = this.#log
    const isNewTerm = term !== log.state.term
    const isIdle = this.#persistedReadyNumber === this.#lastReadyNumber && entries.length === 0 && !snapshot
    if (isNewTerm || vote !== log.state.vote) log.change({ term, vote })
    if (snapshot) {
      this.#inbox.installSnapshot()
      this.#snapshots.offer()
    }
    if (received) checkEntries(this.#parts.tables, entries)
    log.append(entries, received)
    this.#lastReadyNumber = number
    if (isIdle) {
      this.#persistedReadyNumber = number
      this.#engine.persisted(number)
    } else this.#schedule()
    return isNewTerm
  }

  /**
   * Sends a Raft message once the preceding entries are persisted. Heartbeat and vote responses do not wait for a slow
   * disk, because they depend only on the term and vote, which are already durable.
   */
  #sendPersisted(message: EngineMessage, isPromise: boolean): void {
    const isRequest = message.kind === 'vote'
    if (isRequest && (this.#inbox.copy || !this.#elections.mayCampaign)) return
    if (isRequest && !this.#divergenceCheck.commits.admits(this.#log.last)) return
    if ((isPromise || isRequest) && this.#persistedReadyNumber < this.#lastReadyNumber)
      this.#messagesAwaitingPersist.push({ number: this.#lastReadyNumber, message })
    else this.#outbox.send(message)
  }

  #onPersisted(number: number): void {
    if (number <= this.#persistedReadyNumber) return
    this.#persistedReadyNumber = number
    this.#engine.persisted(number)
    while ((this.#messagesAwaitingPersist[0]?.number ?? Number.POSITIVE_INFINITY) <= number) {
      const { message } = this.#messagesAwaitingPersist.shift() as { message: EngineMessage }
      this.#outbox.send(message)
    }
  }

  #apply(index: number): void {
    const log = this.#log
    if (index <= log.applied) return
    while (log.applied < index && !this.#hasEnded) {
      const entry = this.#stateMachine.applyNext(this.#proposals !== undefined)
      if (!entry) break
      this.#snapshots.applied(entry)
      this.#proposals?.applied(entry.index)
    }
    this.#engine.applied(log.applied)
  }

  #updateRole({ leader, role }: Ready, isNewTerm: boolean): void {
    const { address, events, host } = this.#parts
    const log = this.#log
    if (this.#proposals && (role !== 'leader' || isNewTerm)) {
      this.end({ kind: 'outdated' })
      return
    }
    const isChanged = isNewTerm || leader !== this.#leaderNodeId
    this.#leaderNodeId = leader
    if (isChanged) {
      const parts = {
        engine: this.#engine,
        log,
        logger: host.log,
        address,
        timing: this.#parts.timing,
        roster: () => this.roster,
        peers: this.#peers,
      }
      this.leadership = role === 'leader' ? new Leadership(parts) : undefined
      this.#leaderName = this.#peerOf(leader)?.name
      if (leader !== 0) this.#elections.leaderFound()
    }
    const isReady = role === 'leader' && !this.#proposals && log.endAt(log.applied)?.term === log.state.term
    this.#awaitsRepair = isReady && this.#parts.store.damage.blocksMasterRole
    if (
      isReady &&
      !this.#awaitsRepair &&
      this.roster.votersAwaited === 0 &&
      !this.#divergenceCheck.awaitsQueueEnds
    )
      this.#serve()
    else if (isChanged) events.changed()
  }

  #tickAwaitingRepair(): void {
    const [successor] = this.#parts.store.damage.blocksMasterRole ? (this.leadership?.successors ?? []) : []
    if (successor) this.transfer(successor)
    else this.#updateRole(this.#lastReady as Ready, false)
  }

  #serve(): void {
    const { events, follower, host, store, tables } = this.#parts
    for (const peer of this.#peers()) this.#adoptFeatures(peer)
    const propose = (data: Buffer): boolean => {
      if (!this.#engine.propose(data)) return false
      this.#processReadies()
      return true
    }
    const proposals = new Proposals({
      clock: host.clock,
      log: this.#log,
      commitLog: store.log,
      follower,
      propose,
      isSyncing: () => this.#persistence.isSyncing,
      schedule: () => this.#schedule(),
    })
    const add = (name: string, content: Buffer, isBorder = false): void => {
      proposals.add([name, content], isBorder)
      this.#schedule()
    }
    this.#proposals = proposals
    tables.follow((lines, isBorder) => add(CHANGE_LINES, Buffer.from(lines), isBorder), add)
    follower.lead()
    events.serve()
  }

  /** Proposes the messages that were held during a sync, so that the next sync includes them. */
  #proposeHeldMessages(): void {
    if (!this.#proposals || !this.#persistence.isSyncing) return
    this.#run(() => {
      this.#proposals?.release()
      if (!this.#hasEnded) this.#persistence.flush(this.#lastReadyNumber)
    })
  }

  #schedule(): void {
    if (this.#isScheduled || this.#hasEnded) return
    this.#isScheduled = true
    this.#parts.turn.addSend(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    const { turn } = this.#parts
    // Wait for the turn's remaining work, so that a request's messages and table changes share one entry.
    if (turn.hasWork) turn.addSend(this.#endTurn)
    else this.#run(this.#flush)
  }

  readonly #flush = (): void => {
    const proposals = this.#proposals
    if (this.#snapshots.isDue && !this.#inbox.copy)
      this.#snapshots.takeSnapshot((callback) => (proposals ? proposals.whenCommitted(callback) : callback()))
    proposals?.flush()
    this.#isScheduled = false
    // Send before syncing, so that the followers write in parallel with the leader.
    if (proposals) for (const peer of this.#parts.peers.values()) peer.flush()
    if (!this.#hasEnded) this.#persistence.flush(this.#lastReadyNumber)
  }

  /** Sends followers a snapshot in place of unreadable messages. Throws for uncommitted damage if another can lead. */
  #onUnreadableEntry({ index, logFrom }: RaftEntry, isDamaged: boolean): void {
    if (isDamaged && index > this.#log.applied && (this.leadership?.successors.length ?? 0) > 0)
      throw new MqError('storeUnreadable', `a message after log offset ${logFrom} is damaged`)
    // Prefer the existing snapshot: a new one needs a commit, and the majority may need the lagging member.
    if (index <= this.#log.snapshot.index) this.#engine.compact(index)
    else this.#snapshots.requestSnapshot()
  }

  /** Only logs a failed read for another member: the file may just have expired, and that member will ask again. */
  readonly #fetchFailed = (error: unknown): void => {
    if (!this.#hasEnded)
      this.#parts.host.log.warn({ error: messageOf(error) }, 'could not read messages for another member')
  }

  #isOfGroup({ report }: Peer): boolean {
    return report?.groupId === this.#log.state.groupId
  }

  readonly #peers = (): Peer[] => [...this.#parts.peers.values()].filter((peer) => this.#isOfGroup(peer))

  #peerOf(node: number): Peer | undefined {
    for (const peer of this.#parts.peers.values())
      if (peer.report?.node === node && this.#isOfGroup(peer)) return peer
    return undefined
  }
}
