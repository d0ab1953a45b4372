import { MqError } from '../../../base/errors.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { Topic } from '../../../broker/metadata/topic-table.ts'
import type { QueueWatch, QueueWatches } from '../../../broker/pull/queue-watches.ts'
import { isReadable } from '../../../protocol/model/permission.ts'
import type { Call } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { FetchingGroups } from '../groups/fetching-groups.ts'
import { hasPartition } from '../partitions.ts'
import { nameWithId } from '../topic-ids.ts'
import {
  FETCH_BY_ID_SINCE,
  type FetchRequest,
  type FetchResponse,
  type PartitionResponse,
} from './fetch-api.ts'
import { FetchedPartition, type FetchedTopic } from './fetched-partition.ts'
import { Gathering, type GatheringParts } from './gathering.ts'
import { epochErrorOf } from './leader-epochs.ts'
import { partitionView, permittedTopic, READ_COMMITTED, unreadableCode } from './readable.ts'

/** The same limit as for pulls. */
const WAIT_MS_MAX = 60_000

/** Longest throttle time in a response. A changed quota applies after this time at the latest. */
const THROTTLE_MS_MAX = 10_000

/** Memory of the objects for one partition of a fetch. */
const PARTITION_BYTES = 512

export interface FetchParts extends GatheringParts {
  readonly watches: QueueWatches
  readonly groups: FetchingGroups
}

type WantedPartition = FetchRequest['topics'][number]['partitions'][number]

/** A partition that is read, or the response for one that is refused. */
type Entry = FetchedPartition | Draft<PartitionResponse>

