import { MqError } from '../../../base/errors.ts'
import type { HeldMessage } from '../../../broker/pop/pop-acks.ts'
import { type PopHandle, parseWholePopHandle, popTopicOf } from '../../../protocol/message/pop-handle.ts'
import { Code } from '../codec/generated/definition.ts'
import { quoted, Refusal } from '../status.ts'

/** The longest invisible time: 12 hours, as in RocketMQ's proxy. */
export const INVISIBLE_MS_MAX = 12 * 3_600_000

/**
 * Parses a receipt handle, which is that of a pop.
 * @throws Refusal
 */
export function parseReceiptHandle(text: string): PopHandle {
  try {
    return parseWholePopHandle(text)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    throw new Refusal(
      Code.INVALID_RECEIPT_HANDLE,
      `receipt_handle must be that of a received message, got ${quoted(text)}`,
    )
  }
}

/** Returns the message of a handle. */
export function heldMessageOf(handle: PopHandle, group: string, topic: string): HeldMessage {
  const { origin, popTimeMs, queueId, queueOffset, reviveQueueId } = handle
  return { group, topic: popTopicOf(topic, group, origin), queueId, queueOffset, popTimeMs, reviveQueueId }
}

/**
 * @param setting the one that defines the minimum
 * @throws Refusal
 */
export function checkInvisibleTime(invisibleMs: number, msMin: number, setting?: string): void {
  if (invisibleMs >= msMin && invisibleMs <= INVISIBLE_MS_MAX) return
  const lowest = setting ? `${msMin} ms (${setting})` : msMin
  // programs look for these words of RocketMQ's proxy
  const fault = `the invisibleTime is too ${invisibleMs < msMin ? 'small' : 'large'}`
  throw new Refusal(
    Code.ILLEGAL_INVISIBLE_TIME,
    `${fault}: invisible_duration must be from ${lowest} to ${INVISIBLE_MS_MAX} ms, got ${invisibleMs} ms`,
  )
}

/** Returns the name of the broker in a receipt handle. Undefined if the text has none. */
export function brokerOfReceipt(text: string): string | undefined {
  return /^(?:-?\d+ ){5}(\S{1,255}) \d+ \d+/.exec(text)?.[1]
}
