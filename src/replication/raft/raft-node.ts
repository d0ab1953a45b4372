import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import type { CopyLimit } from '../copy-limit.ts'
import { storeBytesOf } from '../segments/copy-start.ts'
import { Agreement } from './agreement.ts'
import { Elections } from './elections.ts'
import type { Ending } from './ending.ts'
import type { Engine, EngineMessage, Ready } from './engine/engine.ts'
import type { Fitness } from './fitness.ts'
import { Inbox } from './inbox.ts'
import { Leadership } from './leader/leadership.ts'
import { Proposals } from './leader/proposals.ts'
import { decodeEnvelope } from './links/envelope.ts'
import { FrameKind } from './links/frame-link.ts'
import type { NodeReport } from './links/member-report.ts'
import type { Peer } from './links/peer.ts'
import { LINES, type RaftEntry } from './log/entry.ts'
import { Persistence } from './log/persistence.ts'
import type { LogBytes, RaftLog } from './log/raft-log.ts'
import type { Roster } from './log/roster.ts'
import type { SyncTimes } from './log/sync-times.ts'
import { Outbox } from './outbox.ts'
import { checkEntries, type RaftTables } from './raft-tables.ts'
import { Snapshots } from './snapshots.ts'
import { startEngine } from './start-engine.ts'
import { StateMachine } from './state-machine.ts'
import type { Timing } from './timing.ts'

const COMMIT_MS_MAX = 5000

export interface NodeEvents {
  /** Called when this member is the leader and has applied all earlier entries. Its broker begins to work. */
  serve(): void
  /** Called when its term, role or leader has changed. */
  changed(): void
  ended(ending: Ending): void
}

export interface NodeParts {
  readonly host: Host
  readonly turn: Turn
  readonly store: MessageStore
  readonly follower: LogFollower
  readonly tables: RaftTables
  /** Whether entries are confirmed before they are synced. */
  readonly isLazy: boolean
  /** `host:port` of this member for the others. */
  readonly address: string
  readonly peers: ReadonlyMap<string, Peer>
  readonly events: NodeEvents
  readonly fitness: Fitness
  readonly calls: ReplicaCalls
  readonly copyLimit: CopyLimit
  readonly syncTimes: SyncTimes
  readonly timing: Timing
}

/**
 * Drives the engine for one member, from the opening of its store to the next close. Until it serves, its
 * broker only applies committed entries. Then it is the other way round: what the broker does becomes
 * entries, so the node ends with its leadership.
 */
export class RaftNode {
  /** Undefined unless the engine has made this member the leader. */
  leadership: Leadership | undefined
  readonly #parts: NodeParts
  readonly #log: RaftLog
  readonly #machine: StateMachine
  readonly #engine: Engine
  readonly #persistence: Persistence
  readonly #outbox: Outbox
  readonly #snapshots: Snapshots
  readonly #elections: Elections
  readonly #agreement: Agreement
  readonly #inbox: Inbox
  /** Undefined until this member serves. */
  #proposals: Proposals | undefined
  #leader = 0
  #leaderName: string | undefined
  /** Number of the last ready, and of the last one that the engine knows to be persisted. */
  #number = 0
  #persisted = 0
  /** Messages that wait until their ready is persisted. */
  readonly #promises: { readonly number: number; readonly message: EngineMessage }[] = []
  #lastReady: Ready | undefined
  /** Whether this leader serves only after a repair of its log. */
  #isHeld = false
  #isScheduled = false
  #hasEnded = false
  /** False after an error, and when the journal is closed. */
  #isWritable = true