/** One Fetch, from its checks over reading and waiting to its response. */
export class RunningFetch {
  readonly #parts: FetchParts
  readonly #request: FetchRequest
  readonly #call: Call<FetchResponse>
  readonly #gathering: Gathering
  readonly #deadlineMs: number
  /** In the order of the request. */
  readonly #topics: {
    readonly topic: string
    readonly topicId: Buffer
    readonly entries: readonly Entry[]
  }[] = []
  readonly #partitions: FetchedPartition[] = []
  #watch: QueueWatch | undefined
  #wake: (() => void) | undefined
  #isCancelled = false

  constructor(parts: FetchParts, request: FetchRequest, call: Call<FetchResponse>) {
    this.#parts = parts
    this.#request = request
    this.#call = call
    this.#gathering = new Gathering(parts, call.connection, request)
    this.#deadlineMs = parts.broker.host.clock.monoMs() + Math.min(request.maxWaitMs, WAIT_MS_MAX)
  }

  /** Ends the call. It does not reject. */
  async run(): Promise<void> {
    const { connection } = this.#call
    const count = this.#request.topics.reduce((sum, { partitions }) => sum + 1 + partitions.length, 0)
    connection.countMemory(count * PARTITION_BYTES)
    try {
      const { ids } = this.#parts.broker.topics
      if (this.#isById && !ids.isComplete) await ids.complete()
      await this.#findPartitions()
      if (this.#request.isolationLevel === READ_COMMITTED) await this.#whenStable()
      await this.#gather()
      this.#call.respond(this.#response())
    } catch (error) {
      this.#call.fail(error)
    } finally {
      this.#endWatch()
      this.#gathering.release()
      connection.countMemory(-count * PARTITION_BYTES)
    }
  }

  /** Ends its waiting, because the connection is closed or the broker stops. */
  cancel(): void {
    this.#isCancelled = true
    this.#endWatch()
    this.#wake?.()
  }

  get #isById(): boolean {
    return this.#call.version >= FETCH_BY_ID_SINCE
  }

  async #findPartitions(): Promise<void> {
    const slices = new WorkSlices(this.#parts.broker.host.clock, 4096)
    for (const { partitions, topic, topicId } of this.#request.topics) {
      const name = this.#isById ? nameWithId(this.#parts, topicId) : topic
      const found = name === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : this.#findTopic(name, partitions[0])
      const entries: Entry[] = []
      for (const wanted of partitions) {
        const entry = this.#findPartition(found, wanted)
        entries.push(entry)
        if (entry instanceof FetchedPartition) this.#partitions.push(entry)
        else this.#gathering.isComplete = true
        if (slices.isDue()) await slices.pause()
      }
      this.#topics.push({ topic: name ?? '', topicId, entries })
      if (slices.isDue()) await slices.pause()
    }
  }

  /** After a start the last stable offset is too low for a while. A client would take it for the end. */
  async #whenStable(): Promise<void> {
    for (const { view } of this.#partitions) if (!view.isReady) await view.whenReady()
  }

  /** @returns the topic, or the code of an error */
  #findTopic(name: string, first: WantedPartition | undefined): FetchedTopic | number {
    const { groups } = this.#parts
    const topic = permittedTopic(this.#parts, this.#call, name, ['Sub'])
    if (typeof topic === 'number') return topic
    if (!this.#isReadable(topic)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return { topic, offsets: first && groups.find(this.#call, topic, first) }
  }

  /** Kafka's response has no place for the reason, so the log has it. */
  #isReadable({ config, name }: Topic): boolean {
    const { broker } = this.#parts
    const isBrokerReadable = isReadable(broker.settings.brokerPermission)
    if (isBrokerReadable && isReadable(config.perm)) return true
    const reason = isBrokerReadable
      ? `topic ${name} is not readable`
      : 'the broker is not readable (brokerPermission)'
    this.#call.connection.caller.logRefusal(reason)
    return false
  }

  #findPartition(found: FetchedTopic | number, wanted: WantedPartition): Entry {
    const { partition } = wanted
    if (typeof found === 'number') return { partition, errorCode: found }
    const { topic } = found
    if (topic.isDeleted || !hasPartition(topic, partition))
      return { partition, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    const errorCode = epochErrorOf(this.#parts, wanted.currentLeaderEpoch)
    if (errorCode !== ErrorCode.NONE) return { partition, errorCode }
    try {
      const view = partitionView(this.#parts.broker, topic, partition, this.#request.isolationLevel)
      return new FetchedPartition(this.#parts.broker, found, view, wanted)
    } catch (error) {
      return { partition, errorCode: unreadableCode(this.#parts, topic, partition, error) }
    }
  }

  /** Records are read once: those that are too few for `minBytes` stay in their batches while it waits. */
  async #gather(): Promise<void> {
    const { broker } = this.#parts
    const gathering = this.#gathering
    for (let hasRead = false; !this.#isCancelled; hasRead = true) {
      const { ready, quotaWaitMs } = this.#survey()
      const nowMs = broker.host.clock.monoMs()
      const isOver = nowMs >= this.#deadlineMs || this.#hasEnough()
      if (isOver && (hasRead || ready.length === 0)) return
      if (ready.length > 0) await gathering.read(ready)
      else await this.#wait(Math.min(this.#deadlineMs, nowMs + quotaWaitMs))
    }
  }

  #hasEnough(): boolean {
    const { bytes, isComplete } = this.#gathering
    if (isComplete || bytes >= this.#request.minBytes || this.#partitions.length === 0) return true
    return bytes > 0 && this.#call.connection.room?.isTight === true
  }

  /** Returns the partitions that can be read now, and the time until a quota allows another one. */
  #survey(): { ready: FetchedPartition[]; quotaWaitMs: number } {
    const gathering = this.#gathering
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

  /** Waits until something may have changed, at most until this monotonic time. */
  #wait(deadlineMs: number): Promise<void> {
    if (this.#watch?.deadlineMs !== deadlineMs) {
      this.#endWatch()
      this.#watch = {
        queues: [...new Set(this.#partitions.map(({ queue }) => queue))],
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
    })
  }

  #endWatch(): void {
    if (this.#watch) this.#parts.watches.delete(this.#watch)
    this.#watch = undefined
  }

  /** @throws MqError shuttingDown, notLeader */
  #response(): Draft<FetchResponse> {
    const { broker, cluster } = this.#parts
    if (this.#isCancelled) throw new MqError('shuttingDown', 'the broker is shutting down')
    if (!cluster.isLeader) throw new MqError('notLeader', 'this broker is no longer the leader')
    if (this.#gathering.bytes > 0) broker.counters.pullsFound++
    else broker.counters.pullsMissed++
    const topics = this.#topics.map(({ entries, topic, topicId }) => {
      // the user may have lost the permission while it waited
      const isAllowed = this.#call.mayUseTopic(topic, ['Sub'], true)
      return { topic, topicId, partitions: entries.map((entry) => this.#responseOf(entry, isAllowed)) }
    })
    return { throttleTimeMs: this.#throttleMs(), topics }
  }

  #responseOf(entry: Entry, isAllowed: boolean): Draft<PartitionResponse> {
    if (!(entry instanceof FetchedPartition)) return entry
    if (!isAllowed) entry.errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    else if (this.#isById && entry.of.topic.isDeleted) entry.errorCode = ErrorCode.UNKNOWN_TOPIC_ID
    return entry.response(this.#request.isolationLevel)
  }

  /** A client sends nothing to this broker during that time. So it is 0 while one of the topics may be read. */
  #throttleMs(): number {
    if (this.#partitions.length === 0 || !this.#call.connection.caller.isLimited('pull')) return 0
    let throttleMs = THROTTLE_MS_MAX
    for (const topic of new Set(this.#partitions.map(({ of }) => of)))
      throttleMs = Math.min(throttleMs, this.#gathering.quotaWaitMs(topic))
    return throttleMs
  }
}
