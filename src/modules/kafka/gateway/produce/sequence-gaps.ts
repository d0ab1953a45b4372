import { setNewest } from '../../../../base/newest.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { ErrorFields } from '../refusal.ts'
import { NAME_LENGTH_MAX, type SentBatch } from './sent-batch.ts'

/** The error codes after which clients resend a batch. */
const RETRIABLE_CODES: ReadonlySet<number> = new Set([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
])

/** Maximum batches in flight behind a failed one. An idempotent producer has at most five per partition. */
const FOLLOWING_BATCHES_MAX = 4

/** Maximum sequence gaps remembered per connection. The oldest is forgotten first. */
const GAPS_MAX = 256

interface Gap {
  readonly errorCode: number
  followerCount: number
}

/**
 * Gives the batches in flight behind a retriable failure the same error, instead of OUT_OF_ORDER_SEQUENCE_NUMBER. That
 * code makes librdkafka bump its producer epoch, so a stored but unconfirmed batch would be stored twice.
 */
export class SequenceGaps {
  /** The sequence gaps of each connection, keyed by partition and topic. */
  readonly #gaps = new WeakMap<KafkaConnection, Map<string, Gap>>()

  /** Called for each batch that fails. @returns the error for its response */
  errorOf({ index, owner, topicName }: SentBatch, error: ErrorFields): ErrorFields {
    const { connection } = owner.call
    const { errorCode } = error
    if (topicName.length > NAME_LENGTH_MAX) return error
    const key = `${index} ${topicName}`
    if (RETRIABLE_CODES.has(errorCode)) this.#recordGap(connection, key, errorCode)
    if (errorCode !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) return error
    const gap = this.#gaps.get(connection)?.get(key)
    if (!gap || ++gap.followerCount > FOLLOWING_BATCHES_MAX) return error
    return { errorCode: gap.errorCode, errorMessage: 'an earlier batch was refused, and must come first' }
  }

  #recordGap(connection: KafkaConnection, key: string, errorCode: number): void {
    const gaps = this.#gaps.get(connection) ?? new Map<string, Gap>()
    this.#gaps.set(connection, gaps)
    setNewest(gaps, key, { errorCode, followerCount: 0 }, GAPS_MAX)
  }
}
