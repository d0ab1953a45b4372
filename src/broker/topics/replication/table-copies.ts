import { readFile, replaceFile } from '../../../base/atomic-file.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Disk, Logger } from '../../../base/host.ts'
import type { Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList, mapped } from '../../../protocol/json/lazy-json.ts'
import type { OwnCommit } from '../../../protocol/model/own-commit.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { Metadata } from '../../tables/metadata/metadata.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { ConsumerOffsets } from '../offsets/consumer-offsets.ts'
import type { OffsetQueries } from '../offsets/offset-queries.ts'
import { commitOf, type OwnCommits } from '../offsets/own-commits.ts'
import { TIMER_CHECK_FILE } from './timer-rocketmq.ts'

/** Name under which slaves get the deleted topics, and the names of the tables that follow. */
const DELETED_TOPICS = 'deletedTopics'

/**
 * First letter of the line before the deletion of a topic: its name, and the end of the log. The
 * log of a slave can be behind, and messages of the deleted topic are still to come then.
 */
const DELETION = 'z'

/** First letters of the line of a deleted topic. */
const TOPIC_DELETED = 't-'

/** Progress of RocketMQ's timers, if it has written this store (docs/protocol/storage.md). */
const TIMER_PROGRESS = 'timercheck'

interface Parts {
  readonly disk: Disk
  readonly log: Logger
  readonly metadata: Metadata
  readonly offsets: ConsumerOffsets
  readonly ownCommits: OwnCommits
  readonly queries: OffsetQueries
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly groups: SubscriptionGroupTable
  readonly topics: TopicTable
  readonly addWork: (callback: () => void) => void
}

/** The tables of a broker as its slaves copy them. */
export class TableCopies {
  readonly #parts: Parts
  /** Changes of this turn. */
  #lines: string[] = []
  /** Whether this slave has got its first topics, but not the offsets that follow them. */
  #awaitsOffsets = false
  #onLines: ((lines: string, isBorder: boolean) => void) | undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether a group without an offset here had none at the master, when that was last copied. */
  get hasOffsets(): boolean {
    return this.#parts.topics.isFound && !this.#awaitsOffsets
  }

  /** See `Metadata.changeCount`. */
  get changeCount(): number {
    return this.#parts.metadata.changeCount
  }

