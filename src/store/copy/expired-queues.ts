import type { Clock, Logger } from '../../base/host.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { isSystemTopic } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { TopicDeletions } from '../consume-queue/topic-deletions.ts'
import { orIfUnreadable } from '../consume-queue/unreadable-queues.ts'
import { usesSegments } from '../segments/segment-files.ts'

/** Queues that are opened per turn. */
const QUEUES_PER_TURN = 32

/** A response page ends after the topic that reaches this number of queues. */
const PAGE_QUEUES = 4096

/** The end offset of a queue whose messages have all expired. Its next message gets this offset. */
export interface ExpiredEnd {
  readonly topic: string
  readonly queueId: number
  readonly end: number
}

/** Requests the queues that have no message from `logStart` on, for the topics that sort after `after`. */
interface PageRequest {
  readonly logStart: number
  readonly after: string
}

interface Parts {
  readonly store: {
    readonly isOpen: boolean
    readonly features: { readonly state: { readonly used: readonly string[] } }
    readonly confirmedEnd: number
    readonly log: { readonly minOffset: number }
    readonly deletions: Pick<TopicDeletions, 'all'>
  }
  readonly logger: Logger
  readonly queues: ConsumeQueueTable
  readonly clock: Clock
  /** Makes the entries of all queues durable. */
  readonly save: () => Promise<void>
}

/**
 * Transfers the end offsets of queues whose messages have all expired. The replicated log does not show these queues,
 * but they must continue at their offsets, so the replica gets the last entry of each.
 */
export class ExpiredQueues {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Encodes the ends of all expired queues for another replica. @throws the disk's error */
  async encode(): Promise<Buffer> {
    const { ends } = await this.#collectPage({ logStart: 0, after: '' }, Number.POSITIVE_INFINITY)
    return Buffer.from(JSON.stringify({ ends }))
  }

  /**
   * Returns one page of the end offsets of expired queues, as requested by another replica.
   * @throws the disk's error
   */
  async page(request: PageRequest): Promise<Buffer> {
    const { confirmedEnd: logEnd, log } = this.#parts.store
    const found = await this.#collectPage(request, logEnd < request.logStart ? 0 : PAGE_QUEUES)
    return Buffer.from(JSON.stringify({ logStart: log.minOffset, logEnd, ...found }))
  }

  /**
   * Fetches the ends of expired queues from another replica, and durably extends the local queues that end earlier
   * because they have lost entries.
   * @returns false if the two logs are too far apart to tell
   * @throws what `ask` throws; MqError badBody; the disk's error
   */
  async completeFrom(ask: (request: PageRequest) => Promise<Buffer>): Promise<boolean> {
    const { clock, logger, store } = this.#parts
    const slices = new WorkSlices(clock, QUEUES_PER_TURN)
    for (let after: string | undefined = ''; after !== undefined; ) {
      const page = JsonFields.ofBody(await ask({ logStart: store.log.minOffset, after }), 'expired queues')
      const logEnd = page.integer('logEnd')
      const logStart = page.integer('logStart')
      const isNear = (): boolean =>
        store.isOpen && logEnd >= store.log.minOffset && logStart <= store.confirmedEnd
      const lost: ExpiredEnd[] = []
      for (const each of readEnds(page)) {
        if (slices.isDue()) await slices.pause()
        // Skip a locally deleted topic: the other replica may not have received the deletion yet.
        const isDeleted = (store.deletions.all.get(each.topic) ?? -1) >= store.log.minOffset
        if (isNear() && !isDeleted && orIfUnreadable(false, () => this.#extendQueue(each))) lost.push(each)
      }
      if (!isNear()) return false
      if (lost.length > 0) {
        logger.warn(
          { count: lost.length, first: lost[0] },
          'got the lost ends of queues from another replica',
        )
        await this.save()
      }
      after = page.optionalText('next')
    }
    return true
  }

  /** Collects the ends of expired queues for one page. `next` is set if topics are left. */
  async #collectPage(
    { after, logStart }: PageRequest,
    countMax: number,
  ): Promise<{ ends: ExpiredEnd[]; next: string | undefined }> {
    const { clock, queues } = this.#parts
    const slices = new WorkSlices(clock, QUEUES_PER_TURN)
    const found = new Map<ConsumeQueue, number>()
    const names = await queues.folders.listNames(new WorkSlices(clock))
    // Include the topics in memory, because a restored queue has no folder until the next checkpoint.
    const topics = [...new Set([...names, ...queues.namesInMemory()])].filter((topic) => topic > after).sort()
    let [count, last] = [0, after]
    for (const topic of topics) {
      if (count >= countMax) break
      if (slices.isDue()) await slices.pause()
      count += await this.#collectFromTopic({ topic, logStart }, slices, found)
      last = topic
    }
    const ends = [...found]
      // A topic may have been deleted during the search.
      .filter(([queue]) => !queue.isDeleted)
      .map(([{ queueId, topic }, end]): ExpiredEnd => ({ topic, queueId, end }))
    return { ends, next: last === (topics.at(-1) ?? after) ? undefined : last }
  }

  /** Adds a topic's expired queues to `found`, and returns the topic's number of queues. */
  async #collectFromTopic(
    { logStart, topic }: { readonly logStart: number; readonly topic: string },
    slices: WorkSlices,
    found: Map<ConsumeQueue, number>,
  ): Promise<number> {
    const { queues } = this.#parts
    const queueIds = queues.has(topic) ? queues.idsOf(topic) : []
    for (const queueId of queueIds) {
      if (slices.isDue()) await slices.pause()
      const queue = orIfUnreadable(undefined, () => queues.existing(topic, queueId))
      if (queue && endsBefore(queue, logStart)) found.set(queue, queue.maxOffset)
    }
    return queueIds.length
  }

