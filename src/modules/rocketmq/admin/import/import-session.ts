import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import type { FileGroup } from '../../../../admin/cluster-file/group-entry.ts'
import { StepRateLimiter } from '../../../../admin/messages/resend/resend.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { BrokerImport, topicsToImport } from './broker-import.ts'
import { type BrokerPairs, brokerPairsOf, storePairs } from './broker-pairs.ts'
import type { DelayImport } from './delay-import.ts'
import { attemptOrReport, type ImportJob } from './import-job.ts'
import { inspectSourceGroups, reportUnimportedData } from './left-behind.ts'
import { reportModuleData } from './module-data.ts'
import { importQueueLists } from './order-import.ts'
import { PartitionImport } from './partition-import.ts'
import { ImportSelection } from './selection.ts'
import { readSource, type SourceBroker } from './source-broker.ts'
import { reportUnackedPops } from './source-pops.ts'
import { TargetBroker } from './target-broker.ts'

/** The result of one copy round of an import. */
export interface RoundResult {
  /** Number of copied messages, without the source's deliveries of delayed messages that were imported as timers. */
  readonly messages: number
  readonly offsets: number
  /** The open Kafka transactions that stop the copy of a queue, as `topic broker/queue@offset`. */
  readonly open: readonly string[]
}

/** Imports the users. @returns whether messages may be copied */
type UserCheck = (pairs: BrokerPairs) => Promise<boolean>

/**
 * One attempt of an import, which starts by reading its progress from the target. After any error a new session must
 * begin, because what the target has stored is unknown. All methods throw ClientError.
 */
export class ImportSession {
  readonly pairs: BrokerPairs
  /** Whether the check before the messages of a new topic has failed. No messages are copied then. */
  isBlocked = false
  readonly #job: ImportJob
  readonly #checkUsers: UserCheck
  /** The source's topics at the last check of the users, or earlier. */
  #checkedTopics: ReadonlySet<string> = new Set()
  readonly #brokers: BrokerImport[] = []
  readonly #partitions: PartitionImport
  #sources: readonly SourceBroker[] = []
  #selection: ImportSelection
  #hasQueueLists = false

  private constructor(job: ImportJob, pairs: BrokerPairs, checkUsers: UserCheck) {
    this.#checkUsers = checkUsers
    this.#job = job
    this.pairs = pairs
    this.#partitions = new PartitionImport(job, this.#brokers)
    this.#selection = new ImportSelection(job.options, [])
  }

  static async begin(job: ImportJob, checkUsers: UserCheck): Promise<ImportSession> {
    const pairs = await brokerPairsOf(job)
    const session = new ImportSession(job, pairs, checkUsers)
    const targets = pairs.targets.map((broker) => new TargetBroker(job.context.cluster, broker))
    // Before any change, check that all targets support imports and that the selected names exist.
    await Promise.all(targets.map((target) => target.progress([])))
    await session.#readSources()
    session.#checkedTopics = session.#sourceTopics
    if (job.accepted.size === 0) session.#selection.check()
    job.report.brokers = pairs.names
    job.report.resetForNewSession()
    if (!job.options.dryRun) await storePairs(job, pairs)
    const names = { refusedTopics: new Set<string>(), refusedGroups: new Set<string>() }
    for (const target of targets) session.#brokers.push(await BrokerImport.begin(job, target, names))
    return session
  }

