import { WorkSlices } from '../../../../base/work-slices.ts'
import type { QueueWatch } from '../../../../broker/topics/view/queue-watches.ts'
import type { Call } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { isTopicReadable, unreadableCode } from '../fetch/readable.ts'
import { WAIT_MS_MAX } from '../fetch/running-fetch.ts'
import { requireGroup } from '../groups/group-access.ts'
import { type GroupSettings, groupSettingsOf } from '../groups/group-configs.ts'
import type { AckedTopic } from './acknowledgements.ts'
import { Acquisition, type AcquisitionSource } from './acquisition.ts'
import type { SharedRecords, ShareFetchRequest, ShareFetchResponse } from './share-api.ts'
import { consumedTopic, type LedPartition, ledPartition, type ShareParts } from './share-parts.ts'
import type { ShareSession } from './share-sessions.ts'

const SYNC_MS_MAX = 5000
const SYNC_RETRY_MS = 500

interface TopicPartitionId {
  /** The topic id in base64url. */
  readonly topicId: string
  readonly partition: number
}

/** Runs one ShareFetch after its acknowledgements. It locks records only right before it responds. */
export class RunningShareFetch {
  readonly #parts: ShareParts
  readonly #session: ShareSession
  readonly #request: ShareFetchRequest
  readonly #call: Call<ShareFetchResponse>
  readonly #settings: GroupSettings
  readonly #acquisition: Acquisition
  readonly #results = new Map<string, Map<number, Draft<SharedRecords>>>()
  #hasError = false
  #isCancelled = false
  /** Whether a partition has changed since this round began. */
  #isWoken = false
  #resume: (() => void) | undefined

