import { createHash } from 'node:crypto'
import { QueueReader } from '../../../../admin/groups/queue-reader.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { IMPORTED_DELAY } from '../../../../protocol/message/import-mark.ts'
import type { MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { recallKeyOf, type SourceDelay } from './source-delays.ts'
import type { TargetBroker } from './target-broker.ts'

const READ_COUNT = 1024

/**
 * The delayed messages already imported into a target broker. The source also delivers them, and those deliveries must
 * not be imported again. A delivery does not refer to its original, so it is matched by shared fields.
 */
export class ImportedDelays {
  /** Hashes of the messages, of their source positions, and of their recall keys. */
  readonly #hashes = new Set<string>()

  /** Loads the imported delayed messages from the target's timer queue, except those of deleted topics. */
  static async of(target: TargetBroker, signal: AbortSignal): Promise<ImportedDelays> {
    const { cluster, broker } = target
    const deletions = new Map<string, Awaited<ReturnType<TargetBroker['deletionOf']>>>()
    const isGone = async ({ commitLogOffset, properties }: MessageExt): Promise<boolean> => {
      const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
      const deletion = deletions.get(topic) ?? (await target.deletionOf(topic))
      deletions.set(topic, deletion)
      const { deletedEnd = 0, deletedMs = 0 } = deletion
      return (
        commitLogOffset < deletedEnd && Number(properties.get(PropertyName.TIMER_DELIVER_MS)) <= deletedMs
      )
    }
    const taken = new ImportedDelays()
    const queue = { topic: SystemTopic.TIMER, queueId: 0 }
    const { extFields } = await cluster.broker(broker.address, RequestCode.GET_MIN_OFFSET, queue)
    const end = Number(
      (await cluster.broker(broker.address, RequestCode.GET_MAX_OFFSET, queue)).extFields.offset,
    )
    const from = { queue: { ...queue, brokerName: broker.brokerName }, offset: Number(extFields.offset) }
    const reader = new QueueReader(cluster, broker.address, from)
    while (reader.offset < end && !signal.aborted) {
      const messages = await reader.next(READ_COUNT)
      if (messages.length === 0) break
      for (const timer of messages) {
        const mark = timer.properties.get(IMPORTED_DELAY)
        if (mark !== undefined && !(await isGone(timer))) taken.add(mark)
      }
    }
    return taken
  }

  /** Builds the IMPORTED_DELAY property, which identifies an imported delayed message and its source. */
  static markOf(brokerName: string, delay: SourceDelay): string {
    const { message, isRecall } = delay
    const place = hashOf([
      brokerName,
      message.topic,
      message.queueId,
      message.queueOffset,
      message.storeTimestamp,
    ])
    if (isRecall) return `${place} ${hashOf(['recall', recallKeyOf(delay)])}`
    const recall = message.topic === SystemTopic.TIMER ? [hashOf([recallKeyOf(delay)])] : []
    return [place, contentHashOf(brokerName, message, delay), ...recall].join(' ')
  }

  /** Records a delayed message as imported. @param mark its IMPORTED_DELAY property, from `markOf` */
  add(mark: string): void {
    for (const hash of mark.split(' ')) this.#hashes.add(hash)
  }

  /** Whether a pending delayed message, or the recall of an imported one, must still be imported. */
  lacks(delay: SourceDelay, mark: string): boolean {
    const [place = '', identity = ''] = mark.split(' ')
    if (this.#hashes.has(place)) return false
    if (delay.isRecall) return this.#hashes.has(hashOf([recallKeyOf(delay)])) && !this.#hashes.has(identity)
    // The source re-stores a far-future timer periodically, so match such a timer by content too.
    return !(delay.message.properties.has(PropertyName.TIMER_ROLL_TIMES) && this.#hashes.has(identity))
  }

  /** Whether a message in a source queue is the delivery of a delayed message that was already imported. */
  isDelivered(brokerName: string, message: MessageExt): boolean {
    return this.#hashes.size > 0 && this.#hashes.has(contentHashOf(brokerName, message, message))
  }
}

function contentHashOf(brokerName: string, message: MessageExt, { topic, queueId }: TopicQueue): string {
  const { bodyCrc, bornHost, bornTimestamp, properties, reconsumeTimes } = message
  const id = properties.get(PropertyName.UNIQ_KEY)
  return hashOf([brokerName, topic, queueId, id, bornTimestamp, bornHost.port, reconsumeTimes, bodyCrc])
}

/** Returns a 96-bit hash, enough to avoid collisions among a million messages. */
function hashOf(parts: readonly (string | number | undefined)[]): string {
  return createHash('sha256').update(parts.join('\u0001')).digest().toString('base64url', 0, 12)
}