  /** All tables, by name. */
  contents(): (readonly [string, Buffer | FastJsonObject])[] {
    // otherwise, changes that the tables include would follow them
    this.#flush()
    const { metadata, settings, store } = this.#parts
    const deleted = new LazyList(mapped([...store.deletions.all], ([topic, logEnd]) => ({ topic, logEnd })))
    const timers = readFile(this.#parts.disk, this.#timerProgressPath)
    const tables = metadata.contents()
    // a Raft member replays old snapshots, which lack its later deletions
    const complete = settings.isRaftMember ? undefined : { logStart: store.expiredEnd }
    return [
      [DELETED_TOPICS, { deleted, ...complete, tables: tables.map(([name]) => name) }],
      ...(timers ? [[TIMER_PROGRESS, timers] as const] : []),
      ...tables,
    ]
  }

  /**
   * Passes on all changes, those of a turn together.
   * @returns stops it
   */
  follow(
    onLines: (lines: string, isBorder: boolean) => void,
    onTable: (name: string, content: Buffer) => void,
  ): () => void {
    const { addWork, metadata, store, topics } = this.#parts
    this.#onLines = onLines
    metadata.onLine = (line) => {
      if (this.#lines.length === 0) addWork(this.#flush)
      const isDeletion = line.startsWith(TOPIC_DELETED)
      if (isDeletion) this.#lines.push(`${DELETION}${line.slice(TOPIC_DELETED.length)} ${store.log.end}`)
      this.#lines.push(line)
    }
    // slaves must know it before they get messages of a new topic with this name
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
      this.#lines = []
    }
  }

  readonly #flush = (): void => this.#passOn(false)

  #passOn(isBorder: boolean): void {
    if (this.#lines.length === 0) return
    const lines = this.#lines
    this.#lines = []
    this.#onLines?.([...lines, ...this.#parts.metadata.versionsAfter(lines)].join('\n'), isBorder)
  }

  /** The class has another `follow`, so its hooks are in this field. */
  readonly feature: BrokerFeature = {
    follow: (kind) => {
      if (kind === 'slave') this.#noteOwnCommits()
    },
    // a master has the commits of its time as a slave in its own table
    start: () => this.ownCommitsSent(this.ownCommits()),
  }

  /** Begins to remember offsets that clients commit at this slave. */
  #noteOwnCommits(): void {
    const { metadata, ownCommits } = this.#parts
    metadata.onLine = (line) => {
      const commit = line.startsWith('o+') ? commitOf(line.slice(2)) : undefined
      if (commit && commit.offset >= 0) ownCommits.add({ ...commit, resetCount: this.#resetCountOf(commit) })
    }
  }

  /**
   * Prepares to replace a table with that of the master: see `LargeTable`.
   * @param logEnd end of the log of a master that does not report deleted topics
   * @throws MqError badBody
   */
  *prepare(name: string, content: Buffer, logEnd = 0): Steps<() => void> {
    const { metadata, offsets, store, topics } = this.#parts
    if (name === DELETED_TOPICS) {
      const fields = yield* JsonFields.readingFile(content, 'deleted topics')
      const deletions = decodeDeletions(fields)
      // TernMQ 0.2.0 sends no names
      const names = fields.has('tables') ? fields.texts('tables') : undefined
      const logStart = fields.has('logStart') ? fields.integer('logStart') : undefined
      return () => {
        store.deletions.correct(deletions, logStart)
        this.#deleteQueues(deletions)
        if (names) metadata.clearExcept(names)
      }
    }
    if (name === TIMER_PROGRESS) return () => void this.#keepTimerProgress(content)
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
      // commits that the master gets a little later
      if (name === offsets.fileName) this.takeCommits(this.ownCommits())
    }
  }

  /** Takes the tables of a lost master from its files and journals. */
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

  /** See `Metadata.asOneChange`. */
  asOneChange(steps: Steps): Steps {
    return this.#parts.metadata.asOneChange(steps)
  }

  /** @throws MqError storeTooNew if this version does not have a table */
  check(change: { readonly table: string } | { readonly lines: string }): void {
    const { metadata } = this.#parts
    if ('lines' in change) {
      for (const line of change.lines.split('\n')) if (line[0] !== DELETION) metadata.tableChangedBy(line)
    } else if (change.table !== DELETED_TOPICS && change.table !== TIMER_PROGRESS)
      metadata.tableNamed(change.table)
  }

  /** Applies changes of the master. */
  apply(text: string): void {
    const lines = text.split('\n')
    let hasDeleted = false
    for (const line of lines) {
      if (line[0] !== DELETION) this.#parts.metadata.apply(line)
      else if (!hasDeleted) {
        // the master has deleted them together, so one sync serves all
        this.#deleteQueues(new Map(lines.filter((each) => each[0] === DELETION).map(deletionOf)))
        hasDeleted = true
      }
    }
  }

  /** Offsets that clients have committed at this slave, and that the master does not have. */
  ownCommits(): readonly OwnCommit[] {
    const { ownCommits } = this.#parts
    ownCommits.remove(ownCommits.list().filter((commit) => this.#isBeforeReset(commit)))
    return ownCommits.list()
  }

  /** The master has taken over these offsets. */
  ownCommitsSent(commits: readonly OwnCommit[]): void {
    this.#parts.ownCommits.remove(commits)
  }

  /**
   * Takes over offsets that clients have committed at a slave, unless they are older. Ignores those
   * beyond the end of a queue, and those of a group that an admin has moved since, as the group
   * would miss messages.
   */
  takeCommits(commits: readonly OwnCommit[]): void {
    const { groups, log, offsets, queries } = this.#parts
    const current = commits.filter((commit) => !this.#isBeforeReset(commit))
    for (const group of new Set(current.map((commit) => commit.group)))
      try {
        // the group can have begun to consume at the slave
        groups.forUse(group)
      } catch (error) {
        log.warn(
          { group, error: messageOf(error) },
          'a slave has offsets of a group that does not exist here',
        )
      }
    for (const { group, offset, queueId, topic } of current) {
      if (offset > queries.consumableEnd({ topic, queueId })) continue
      // the slave has moved the group already
      offsets.takeReset(group, topic, queueId)
      const known = offsets.of(group, topic)
      if (offset > (known.get(queueId) ?? -1)) known.commit(queueId, offset)
    }
  }

  /** A slave accepts no commits before it has moved the group by all resets that it knows. */
  #isBeforeReset(commit: OwnCommit): boolean {
    const { group, queueId, resetCount, topic } = commit
    if (resetCount === undefined) return this.#parts.offsets.hasReset(group, topic, queueId)
    return resetCount < this.#resetCountOf(commit)
  }

  #resetCountOf({ group, topic }: OwnCommit): number {
    return this.#parts.offsets.resetCountOf(group, topic)
  }

  get #timerProgressPath(): string {
    return TIMER_CHECK_FILE.pathIn(this.#parts.store.settings.rootDir)
  }

  async #keepTimerProgress(content: Buffer): Promise<void> {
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
