import { MqError } from '../../../../base/errors.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import type { QueueViews } from '../../../../broker/topics/view/queue-views.ts'
import { ORDER_REVIVE_QUEUE_ID } from '../../../../protocol/message/pop-handle.ts'
import { RecordScan, storedLogOffsetOf } from '../../../../protocol/message/record-scan.ts'
import { poppedTopicOf } from '../../../../protocol/model/names.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { MessageRetry } from '../retry/message-retry.ts'
import { redeliveryCopyOf } from './check-points/redelivery-copy.ts'
import type { HeldMessage, PopAcks } from './pop-acks.ts'
import { withoutAlias } from './pop-alias.ts'

interface PopDeadLettersParts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly views: QueueViews
  readonly offsets: ConsumerOffsets
  readonly stats: BrokerStats
  readonly retry: MessageRetry
  readonly retryOwners: RetryOwners
  readonly acks: PopAcks
}

/** Moves popped messages to the dead letters of their group, without further retries. */
export class PopDeadLetters {
  readonly #parts: PopDeadLettersParts
  readonly #record = new RecordScan()

  constructor(parts: PopDeadLettersParts) {
    this.#parts = parts
  }

  /**
   * Stores the dead letter, and then acknowledges the message. Does nothing if its handle is outdated.
   * @throws MqError noMessage, notWritable, busy
   */
  async move(given: HeldMessage): Promise<void> {
    const message = withoutAlias(given)
    const { acks, offsets, retry, retryOwners, settings, stats, store, views } = this.#parts
    if (acks.visibleMs(message) === undefined) return
    const { group, queueOffset, topic } = message
    const view = views.at(message)
    // Prefer `recordOf`, which finds a record even if its queue entry is damaged.
    const bytes =
      view?.isLocal(queueOffset) && !view.isRemote(queueOffset)
        ? store.recordOf(view.queue, queueOffset)
        : await view?.recordAt(queueOffset)
    // Check again, because the handle may have become outdated during the load.
    if (acks.visibleMs(message) === undefined) return
    const record = this.#recordOf(message, bytes)
    const { host: ip, port } = settings.storeHost
    const cause = message.reviveQueueId === ORDER_REVIVE_QUEUE_ID ? 'ordered' : 'rejected'
    const changes = redeliveryCopyOf(record, message, { cause, retryOwners, storeHost: { ip, port } })
    await retry.storeCopy(record, { ...changes, topic: retry.deadLetterTopic(group).queues })
    stats.deadLettered(offsets.of(group, poppedTopicOf(group, topic)))
    if (!(await new Promise<boolean>((resolve) => acks.ackCopied(message, resolve))))
      throw new MqError('notWritable', store.refusal ?? 'the log is not writable')
  }

  #recordOf({ queueId, queueOffset, topic }: HeldMessage, bytes: Buffer | undefined): RecordScan {
    if (bytes && this.#record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes)) === 'message')
      return this.#record
    throw new MqError('noMessage', `topic ${topic} no longer has message ${queueOffset} of queue ${queueId}`)
  }
}
