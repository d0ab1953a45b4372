import { firstIndexAsync } from '../../../../base/first-index.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { DeletionMarks } from '../../../../broker/tables/metadata/deletion-marks.ts'
import type {
  ImportedOffset,
  OffsetOutcome,
  ProgressQuery,
  QueueProgress,
} from '../../../../protocol/body/import-bodies.ts'
import {
  IMPORTED,
  IMPORTED_DELAY,
  type ImportMark,
  NO_OWN,
  parseImportMark,
} from '../../../../protocol/message/import-mark.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import { RecordScan, storedLogOffsetOf } from '../../../../protocol/message/record-scan.ts'
import { groupOfTopic, isRetryTopic } from '../../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'

/** After this time a request returns a partial result, well before the import command's timeout. */
const REQUEST_MS_MAX = 1000

/** Maximum number of messages produced directly to the target that a search for the next imported one skips. */
const LOOK_AHEAD_MESSAGES = 100

/** Whether and from where a message was imported, according to its properties. */
interface Origin {
  readonly mark: ImportMark | undefined
  readonly isImportedDelay: boolean
}

/** Searches the target's queues by the import marks in message properties, for one request. */
export class ImportSearch {
  readonly #broker: Broker
  readonly #slices: WorkSlices
  readonly #endMs: number
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()

  constructor(broker: Broker) {
    this.#broker = broker
    this.#slices = new WorkSlices(broker.host.clock)
    this.#endMs = broker.host.clock.monoMs() + REQUEST_MS_MAX
  }

