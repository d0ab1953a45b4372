import { MqError } from '../../../../base/errors.ts'
import {
  ORDER_REVIVE_QUEUE_ID,
  type PopHandle,
  parseWholePopHandle,
  popHandleText,
  popTopicOf,
} from '../../../../protocol/message/pop-handle.ts'
import { lightNameOf } from '../../../../protocol/model/lite-names.ts'
import type { HeldMessage } from '../../model/pop/pop-acks.ts'
import { Code } from '../codec/generated/definition.ts'
import { quoted, Refusal } from '../status.ts'

/** The longest invisible time: 12 hours, as in RocketMQ's proxy. */
export const INVISIBLE_MS_MAX = 12 * 3_600_000

/** Identifies a popped message. For a lite topic's message, the handle's text ends with ` $NAME`. */
export interface ReceiptHandle extends PopHandle {
  readonly liteTopic?: string | undefined
}

export function receiptHandleText(handle: ReceiptHandle): string {
  return handle.liteTopic ? `${popHandleText(handle)} $${handle.liteTopic}` : popHandleText(handle)
}

/**
 * Parses a receipt handle.
 * @throws Refusal
 */
export function parseReceiptHandle(text: string): ReceiptHandle {
  try {
    const handle = parseWholePopHandle(text)
    const liteTopic = handle.reviveQueueId === ORDER_REVIVE_QUEUE_ID && / \$([\w-]+)$/.exec(text)?.[1]
    return liteTopic ? { ...handle, liteTopic } : handle
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    throw new Refusal(
      Code.INVALID_RECEIPT_HANDLE,
      `receipt_handle must be that of a received message, got ${quoted(text)}`,
    )
  }
}

/** Returns the popped message that a receipt handle identifies. */
export function heldMessageOf(handle: ReceiptHandle, group: string, named: string): HeldMessage {
  const { liteTopic, origin, popTimeMs, queueId, queueOffset, reviveQueueId } = handle
  const topic = liteTopic ? lightNameOf(named, liteTopic) : popTopicOf(named, group, origin)
  return { group, topic, queueId, queueOffset, popTimeMs, reviveQueueId }
}

/**
 * Checks the range of an invisible time. @param setting the setting that defines the minimum
 * @throws Refusal
 */
export function checkInvisibleTime(invisibleMs: number, msMin: number, setting?: string): void {
  if (invisibleMs >= msMin && invisibleMs <= INVISIBLE_MS_MAX) return
  const lowest = setting ? `${msMin} ms (${setting})` : msMin
  // Keep the wording of RocketMQ's proxy, because programs match on it.
  const fault = `the invisibleTime is too ${invisibleMs < msMin ? 'small' : 'large'}`
  throw new Refusal(
    Code.ILLEGAL_INVISIBLE_TIME,
    `${fault}: invisible_duration must be from ${lowest} to ${INVISIBLE_MS_MAX} ms, got ${invisibleMs} ms`,
  )
}

/** Returns the broker name in a receipt handle. Undefined if the text has none. */
export function brokerOfReceipt(text: string): string | undefined {
  return /^(?:-?\d+ ){5}(\S{1,255}) \d+ \d+/.exec(text)?.[1]
}
