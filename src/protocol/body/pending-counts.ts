import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** The response to TERN_COUNT_PENDING: messages of a topic or group that are not part of its lag. */
export interface PendingCounts {
  /** Timers and messages with a delay level. */
  readonly delayed: number
  /** Transactional messages that are still open, or parked without an outcome. */
  readonly half: number
  /** Messages that were popped and not acknowledged. */
  readonly held: number
  /** Unread retries, and those that wait for their delay. */
  readonly retries: number
  /** Whether the counts may be incomplete. */
  readonly isPartial: boolean
}

export function encodePendingCounts(counts: PendingCounts): Buffer {
  return fastJsonBytes({ ...counts })
}

/** @throws MqError badBody */
export function decodePendingCounts(body: Buffer): PendingCounts {
  const fields = JsonFields.ofBody(body, 'pending counts')
  return {
    delayed: fields.integer('delayed'),
    half: fields.integer('half'),
    held: fields.integer('held'),
    retries: fields.integer('retries'),
    isPartial: fields.flag('isPartial'),
  }
}
