import { keepNewest } from '../../../../base/newest.ts'
import { BatchAt } from '../../../../protocol/batch/batch-layout.ts'
import { int32At, int64At } from '../../../../protocol/bytes/big-endian.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import { Refusal } from '../refusal.ts'
import { type AdmittedBatch, NAME_LENGTH_MAX, type SentBatch } from './sent-batch.ts'

/** Maximum refused first batches remembered per connection. The oldest is forgotten first. */
const REFUSED_MAX = 256

/**
 * Keeps an idempotent producer's order after its first batch is refused. A queue accepts any sequence from an unknown
 * producer, so the batches already in flight would overtake the retry. They are refused too.
 */
export class FirstBatchGuard {
  readonly #refused = new WeakMap<KafkaConnection, Set<string>>()

  /** Remembers a refused batch if it is its producer's first. Call it before the batch's bytes are released. */
  refused(sent: SentBatch): void {
    const { bytes, owner, topicName } = sent
    if (bytes.length < BatchAt.RECORDS || topicName.length > NAME_LENGTH_MAX) return
    if (int64At(bytes, BatchAt.PRODUCER_ID) < 0 || int32At(bytes, BatchAt.BASE_SEQUENCE) !== 0) return
    const keys = this.#refused.get(owner.call.connection) ?? new Set()
    this.#refused.set(owner.call.connection, keys.add(keyOf(sent)))
    keepNewest(keys, REFUSED_MAX)
  }

  /** @throws Refusal OUT_OF_ORDER_SEQUENCE_NUMBER, after which the client resends the batches in order */
  check({ header, sent }: AdmittedBatch): void {
    const keys = this.#refused.get(sent.owner.call.connection)
    if (!keys?.size || header.producerId < 0) return
    if (header.firstSequence === 0) keys.delete(keyOf(sent))
    else if (keys.has(keyOf(sent)))
      throw new Refusal(
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `the first batch of producer ${header.producerId} was refused, and must come first`,
      )
  }
}

/** Builds a key from producer id, producer epoch, partition and topic. */
function keyOf({ bytes, index, topicName }: SentBatch): string {
  return `${bytes.toString('hex', BatchAt.PRODUCER_ID, BatchAt.BASE_SEQUENCE)} ${index} ${topicName}`
}
