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
import { type BrowsedMessage, type BrowseRequest, browse, statusOf } from './delivery/queue-reports.ts'
import type { Bases } from './journal/entry-head.ts'
import { JournalReplay } from './journal/journal-replay.ts'
import { MessageLookup } from './journal/message-lookup.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, QUEUES } from './journal/queue-topic.ts'
import type { Queue, QueueShape } from './model/queue.ts'
import { type QueueStatus, QueueTotals } from './model/queue-counts.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { Definitions, QueueListener, QueueOwner } from './model/queue-owner.ts'
import { type DeathReason, PLAIN_RULES, type QueueRules } from './model/queue-rules.ts'
import type { QueueState } from './model/queue-state.ts'
import type { Receiver, Subscription, Taker } from './model/receiver.ts'
import type { SyncNeed } from './model/sync-need.ts'
import type { Publication, Publisher } from './publisher.ts'
import { type EngineParts, Term } from './term.ts'

/** Interval at which a replica reads the journal, and at which a load is tried again. */
const FOLLOW_MS = { used: 250, unused: 2000 } as const

const READ_ONLY = 'the broker is not writable (setting brokerPermission)'

/**
 * Queues whose messages are acknowledged one by one (docs/internals/queues.md). A change is visible at once, and all
 * changes of a synchronous stretch of code are stored atomically. Each throws as `requireTerm`.
 */
export class QueueEngine implements BrokerFeature {
  owner: QueueOwner = { rulesOf: () => PLAIN_RULES, deadLetter: () => false }
  readonly totals = new QueueTotals()
  /** Changes when the state is loaded again, or ids are used again. */
  epoch = 0
  /** Why the last load has failed. */
  problem: string | undefined
  readonly #parts: EngineParts
  /** Undefined until the first use of queues. */
  #term: Term | undefined
  /** See `addOwner`. */
  readonly #privateOwners = new Map<string, QueueOwner>()
  readonly definitions = new Map<number, Definitions>()
  readonly #listeners = new Set<QueueListener>()
  readonly #replay: JournalReplay
  readonly #jobs: StepJobs
  #takeover: Takeover | undefined
  #phase: 'loading' | 'loaded' | 'serving' = 'loading'
  #isReading = false
  #review: StepRunner | undefined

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

  /** At a serving broker, it is ahead of the log. */
  get state(): QueueState {
    return this.#replay.state
  }

  /** Whether the state is complete. That of a replica can be a moment behind its log. */
  get isLoaded(): boolean {
    return this.#phase !== 'loading'
  }

  get isServing(): boolean {
    return this.#phase === 'serving'
  }

  /** Another object after each entry. Undefined while the state may lack a message that the journal keeps. */
  get exactBases(): Bases | undefined {
    const source = this.#term?.journal ?? this.#replay
    return this.isLoaded && source.isExact ? source.bases : undefined
  }