  constructor(
    parts: ShareParts,
    session: ShareSession,
    request: ShareFetchRequest,
    call: Call<ShareFetchResponse>,
  ) {
    this.#parts = parts
    this.#session = session
    this.#request = request
    this.#call = call
    this.#settings = groupSettingsOf(parts, session.group)
    this.#acquisition = new Acquisition(parts, {
      session,
      request,
      connection: call.connection,
      settings: this.#settings,
    })
  }

  /** Runs the fetch and sends its response. Never rejects. */
  async run(acked: readonly AckedTopic[]): Promise<void> {
    const { counters, host } = this.#parts.broker
    const { isRenewal, maxRecords, maxWaitMs } = this.#request
    try {
      for (const { partitions, topicId } of acked)
        for (const { errorCode: ackErrorCode, errorMessage: ackErrorMessage, partition } of partitions)
          this.#setResult(
            { topicId: topicId.toString('base64url'), partition },
            { ackErrorCode, ackErrorMessage },
          )
      const deadlineMs = host.clock.monoMs() + Math.min(maxWaitMs, WAIT_MS_MAX)
      let isDone = isRenewal || maxRecords <= 0 || this.#session.partitionCount === 0
      while (!isDone && !this.#isCancelled) isDone = await this.#round(deadlineMs)
      if (this.#acquisition.count > 0) counters.pullsFound++
      else counters.pullsMissed++
      const topics = Array.from(this.#results, ([id, results]) => ({
        topicId: Buffer.from(id, 'base64url'),
        partitions: [...results.values()],
      }))
      this.#call.respond({ lockMs: this.#settings.lockMs, topics })
    } catch (error) {
      this.#call.fail(error)
    } finally {
      this.#acquisition.release()
      if (this.#session.fetch === this) this.#session.fetch = undefined
    }
  }

  /** Makes the fetch respond now with the records that it has. */
  cancel(): void {
    this.#isCancelled = true
    this.#acquisition.isOver = true
    this.#wake()
  }

  readonly #wake = (): void => {
    this.#isWoken = true
    this.#resume?.()
  }

  /**
   * Acquires the available records, or else waits for a change. Each round checks the permissions again.
   * @returns whether to respond
   */
  async #round(deadlineMs: number): Promise<boolean> {
    const { broker, partitions, watches } = this.#parts
    const all = await this.#sources()
    if (all.some(({ shared }) => !shared.isStored)) await partitions.store(this.#session.group, SYNC_MS_MAX)
    if (this.#isCancelled) return true
    const sources = all.filter(({ shared }) => shared.isStored)
    const nowMs = broker.host.clock.monoMs()
    const isLast = nowMs >= deadlineMs || this.#hasError
    let isWatching = true
    const watch: QueueWatch = {
      queues: sources.map(({ view }) => view.queue),
      deadlineMs: sources.reduce(
        (first, each) => Math.min(first, nowMs + (this.#acquisition.quotaWaitMs(each) || WAIT_MS_MAX)),
        sources.length < all.length ? Math.min(deadlineMs, nowMs + SYNC_RETRY_MS) : deadlineMs,
      ),
      arrived: this.#wake,
      ended: () => {
        isWatching = false
        this.#wake()
      },
    }
    this.#isWoken = false
    watches.add(watch)
    for (const { shared } of sources) shared.waiters.add(this.#wake)
    try {
      const ready = this.#readySources(sources, isLast)
      if (ready.length > 0) await this.#acquireRecords(ready)
      if (isLast || this.#hasError || this.#acquisition.count > 0) return true
      if (!this.#isWoken)
        await new Promise<void>((resolve) => {
          this.#resume = resolve
        })
      return false
    } finally {
      if (isWatching) watches.delete(watch)
      for (const { shared } of sources) shared.waiters.delete(this.#wake)
    }
  }

  /** The session's partitions that the share group may read now. */
  async #sources(): Promise<(AcquisitionSource & TopicPartitionId)[]> {
    const { broker } = this.#parts
    const slices = new WorkSlices(broker.host.clock, 4096)
    const sources: (AcquisitionSource & TopicPartitionId)[] = []
    for (const led of this.#permittedPartitions()) {
      const { group } = this.#session
      if (!led.view.isReady) await led.view.whenReady()
      if (this.#isCancelled) return []
      const shared = this.#parts.partitions.find(group, led.view.queue) ?? (await this.#initPartition(led))
      if (shared)
        sources.push({
          ...led,
          shared,
          records: [],
          acquired: [],
          recordsEnd: 0,
          stretch: 1,
          needsSingles: false,
        })
      if (slices.isDue()) await slices.pause()
    }
    return sources
  }

  *#permittedPartitions(): Generator<LedPartition & TopicPartitionId> {
    const parts = this.#parts
    const { groups } = parts.broker
    const group = requireGroup(this.#call, this.#request.groupId ?? '', ['Sub'])
    for (const [topicId, partitions] of groups.get(group)?.consumeEnable ? this.#session.topics : []) {
      const topic = consumedTopic(parts, this.#call, Buffer.from(topicId, 'base64url'))
      for (const partition of partitions) {
        const place = { topicId, partition }
        const led = ledPartition(parts, topic, partition, this.#settings.readsCommitted)
        if (typeof led === 'number') this.#fail(place, led)
        else if (!isTopicReadable(parts, this.#call, led.topic))
          this.#fail(place, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        else if (groups.mayRead(group, led.topic.name)) yield { ...led, ...place }
      }
    }
  }

  async #initPartition(
    led: LedPartition & TopicPartitionId,
  ): Promise<AcquisitionSource['shared'] | undefined> {
    const { partitions, state } = this.#parts
    const { group } = this.#session
    try {
      state.usedTopics.markUsed(led.topic.name)
      await partitions.begin(group, led.view, () => !this.#isCancelled && !led.topic.isDeleted)
    } catch (error) {
      this.#failRead(led, error)
    }
    return partitions.find(group, led.view.queue)
  }

  /** The partitions with available records. None while their estimated size is below `minBytes`. */
  #readySources(
    sources: readonly (AcquisitionSource & TopicPartitionId)[],
    isLast: boolean,
  ): (AcquisitionSource & TopicPartitionId)[] {
    const { maxBytes, maxRecords, minBytes } = this.#request
    // Return nothing for a limit of 0: as in Kafka, the first batch may exceed only a positive limit.
    if (maxBytes <= 0) return []
    let [count, bytes] = [0, 0]
    const ready = sources.filter((source) => {
      try {
        const available = this.#acquisition.countAcquirable(source)
        count += available
        if (available > 0 && minBytes > 1)
          bytes += available * (source.view.queue.roughEntry(source.shared.cursor.head)?.bytes ?? minBytes)
        return available > 0
      } catch (error) {
        this.#failRead(source, error)
        return false
      }
    })
    return isLast || minBytes <= 1 || bytes >= minBytes || count >= maxRecords ? ready : []
  }

  /** Acquires records from these partitions, starting at a different one in each fetch. */
  async #acquireRecords(ready: readonly (AcquisitionSource & TopicPartitionId)[]): Promise<void> {
    const first = this.#session.fetchCount++ % ready.length
    for (const source of [...ready.slice(first), ...ready.slice(0, first)]) {
      const { acquired, records } = source
      if (this.#acquisition.isOver) return
      try {
        await this.#acquisition.acquireFrom(source)
      } catch (error) {
        // If records were acquired, return them without the error. The next fetch will hit the error again.
        if (records.length === 0) this.#failRead(source, error)
      }
      if (records.length > 0) this.#setResult(source, { records, acquired: rangesOf(acquired) })
    }
  }

  #failRead(led: LedPartition & TopicPartitionId, error: unknown): void {
    this.#fail(led, unreadableCode(this.#parts, led.topic, led.view.queue.queueId, error))
  }

  #fail(place: TopicPartitionId, errorCode: number): void {
    this.#hasError = true
    this.#setResult(place, { errorCode })
  }

  #setResult({ partition, topicId }: TopicPartitionId, fields: Draft<SharedRecords>): void {
    const results = this.#results.get(topicId) ?? new Map<number, Draft<SharedRecords>>()
    this.#results.set(topicId, results.set(partition, { partition, ...results.get(partition), ...fields }))
  }
}

function rangesOf(acquired: readonly number[]): SharedRecords['acquired'] {
  return Array.from({ length: acquired.length / 3 }, (_, index) => {
    const [firstOffset = 0, end = 0, deliveryCount = 0] = acquired.slice(3 * index, 3 * index + 3)
    return { firstOffset, lastOffset: end - 1, deliveryCount }
  })
}
