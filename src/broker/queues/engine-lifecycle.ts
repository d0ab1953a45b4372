import { MqError, messageOf } from '../../base/errors.ts'
import { forEachInSteps, StepJobs, StepRunner, type Steps } from '../../base/steps.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import { SEGMENTS } from '../../store/segments/segment-files.ts'
import type { BrokerFeature, Takeover } from '../tables/lifecycle/broker-feature.ts'
import { shuttingDown } from '../shutting-down.ts'
import type { Bases } from './journal/entry-head.ts'
import { JournalReplay } from './journal/journal-replay.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, QUEUES } from './journal/queue-topic.ts'
import type { Queue } from './model/queue.ts'
import { QueueTotals } from './model/queue-counts.ts'
import type { Definitions, QueueListener, QueueOwner } from './model/queue-owner.ts'
import { PLAIN_RULES, type QueueRules } from './model/queue-rules.ts'
import type { QueueState } from './model/queue-state.ts'
import { type EngineParts, Term } from './term.ts'

/** Interval at which a replica reads the journal, and at which a load is tried again. */
const FOLLOW_MS = { used: 250, unused: 2000 } as const

/** Loads the queues in each role of a broker, and begins a term at a master or leader. */
export abstract class EngineLifecycle implements BrokerFeature {
  owner: QueueOwner = { rulesOf: () => PLAIN_RULES, deadLetter: () => false }
  readonly totals = new QueueTotals()
  /** Changes when the state is loaded again, or ids are used again. */
  epoch = 0
  /** Why the last load has failed. */
  problem: string | undefined
  protected readonly parts: EngineParts
  /** Undefined until the first use of queues. */
  protected term: Term | undefined
  /** See `addOwner`. */
  protected readonly privateOwners = new Map<string, QueueOwner>()
  readonly definitions = new Map<number, Definitions>()
  readonly #listeners = new Set<QueueListener>()
  readonly #replay: JournalReplay
  readonly #jobs: StepJobs
  #takeover: Takeover | undefined
  #phase: 'loading' | 'loaded' | 'serving' = 'loading'
  #isReading = false
  #review: StepRunner | undefined

  constructor(parts: EngineParts) {
    this.parts = parts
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
    const source = this.term?.journal ?? this.#replay
    return this.isLoaded && source.isExact ? source.bases : undefined
  }

  /** The wall clock without the steps by which it was set. */
  get nowMs(): number {
    return Math.floor(this.parts.clock.nowMs()) - this.state.shiftMs
  }

  /** Whether the state has all records of the journal before this offset. */
  hasApplied(offset: number): boolean {
    return this.term !== undefined || this.#replay.offset >= offset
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
    this.privateOwners.set(space, owner)
  }

  readonly rulesOf = (queue: Queue): QueueRules => {
    // the definitions of a replica change without a refresh
    if (!this.term) return this.#ownerOf(queue).rulesOf(queue)
    queue.rules ??= this.#ownerOf(queue).rulesOf(queue)
    return queue.rules
  }

