import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import type { FileGroup } from '../../../../admin/cluster-file/group-entry.ts'
import { Pace } from '../../../../admin/messages/resend/resend.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { BrokerImport, topicsToImport } from './broker-import.ts'
import { type BrokerPairs, brokerPairsOf, keepPairs } from './broker-pairs.ts'
import type { DelayImport } from './delay-import.ts'
import { attempt, type ImportJob } from './import-job.ts'
import { surveyBroker, surveyGroups } from './left-behind.ts'
import { importQueueLists } from './order-import.ts'
import { PartitionImport } from './partition-import.ts'
import { Selection } from './selection.ts'
import { readSource, type SourceBroker } from './source-broker.ts'
import { surveyPops } from './source-pops.ts'
import { TargetBroker } from './target-broker.ts'

/** What a round has found at the source. */
export interface Round {
  /** Without the deliveries of delays that the target has already. */
  readonly messages: number
  readonly offsets: number
  /** See `BrokerImport.openTransactions`. */
  readonly open: readonly string[]
}

/**
 * An import from the moment at which it has learnt its progress from the target. After any error a new one must
 * begin, as it is unknown what the target has stored. All methods throw ClientError.
 */
export class ImportSession {
  readonly pairs: BrokerPairs
  readonly #job: ImportJob
  readonly #brokers: BrokerImport[] = []
  readonly #partitions: PartitionImport
  #sources: readonly SourceBroker[] = []
  #selection: Selection
  #hasQueueLists = false

  private constructor(job: ImportJob, pairs: BrokerPairs) {
    this.#job = job
    this.pairs = pairs
    this.#partitions = new PartitionImport(job, this.#brokers)
    this.#selection = new Selection(job.options, [])
  }

  static async begin(job: ImportJob): Promise<ImportSession> {
    const pairs = await brokerPairsOf(job)
    const session = new ImportSession(job, pairs)
    const targets = pairs.targets.map((broker) => new TargetBroker(job.context.cluster, broker))
    // nothing is changed unless all can import, and the names are right
    await Promise.all(targets.map((target) => target.progress([])))
    await session.#readSources()
    if (job.accepted.size === 0) session.#selection.check()
    job.report.brokers = pairs.names
    job.report.beginAgain()
    if (!job.options.dryRun) await keepPairs(job, pairs)
    const names = { refusedTopics: new Set<string>(), refusedGroups: new Set<string>() }
    for (const target of targets) session.#brokers.push(await BrokerImport.begin(job, target, names))
    return session
  }

