import { MqError, messageOf } from '../../base/errors.ts'
import { QUEUE_RULES } from '../../base/release.ts'
import { forEachInSteps, StepJobs, StepRunner, type Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import { isWritable } from '../../protocol/model/permission.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import { SEGMENTS } from '../../store/segments/segment-files.ts'
import { shuttingDown } from '../shutting-down.ts'
import type { BrokerFeature, Takeover } from '../tables/lifecycle/broker-feature.ts'
import { QueueCursor } from './delivery/queue-cursor.ts'
import {
  type BrowsedMessage,
  type BrowseRequest,
  browse,
  nextReadyId,
  statusOf,
} from './delivery/queue-reports.ts'
import { type EngineParts, EngineRun } from './engine-run.ts'
import type { CheckpointOffsets } from './journal/entry-head.ts'
import { JournalReplay } from './journal/journal-replay.ts'
import { MessageLookup } from './journal/message-lookup.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, QUEUES_FORMAT_FEATURE } from './journal/queue-topic.ts'
import type { Queue, QueueShape } from './model/queue.ts'
import { type QueueStatus, QueueTotals } from './model/queue-counts.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { JournaledState, QueueListener, QueueOwner } from './model/queue-owner.ts'
import { DEFAULT_QUEUE_RULES, type DeadLetterReason, type QueueRules } from './model/queue-rules.ts'
import type { QueueState } from './model/queue-state.ts'
import type { GetRequest, Receiver, Subscription } from './model/receiver.ts'
import type { SyncNeed } from './model/sync-need.ts'
import type { Publication, Publisher } from './publisher.ts'

/** Interval at which a replica reads the journal, and at which a failed load is retried. */
const JOURNAL_POLL_MS = { used: 250, unused: 2000 } as const

const READ_ONLY_REASON = 'the broker is not writable (setting brokerPermission)'

/**
 * Queues whose messages are acknowledged one by one (src/broker/queues/README.md). A change is visible at once, and all
 * changes made in one synchronous block are stored atomically. Methods that change state throw as `requireRun`.
 */
export class QueueEngine implements BrokerFeature {
  owner: QueueOwner = { rulesOf: () => DEFAULT_QUEUE_RULES, deadLetter: () => false }
  readonly totals = new QueueTotals()
  /** Incremented when the queue state is reloaded, or message ids are reused. */
  epoch = 0
  /** The error of the last attempt to load the queues, if it failed. */
  problem: string | undefined
  readonly #parts: EngineParts
  /** The engine's current period of serving clients. Undefined until queues are first used. */
  #run: EngineRun | undefined
  /** The protocol layers that own a private queue namespace, by namespace. */
  readonly #privateOwners = new Map<string, QueueOwner>()
  readonly definitions = new Map<number, JournaledState>()
  readonly #listeners = new Set<QueueListener>()
  readonly #replay: JournalReplay
  readonly #jobs: StepJobs
  #takeover: Takeover | undefined
  #phase: 'loading' | 'loaded' | 'serving' = 'loading'
  #isReading = false
  #rulesRefresh: StepRunner | undefined

  constructor(parts: EngineParts) {
    this.#parts = parts
    this.#jobs = new StepJobs(parts.clock)
    this.#replay = new JournalReplay(parts, this.definitions, {
      cleared: () => {
        this.#phase = 'loading'
        this.epoch++
        for (const listener of this.#listeners) listener.reset?.()
      },
      cut: () => this.epoch++,
    })
  }

  /** The state of all queues. At a serving broker, it includes changes that the log does not have yet. */
  get state(): QueueState {
    return this.#replay.state
  }

  /** Whether the queue state is fully loaded. A replica's state can lag slightly behind its log. */
  get isLoaded(): boolean {
    return this.#phase !== 'loading'
  }

  get isServing(): boolean {
    return this.#phase === 'serving'
  }

  /** The journal's checkpoint offsets; a new object after each entry. Undefined while the state may lack messages. */
  get exactBases(): CheckpointOffsets | undefined {
    const source = this.#run?.journal ?? this.#replay
    return this.isLoaded && source.isExact ? source.bases : undefined
  }

  /** The engine time: the wall clock without its jumps. */
  get nowMs(): number {
    return Math.floor(this.#parts.clock.nowMs()) - this.state.shiftMs
  }

  /** Whether the state has all records of the journal before this offset. */
  hasApplied(offset: number): boolean {
    return this.#run !== undefined || this.#replay.offset >= offset
  }

  /** Registers a listener. @returns a function that removes it */
  listen(listener: QueueListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Registers higher-layer state that the journal persists. Must be called before the broker opens. */
  addDefinitions(definitions: JournaledState): void {
    if (this.definitions.has(definitions.kind))
      throw new MqError('internal', `two definitions of the queues have the kind ${definitions.kind}`)
    this.definitions.set(definitions.kind, definitions)
  }

  /** Lets a separate protocol layer own a queue namespace. Listings of queues and namespaces omit it. */
  addOwner(space: string, owner: QueueOwner): void {
    this.#privateOwners.set(space, owner)
  }

  readonly rulesOf = (queue: Queue): QueueRules => {
    // A replica does not cache the rules, because its definitions change without `refreshRules`.
    if (!this.#run) return this.#ownerOf(queue).rulesOf(queue)
    queue.rules ??= this.#ownerOf(queue).rulesOf(queue)
    return queue.rules
  }

  /** Reloads the rules of all queues from their owners. With very many queues, this continues in the background. */
  refreshRules(): void {
    const run = this.#run
    if (!run) return
    this.#rulesRefresh?.stop()
    this.#rulesRefresh = new StepRunner(this.#parts.clock)
    const steps = forEachInSteps(this.state.all(), (queue) => {
      queue.rules = undefined
      run.dispatchers.rulesChanged(queue)
    })
    this.#rulesRefresh.begin(steps, (error) =>
      this.#parts.log.error({ error: messageOf(error) }, 'could not apply the rules of all queues'),
    )
  }

  /**
   * Runs a client's long task, such as requeueing its messages, in time slices. A stop completes it first.
   * @param paused these queues deliver nothing until the task ends, so that no message overtakes a requeued one
   * @returns as `StepJobs.run`
   */
  runInSlices(steps: Steps, paused: Iterable<Queue> = []): Promise<void> | undefined {
    const work = this.#jobs.run(steps)
    return work?.then(this.#run?.dispatchers.pause(paused))
  }

  // biome-ignore lint/correctness/useYield: reads no table
  *watchedTopics(): Steps<string[]> {
    return [QUEUES_TOPIC]
  }

  follow(): void {
    void this.#load()
  }

  start(takeover: Takeover): void {
    this.#takeover = takeover
    void this.#load()
  }

  clockSet(byMs: number): void {
    if (!this.#run) return
    this.state.shiftMs += Math.round(byMs)
    this.#run.journal.open().facts(this.state)
  }

  stop(): void {
    const run = this.#run
    this.#rulesRefresh?.stop()
    this.#jobs.finish()
    run?.end()
    this.#run = undefined
    this.#phase = 'loading'
  }

  /**
   * Checks that this broker serves queues. @param willStore whether to check the feature level for a change too
   * @throws as `requireRun`
   */
  checkServing(willStore = false): void {
    this.#requireTakeover()
    if (willStore) this.#requireRun()
  }

  /** Why messages are refused now; undefined if they are accepted. */
  get refusal(): string | undefined {
    return isWritable(this.#parts.settings.brokerPermission) ? this.#parts.store.refusal : READ_ONLY_REASON
  }

  /** Whether publishers wait, for the disk or for memory. */
  get isBlocked(): boolean {
    return this.refusal !== undefined || this.#run?.publisher.isBacklogFull === true
  }

  /** The number of the open journal entry. One `whenStored` call covers all changes made while it stays the same. */
  get entryNumber(): number {
    return this.#run?.journal.entryNumber ?? -1
  }

  /** Messages below this id can be read. */
  get readableEnd(): number {
    return this.#run?.journal.readableEnd ?? this.state.coveredEnd
  }

  /** Whether the feature level allows queue rules that treat stored messages differently than release 0.12.0. */
  get allowsNewRules(): boolean {
    return this.#parts.store.features.allows(QUEUE_RULES)
  }

  find(space: string, name: string): Queue | undefined {
    return this.state.find(space, name)
  }

  spaces(): Iterable<string> {
    return [...this.state.spaces()].filter((space) => !this.#privateOwners.has(space))
  }

  queuesOf(space: string): Iterable<Queue> {
    return this.state.queuesOf(space)
  }

  countOf(space: string): number {
    return this.state.countOf(space)
  }

  *all(): Iterable<Queue> {
    for (const space of this.spaces()) yield* this.queuesOf(space)
  }

  statusOf(queue: Queue): QueueStatus {
    return statusOf(queue, this.#run?.dispatchers.find(queue))
  }

  /** The number of a queue's ready and unacknowledged messages. It costs less than `statusOf`. */
  backlogOf(queue: Queue): number {
    const dispatcher = this.#run?.dispatchers.find(queue)
    return dispatcher ? dispatcher.readyCount + dispatcher.unackedCount : queue.count
  }

  /** Creates a queue, or returns the existing one with this name. */
  create(name: string, shape: QueueShape): Queue {
    return this.find(shape.space, name) ?? this.#requireRun().create(name, shape)
  }

  delete(queue: Queue): void {
    this.#requireRun().delete(queue)
  }

  /** Removes the ready messages. @returns their number */
  purge(queue: Queue): number {
    return queue.isDeleted ? 0 : this.#requireRun().dispatchers.purge(queue)
  }

  /** The lowest id of a ready message from `from` on, or `NO_ID`. Only ids below `readableEnd` can be read. */
  nextReadyId(queue: Queue, from: number): number {
    return nextReadyId(queue, this.#run?.dispatchers.find(queue), from)
  }

  /** Removes a message from any place in a queue, if it is ready. The others keep their order and flags. */
  removeReady(queue: Queue, message: Pick<QueueMessage, 'bodyBytes' | 'id'>): void {
    if (!queue.isDeleted) this.#requireRun().dispatchers.removeReady(queue, message)
  }

  /** Restarts a queue's idle time, so that it is not deleted as unused (`QueueRules.unusedMsMax`). */
  touch(queue: Queue): void {
    this.#run?.dispatchers.touch(queue)
  }

  /**
   * Makes the current messages of a namespace keep their queues' current TTL. Call this before changing the rules. It
   * runs in one turn, because the rule change must be in the same journal entry.
   */
  keepTtls(space: string): void {
    if (this.allowsNewRules) this.#requireRun().keepTtls(space)
  }

  /** Journals a change of a `JournaledState`. @param isUrgent whether it must be written in this turn */
  define(kind: number, text: string, isUrgent = true): void {
    this.#requireRun().journal.open(isUrgent).definition(kind, text)
  }

  /**
   * Closes the open journal entry, so that it precedes later records in the log. No operation may be half done.
   * @throws MqError busy, notWritable if the log has not accepted the entry
   */
  seal(): void {
    const { journal } = this.#requireRun()
    journal.seal()
    if (journal.obstacle) throw journal.obstacle
    if (!journal.isExact) throw new MqError('notWritable', 'a change of the queues could not be written')
  }

  /**
   * @param queues the target queues, each at most once
   * @param notes a 32-bit value per queue, which its consumers get as `QueueMessage.queueData`
   * @returns false if a full queue has refused the message
   * @throws MqError busy, notWritable, messageIllegal. Nothing has changed then
   */
  publish(message: QueueMessage, queues: readonly Queue[], notes?: readonly number[]): boolean {
    return this.#publisher.publish(message, queues, notes)
  }

  /** Runs publishes that move messages between queues. Like dead letters, they may use a full disk's spare space. */
  asMove<Result>(append: () => Result): Result {
    return this.#publisher.asMove(append)
  }

  /** Dead-letters a message that has not entered the queue yet. @returns false if the queue must keep it instead */
  deadLetter(queue: Queue, message: QueueMessage, reason: DeadLetterReason): boolean {
    return this.#publisher.deadLetter(queue, message, { reason })
  }

  /** Checks that the store accepts a record. Call it before appends that belong together. @throws as `publish` */
  checkPublish(bytes: number): void {
    this.#publisher.check(bytes)
  }

  /**
   * Lets the next publishes refer to this body in the record at a log position, instead of storing it again. They must
   * follow at once. After `checkPublish`, they never fail as `busy`.
   */
  shareBody(message: QueueMessage, position: number): void {
    message.storedAt = position
  }

  /**
   * Like `checkPublish`, for several messages: no publish inside `append` fails as `busy`.
   * @param bytesMax the size of the largest record
   */
  withSingleCheck<Result>(bytesMax: number, append: () => Result): Result {
    return this.#publisher.withSingleCheck(bytesMax, append)
  }

  /** Removes a message directly. The queue must have it, and have no consumers, priorities, limits or expiry. */
  remove(queue: Queue, id: number, bodyBytes: number): void {
    this.#requireRun().remove(queue, id, bodyBytes)
  }

  /** Returns a reader for messages by id. It is valid until the next `QueueListener.reset`. */
  reader(): MessageLookup {
    const { store } = this.#parts
    return new MessageLookup(store, store.queues.queue(store.topic(QUEUES_TOPIC), MESSAGES_QUEUE_ID))
  }

  /** Like `publish`, for several messages. If it throws, no queue has any of them. */
  publishAll(all: readonly Publication[]): boolean {
    return this.#publisher.publishAll(all)
  }

  /** Runs `append` so that no full queue refuses its publishes, which keeps a transaction whole. */
  ignoringLimits<Result>(append: () => Result): Result {
    return this.#publisher.ignoringLimits(append)
  }

  /** Whether the queue is full, so that `publish` would refuse the message now. */
  refuses(queue: Queue, message: QueueMessage): boolean {
    return this.#publisher.isFull(queue, message)
  }

  /** Returns a waiter to pass to an append to another topic, so that `whenStored` waits for that record too. */
  track(): AppendWaiter {
    const { journal } = this.#requireRun()
    journal.open()
    return journal
  }

  /**
   * Requires a number of copies, or a local sync, for the records registered with `track`.
   * @returns a bit to pass to `whenStored`. Only demands for the same number of copies share a bit
   */
  demand(copies: number, needsSync: boolean): number {
    return this.#requireRun().journal.demand(copies, needsSync)
  }

  /**
   * Calls back, possibly at once, when all changes so far are as durable as a message with SEND_OK. Calls with the same
   * `needsSync` get their results in order, unless they wait for a `demand`.
   * @param needsSync whether the changes must also be synced or on a replica, whatever the flush mode is
   */
  whenStored(callback: (isStored: boolean) => void, needsSync: SyncNeed = false): void {
    if (this.#run) this.#run.journal.whenStored(callback, needsSync)
    else callback(this.isLoaded)
  }

  /** `whenStored` as a promise, for a single request. @throws MqError notWritable */
  async stored(needsSync: SyncNeed = false): Promise<void> {
    if (!(await new Promise<boolean>((resolve) => this.whenStored(resolve, needsSync))))
      throw new MqError(
        'notWritable',
        'the change was not confirmed by the disk or the replicas, and may be lost',
      )
  }

  subscribe(queue: Queue, receiver: Receiver): Subscription {
    return this.#requireRun().dispatchers.subscribe(queue, receiver)
  }

  /** Subscribes a queue browser to all current and future messages. Settling its deliveries has no effect. */
  watch(queue: Queue, receiver: Receiver): Subscription {
    return this.#requireRun().dispatchers.watch(queue, receiver)
  }

  /** Requests the queue's first message, like AMQP's basic.get. It can be one that was just published. */
  getOne(queue: Queue, taker: GetRequest): void {
    this.#requireRun().dispatchers.getOne(queue, taker)
  }

  /** Returns how long each consumer has had unacknowledged messages and has settled none. Standby consumers are left out. */
  stallsMsOf(queue: Queue): number[] {
    const consumers = this.#run?.dispatchers.find(queue)?.consumers
    const { nowMs } = this
    return [...(consumers?.all ?? [])].flatMap((each) => {
      const { count = 0, stalledMs = 0 } = consumers?.unackedOf(each)?.report(nowMs) ?? {}
      return count > 0 || consumers?.isActive(each) ? stalledMs : []
    })
  }

  /** Reads the age of a queue's oldest message, ready or not. Undefined if it has none, or that cannot be read. */
  async oldestAgeMs(queue: Queue): Promise<number | undefined> {
    const id = queue
      .lists()
      .reduce((min, list) => Math.min(min, list.rangesFrom(0, 1)[0] ?? min), Number.POSITIVE_INFINITY)
    if (!this.isServing || queue.isDeleted || id >= this.readableEnd) return undefined
    try {
      const storedMs = await this.reader().storedMsOf(id)
      return storedMs === undefined ? undefined : Math.max(this.nowMs - storedMs, 0)
    } catch (error) {
      this.#parts.log.debug(
        { queue: queue.name, error: messageOf(error) },
        'could not read the oldest message',
      )
      return undefined
    }
  }

  /**
   * Reads ready messages, and consumes none.
   * @throws AwaitsRepair; the disk's error
   */
  async browse(queue: Queue, request: BrowseRequest): Promise<BrowsedMessage[]> {
    const reader = this.reader()
    const dispatcher = this.#run?.dispatchers.find(queue)
    const cursors = queue
      .lists()
      .map(
        (list) =>
          dispatcher?.cursorOf(list) ?? new QueueCursor(list, this.state.doubtedEnd, this.rulesOf(queue)),
      )
    return browse(cursors, request, {
      rules: this.rulesOf(queue),
      read: (id) => reader.copyOf(id, queue.id),
      slices: new WorkSlices(this.#parts.clock),
    })
  }

  get #publisher(): Publisher {
    if (!isWritable(this.#parts.settings.brokerPermission)) throw new MqError('notWritable', READ_ONLY_REASON)
    return this.#requireRun().publisher
  }

  /** @throws MqError notMaster, busy, shuttingDown; notSupported below the feature level */
  #requireRun(): EngineRun {
    return this.#run ?? this.#beginRun(this.#requireTakeover())
  }

  #requireTakeover(): Takeover {
    if (this.#parts.scope.isClosed) throw shuttingDown()
    if (!this.#takeover)
      throw new MqError('notMaster', 'this broker is a replica: only its master serves queues')
    if (!this.isServing) throw new MqError('busy', this.problem ?? 'the queues are being loaded. Try again')
    return this.#takeover
  }

  #ownerOf({ shape }: Queue): QueueOwner {
    return this.#privateOwners.get(shape.space) ?? this.owner
  }

  /** Loads the queue state. If there is no journal, this completes synchronously. */
  async #load(): Promise<void> {
    const { scope, store } = this.#parts
    if (this.#isReading || this.isServing) return
    this.#isReading = true
    let journal: ConsumeQueue | undefined
    try {
      journal = store.queues.existing(QUEUES_TOPIC, JOURNAL_QUEUE_ID)
      if (journal) await this.#catchUp(journal)
      this.problem = undefined
      this.#phase = this.#takeover && (this.#run || !journal) ? 'serving' : 'loaded'
    } catch (error) {
      this.#loadFailed(`could not load the queues: ${messageOf(error)}`)
    }
    this.#isReading = false
    if (this.#phase !== 'serving')
      scope.after(journal ? JOURNAL_POLL_MS.used : JOURNAL_POLL_MS.unused, () => void this.#load())
    else for (const listener of this.#listeners) listener.serving?.(this.#takeover?.isElected === true)
  }

  #loadFailed(problem: string): void {
    const { log, scope } = this.#parts
    if (!scope.isClosed && problem !== this.problem) log.warn({}, `${problem}; retrying`)
    // Free the partial state: a process that stops because it is too large for the heap needs that memory.
    if (scope.isClosed && !this.isLoaded && !this.#run) this.#replay.clear()
    this.problem = problem
  }

  async #catchUp(journal: ConsumeQueue): Promise<void> {
    const { scope, store } = this.#parts
    const { sorted } = store.damage
    if (sorted.isIncomplete) throw new MqError('busy', 'older messages are still being copied')
    // A replica's log can grow while it is read, so only a read that began after the takeover is complete.
    if (!this.#takeover) await this.#replay.catchUp(journal)
    const takeover = this.#takeover
    if (!takeover) return
    if (store.tier?.refusal) throw new MqError('notWritable', store.tier.refusal)
    if (!this.#run) {
      if (journal.maxOffset < journal.nextOffset)
        throw new MqError('busy', 'the last changes are not stored yet')
      await this.#replay.catchUp(journal)
      await this.#replay.finish()
    }
    if (scope.isClosed) throw shuttingDown()
    const run = this.#run ?? this.#beginRun(takeover)
    await run.scope.runner().run(run.startupCleanup(takeover.isElected))
    await run.syncBootMark()
    if (scope.isClosed) throw shuttingDown()
    this.refreshRules()
  }

  #beginRun(takeover: Takeover): EngineRun {
    const { rulesOf, state, totals } = this
    const parts = this.#parts
    parts.store.features.use(QUEUES_FORMAT_FEATURE)
    // Enable segments now: replicas may write them only afterwards, and need them to keep queued messages.
    parts.store.features.use(SEGMENTS)
    const nextId = parts.store.queues.existing(QUEUES_TOPIC, MESSAGES_QUEUE_ID)?.nextOffset ?? 0
    const reusesIds = nextId < state.coveredEnd
    if (reusesIds) state.cut(nextId)
    this.epoch++
    this.#run = new EngineRun(
      {
        ...parts,
        rulesOf,
        totals,
        definitions: this.definitions,
        listeners: this.#listeners,
        deadLetter: (queue, message, death) => this.#ownerOf(queue).deadLetter(queue, message, death),
        nowMs: () => this.nowMs,
        failed: () => this.#reload(takeover),
      },
      this.#replay,
      takeover,
    )
    // Replicas must learn of the truncation first, or they could mistake a new message for a removed one.
    if (reusesIds) this.#run.journal.seal()
    return this.#run
  }

  #reload(takeover: Takeover): void {
    const { log, scope } = this.#parts
    log.error({}, 'a change of the queues could not be written; closing their clients and loading them again')
    this.stop()
    this.#replay.clear()
    // Treat the reload like an election, so that transient queues are kept.
    this.#takeover = { ...takeover, isElected: true }
    scope.after(JOURNAL_POLL_MS.used, () => void this.#load())
  }
}
