import { MqError } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { QueueWatch, QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { Call } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { FetchingGroups } from '../groups/fetching-groups.ts'
import { missingPartitionCodeOf } from '../partitions.ts'
import { indexingIds, nameWithId } from '../topic-ids.ts'
import {
  FETCH_BY_ID_SINCE,
  type FetchRequest,
  type FetchResponse,
  type PartitionResponse,
  type RequestedPartition,
  type TopicReference,
} from './fetch-api.ts'
import { FetchReader, type FetchReaderParts } from './fetch-reader.ts'
import type { FetchSession } from './fetch-session.ts'
import { FetchedPartition, type FetchedTopic } from './fetched-partition.ts'
import { epochErrorOf } from './leader-epochs.ts'
import { isTopicReadable, partitionView, permittedTopic, READ_COMMITTED, unreadableCode } from './readable.ts'
import type { SessionPartition } from './session-partition.ts'
import { stampOf } from './topic-stamp.ts'

/** Upper limit for a fetch's `maxWaitMs`, the same as for RocketMQ pulls. */
export const WAIT_MS_MAX = 60_000

/** A fetch without records waits at least this long for object storage (Kafka's `remote.fetch.max.wait.ms`). */
const REMOTE_MS_MIN = 500

/** Longest throttle time in a response, so that a changed quota takes effect within this time. */
const THROTTLE_MS_MAX = 10_000

/** Estimated memory that a running fetch uses per partition. */
const PARTITION_BYTES = 512

export interface FetchParts extends FetchReaderParts {
  readonly watches: QueueWatches
  readonly groups: FetchingGroups
}

/** One partition of a fetch: its read state, or its error response if it is refused. */
type PartitionEntry = FetchedPartition | Draft<PartitionResponse>

/** The partitions of one topic that a fetch looks at. */
interface TopicEntries {
  readonly name: string
  /** The resolved topic, or a Kafka error code. */
  readonly found: FetchedTopic | number
  readonly entries: PartitionEntry[]
  /** For a fetch with a session: the session's partition for each item of `entries`. */
  readonly cached: SessionPartition[]
}

/** Runs one Fetch request: checks it, reads records, waits for more, and responds. */
export class RunningFetch {
  readonly #parts: FetchParts
  readonly #request: FetchRequest
  readonly #call: Call<FetchResponse>
  readonly #reader: FetchReader
  readonly #deadlineMs: number
  readonly #session: FetchSession | undefined
  readonly #slices: WorkSlices
  /** The topics of this fetch, in the order of the request or the session. */
  readonly #topics = new Map<TopicReference, TopicEntries>()
  readonly #partitions: FetchedPartition[] = []
  #watch: QueueWatch | undefined
  #wake: (() => void) | undefined
  #isCancelled = false
  #countedBytes = 0

  constructor(
    parts: FetchParts,
    request: FetchRequest,
    call: Call<FetchResponse>,
    session: FetchSession | undefined,
  ) {
    this.#parts = parts
    this.#request = request
    this.#call = call
    this.#session = session
    this.#slices = new WorkSlices(parts.broker.host.clock, 4096)
    this.#reader = new FetchReader(parts, call.connection, request, call.version)
    this.#deadlineMs = parts.broker.host.clock.monoMs() + Math.min(request.maxWaitMs, WAIT_MS_MAX)
  }

  /** Runs the fetch and sends its response. Never rejects. */
  async run(): Promise<void> {
    const session = this.#session
    try {
      const indexing = this.#isById && indexingIds(this.#parts)
      if (indexing) await indexing
      session?.checkTopicChanges((topic) => stampOf(this.#parts, this.#call, topic))
      await (session ? this.#addActivePartitions(session) : this.#addRequestedTopics())
      await this.#readUntilEnough()
      this.#call.respond(this.#response())
    } catch (error) {
      this.#call.fail(error)
    } finally {
      this.#endWatch()
      this.#reader.release()
      this.#call.connection.countMemory(-this.#countedBytes)
    }
  }

  /** Ends the fetch's wait, because the connection is closed or the broker stops. */
  cancel(): void {
    this.#isCancelled = true
    this.#endWatch()
    this.#wake?.()
  }

  get #isById(): boolean {
    return this.#call.version >= FETCH_BY_ID_SINCE
  }

  async #addRequestedTopics(): Promise<void> {
    const { topics } = this.#request
    const slices = this.#slices
    this.#countMemory(topics.reduce((sum, { partitions }) => sum + 1 + partitions.length, 0))
    for (const given of topics) {
      const topic = this.#addTopic(given, given.partitions[0])
      for (const wanted of given.partitions) {
        this.#addPartition(topic, wanted)
        if (slices.isDue()) await slices.pause()
      }
      if (slices.isDue()) await slices.pause()
    }
    if (this.#request.isolationLevel === READ_COMMITTED) await this.#whenStable()
  }

  async #addActivePartitions(session: FetchSession): Promise<void> {
    const taken = session.takeActivePartitions()
    this.#countMemory(taken.length)
    for (const cached of taken) {
      // A session that was closed meanwhile must not subscribe to its queues again.
      if (session.isEmpty) return
      const { of, wanted } = cached
      const topic = this.#topics.get(of) ?? this.#addTopic(of, wanted)
      const entry = this.#addPartition(topic, wanted, cached)
      topic.cached.push(cached)
      if (entry instanceof FetchedPartition) {
        cached.follow(this.#parts.watches, entry.queue)
        of.found = entry.of
        of.stamp ??= stampOf(this.#parts, this.#call, entry.of.topic)
      }
      if (this.#slices.isDue()) await this.#slices.pause()
    }
    if (this.#request.isolationLevel === READ_COMMITTED) await this.#whenStable()
  }

  #countMemory(partitionCount: number): void {
    this.#countedBytes += partitionCount * PARTITION_BYTES
    this.#call.connection.countMemory(partitionCount * PARTITION_BYTES)
  }

  #addTopic(reference: TopicReference, first: RequestedPartition | undefined): TopicEntries {
    const name = this.#isById ? nameWithId(this.#parts, reference.topicId) : reference.topic
    const found = name === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : this.#findTopic(name, first)
    const topic: TopicEntries = { name: name ?? '', found, entries: [], cached: [] }
    this.#topics.set(reference, topic)
    return topic
  }

  #addPartition(
    { entries, found }: TopicEntries,
    wanted: RequestedPartition,
    cached?: SessionPartition,
  ): PartitionEntry {
    const entry = this.#findPartition(found, wanted)
    entries.push(entry)
    if (entry instanceof FetchedPartition) this.#partitions.push(entry)
    else this.#reader.isComplete = true
    // Keep the partition active in its session, so that the next fetch confirms the position.
    if (entry instanceof FetchedPartition && this.#recordPosition(entry) && cached) cached.isChanged = true
    return entry
  }

  /** Shows the tools how far a group has got before its first commit. @returns as `QueueActivity.recordPosition` */
  #recordPosition({ from, of: { offsets, topic }, queue: { queueId } }: FetchedPartition): boolean {
    if (!offsets || offsets.get(queueId) !== undefined) return false
    const { broker, groups } = this.#parts
    const isCertain = groups.isMatched(this.#call.connection, topic.name, queueId)
    return offsets.activity.recordPosition(queueId, from, isCertain, broker.host.clock.monoMs())
  }

  /** Waits until the last stable offsets are known after a broker start. Clients would take a low one for the end. */
  async #whenStable(): Promise<void> {
    for (const { view } of this.#partitions) if (!view.isReady) await view.whenReady()
  }

  /** Resolves a requested topic. @returns the topic, or a Kafka error code */
  #findTopic(name: string, first: RequestedPartition | undefined): FetchedTopic | number {
    const { groups } = this.#parts
    const partitions = permittedTopic(this.#parts, this.#call, name, ['Sub'])
    if (typeof partitions === 'number') return partitions
    const topic = partitions.local
    if (!topic) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (!isTopicReadable(this.#parts, this.#call, topic)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    this.#parts.state.usedTopics.markUsed(topic.name)
    const position = first && {
      partition: partitions.queueOf(first.partition),
      fetchOffset: first.fetchOffset,
    }
    return { topic, partitions, offsets: position && groups.find(this.#call, topic, position) }
  }

  #findPartition(found: FetchedTopic | number, wanted: RequestedPartition): PartitionEntry {
    const { partition } = wanted
    if (typeof found === 'number') return { partition, errorCode: found }
    const { partitions, topic } = found
    if (topic.isDeleted && this.#isById) return { partition, errorCode: ErrorCode.UNKNOWN_TOPIC_ID }
    const queueId = partitions.queueOf(partition)
    if (queueId < 0) return { partition, errorCode: missingPartitionCodeOf(partitions, partition) }
    const errorCode = epochErrorOf(this.#parts, wanted.currentLeaderEpoch)
    if (errorCode !== ErrorCode.NONE) return { partition, errorCode }
    try {
      const view = partitionView(this.#parts.broker, topic, queueId, this.#request.isolationLevel)
      return new FetchedPartition(this.#parts.broker, found, view, wanted)
    } catch (error) {
      return { partition, errorCode: unreadableCode(this.#parts, topic, queueId, error) }
    }
  }

  /** Reads and waits until `minBytes` or the deadline is reached. Records read before a wait are not read again. */
  async #readUntilEnough(): Promise<void> {
    const { broker } = this.#parts
    const gathering = this.#reader
    const remoteUntilMs = broker.host.clock.monoMs() + REMOTE_MS_MIN
    for (let hasRead = false; !this.#isCancelled; hasRead = true) {
      const { ready, quotaWaitMs } = this.#findReadablePartitions()
      const nowMs = broker.host.clock.monoMs()
      const isOver = nowMs >= this.#deadlineMs || this.#hasEnough()
      const isExtended = isOver && nowMs < remoteUntilMs && this.#awaitsRemoteData()
      if (isOver && !isExtended && (hasRead || ready.length === 0)) return
      if (ready.length > 0) await gathering.read(ready)
      else
        await this.#waitForChange(
          Math.min(isExtended ? remoteUntilMs : this.#deadlineMs, nowMs + quotaWaitMs),
        )
    }
  }

  async #waitForChange(deadlineMs: number): Promise<void> {
    const session = this.#session
    if (!session?.hasUntaken) await this.#wait(deadlineMs)
    if (session?.hasUntaken) await this.#addActivePartitions(session)
  }

  #awaitsRemoteData(): boolean {
    const { bytes, isComplete } = this.#reader
    return bytes === 0 && !isComplete && this.#partitions.some(({ next, view }) => view.isRemote(next))
  }

  #hasEnough(): boolean {
    const { bytes, isComplete } = this.#reader
    if (isComplete || bytes >= this.#request.minBytes) return true
    if (this.#session?.isEmpty ?? this.#partitions.length === 0) return true
    return bytes > 0 && this.#call.connection.room?.isTight === true
  }

  /** Returns the partitions that can be read now, and the time until a quota allows another one. */
  #findReadablePartitions(): { ready: FetchedPartition[]; quotaWaitMs: number } {
    const gathering = this.#reader
    const ready: FetchedPartition[] = []
    let quotaWaitMs = Number.POSITIVE_INFINITY
    for (const partition of this.#partitions) {
      partition.check()
      if (partition.errorCode !== ErrorCode.NONE) gathering.isComplete = true
      if (!gathering.hasMore(partition)) continue
      const waitMs = gathering.quotaWaitMs(partition.of)
      if (waitMs === 0) ready.push(partition)
      else quotaWaitMs = Math.min(quotaWaitMs, waitMs)
    }
    return { ready, quotaWaitMs }
  }

  /** Waits until a fetched partition may have changed, at most until the monotonic time `deadlineMs`. */
  #wait(deadlineMs: number): Promise<void> {
    if (this.#watch?.deadlineMs !== deadlineMs) {
      this.#endWatch()
      this.#watch = {
        // With a session, no queues are watched here: the session watches its own queues.
        queues: this.#session ? [] : [...new Set(this.#partitions.map(({ queue }) => queue))],
        deadlineMs,
        arrived: () => this.#wake?.(),
        ended: () => {
          this.#watch = undefined
          this.#wake?.()
        },
      }
      this.#parts.watches.add(this.#watch)
    }
    return new Promise((resolve) => {
      this.#wake = resolve
      if (this.#session) this.#session.onChange = resolve
    })
  }

  #endWatch(): void {
    if (this.#watch) this.#parts.watches.delete(this.#watch)
    this.#watch = undefined
  }

  /** Builds the Fetch response. @throws MqError shuttingDown, notLeader */
  #response(): Draft<FetchResponse> {
    const { broker, cluster } = this.#parts
    if (this.#isCancelled) throw new MqError('shuttingDown', 'the broker is shutting down')
    if (!cluster.isLeader) throw new MqError('notLeader', 'this broker is no longer the leader')
    if (this.#reader.bytes > 0) broker.counters.pullsFound++
    else broker.counters.pullsMissed++
    const session = this.#session
    const topics: (TopicReference & { partitions: Draft<PartitionResponse>[] })[] = []
    for (const [{ topicId }, { cached, entries, name }] of this.#topics) {
      // Check again, because the user may have lost the permission while the fetch waited.
      const isAllowed = this.#call.mayUseTopic(name, ['Sub'], true)
      const all = entries.map((entry) => this.#responseOf(entry, isAllowed))
      const partitions = session
        ? all.filter((each, index) => session.finishPartition(cached[index] as SessionPartition, each))
        : all
      if (!session || partitions.length > 0) topics.push({ topic: name, topicId, partitions })
    }
    return { throttleTimeMs: this.#throttleMs(), sessionId: session?.id ?? 0, topics }
  }

  #responseOf(entry: PartitionEntry, isAllowed: boolean): Draft<PartitionResponse> {
    if (!(entry instanceof FetchedPartition)) return entry
    if (!isAllowed) entry.errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    else if (this.#isById && entry.of.topic.isDeleted) entry.errorCode = ErrorCode.UNKNOWN_TOPIC_ID
    return entry.response(this.#request.isolationLevel)
  }

  /** The response's throttle time. It is 0 while any topic is within quota, because it pauses the whole client. */
  #throttleMs(): number {
    if (!this.#call.connection.caller.hasQuota('pull')) return 0
    let throttleMs: number | undefined
    for (const topic of this.#session?.foundTopics() ?? new Set(this.#partitions.map(({ of }) => of))) {
      throttleMs = Math.min(throttleMs ?? THROTTLE_MS_MAX, this.#reader.quotaWaitMs(topic))
      if (throttleMs === 0) break
    }
    return throttleMs ?? 0
  }
}
