import { MqError } from '../../base/errors.ts'
import { isPopRetryTopicV2, isRetryTopic, popRetryTopicOf, popRetryTopicV2Of } from '../model/names.ts'

/** The revive queue id in the receipt handles of ordered pops, which have no check point (RocketMQ's KeyBuilder). */
export const ORDER_REVIVE_QUEUE_ID = 999

/** Origin of a popped message: the topic itself, its retry topic v1, or its retry topic v2 (ExtraInfoUtil). */
export const popOrigins = ['0', '1', '2'] as const
export type PopOrigin = (typeof popOrigins)[number]

/**
 * Identifies a popped message in an acknowledgement. Sent as property POP_CK and field `extraInfo`,
 * with its parts separated by spaces (RocketMQ's ExtraInfoUtil):
 *
 *     startOffset popTime invisibleTime reviveQueueId origin brokerName queueId queueOffset
 */
export interface PopHandle {
  /** The first queue offset that the pop read when it returned this message. */
  readonly startOffset: number
  /** Time of the pop, by the broker's wall clock. */
  readonly popTimeMs: number
  readonly invisibleMs: number
  readonly reviveQueueId: number
  readonly origin: PopOrigin
  readonly brokerName: string
  readonly queueId: number
  readonly queueOffset: number
}

const HANDLE_START = /^(-?\d{1,16}) (-?\d{1,16}) (-?\d{1,16}) (-?\d{1,16})(?: |$)/
const WHOLE_HANDLE = new RegExp(`${HANDLE_START.source}([012]) ([^ ]*) (\\d{1,10}) (\\d{1,16})(?: |$)`)

export function popHandleText(handle: PopHandle): string {
  const { brokerName, invisibleMs, origin, popTimeMs, queueId, queueOffset, reviveQueueId, startOffset } =
    handle
  return `${startOffset} ${popTimeMs} ${invisibleMs} ${reviveQueueId} ${origin} ${brokerName} ${queueId} ${queueOffset}`
}

/**
 * Parses a handle. Clients may omit the last parts.
 * @throws MqError invalidParameter
 */
export function parsePopHandle(
  text: string,
): Pick<PopHandle, 'startOffset' | 'popTimeMs' | 'invisibleMs' | 'reviveQueueId'> {
  const parts = HANDLE_START.exec(text) ?? []
  return {
    startOffset: numberOf(parts[1], text),
    popTimeMs: numberOf(parts[2], text),
    invisibleMs: numberOf(parts[3], text),
    reviveQueueId: numberOf(parts[4], text),
  }
}

function numberOf(digits: string | undefined, handle: string): number {
  const number = Number(digits)
  if (Number.isSafeInteger(number)) return number
  throw new MqError(
    'invalidParameter',
    `extraInfo is not the handle of a popped message: "${handle.slice(0, 80)}"`,
  )
}

/** Returns the origin code for a pop handle: whether the topic is a normal one, or a v1 or v2 retry topic. */
export function popOriginOf(topic: string): PopOrigin {
  if (isPopRetryTopicV2(topic)) return '2'
  return isRetryTopic(topic) ? '1' : '0'
}

/**
 * Returns the normal or retry topic that a pop handle's origin code stands for.
 * @throws MqError invalidParameter if the origin is unknown
 */
export function popTopicOf(topic: string, group: string, origin: string): string {
  switch (origin) {
    case '0':
      return topic
    case '1':
      return popRetryTopicOf(group, topic)
    case '2':
      return popRetryTopicV2Of(group, topic)
    default:
      throw new MqError('invalidParameter', `unknown origin of a popped message: "${origin.slice(0, 20)}"`)
  }
}

/** Formats one queue's entry in the pop response field `startOffsetInfo`. Entries are separated by `;`. */
export function startOffsetInfo(topic: string, queueId: number, startOffset: number): string {
  return `${popOriginOf(topic)} ${queueId} ${startOffset}`
}

/** Formats an entry of `msgOffsetInfo`: the queue offsets of the messages from one queue. */
export function messageOffsetInfo(topic: string, queueId: number, queueOffsets: readonly number[]): string {
  return `${popOriginOf(topic)} ${queueId} ${queueOffsets.join(',')}`
}

/** Formats an entry of `orderCountInfo` for a queue: the lowest number of previous deliveries of its messages. */
export function queueOrderCountInfo(topic: string, queueId: number, count: number): string {
  return `${popOriginOf(topic)} ${queueId} ${count}`
}

/** Formats one message's delivery count for the pop response field `orderCountInfo`. */
export function messageOrderCountInfo(
  topic: string,
  {
    queueId,
    queueOffset,
    count,
  }: { readonly queueId: number; readonly queueOffset: number; readonly count: number },
): string {
  return `${popOriginOf(topic)} qo${queueId}%${queueOffset} ${count}`
}

/**
 * Parses a complete handle, as brokers write it into messages that they deliver again.
 * @throws MqError invalidParameter
 */
export function parseWholePopHandle(text: string): PopHandle {
  const parts = WHOLE_HANDLE.exec(text)
  if (!parts)
    throw new MqError('invalidParameter', `incomplete handle of a popped message: "${text.slice(0, 80)}"`)
  return {
    startOffset: numberOf(parts[1], text),
    popTimeMs: numberOf(parts[2], text),
    invisibleMs: numberOf(parts[3], text),
    reviveQueueId: numberOf(parts[4], text),
    origin: parts[5] as PopOrigin,
    brokerName: parts[6] as string,
    queueId: Number(parts[7]),
    queueOffset: Number(parts[8]),
  }
}

/**
 * Parses the field `startOffsetInfo` in the response to a pop. Returns the first offset of each
 * read, by `origin queueId`.
 */
export function parseStartOffsets(text: string): Map<string, number> {
  const offsets = new Map<string, number>()
  for (const entry of text.split(';')) {
    const [origin, queueId, startOffset] = entry.split(' ')
    if (startOffset !== undefined) offsets.set(`${origin} ${queueId}`, Number(startOffset))
  }
  return offsets
}