  /** The wall clock without the steps by which it was set. */
  get nowMs(): number {
    return Math.floor(this.#parts.clock.nowMs()) - this.state.shiftMs
  }

  /** Whether the state has all records of the journal before this offset. */
  hasApplied(offset: number): boolean {
    return this.#term !== undefined || this.#replay.offset >= offset
  }

  /** @returns a function that ends the calls */
  listen(listener: QueueListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Must be called before the broker opens. */
  addDefinitions(definitions: Definitions): void {
    if (this.definitions.has(definitions.kind))
      throw new MqError('internal', `two definitions of the queues have the kind ${definitions.kind}`)
    this.definitions.set(definitions.kind, definitions)
  }

  /** Gives a space to another layer than `owner`. Listings of all queues and spaces leave it out. */
  addOwner(space: string, owner: QueueOwner): void {
    this.#privateOwners.set(space, owner)
  }

  readonly rulesOf = (queue: Queue): QueueRules => {
    // the definitions of a replica change without a refresh
    if (!this.#term) return this.#ownerOf(queue).rulesOf(queue)
    queue.rules ??= this.#ownerOf(queue).rulesOf(queue)
    return queue.rules
  }

  /** Asks the owner again for the rules of all queues. With very many, that continues in the background. */
  refreshRules(): void {
    const term = this.#term
    if (!term) return
    this.#review?.stop()
    this.#review = new StepRunner(this.#parts.clock)
    const steps = forEachInSteps(this.state.all(), (queue) => {
      queue.rules = undefined
      term.dispatchers.review(queue)
    })
    this.#review.begin(steps, (error) =>
      this.#parts.log.error({ error: messageOf(error) }, 'could not apply the rules of all queues'),
    )
  }

  /**
   * Runs the long work of a client, such as the return of its messages, in slices. A stop completes it first.
   * @param paused these queues deliver nothing until its end, so that no message overtakes one that returns
   * @returns as `StepJobs.run`
   */
  inSlices(steps: Steps, paused: Iterable<Queue> = []): Promise<void> | undefined {
    const work = this.#jobs.run(steps)
    return work?.then(this.#term?.dispatchers.pause(paused))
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
    if (!this.#term) return
    this.state.shiftMs += Math.round(byMs)
    this.#term.journal.open().facts(this.state)
  }

  stop(): void {
    const term = this.#term
    this.#review?.stop()
    this.#jobs.finish()
    term?.end()
    this.#term = undefined
    this.#phase = 'loading'
  }

  /**
   * @param willStore whether a change follows, which needs the feature level
   * @throws as `requireTerm`
   */
  checkServing(willStore = false): void {
    this.#requireTakeover()
    if (willStore) this.#requireTerm()
  }

  /** Why messages are refused now; undefined if they are accepted. */
  get refusal(): string | undefined {
    return isWritable(this.#parts.settings.brokerPermission) ? this.#parts.store.refusal : READ_ONLY
  }

  /** Whether publishers wait, for the disk or for memory. */
  get isBlocked(): boolean {
    return this.refusal !== undefined || this.#term?.publisher.isBacklogFull === true
  }

  /** A call of `whenStored` covers all changes that are made while this stays the same. */
  get entryNumber(): number {
    return this.#term?.journal.entryNumber ?? -1
  }

  /** Messages below this id can be read. */
  get readableEnd(): number {
    return this.#term?.journal.readableEnd ?? this.state.coveredEnd
  }

  /** Whether the feature level allows the rules that treat stored messages differently than 0.12.0 does. */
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
    return statusOf(queue, this.#term?.dispatchers.find(queue))
  }

  /** Returns the queue of this name if there is one. */
  create(name: string, shape: QueueShape): Queue {
    return this.find(shape.space, name) ?? this.#requireTerm().create(name, shape)
  }

  delete(queue: Queue): void {
    this.#requireTerm().delete(queue)
  }

  /** Removes the ready messages. @returns their number */
  purge(queue: Queue): number {
    return queue.isDeleted ? 0 : this.#requireTerm().dispatchers.purge(queue)
  }

  /** Counts as a use. See `QueueRules.unusedMsMax`. */
  touch(queue: Queue): void {
    this.#term?.dispatchers.touch(queue)
  }

  /**
   * Lets the present messages of a space keep the time to live of their queues. Call this before a change of the rules.
   * It is not sliced, because that change must be in the same entry.
   */
  keepTtls(space: string): void {
    if (this.allowsNewRules) this.#requireTerm().keepTtls(space)
  }

  /** Stores a change of `Definitions`. @param isUrgent whether it is written in this turn */
  define(kind: number, text: string, isUrgent = true): void {
    this.#requireTerm().journal.open(isUrgent).definition(kind, text)
  }

  /**
   * Ends the entry, so that it precedes later records in the log. No operation may be half done.
   * @throws MqError busy, notWritable if the log has not taken it
   */
  seal(): void {
    const { journal } = this.#requireTerm()
    journal.seal()
    if (journal.obstacle) throw journal.obstacle
    if (!journal.isExact) throw new MqError('notWritable', 'a change of the queues could not be written')
  }

  /**
   * @param queues each at most once
   * @param notes 32 bits for each queue, which its readers get with the message
   * @returns false if a full queue has refused the message
   * @throws MqError busy, notWritable, messageIllegal. Nothing has changed then
   */
  publish(message: QueueMessage, queues: readonly Queue[], notes?: readonly number[]): boolean {
    return this.#publisher.publish(message, queues, notes)
  }

  /** For messages that leave another queue. Like dead letters, they may use the spare space of a full disk. */
  moving<Result>(append: () => Result): Result {
    return this.#publisher.moving(append)
  }

  /** For a message that dies before it is in the queue. @returns false if the queue must hold it */
  deadLetter(queue: Queue, message: QueueMessage, reason: DeathReason): boolean {
    return this.#publisher.deadLetter(queue, message, { reason })
  }

  /** Call this before the first of several appends that belong together. @throws as `publish` */
  checkPublish(bytes: number): void {
    this.#publisher.check(bytes)
  }

  /**
   * Notes that the body is the end of that of the message at a log position, as `publish` does for its own record.
   * Publishes that follow at once refer to it. After a `checkPublish`, they are not `busy`.
   */
  shareBody(message: QueueMessage, position: number): void {
    message.storedAt = position
  }

  /**
   * Like `checkPublish`, for several messages: none that `append` publishes is `busy`.
   * @param bytesMax of the largest record
   */
  together<Result>(bytesMax: number, append: () => Result): Result {
    return this.#publisher.together(bytesMax, append)
  }

  /** Only for a queue that has this message, and neither readers, priorities, limits nor expiry. */
  remove(queue: Queue, id: number, bodyBytes: number): void {
    this.#requireTerm().remove(queue, id, bodyBytes)
  }

  /** Valid until the next `reset`. */
  reader(): MessageLookup {
    const { store } = this.#parts
    return new MessageLookup(store, store.queues.queue(store.topic(QUEUES_TOPIC), MESSAGES_QUEUE_ID))
  }

  /** Like `publish`. If it throws, no queue has any of the messages. */
  publishAll(all: readonly Publication[]): boolean {
    return this.#publisher.publishAll(all)
  }

  /** No full queue refuses what `append` publishes, so that a transaction stays whole. */
  beyondLimits<Result>(append: () => Result): Result {
    return this.#publisher.beyondLimits(append)
  }

  /** Whether the queue is full, so that `publish` would refuse the message now. */
  refuses(queue: Queue, message: QueueMessage): boolean {
    return this.#publisher.isFull(queue, message)
  }

  /** Lets `whenStored` cover a record of another topic. Call this before its append, and pass the result there. */
  track(): AppendWaiter {
    const { journal } = this.#requireTerm()
    journal.open()
    return journal
  }

  /**
   * Asks for copies or a local sync of the tracked records.
   * @returns a bit for `whenStored`. Only demands for as many copies share it
   */
  demand(copies: number, needsSync: boolean): number {
    return this.#requireTerm().journal.demand(copies, needsSync)
  }

  /**
   * Calls back when all changes so far are as durable as a message with SEND_OK, which can be at once. Calls with the
   * same `needsSync` get their results in order, unless they wait for a `demand`.
   * @param needsSync whether they must also be synced or on a replica, whatever the flush mode is
   */
  whenStored(callback: (isStored: boolean) => void, needsSync: SyncNeed = false): void {
    if (this.#term) this.#term.journal.whenStored(callback, needsSync)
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
    return this.#requireTerm().dispatchers.subscribe(queue, receiver)
  }

  /** Shows the unacknowledged messages to a browser, and then new ones. The outcomes of its deliveries do nothing. */
  watch(queue: Queue, receiver: Receiver): Subscription {
    return this.#requireTerm().dispatchers.watch(queue, receiver)
  }

  /** Asks for the first message, which can be one that was just published. */
  take(queue: Queue, taker: Taker): void {
    this.#requireTerm().dispatchers.take(queue, taker)
  }

  /**
   * Reads ready messages, and consumes none.
   * @throws AwaitsRepair; the disk's error
   */
  async browse(queue: Queue, request: BrowseRequest): Promise<BrowsedMessage[]> {
    const reader = this.reader()
    const dispatcher = this.#term?.dispatchers.find(queue)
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
    if (!isWritable(this.#parts.settings.brokerPermission)) throw new MqError('notWritable', READ_ONLY)
    return this.#requireTerm().publisher
  }

  /** @throws MqError notMaster, busy, shuttingDown; notSupported below the feature level */
  #requireTerm(): Term {
    return this.#term ?? this.#beginTerm(this.#requireTakeover())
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

  /** Without a journal, this ends before it returns. */
  async #load(): Promise<void> {
    const { scope, store } = this.#parts
    if (this.#isReading || this.isServing) return
    this.#isReading = true
    let journal: ConsumeQueue | undefined
    try {
      journal = store.queues.existing(QUEUES_TOPIC, JOURNAL_QUEUE_ID)
      if (journal) await this.#catchUp(journal)
      this.problem = undefined
      this.#phase = this.#takeover && (this.#term || !journal) ? 'serving' : 'loaded'
    } catch (error) {
      this.#loadFailed(`could not load the queues: ${messageOf(error)}`)
    }
    this.#isReading = false
    if (this.#phase !== 'serving')
      scope.after(journal ? FOLLOW_MS.used : FOLLOW_MS.unused, () => void this.#load())
    else for (const listener of this.#listeners) listener.serving?.(this.#takeover?.isElected === true)
  }

  #loadFailed(problem: string): void {
    const { log, scope } = this.#parts
    if (!scope.isClosed && problem !== this.problem) log.warn({}, `${problem}; retrying`)
    // a process that stops because the state is too large for its heap needs that memory back
    if (scope.isClosed && !this.isLoaded && !this.#term) this.#replay.clear()
    this.problem = problem
  }

  async #catchUp(journal: ConsumeQueue): Promise<void> {
    const { scope, store } = this.#parts
    const { sorted } = store.damage
    if (sorted.isIncomplete) throw new MqError('busy', 'older messages are still being copied')
    // a replica's log can grow while it is read, so only a read that began after the takeover is complete
    if (!this.#takeover) await this.#replay.catchUp(journal)
    const takeover = this.#takeover
    if (!takeover) return
    if (store.tier?.refusal) throw new MqError('notWritable', store.tier.refusal)
    if (!this.#term) {
      if (journal.maxOffset < journal.nextOffset)
        throw new MqError('busy', 'the last changes are not stored yet')
      await this.#replay.catchUp(journal)
      await this.#replay.finish()
    }
    if (scope.isClosed) throw shuttingDown()
    const term = this.#term ?? this.#beginTerm(takeover)
    await term.scope.runner().run(term.tidying(takeover.isElected))
    await term.syncBootMark()
    if (scope.isClosed) throw shuttingDown()
    this.refreshRules()
  }

  #beginTerm(takeover: Takeover): Term {
    const { rulesOf, state, totals } = this
    const parts = this.#parts
    parts.store.features.use(QUEUES)
    // replicas may sort only then, and must not let the queues expire
    parts.store.features.use(SEGMENTS)
    const nextId = parts.store.queues.existing(QUEUES_TOPIC, MESSAGES_QUEUE_ID)?.nextOffset ?? 0
    const reusesIds = nextId < state.coveredEnd
    if (reusesIds) state.cut(nextId)
    this.epoch++
    this.#term = new Term(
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
    // replicas must learn of the cut first, or they could take a new message for a dead one
    if (reusesIds) this.#term.journal.seal()
    return this.#term
  }

  #reload(takeover: Takeover): void {
    const { log, scope } = this.#parts
    log.error({}, 'a change of the queues could not be written; closing their clients and loading them again')
    this.stop()
    this.#replay.clear()
    // as after an election, the process has kept its transient queues
    this.#takeover = { ...takeover, isElected: true }
    scope.after(FOLLOW_MS.used, () => void this.#load())
  }
}
