import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { QueueMappings } from '../../../../broker/topics/static/queue-mappings.ts'
import type { StaticTopic } from '../../../../broker/topics/static/static-topic.ts'
import { BatchCursor } from '../../../../protocol/message/message-batch.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import type { StagedRecords } from '../../../../store/append/staged-records.ts'
import { BatchCheck } from './batch-check.ts'
import { type BatchWaiter, LastMessageWaiter } from './batch-waiters.ts'
import { InnerBatch, type InnerBatchParts } from './inner-batch.ts'

const MESSAGES_PER_STEP = 64
const MESSAGES_PER_SLICE = 4096

export interface LargeBatchParts extends InnerBatchParts {
  readonly clock: Clock
  readonly mappings: QueueMappings
}

/** A copy of a batch request, needed because the gateway reuses its buffers. */
interface CopiedBatch {
  readonly message: IncomingMessage
  readonly topic: Topic
  readonly sharedProperties: Buffer
  /** The static topic mapping from which the gateway took the queue. */
  readonly mapping: StaticTopic | undefined
  readonly check: BatchCheck
}

/**
 * Stores batches with thousands of messages. It checks and encodes them in slices, while other clients are
 * served, and appends them in one step. It works on one batch at a time, to limit the memory.
 */
export class LargeBatches {
  readonly #parts: LargeBatchParts
  readonly #slices: WorkSlices
  /** Resolves when all earlier batches have been stored or have failed. */
  #earlierBatchesDone: Promise<unknown> = Promise.resolve()

  constructor(parts: LargeBatchParts) {
    this.#parts = parts
    this.#slices = new WorkSlices(parts.clock, MESSAGES_PER_SLICE)
  }

  /** Queues a large batch for storing. Parameters and errors are those of `BatchSender.send`. */
  send(incoming: IncomingMessage, at: number, end: number, waiter: BatchWaiter | undefined): Promise<void> {
    const { mappings, sender } = this.#parts
    const body = Buffer.from(incoming.body.subarray(at, end))
    const message = Object.assign(new IncomingMessage(), incoming, { body })
    const batch: CopiedBatch = {
      message,
      topic: message.topic as Topic,
      sharedProperties: Buffer.from(sender.properties.buffer.subarray(0, sender.properties.end)),
      mapping: mappings.get(message.topicName),
      check: new BatchCheck(sender, message, new BatchCursor(), 0, body.length),
    }
    const stored = this.#earlierBatchesDone.then(() => this.#store(batch, waiter))
    this.#earlierBatchesDone = Promise.allSettled([stored])
    return stored
  }

  async #store(batch: CopiedBatch, waiter: BatchWaiter | undefined): Promise<void> {
    const { sender, store } = this.#parts
    const { check, message, topic } = batch
    await this.#inSlices(batch, () => check.next(MESSAGES_PER_STEP))
    const inner = InnerBatch.of(this.#parts, message, 0, message.body.length)
    if (inner) {
      await this.#inSlices(batch, () => inner.next(MESSAGES_PER_STEP))
      this.#resume(batch)
      if (inner.append(waiter)) return
    }
    const queue = store.queues.queue(topic.queues, message.queueId)
    const staged = store.stage({ queue, count: check.count, bytesMax: check.bytesMax })
    try {
      const walk = new BatchCursor()
      walk.begin(message.body)
      await this.#inSlices(batch, () => this.#stage(message, walk, staged))
      await this.#slices.pause()
      this.#resume(batch)
      const uniqueKey = sender.properties.shared.optionalText(PropertyName.UNIQ_KEY)
      const whole = waiter && new LastMessageWaiter(waiter, uniqueKey)
      const physicalOffsets = sender.sendStaged(topic, staged, whole)
      if (whole) whole.physicalOffsets = physicalOffsets
    } finally {
      staged.release()
    }
  }

  /** Repeats a step until it returns true, yielding to other work in between. */
  async #inSlices(batch: CopiedBatch, step: () => boolean): Promise<void> {
    for (;;) {
      await this.#slices.pause()
      this.#resume(batch)
      do if (step()) return
      while (!this.#slices.isDue(MESSAGES_PER_STEP))
    }
  }

  /**
   * Restores the batch's state in the shared sender after a yield.
   * @throws MqError notWritable, topicNotExist, busy
   */
  #resume({ mapping, message, sharedProperties, topic }: CopiedBatch): void {
    const { mappings, sender, store } = this.#parts
    // The store may have closed during the yield, and must not be touched then.
    if (store.refusal !== undefined) throw new MqError('notWritable', store.refusal)
    if (topic.isDeleted) throw new MqError('topicNotExist', `topic ${topic.name} was deleted`)
    // Refuse if the static topic's mapping changed: the queue may have moved, and nobody would read these messages.
    if (mappings.get(topic.name) !== mapping)
      throw new MqError('busy', `the queues of topic ${topic.name} have moved. Send the batch again`)
    sender.properties.begin()
    sender.properties.add(sharedProperties, 0, sharedProperties.length)
    sender.properties.storeAsShared()
    sender.continueBatch(message)
  }

  /** @returns whether all messages are staged */
  #stage(message: IncomingMessage, walk: BatchCursor, staged: StagedRecords): boolean {
    for (let left = MESSAGES_PER_STEP; left > 0; left--) {
      if (!walk.next()) return true
      message.flag = walk.flag
      message.bodyAt = walk.bodyAt
      message.bodyEnd = walk.bodyEnd
      staged.add(this.#parts.sender.draftInBatch(message, walk.propertiesAt, walk.propertiesEnd))
    }
    return false
  }
}
