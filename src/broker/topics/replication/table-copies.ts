import { readFile, replaceFile } from '../../../base/atomic-file.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Disk, Logger } from '../../../base/host.ts'
import type { Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../../../protocol/json/lazy-json.ts'
import type { SlaveCommit } from '../../../protocol/model/slave-commit.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { Metadata } from '../../tables/metadata/metadata.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { ConsumerOffsets } from '../offsets/consumer-offsets.ts'
import type { OffsetQueries } from '../offsets/offset-queries.ts'
import { commitOf, type SlaveCommits } from '../offsets/slave-commits.ts'
import { TIMER_CHECK_FILE } from './timer-rocketmq.ts'

/** Name of a pseudo table that sends slaves the deleted topics, and the names of the tables that are sent next. */
const DELETED_TOPICS = 'deletedTopics'

/**
 * Prefix of the line that precedes a topic deletion, with the topic and the log end. A slave needs the log end, because
 * its log can be behind and still receive messages of the deleted topic.
 */
const DELETION_PREFIX = 'z'

/** Prefix of the journal line that deletes a topic. */
const TOPIC_DELETED_PREFIX = 't-'

/** File with the timer progress of a store that RocketMQ has written (docs/protocol/storage.md). */
const TIMER_PROGRESS = 'timercheck'

interface TableCopiesParts {
  readonly disk: Disk
  readonly log: Logger
  readonly metadata: Metadata
  readonly offsets: ConsumerOffsets
  readonly ownCommits: SlaveCommits
  readonly queries: OffsetQueries
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly groups: SubscriptionGroupTable
  readonly topics: TopicTable
  readonly addWork: (callback: () => void) => void
}

/** Replicates a broker's metadata tables: exports them at a master, and applies them at a slave. */
export class TableCopies {
  readonly #parts: TableCopiesParts
  /** The journal lines of this turn, which are not sent yet. */
  #unsentLines: string[] = []
  /** Whether this slave has received its first topic table, but not yet the offset table that follows it. */
  #awaitsOffsets = false
  #onLines: ((lines: string, isBorder: boolean) => void) | undefined

  constructor(parts: TableCopiesParts) {
    this.#parts = parts
  }

  /** Whether the master's offsets have been copied, so that a group without an offset here had none there. */
  get hasOffsets(): boolean {
    return this.#parts.topics.isFound && !this.#awaitsOffsets
  }

  /** A counter that grows with each table change that slaves get. */
  get changeCount(): number {
    return this.#parts.metadata.changeCount
  }

  /** Returns the contents of all metadata tables by name, to send to a slave. */
  contents(): (readonly [string, Buffer | FastJsonObject])[] {
    // Send pending changes first. Otherwise they would follow tables that already include them.
    this.#flush()
    const { metadata, settings, store } = this.#parts
    const deleted = new LazyList(
      mapLazily([...store.deletions.all], ([topic, logEnd]) => ({ topic, logEnd })),
    )
    const timers = readFile(this.#parts.disk, this.#timerProgressPath)
    const tables = metadata.contents()
    // Never mark a Raft member's list of deleted topics as complete: it replays old snapshots, which lack later ones.
    const complete = settings.isRaftMember ? undefined : { logStart: store.expiredEnd }
    return [
      [DELETED_TOPICS, { deleted, ...complete, tables: tables.map(([name]) => name) }],
      ...(timers ? [[TIMER_PROGRESS, timers] as const] : []),
      ...tables,
    ]
  }

  /**
   * Subscribes to all table changes. The changes of one turn arrive together.
   * @returns a function that unsubscribes
   */
  follow(
    onLines: (lines: string, isBorder: boolean) => void,
    onTable: (name: string, content: Buffer) => void,
  ): () => void {
    const { addWork, metadata, store, topics } = this.#parts
    this.#onLines = onLines
    metadata.onLine = (line) => {
      if (this.#unsentLines.length === 0) addWork(this.#flush)
      const isDeletion = line.startsWith(TOPIC_DELETED_PREFIX)
      if (isDeletion)
        this.#unsentLines.push(
          `${DELETION_PREFIX}${line.slice(TOPIC_DELETED_PREFIX.length)} ${store.log.end}`,
        )
      this.#unsentLines.push(line)
    }
    // Send a deletion at once: slaves must have it before messages of a new topic with the same name.
    topics.onDeleted = () => this.#passOn(true)
    metadata.onContent = onTable
    store.deletions.onLowered = () => {
      const deleted = Array.from(store.deletions.all, ([topic, logEnd]) => ({ topic, logEnd }))
      onTable(DELETED_TOPICS, fastJsonBytes({ deleted }))
    }
    return () => {
      store.deletions.onLowered = () => undefined
      topics.onDeleted = () => undefined
      metadata.onLine = undefined
      metadata.onContent = undefined
      this.#onLines = undefined
      this.#unsentLines = []
    }
  }

  readonly #flush = (): void => this.#passOn(false)

  #passOn(isBorder: boolean): void {
    if (this.#unsentLines.length === 0) return
    const lines = this.#unsentLines
    this.#unsentLines = []
    this.#onLines?.([...lines, ...this.#parts.metadata.versionsAfter(lines)].join('\n'), isBorder)
  }

  /** The lifecycle hooks. They are a separate object, as the hook `follow` would clash with the method `follow`. */
  readonly feature: BrokerFeature = {
    follow: (kind) => {
      if (kind === 'slave') this.#recordSlaveCommits()
    },
    // A new master already has the commits from its time as a slave in its offset table.
    start: () => this.ownCommitsSent(this.ownCommits()),
  }

  /** Begins to remember offsets that clients commit at this slave. */
  #recordSlaveCommits(): void {
    const { metadata, ownCommits } = this.#parts
    metadata.onLine = (line) => {
      const commit = line.startsWith('o+') ? commitOf(line.slice(2)) : undefined
      if (commit && commit.offset >= 0) ownCommits.add({ ...commit, resetCount: this.#resetCountOf(commit) })
    }
  }

  /**
   * Parses a table from the master in steps, and returns a function that replaces the local one.
   * @param logEnd end of the log of a master that does not report deleted topics
   * @throws MqError badBody
   */
  *prepare(name: string, content: Buffer, logEnd = 0): Steps<() => void> {
    const { metadata, offsets, store, topics } = this.#parts
    if (name === DELETED_TOPICS) {
      const fields = yield* JsonFields.ofFileInSteps(content, 'deleted topics')
      const deletions = decodeDeletions(fields)
      // TernMQ 0.2.0 sends no table names.
      const names = fields.has('tables') ? fields.texts('tables') : undefined
      const logStart = fields.has('logStart') ? fields.integer('logStart') : undefined
      return () => {
        store.deletions.correct(deletions, logStart)
        this.#deleteQueues(deletions)
        if (names) metadata.clearExcept(names)
      }
    }
    if (name === TIMER_PROGRESS) return () => void this.#saveTimerProgress(content)
    const take = yield* metadata.prepare(name, content)
    return () => {
      const before = logEnd > 0 && name === topics.fileName ? topics.all() : []
      const isFirst = name === topics.fileName && !topics.isFound
      take()
      this.#awaitsOffsets = isFirst || (this.#awaitsOffsets && name !== offsets.fileName)
      const deleted = before.filter(({ isDeleted }) => isDeleted)
      if (deleted.length > 0) this.#deleteQueues(new Map(deleted.map((topic) => [topic.name, logEnd])))
      if (name === topics.fileName)
        store.deletions.settleUndeleted((topic) => topics.get(topic) !== undefined)
      // Reapply this slave's own commits, which the master's table does not have yet.
      if (name === offsets.fileName) this.takeCommits(this.ownCommits())
    }
  }

  /** Loads the tables of a lost master from its files and journals. */
  *takeSaved(saved: {
    readonly deletions: ReadonlyMap<string, number>
    readonly contentOf: (fileName: string) => Buffer | undefined
    readonly lines: readonly Buffer[]
  }): Steps {
    const { metadata } = this.#parts
    this.#deleteQueues(saved.deletions)
    for (const { fileName } of metadata.tables) {
      const content = saved.contentOf(fileName)
      if (content) (yield* this.prepare(fileName, content))()
    }
    for (const line of saved.lines) yield* metadata.applySaved(line)
    this.takeCommits(this.ownCommits())
  }

  /** Runs steps, and saves their table changes together at the end (`Metadata.asOneChange`). */
  asOneChange(steps: Steps): Steps {
    return this.#parts.metadata.asOneChange(steps)
  }

  /** Checks that a replicated change is for a known table. @throws MqError storeTooNew if it is not */
  check(change: { readonly table: string } | { readonly lines: string }): void {
    const { metadata } = this.#parts
    if ('lines' in change) {
      for (const line of change.lines.split('\n'))
        if (line[0] !== DELETION_PREFIX) metadata.tableChangedBy(line)
    } else if (change.table !== DELETED_TOPICS && change.table !== TIMER_PROGRESS)
      metadata.tableNamed(change.table)
  }

  /** Applies journal lines from the master to the local tables. */
  apply(text: string): void {
    const lines = text.split('\n')
    let hasDeleted = false
    for (const line of lines) {
      if (line[0] !== DELETION_PREFIX) this.#parts.metadata.apply(line)
      else if (!hasDeleted) {
        // The master has deleted these topics together, so delete them with a single sync.
        this.#deleteQueues(new Map(lines.filter((each) => each[0] === DELETION_PREFIX).map(deletionOf)))
        hasDeleted = true
      }
    }
  }

  /** Offsets that clients have committed at this slave, and that the master does not have. */
  ownCommits(): readonly SlaveCommit[] {
    const { ownCommits } = this.#parts
    ownCommits.remove(ownCommits.list().filter((commit) => this.#isBeforeReset(commit)))
    return ownCommits.list()
  }

  /** Forgets commits of this slave that the master has now applied. */
  ownCommitsSent(commits: readonly SlaveCommit[]): void {
    this.#parts.ownCommits.remove(commits)
  }

  /**
   * Applies offsets that clients have committed at a slave, unless they are lower. Ignores offsets beyond a queue's
   * end, and those from before an admin's reset, because the group would miss messages.
   */
  takeCommits(commits: readonly SlaveCommit[]): void {
    const { groups, log, offsets, queries } = this.#parts
    const current = commits.filter((commit) => !this.#isBeforeReset(commit))
    for (const group of new Set(current.map((commit) => commit.group)))
      try {
        // The group may have begun to consume at the slave, so create it if necessary.
        groups.getOrCreate(group)
      } catch (error) {
        log.warn(
          { group, error: messageOf(error) },
          'a slave has offsets of a group that does not exist here',
        )
      }
    for (const { group, offset, queueId, topic } of current) {
      if (offset > queries.consumableEnd({ topic, queueId })) continue
      // Drop the pending offset reset, because the slave has already applied it to the group's consumer.
      offsets.takeReset(group, topic, queueId)
      const known = offsets.of(group, topic)
      if (offset > (known.get(queueId) ?? -1)) known.commit(queueId, offset)
    }
  }

  /** Whether a commit predates an offset reset. A slave accepts commits only after applying all resets it knows. */
  #isBeforeReset(commit: SlaveCommit): boolean {
    const { group, queueId, resetCount, topic } = commit
    if (resetCount === undefined) return this.#parts.offsets.hasReset(group, topic, queueId)
    return resetCount < this.#resetCountOf(commit)
  }

  #resetCountOf({ group, topic }: SlaveCommit): number {
    return this.#parts.offsets.resetCountOf(group, topic)
  }

  get #timerProgressPath(): string {
    return TIMER_CHECK_FILE.pathIn(this.#parts.store.settings.rootDir)
  }

  async #saveTimerProgress(content: Buffer): Promise<void> {
    const { disk, log } = this.#parts
    try {
      await replaceFile(disk, this.#timerProgressPath, content)
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not save the progress of the timers of the master')
    }
  }

  #deleteQueues(deletions: ReadonlyMap<string, number>): void {
    const { store, topics } = this.#parts
    for (const topic of store.deletions.copy(deletions)) topics.queuesDeleted(topic)
  }
}

function deletionOf(line: string): [topic: string, logEnd: number] {
  const [topic = '', logEnd] = line.slice(1).split(' ')
  return [topic, Number(logEnd)]
}

function decodeDeletions(fields: JsonFields): Map<string, number> {
  return new Map(fields.objects('deleted', (each) => [each.text('topic'), each.integer('logEnd')] as const))
}
