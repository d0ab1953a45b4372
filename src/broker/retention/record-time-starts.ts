import type { Scope } from '../../base/scope.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { isMarker, latestMsOf } from '../../protocol/batch/latest-time.ts'
import { recordBatchOf } from '../../protocol/batch/stored-batch.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { QueueViews } from '../topics/view/queue-views.ts'
import { TimeScan, type TimeSpan } from '../topics/view/time-scan.ts'
import { beforeGap } from './remote-starts.ts'
import type { StartSearches } from './start-searches.ts'
import type { TopicPolicy } from './topic-policies.ts'

/** Time limit of one queue's search for expired records. It continues later, so that other queues are not starved. */
const SEARCH_MS_MAX = 10_000
/** Kafka's default of `message.timestamp.after.max.ms`. Without any limit, one wrong time would keep a partition for good. */
const FUTURE_MS_MAX = 3_600_000

interface RecordTimeStartsParts {
  readonly store: MessageStore
  readonly views: QueueViews
  readonly scope: Scope
}

/** A search result: under `policy`, all records before `offset` have expired at the cutoff time `limitMs`. */
interface ExpirySearchResult {
  readonly policy: TopicPolicy
  readonly limitMs: number
  readonly offset: number
  /** The cutoff time after which the next record expires; 0 if unknown. */
  readonly nextMs: number
}

const properties = new PropertyScan()

/** Finds a queue's first record that has not expired by its own timestamp. As in Kafka, all later ones are kept. */
export class RecordTimeStarts {
  readonly #parts: RecordTimeStartsParts
  readonly #searches: StartSearches
  readonly #results = new WeakMap<ConsumeQueue, ExpirySearchResult>()

  constructor(parts: RecordTimeStartsParts, searches: StartSearches) {
    this.#parts = parts
    this.#searches = searches
  }

  /** Returns an offset before which all records have expired. Starts a background search if later ones may have too. */
  of(queue: ConsumeQueue, policy: TopicPolicy, limitMs: number): number {
    const { start } = this.#parts.views.of(queue, 'topic')
    const last = this.#results.get(queue)
    const found = last?.policy === policy && last.limitMs <= limitMs ? last : undefined
    const isExact = found !== undefined && found.offset >= start && found.nextMs >= limitMs
    if (!isExact && start < queue.maxOffset)
      this.#searches.request(queue, { time: () => this.#search(queue, policy, limitMs) })
    return found?.offset ?? 0
  }

  async #search(queue: ConsumeQueue, policy: TopicPolicy, limitMs: number): Promise<void> {
    const { scope, store, views } = this.#parts
    const view = views.of(queue, 'topic', 'uncommitted')
    const [end, untilMs, { aheadMs }] = [view.end, store.clock.monoMs() + SEARCH_MS_MAX, store.time]
    let [offset, nextMs] = [-1, 0]
    const isWanted = (): boolean =>
      !scope.isClosed && (offset <= view.start || store.clock.monoMs() < untilMs)
    const scan = new TimeScan(store, views.ranges, view, { slices: new WorkSlices(store.clock), isWanted })
    const visit = (record: RecordScan): boolean => {
      const { count, queueOffset, storeTimestampMs } = record
      // The scan has skipped only expired spans, so all records before the first visited one have expired.
      if (offset < 0) offset = queueOffset
      // A consumer offset can point at a transaction marker, so a recent marker expires only with the next record.
      if (isMarker(record) && storeTimestampMs >= limitMs) return false
      const timeMs = ageTimeOf(record, policy, aheadMs)
      if (timeMs >= limitMs) nextMs = timeMs
      else offset = queueOffset + count
      return nextMs > 0
    }
    const mayHave = (span: TimeSpan): boolean =>
      Math.max(span.latestMs + aheadMs, span.lastStoredMs) >= limitMs
    for await (const span of scan.spans(end, { mayHave })) {
      await scan.records(span, true, visit)
      if (nextMs > 0) break
    }
    if (scope.isClosed || queue.isDeleted) return
    // Keep offsets of compacted or aborted records, or a consumer group at one of them would be out of range.
    offset = await beforeGap(store, queue, offset < 0 ? end : offset, view.start)
    this.#results.set(queue, { policy, limitMs, offset, nextMs })
  }
}

/**
 * The store time from which a record's age counts.
 * @param aheadMs how far the store time is ahead of the wall clock (`StoreClock`)
 */
function ageTimeOf(record: RecordScan, { futureMsMax }: TopicPolicy, aheadMs: number): number {
  const { storeTimestampMs } = record
  const timeMs = latestMsOf(record)
  if (timeMs <= 0 || !countsFromOwnTime(record)) return storeTimestampMs
  return Math.min(
    timeMs + aheadMs,
    storeTimestampMs + (Number.isFinite(futureMsMax) ? futureMsMax : FUTURE_MS_MAX),
  )
}

/** Whether a record expires by its own timestamp. Only Kafka's do, as others keep an old send time after a delay. */
function countsFromOwnTime(record: RecordScan): boolean {
  if (record.isBatch) return recordBatchOf(record) !== undefined
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  return properties.find(PropertyName.UNIQ_KEY) < 0 && properties.find(PropertyName.REAL_TOPIC) < 0
}