  /** Handles entries in order until the request's time limit is reached, but at least one. */
  async mapUntilDeadline<Entry, Result>(
    entries: readonly Entry[],
    handle: (entry: Entry) => Promise<Result>,
  ): Promise<Result[]> {
    const results: Result[] = []
    for (const entry of entries) {
      results.push(await handle(entry))
      if (this.#isPastDeadline) break
      await this.#pause()
    }
    return results
  }

  /** Searches a queue backwards for its last imported message. */
  async progress(query: ProgressQuery): Promise<QueueProgress> {
    const found = await this.#lastImported(query)
    const deletedEnd = this.#deletedEnd(query.topic)
    if (deletedEnd === 0) return found
    // A topic deletion drops all its timers, whenever they are due.
    return { ...found, deletedEnd, deletedMs: Number.MAX_SAFE_INTEGER }
  }

  #deletedEnd(topic: string): number {
    const marks = new DeletionMarks(this.#broker.store)
    return Math.max(marks.ofTopic(topic), isRetryTopic(topic) ? marks.ofGroup(groupOfTopic(topic) ?? '') : 0)
  }

  async #lastImported({ before, queueId, topic }: ProgressQuery): Promise<QueueProgress> {
    const queue = this.#broker.views.at({ topic, queueId })?.queue
    if (!queue) return { minOffset: 0, end: 0, mark: undefined, hasOthers: false }
    let end = Math.min(before ?? queue.maxOffset, queue.maxOffset)
    let hasOthers = false
    const view = this.#broker.views.of(queue)
    while (end > view.start) {
      const { mark, isImportedDelay } = await this.#originAt(queue, end - 1)
      if (mark) return { minOffset: view.start, end, mark, hasOthers }
      hasOthers ||= !isImportedDelay
      end--
      if (this.#isPastDeadline) break
    }
    return { minOffset: view.start, end: Math.max(end, view.start), mark: undefined, hasOthers }
  }

  /**
   * Moves a group to the first message that it has not consumed at the source. It is never moved back, and never
   * past a message that the source does not have.
   * @throws MqError groupNotExist, topicNotExist, invalidParameter
   */
  async moveGroup(entry: ImportedOffset): Promise<OffsetOutcome> {
    const { clients, offsets, queries, views } = this.#broker
    const { group, queueId, topic } = entry
    const queue = views.at(entry)?.queue
    const offset = queue ? await this.#targetOffsetOf(queue, entry) : 0
    const isBlocked =
      queue !== undefined && offset === entry.firstOwn && (await this.#hasConsumedPastOwn(queue, entry))
    const now = offsets.find(group, topic)?.get(queueId) ?? -1
    // Never move the group back. If it has read messages produced at the target, later imported ones still follow.
    if (now > offset) return isBlocked && now < entry.end ? 'blocked' : 'ahead'
    const isConsuming = clients.consumerGroup(group)?.isEmpty === false
    if (now < offset) {
      if (isConsuming) return 'consuming'
      queries.commit(group, entry, offset)
    }
    if (isBlocked) return 'blocked'
    const { metadata } = entry
    if (metadata !== undefined && !isConsuming) offsets.metadata?.commit(group, entry, { offset, metadata })
    return now < offset ? 'moved' : 'same'
  }

  /**
   * Hides the imported messages that the source hides from Kafka clients. If hiding would delete them for all
   * protocols, messages that any group has not read are kept.
   */
  async moveStart(entry: ImportedOffset): Promise<OffsetOutcome> {
    const { offsets, policies, retained, views } = this.#broker
    const queue = views.at(entry)?.queue
    if (!queue) return 'same'
    const offset = await this.#targetOffsetOf(queue, entry)
    const isBlocked = offset === entry.firstOwn && (await this.#hasConsumedPastOwn(queue, entry))
    const { queueId, topic } = entry
    let start = offset
    for (const group of policies.of(topic).isAdopted ? offsets.groupsOf(topic) : [])
      start = Math.min(start, offsets.find(group, topic)?.get(queueId) ?? start)
    if (!queue.isDeleted) retained.starts.raise(topic, new Map([[queueId, start]]))
    return isBlocked || retained.starts.of(queue) < offset ? 'blocked' : 'same'
  }

  async #targetOffsetOf(
    queue: ConsumeQueue,
    { end, firstOwn, sourceOffset }: ImportedOffset,
  ): Promise<number> {
    const importedEnd = Math.min(firstOwn === NO_OWN ? end : firstOwn, queue.maxOffset)
    const isUnread = async (offset: number): Promise<boolean> => {
      const { mark } = await this.#originAt(queue, offset)
      return mark === undefined || mark.queueOffset >= sourceOffset
    }
    const view = this.#broker.views.of(queue)
    // Try the end of the imported messages before the binary search, because most groups have consumed them all.
    if (importedEnd > view.start && !(await isUnread(importedEnd - 1))) return importedEnd
    return firstIndexAsync(view.start, importedEnd, isUnread)
  }

  /** Whether the group has consumed, at the source, messages imported after one produced directly to the target. */
  async #hasConsumedPastOwn(
    queue: ConsumeQueue,
    { end, firstOwn, sourceOffset }: ImportedOffset,
  ): Promise<boolean> {
    for (let offset = firstOwn; offset < Math.min(end, firstOwn + LOOK_AHEAD_MESSAGES); offset++) {
      const { mark } = await this.#originAt(queue, offset)
      if (mark) return mark.queueOffset < sourceOffset
    }
    return true
  }

  async #originAt(queue: ConsumeQueue, queueOffset: number): Promise<Origin> {
    await this.#pause()
    const origin = this.#originOf(await this.#broker.views.of(queue).recordAt(queueOffset))
    return origin ?? { mark: undefined, isImportedDelay: false }
  }

  /** Parses a record and returns its import origin. Undefined if there is no record. */
  #originOf(bytes: Buffer | undefined): Origin | undefined {
    const [record, properties] = [this.#record, this.#properties]
    if (!bytes || record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes)) !== 'message')
      return undefined
    properties.read(bytes, record.propertiesAt, record.propertiesEnd)
    return {
      mark: parseImportMark(properties.optionalText(IMPORTED), record),
      isImportedDelay: properties.find(IMPORTED_DELAY) >= 0,
    }
  }

  get #isPastDeadline(): boolean {
    return this.#broker.host.clock.monoMs() >= this.#endMs
  }

  async #pause(): Promise<void> {
    if (this.#slices.isDue()) await this.#slices.pause()
  }
}