  /** Asks the owner again for the rules of all queues. With very many, that continues in the background. */
  refreshRules(): void {
    const { term } = this
    if (!term) return
    this.#review?.stop()
    this.#review = new StepRunner(this.parts.clock)
    const steps = forEachInSteps(this.state.all(), (queue) => {
      queue.rules = undefined
      term.dispatchers.review(queue)
    })
    this.#review.begin(steps, (error) =>
      this.parts.log.error({ error: messageOf(error) }, 'could not apply the rules of all queues'),
    )
  }

  /**
   * Runs the long work of a client, such as the return of its messages, in slices. A stop completes it first.
   * @param paused these queues deliver nothing until its end, so that no message overtakes one that returns
   * @returns as `StepJobs.run`
   */
  inSlices(steps: Steps, paused: Iterable<Queue> = []): Promise<void> | undefined {
    const work = this.#jobs.run(steps)
    return work?.then(this.term?.dispatchers.pause(paused))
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
    if (!this.term) return
    this.state.shiftMs += Math.round(byMs)
    this.term.journal.open().facts(this.state)
  }

  stop(): void {
    const { term } = this
    this.#review?.stop()
    this.#jobs.finish()
    term?.end()
    this.term = undefined
    this.#phase = 'loading'
  }

  /**
   * @param willStore whether a change follows, which needs the feature level
   * @throws as `requireTerm`
   */
  checkServing(willStore = false): void {
    this.#requireTakeover()
    if (willStore) this.requireTerm()
  }

  /** @throws MqError notMaster, busy, shuttingDown; notSupported below the feature level */
  protected requireTerm(): Term {
    return this.term ?? this.#beginTerm(this.#requireTakeover())
  }

  #requireTakeover(): Takeover {
    if (this.parts.scope.isClosed) throw shuttingDown()
    if (!this.#takeover)
      throw new MqError('notMaster', 'this broker is a replica: only its master serves queues')
    if (!this.isServing) throw new MqError('busy', this.problem ?? 'the queues are being loaded. Try again')
    return this.#takeover
  }

  #ownerOf({ shape }: Queue): QueueOwner {
    return this.privateOwners.get(shape.space) ?? this.owner
  }

  /** Without a journal, this ends before it returns. */
  async #load(): Promise<void> {
    const { scope, store } = this.parts
    if (this.#isReading || this.isServing) return
    this.#isReading = true
    let journal: ConsumeQueue | undefined
    try {
      journal = store.queues.existing(QUEUES_TOPIC, JOURNAL_QUEUE_ID)
      if (journal) await this.#catchUp(journal)
      this.problem = undefined
      this.#phase = this.#takeover && (this.term || !journal) ? 'serving' : 'loaded'
    } catch (error) {
      this.#loadFailed(`could not load the queues: ${messageOf(error)}`)
    }
    this.#isReading = false
    if (this.#phase !== 'serving')
      scope.after(journal ? FOLLOW_MS.used : FOLLOW_MS.unused, () => void this.#load())
    else for (const listener of this.#listeners) listener.serving?.(this.#takeover?.isElected === true)
  }

  #loadFailed(problem: string): void {
    const { log, scope } = this.parts
    if (!scope.isClosed && problem !== this.problem) log.warn({}, `${problem}; retrying`)
    // a process that stops because the state is too large for its heap needs that memory back
    if (scope.isClosed && !this.isLoaded && !this.term) this.#replay.clear()
    this.problem = problem
  }

  async #catchUp(journal: ConsumeQueue): Promise<void> {
    const { scope, store } = this.parts
    const { sorted } = store.damage
    if (sorted.isIncomplete) throw new MqError('busy', 'older messages are still being copied')
    // a replica's log can grow while it is read, so only a read that began after the takeover is complete
    if (!this.#takeover) await this.#replay.catchUp(journal)
    const takeover = this.#takeover
    if (!takeover) return
    if (store.tier?.refusal) throw new MqError('notWritable', store.tier.refusal)
    if (!this.term) {
      if (journal.maxOffset < journal.nextOffset)
        throw new MqError('busy', 'the last changes are not stored yet')
      await this.#replay.catchUp(journal)
      await this.#replay.finish()
    }
    if (scope.isClosed) throw shuttingDown()
    const term = this.term ?? this.#beginTerm(takeover)
    await term.scope.runner().run(term.tidying(takeover.isElected))
    await term.syncBootMark()
    if (scope.isClosed) throw shuttingDown()
    this.refreshRules()
  }

  #beginTerm(takeover: Takeover): Term {
    const { parts, rulesOf, state, totals } = this
    parts.store.features.use(QUEUES)
    // replicas may sort only then, and must not let the queues expire
    parts.store.features.use(SEGMENTS)
    const nextId = parts.store.queues.existing(QUEUES_TOPIC, MESSAGES_QUEUE_ID)?.nextOffset ?? 0
    const reusesIds = nextId < state.coveredEnd
    if (reusesIds) state.cut(nextId)
    this.epoch++
    this.term = new Term(
      {
        ...{ ...parts, rulesOf, totals, definitions: this.definitions, listeners: this.#listeners },
        deadLetter: (queue, message, death) => this.#ownerOf(queue).deadLetter(queue, message, death),
        nowMs: () => this.nowMs,
        failed: () => this.#reload(takeover),
      },
      this.#replay,
      takeover,
    )
    // replicas must learn of the cut first, or they could take a new message for a dead one
    if (reusesIds) this.term.journal.seal()
    return this.term
  }

  #reload(takeover: Takeover): void {
    const { log, scope } = this.parts
    log.error({}, 'a change of the queues could not be written; closing their clients and loading them again')
    this.stop()
    this.#replay.clear()
    // as after an election, the process has kept its transient queues
    this.#takeover = { ...takeover, isElected: true }
    scope.after(FOLLOW_MS.used, () => void this.#load())
  }
}
