import type { Clock } from '../../base/host.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { EXPIRED_SIZE } from '../consume-queue/queue-entry.ts'

/** Queues that are opened per turn. */
const SLICE_QUEUES = 32

/** The offset at which a queue continues. */
export interface ExpiredEnd {
  readonly topic: string
  readonly queueId: number
  readonly end: number
}

interface Parts {
  readonly queues: ConsumeQueueTable
  readonly clock: Clock
  /** Makes the entries of all queues durable. */
  readonly save: () => Promise<void>
}

/**
 * Queues whose messages have all expired. A copy of the log does not show them, but they must continue at
 * their offsets. So the copy gets the last entry of each.
 */
export class ExpiredQueues {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** @throws the disk's error */
  async encode(): Promise<Buffer> {
    const ends = [...(await this.#find())]
      // a topic may have been deleted meanwhile
      .filter(([queue]) => !queue.isDeleted)
      .map(([{ queueId, topic }, end]): ExpiredEnd => ({ topic, queueId, end }))
    return Buffer.from(JSON.stringify({ ends }))
  }

  async #find(): Promise<Map<ConsumeQueue, number>> {
    const { clock, queues } = this.#parts
    const slices = new WorkSlices(clock, SLICE_QUEUES)
    const found = new Map<ConsumeQueue, number>()
    for (const topic of await queues.folders.listNames(new WorkSlices(clock))) {
      if (slices.isDue()) await slices.pause()
      for (const queueId of queues.folders.hasFolder(topic) ? queues.folders.queueIdsOnDisk(topic) : []) {
        if (slices.isDue()) await slices.pause()
        const queue = queues.existing(topic, queueId)
        if (queue && queue.maxOffset > 0 && queue.localStart === queue.maxOffset)
          found.set(queue, queue.maxOffset)
      }
    }
    return found
  }

  /**
   * Durably continues the queues of another log that are empty here. That log must begin after 0.
   * @throws MqError badBody; the disk's error
   */
  async take(content: Buffer): Promise<void> {
    runToEnd(this.taking(content))
    await this.save()
  }

  /** Like `take`, in steps. `save` must follow. */
  *taking(content: Buffer): Steps {
    const ends = JsonFields.ofBody(content, 'expired queues').objects('ends', (each) => ({
      topic: each.text('topic'),
      queueId: each.integer('queueId'),
      end: each.integer('end'),
    }))
    for (const each of ends) {
      if (!this.#parts.queues.reaches(each.topic, each.queueId, each.end)) this.#continue(each)
      yield
    }
  }

  /** Like `take`, for ends that this broker knows. The queues have them when this returns its promise. */
  async continueAt(ends: readonly ExpiredEnd[]): Promise<void> {
    for (const each of ends) this.#continue(each)
    await this.save()
  }

  /** @throws the disk's error */
  save(): Promise<void> {
    return this.#parts.save()
  }

  #continue({ end, queueId, topic }: ExpiredEnd): void {
    const { queues } = this.#parts
    const queue = queues.queue(queues.topic(topic), queueId)
    if (queue.maxOffset >= end || queue.localStart < queue.maxOffset) return
    queue.appendAgain(end - 1, 0, EXPIRED_SIZE, 0)
    queues.markDirty(queue)
  }
}