  /** Copies the source's current topics and groups. */
  async copyTables(): Promise<void> {
    await this.#readSources()
    const topics = topicsToImport(this.#job, this.#sources, this.#selection)
    const partitions = await this.#partitions.read(this.#sources, topics)
    await this.#eachBroker((broker) => broker.plan(this.#sourcesOf(broker), topics, partitions))
    if (!this.#job.context.signal.aborted) await this.#createTables()
  }

  /** Copies the tables, then messages, then the offsets read at the round's start. */
  async copyRound(): Promise<RoundResult> {
    const { context, options, report } = this.#job
    await this.copyTables()
    // A topic can be as new as the Deny that protects it, so that must reach the target before its messages.
    const topics = this.#sourceTopics
    if (!options.dryRun && [...topics].some((topic) => !this.#checkedTopics.has(topic)))
      this.isBlocked ||= !(await this.#checkUsers(this.pairs))
    this.#checkedTopics = topics
    if (this.isBlocked) return { messages: 0, offsets: 0, open: [] }
    const behind = this.#brokers.reduce((sum, broker) => sum + broker.remainingCount, 0)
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
   * Reports what the import leaves out.
   * @returns the chosen groups that have consumers at the source
   */
  async reportLeftBehind(): Promise<string[]> {
    const job = this.#job
    const connected = new Set<string>()
    for (const source of this.#sources)
      await attemptOrReport(job, { what: 'broker', name: source.brokerName }, async () => {
        for (const group of await inspectSourceGroups(job, source, this.#selection.groups))
          connected.add(group)
        await reportUnimportedData(job, source, this.#selection)
        for (const broker of this.#brokers)
          if (this.#sourcesOf(broker).includes(source)) await reportModuleData(job, source, broker.target)
      })
    for (const broker of this.#brokers.filter((each) => this.#sourcesOf(each).length === 0))
      job.report.addSkipped({
        what: 'broker',
        name: broker.target.broker.brokerName,
        reason:
          'This broker of the target gets no queues. Add them after the move with ternmq topic create --broker. Keys then go to other queues, so let groups that need order finish first.',
      })
    return [...connected]
  }

  /**
   * Imports pending delayed messages unless they must stay, and reports popped messages. Call between two rounds.
   * @param connected the result of `reportLeftBehind`
   */
  async importDelays(connected: readonly string[]): Promise<void> {
    const job = this.#job
    const stay = whyDelaysStay(job, connected)
    const taken: DelayImport[] = []
    for (const broker of this.#brokers)
      for (const source of this.#sourcesOf(broker))
        await attemptOrReport(job, { what: 'delays', name: source.brokerName }, async () => {
          const delays = await broker.delaysOf(source, this.#selection)
          await delays.scan()
          await reportUnackedPops(job, source, {
            groups: this.#selection.groups,
            inTimers: delays.poppingGroups,
          })
          if (stay !== undefined) delays.reportAllSkipped(stay)
          else if (job.options.dryRun) job.report.counts.delays += delays.count
          else {
            await delays.copy()
            taken.push(delays)
          }
        })
    for (const delays of taken) await delays.awaitImminentTimers()
  }

  async #readSources(): Promise<void> {
    const { options, source } = this.#job
    this.#sources = await Promise.all(this.pairs.sources.map((broker) => readSource(source, broker)))
    this.#selection = new ImportSelection(options, this.#sources)
  }

  get #sourceTopics(): Set<string> {
    return new Set(this.#sources.flatMap(({ held }) => Object.keys(held.topics)))
  }

  #sourcesOf({ target }: BrokerImport): SourceBroker[] {
    return this.#sources.filter(
      ({ brokerName }) => this.pairs.names.get(brokerName) === target.broker.brokerName,
    )
  }

  /** Runs `work` on each broker. Waits for all even after a failure, so none overlaps with the next session. */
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
    this.#reportExtraQueues(new Set(placed.map(({ copy }) => copy.topic)))
    if (newTopics > 0 || !this.#hasQueueLists) await importQueueLists(this.#job, placed)
    this.#hasQueueLists = true
  }

  /** Reports target queues that the source lacks: producers also choose those, so keys move to other queues. */
  #reportExtraQueues(topics: ReadonlySet<string>): void {
    for (const topic of topics)
      for (const broker of groupOfTopic(topic) === undefined ? this.#brokers : [])
        if (broker.hasOwnQueues(topic))
          this.#job.report.addSkipped({
            what: 'topic',
            name: `${topic} on ${broker.target.broker.brokerName}`,
            reason:
              'The source does not have these queues, so keys move to other queues, and can overtake their imported messages. If order matters, close them with ternmq topic perm --broker until its groups have finished these.',
          })
  }

  async #copyMessages(total: number): Promise<void> {
    const { context, options } = this.#job
    const pace = new StepRateLimiter(context, options.rate)
    let read = 0
    const onRead = (count: number): void => {
      read += count
      context.progress(Math.min(read, total), total, 'messages')
    }
    await this.#eachBroker((broker) => broker.copyMessages({ pace, onRead }))
  }
}

/**
 * Returns why delayed messages are not imported, if so. Both clusters would deliver them, at different offsets, so a
 * group that still consumes at the source would get wrong target offsets. Consumers must stop first.
 */
function whyDelaysStay({ options }: ImportJob, connected: readonly string[]): string | undefined {
  if (options.delays === 'leave') return 'They stay at the source (--delays leave). A later run takes them.'
  if (options.delays === 'take' || connected.length === 0) return undefined
  return `They stay at the source while it has consumers (${firstFew(connected).join(', ')}). Stop these and run the import again, or use --delays take.`
}