  /** Copies what the source has now: topics and groups, messages, and then the offsets of before. */
  async round(): Promise<Round> {
    const { context, options, report } = this.#job
    await this.#readSources()
    const topics = topicsToImport(this.#job, this.#sources, this.#selection)
    const partitions = await this.#partitions.read(this.#sources, topics)
    await this.#eachBroker((broker) => broker.plan(this.#sourcesOf(broker), topics, partitions))
    if (!context.signal.aborted) await this.#createTables()
    const behind = this.#brokers.reduce((sum, broker) => sum + broker.behind, 0)
    const before = options.dryRun ? 0 : report.counts.messages
    if (options.dryRun) report.counts.messages = behind
    else await this.#copyMessages(behind)
    const messages = report.counts.messages - before
    const open = this.#brokers.flatMap(({ openTransactions }) => openTransactions)
    if (context.signal.aborted) return { messages, offsets: 0, open }
    const counts = await this.#eachBroker((broker) => broker.copyOffsets(this.#selection))
    const offsets = counts.reduce((sum, count) => sum + count, 0)
    if (options.dryRun) report.counts.offsets = offsets
    return { messages, offsets, open }
  }

  /**
   * Reports what the import does not take.
   * @returns the chosen groups that have consumers at the source
   */
  async survey(): Promise<string[]> {
    const job = this.#job
    const connected = new Set<string>()
    for (const source of this.#sources)
      await attempt(job, { what: 'broker', name: source.brokerName }, async () => {
        for (const group of await surveyGroups(job, source, this.#selection.groups)) connected.add(group)
        await surveyBroker(job, source, this.#selection)
      })
    for (const broker of this.#brokers.filter((each) => this.#sourcesOf(each).length === 0))
      job.report.leave({
        what: 'broker',
        name: broker.target.broker.brokerName,
        reason:
          'This broker of the target gets no queues. Add them after the move with ternmq topic create --broker. Keys then go to other queues, so let groups that need order finish first.',
      })
    return [...connected]
  }

  /**
   * Takes the pending delays, unless they are to stay, and reports popped messages. A round must have run before, and one must follow.
   * @param connected the result of `survey`
   */
  async takeDelays(connected: readonly string[]): Promise<void> {
    const job = this.#job
    const stay = whyDelaysStay(job, connected)
    const taken: DelayImport[] = []
    for (const broker of this.#brokers)
      for (const source of this.#sourcesOf(broker))
        await attempt(job, { what: 'delays', name: source.brokerName }, async () => {
          const delays = await broker.delaysOf(source, this.#selection)
          await delays.survey()
          await surveyPops(job, source, { groups: this.#selection.groups, inTimers: delays.poppingGroups })
          if (stay !== undefined) delays.leaveAll(stay)
          else if (job.options.dryRun) job.report.counts.delays += delays.count
          else {
            await delays.copy()
            taken.push(delays)
          }
        })
    for (const delays of taken) await delays.settle()
  }

  async #readSources(): Promise<void> {
    const { options, source } = this.#job
    this.#sources = await Promise.all(this.pairs.sources.map((broker) => readSource(source, broker)))
    this.#selection = new Selection(options, this.#sources)
  }

  #sourcesOf({ target }: BrokerImport): SourceBroker[] {
    return this.#sources.filter(
      ({ brokerName }) => this.pairs.names.get(brokerName) === target.broker.brokerName,
    )
  }

  /** Waits for all, so that none is still at work when the next session begins. */
  async #eachBroker<Result>(work: (broker: BrokerImport) => Promise<Result>): Promise<Result[]> {
    const running = this.#brokers.map(work)
    await Promise.allSettled(running)
    return Promise.all(running)
  }

  async #createTables(): Promise<void> {
    const { accepted, report } = this.#job
    const groups = new Map<string, FileGroup>()
    for (const name of this.#selection.groups) {
      const entries = this.#sources.flatMap(({ held }) => entryOf(held.groups, name) ?? [])
      const modes = Object.fromEntries(entries.flatMap((entry) => Object.entries(entry.modes)))
      const unreadable = [...new Set(entries.flatMap((entry) => entry.unreadable))]
      groups.set(name, { ...(entries[0] as FileGroup), modes, unreadable })
    }
    const numbered = await this.#partitions.create()
    const created = await this.#eachBroker((broker) => broker.createTables(groups))
    const newTopics = new Set([...numbered, ...created.flatMap(({ topics }) => topics)]).size
    report.counts.topics += newTopics
    report.counts.groups += new Set(created.flatMap((names) => names.groups)).size
    const placed = this.#brokers.flatMap(({ target, topics }) =>
      topics.map((copy) => ({ brokerName: target.broker.brokerName, copy })),
    )
    for (const { copy } of placed) accepted.add(copy.topic)
    this.#noteOwnQueues(new Set(placed.map(({ copy }) => copy.topic)))
    if (newTopics > 0 || !this.#hasQueueLists) await importQueueLists(this.#job, placed)
    this.#hasQueueLists = true
  }

  /** Producers choose among the queues of all brokers. */
  #noteOwnQueues(topics: ReadonlySet<string>): void {
    for (const topic of topics)
      for (const broker of groupOfTopic(topic) === undefined ? this.#brokers : [])
        if (broker.hasOwnQueues(topic))
          this.#job.report.leave({
            what: 'topic',
            name: `${topic} on ${broker.target.broker.brokerName}`,
            reason:
              'The source does not have these queues, so keys move to other queues, and can overtake their imported messages. If order matters, close them with ternmq topic perm --broker until its groups have finished these.',
          })
  }

  async #copyMessages(total: number): Promise<void> {
    const { context, options } = this.#job
    const pace = new Pace(context, options.rate)
    let read = 0
    const onRead = (count: number): void => {
      read += count
      context.progress(Math.min(read, total), total, 'messages')
    }
    await this.#eachBroker((broker) => broker.copyMessages({ pace, onRead }))
  }
}

/**
 * A delayed message that both clusters deliver has different places in their queues. If a group consumes it at the
 * source, no offset at the target is right. So delays are taken when the consumers have stopped.
 */
function whyDelaysStay({ options }: ImportJob, connected: readonly string[]): string | undefined {
  if (options.delays === 'leave') return 'They stay at the source (--delays leave). A later run takes them.'
  if (options.delays === 'take' || connected.length === 0) return undefined
  return `They stay at the source while it has consumers (${firstFew(connected).join(', ')}). Stop these and run the import again, or use --delays take.`
}