  /**
   * Durably applies the queue ends from another replica's `encode` to empty queues. Its log must begin after 0.
   * @throws MqError badBody; the disk's error
   */
  async applyEnds(content: Buffer): Promise<void> {
    runToEnd(this.applyEndsInSteps(content))
    await this.save()
  }

  /** Applies another replica's ends of expired queues, yielding between queues. Call `save` to make them durable. */
  *applyEndsInSteps(content: Buffer): Steps {
    for (const each of readEnds(JsonFields.ofBody(content, 'expired queues'))) {
      orIfUnreadable(false, () => this.#extendQueue(each))
      yield
    }
  }

  /** Extends expired queues to these end offsets at once. The promise resolves when the change is durable. */
  async continueAt(ends: readonly ExpiredEnd[]): Promise<void> {
    for (const each of ends) this.#extendQueue(each)
    await this.save()
  }

  /** Makes the entries of all queues durable. @throws the disk's error */
  save(): Promise<void> {
    return this.#parts.save()
  }

  /**
   * Log offset for the placeholder entry of an expired record: 0, or just before the log start in a store with
   * segments. Such a store remembers old topic deletions, and recovery would remove a queue that begins before one.
   */
  positionOf(topic: string): number {
    const { log } = this.#parts.store
    const mayFollowDeletion = usesSegments(this.#parts.store) && !isSystemTopic(topic)
    return mayFollowDeletion ? Math.max(log.minOffset - 1, 0) : 0
  }

  /** Extends a queue to the given end offset. @returns whether the queue ended earlier */
  #extendQueue({ end, queueId, topic }: ExpiredEnd): boolean {
    const { queues } = this.#parts
    const queue = queues.queue(queues.topic(topic), queueId)
    return queues.continueAt(queue, { queueOffset: end, lastRecordAt: this.positionOf(topic) })
  }
}

/** Whether the last message of a queue has left the log, or is before a log offset. */
function endsBefore(queue: ConsumeQueue, logOffset: number): boolean {
  const { maxOffset } = queue
  return maxOffset > 0 && (queue.logEntry(maxOffset - 1)?.physicalOffset ?? -1) < logOffset
}

function readEnds(fields: JsonFields): ExpiredEnd[] {
  return fields.objects('ends', (each) => ({
    topic: each.text('topic'),
    queueId: each.integer('queueId'),
    end: each.integer('end'),
  }))
}