  /**
   * The tables must be restored: see `restoreTables`.
   * @param log must not be open yet
   * @throws the disk's error; MqError
   */
  constructor(parts: NodeParts, log: RaftLog) {
    const { follower, host, isLazy, store, tables } = parts
    this.#parts = parts
    this.#log = log
    const run = (step: () => void): void => this.#run(step)
    const resume = (): void => run(() => this.#follow(this.#lastReady as Ready, false))
    try {
      this.#machine = new StateMachine({ clock: host.clock, log, store, follower, tables, resume })
      log.open()
      this.#engine = startEngine(host, log, this.roster, parts.timing)
    } catch (error) {
      log.close()
      throw error
    }
    const end = (ending: Ending): void => this.end(ending)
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
    const unreadable = (entry: RaftEntry, isDamaged: boolean): void => this.#unreadable(entry, isDamaged)
    this.#persistence = new Persistence({
      syncEnds: () => this.#release(),
      ...shared,
      clock: host.clock,
      isLazy,
      persisted,
      syncTimes: parts.syncTimes,
    })
    this.#outbox = new Outbox({ ...shared, peerOf: (node) => this.#peerOf(node), unreadable })
    this.#snapshots = new Snapshots({ ...shared, clock: host.clock, tables, roster })
    const reachesAll = (): boolean =>
      [...parts.peers.values()].every(({ report }) => report !== undefined && report.standing !== 'paused')
    this.#elections = new Elections({
      ...shared,
      roster,
      reachesAll,
      peers: this.#peers,
      fitness: parts.fitness,
      timing: parts.timing,
    })
    this.#agreement = new Agreement({ ...parts, ...shared, roster })
    this.#inbox = new Inbox({
      ...shared,
      copyLimit: parts.copyLimit,
      agreement: this.#agreement,
      clock: host.clock,
      tables,
      machine: this.#machine,
      elections: this.#elections,
      isServing: () => this.#proposals !== undefined,
      drain: (received) => this.#drain(received),
    })
  }

  get roster(): Roster {
    return this.#machine.roster
  }

  get isInDoubt(): boolean {
    return this.#log.state.isInDoubt
  }

  /** See `Agreement.problem` and `Elections.problem`. */
  get disagreement(): string | undefined {
    return this.leadership ? undefined : (this.#agreement.problem ?? this.#elections.problem)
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

  /** Catches up with the reports of the others. Begins an election at once if this member is the only voter. */
  start(): void {
    for (const peer of this.#peers()) this.peerChanged(peer)
    if (this.#elections.mayLeadAlone) this.#run(() => this.#engine.campaign())
  }

  tick(): void {
    this.#run(() => {
      const ticks = this.#elections.tick(this.#leader !== 0)
      for (let done = 0; done < ticks; done++) this.#engine.tick()
      this.#drain()
      this.#inbox.copy?.tick()
      this.leadership?.tick()
      if (this.#isHeld) this.#tickHeld()
      this.#parts.store.refuseForGroup(this.leadership?.refusal, this.leadership?.spaceLeft)
      this.#snapshots.tick()
      this.#log.tick()
      this.#agreement.tick()
      // it may have waited for the ends of queues
      if (this.leadership && !this.#proposals) this.#takeRole(this.#lastReady as Ready, false)
      this.#persistence.tick()
      if (this.#proposals || this.#snapshots.isDue) this.#schedule()
    })
  }

  /** Called when a report of another member has arrived, or its connection is lost. */
  peerChanged(peer: Peer): void {
    if (peer.name === this.#leaderName && peer.report?.standing !== 'running') this.#elections.leaderGone()
    if (!this.#hasEnded) this.#agreement.peerChanged(peer)
    if (!this.#isOfGroup(peer)) return
    this.#run(() => {
      this.#takeFeatures(peer)
      this.leadership?.reported(peer)
    })
  }

  /** A report precedes the entries that depend on it, so the store's format rises before they are stored. */
  #takeFeatures({ release, report }: Peer): void {
    if (!release || !report) return
    const { features } = this.#parts.store
    if (report.isLeader && report.term >= this.#log.state.term) features.follow(report.features)
    else features.merge(report.features)
    if (this.leadership) features.admit(release)
  }

  /** @throws MqError badFrame */
  frame(peer: Peer, kind: number, content: Buffer): void {
    if (this.#hasEnded || !this.#isOfGroup(peer)) return
    if (kind === FrameKind.MESSAGE) {
      const envelope = decodeEnvelope(content)
      this.#run(() => this.#inbox.receive(peer, envelope))
    } else if (kind === FrameKind.FETCH && this.leadership)
      this.#outbox.respondToFetch(peer, content).catch(this.#fetchFailed)
    else if (kind === FrameKind.LIST_EXPIRED && this.leadership)
      this.#outbox.respondWithExpired(peer).catch(this.#fetchFailed)
    else if (kind === FrameKind.LOG) this.#run(() => this.#inbox.copy?.take(content))
    else if (kind === FrameKind.GAP) this.#run(() => this.#inbox.copy?.takeGap(content))
    else if (kind === FrameKind.EXPIRED) this.#inbox.copy?.takeExpired(Buffer.from(content))
  }

  /** See `Proposals.whenCommitted`. It never calls back if this member loses the leadership before. */
  whenCommitted(callback: () => void): void {
    this.#proposals?.whenCommitted(callback)
    this.#schedule()
  }

  /** The entries after the snapshot need their ranges of the commit log. */
  get snapshotEnd(): number {
    return this.#log.snapshot.logEnd
  }

  /**
   * See `CopyRule.whenCommitted`.
   * @throws the disk's error
   */
  async commitTables(): Promise<boolean> {
    const { host, store } = this.#parts
    if (this.#inbox.copy || this.#log.snapshot.index === 0 || store.damage.sorted.holdsFiles) return false
    let isCommitted = this.#proposals === undefined
    if (!isCommitted)
      this.whenCommitted(() => {
        isCommitted = true
      })
    await waitUntil(host.clock, () => isCommitted || this.#hasEnded, COMMIT_MS_MAX)
    if (!isCommitted || this.#hasEnded) return false
    this.keepApplied()
    // a start must not return to tables that keep less
    this.#run(() => this.#log.noteApplied())
    return !this.#hasEnded
  }

  /** Asks another voter to take over. */
  transfer({ report }: Peer): void {
    // the engine takes no entry during a transfer
    this.#release()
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

  /** See `CopyRule.whenKept`. One disk is enough: after a power loss, members vote only for the best log of all. */
  whenKept(callback: () => void): void {
    this.#persistence.whenKept(callback)
  }

  /**
   * See `CopyRule.keepConfirmed`. Unless it is lazy, this member applies durable entries only.
   * @throws the disk's error
   */
  keepApplied(): void {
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

  end(ending: Ending): void {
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
    // nothing waits for a one-way send
    if (isLast) this.#release()
    const isSound = !this.#hasEnded
    this.#hasEnded = true
    const stopped = this.#persistence.stop()
    try {
      this.#snapshots.stop()
      this.#inbox.copy?.stop()
      // the store writes a checkpoint when it is closed
      if (!isLast || !isSound) return this.keepApplied()
      await stopped
      await this.#log.sync()
      this.#log.markSynced()
    } finally {
      this.#isWritable = false
      this.#log.close()
    }
  }

  /** Runs a step, and then handles the engine's readies. Any error ends the node. */
  #run(step: () => void): void {
    if (this.#hasEnded) return
    try {
      this.#outbox.sendWaiting()
      step()
      this.#drain()
    } catch (error) {
      this.failed(error)
    }
  }

  /**
   * Handles the engine's readies: stores entries, sends messages and applies what is committed.
   * @param received set after a message with entries or a snapshot. The responses to it are promises
   */
  #drain(received?: LogBytes): void {
    while (!this.#hasEnded) {
      const ready = this.#engine.ready()
      if (!ready) return
      const isChanged = this.#store(ready, received)
      for (const message of ready.messages) this.#outbox.send(message)
      for (const message of ready.persistedMessages) this.#sendPersisted(message, received !== undefined)
      this.#follow(ready, isChanged)
    }
  }

  #follow(ready: Ready, isNewTerm: boolean): void {
    this.#lastReady = ready
    if (!this.#inbox.copy) this.#apply(ready.applicable)
    this.#takeRole(ready, isNewTerm)
  }

  /** @returns whether the term has changed */
  #store({ entries, number, snapshot, term, vote }: Ready, received: LogBytes | undefined): boolean {
    const log = this.#log
    const isNewTerm = term !== log.state.term
    const isIdle = this.#persisted === this.#number && entries.length === 0 && !snapshot
    if (isNewTerm || vote !== log.state.vote) log.change({ term, vote })
    if (snapshot) {
      this.#inbox.install()
      this.#snapshots.offer()
    }
    if (received) checkEntries(this.#parts.tables, entries)
    log.append(entries, received)
    this.#number = number
    if (isIdle) {
      this.#persisted = number
      this.#engine.persisted(number)
    } else this.#schedule()
    return isNewTerm
  }

  /**
   * Responses to heartbeats and votes promise only the term and the vote, which are durable. They do not wait
   * for a slow disk.
   */
  #sendPersisted(message: EngineMessage, isPromise: boolean): void {
    const isRequest = message.kind === 'vote'
    if (isRequest && (this.#inbox.copy || !this.#elections.mayStand)) return
    if (isRequest && !this.#agreement.commits.admits(this.#log.last)) return
    if ((isPromise || isRequest) && this.#persisted < this.#number)
      this.#promises.push({ number: this.#number, message })
    else this.#outbox.send(message)
  }

  #onPersisted(number: number): void {
    if (number <= this.#persisted) return
    this.#persisted = number
    this.#engine.persisted(number)
    while ((this.#promises[0]?.number ?? Number.POSITIVE_INFINITY) <= number) {
      const { message } = this.#promises.shift() as { message: EngineMessage }
      this.#outbox.send(message)
    }
  }

  #apply(index: number): void {
    const log = this.#log
    if (index <= log.applied) return
    while (log.applied < index && !this.#hasEnded) {
      const entry = this.#machine.applyNext(this.#proposals !== undefined)
      if (!entry) break
      this.#snapshots.applied(entry)
      this.#proposals?.applied(entry.index)
    }
    this.#engine.applied(log.applied)
  }

  #takeRole({ leader, role }: Ready, isNewTerm: boolean): void {
    const { address, events, host } = this.#parts
    const log = this.#log
    if (this.#proposals && (role !== 'leader' || isNewTerm)) {
      this.end({ kind: 'outdated' })
      return
    }
    const isChanged = isNewTerm || leader !== this.#leader
    this.#leader = leader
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
    this.#isHeld = isReady && this.#parts.store.damage.holdsMaster
    if (isReady && !this.#isHeld && this.roster.votersAwaited === 0 && !this.#agreement.awaitsQueueEnds)
      this.#serve()
    else if (isChanged) events.changed()
  }

  #tickHeld(): void {
    const [successor] = this.#parts.store.damage.holdsMaster ? (this.leadership?.successors ?? []) : []
    if (successor) this.transfer(successor)
    else this.#takeRole(this.#lastReady as Ready, false)
  }

  #serve(): void {
    const { events, follower, host, store, tables } = this.#parts
    for (const peer of this.#peers()) this.#takeFeatures(peer)
    const propose = (data: Buffer): boolean => {
      if (!this.#engine.propose(data)) return false
      this.#drain()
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
    tables.follow((lines, isBorder) => add(LINES, Buffer.from(lines), isBorder), add)
    follower.lead()
    events.serve()
  }

  /** Adds the messages that wait for a sync to the next one. */
  #release(): void {
    if (!this.#proposals || !this.#persistence.isSyncing) return
    this.#run(() => {
      this.#proposals?.release()
      if (!this.#hasEnded) this.#persistence.flush(this.#number)
    })
  }

  #schedule(): void {
    if (this.#isScheduled || this.#hasEnded) return
    this.#isScheduled = true
    this.#parts.turn.addSend(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    const { turn } = this.#parts
    // an entry must have all changes of the requests whose messages it has
    if (turn.hasWork) turn.addSend(this.#endTurn)
    else this.#run(this.#flush)
  }

  readonly #flush = (): void => {
    const proposals = this.#proposals
    if (this.#snapshots.isDue && !this.#inbox.copy)
      this.#snapshots.take((callback) => (proposals ? proposals.whenCommitted(callback) : callback()))
    proposals?.flush()
    this.#isScheduled = false
    // the followers work while this member syncs
    if (proposals) for (const peer of this.#parts.peers.values()) peer.flush()
    if (!this.#hasEnded) this.#persistence.flush(this.#number)
  }

  /** A member that needs this entry gets a snapshot instead. Only committed entries can be repaired. */
  #unreadable({ index, logFrom }: RaftEntry, isDamaged: boolean): void {
    if (isDamaged && index > this.#log.applied && (this.leadership?.successors.length ?? 0) > 0)
      throw new MqError('storeUnreadable', `a message after log offset ${logFrom} is damaged`)
    // a new snapshot would need a commit, and the majority may need that member
    if (index <= this.#log.snapshot.index) this.#engine.compact(index)
    else this.#snapshots.want()
  }

  /** The file may just have expired. The other member asks again. */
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
