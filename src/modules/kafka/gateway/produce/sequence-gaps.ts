import { setNewest } from '../../../../base/newest.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { ErrorFields } from '../refusal.ts'
import { NAME_LENGTH_MAX, type SentBatch } from './sent-batch.ts'

/** Clients repeat a batch after these errors. */
const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
])

/** An idempotent producer has at most five batches of a partition under way. */
const FOLLOWERS_MAX = 4

/** Beyond so many for a connection, the oldest is forgotten. */
const GAPS_MAX = 256

interface Gap {
  readonly errorCode: number
  followerCount: number
}

/**
 * A batch that must be repeated leaves a gap before those that are already under way. They get its error too, and not
 * OUT_OF_ORDER_SEQUENCE_NUMBER. After that one, librdkafka takes a new epoch for all partitions, so that a batch
 * that is stored but not confirmed would be stored again.
 */
export class SequenceGaps {
  /** By partition and topic. */
  readonly #gaps = new WeakMap<KafkaConnection, Map<string, Gap>>()

  /** Called for each batch that fails. @returns the error for its response */
  errorOf({ index, owner, topicName }: SentBatch, error: ErrorFields): ErrorFields {
    const { connection } = owner.call
    const { errorCode } = error
    if (topicName.length > NAME_LENGTH_MAX) return error
    const key = `${index} ${topicName}`
    if (RETRIED.has(errorCode)) this.#note(connection, key, errorCode)
    if (errorCode !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) return error
    const gap = this.#gaps.get(connection)?.get(key)
    if (!gap || ++gap.followerCount > FOLLOWERS_MAX) return error
    return { errorCode: gap.errorCode, errorMessage: 'an earlier batch was refused, and must come first' }
  }

  #note(connection: KafkaConnection, key: string, errorCode: number): void {
    const gaps = this.#gaps.get(connection) ?? new Map<string, Gap>()
    this.#gaps.set(connection, gaps)
    setNewest(gaps, key, { errorCode, followerCount: 0 }, GAPS_MAX)
  }
}
