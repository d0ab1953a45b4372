import { MqError } from '../../base/errors.ts'

const VERSION = 'v1'

/** Identifies a timer message that can be recalled (RocketMQ 5.x RecallMessageHandle). */
export interface RecallHandle {
  readonly topic: string
  readonly brokerName: string
  /** Delivery time in ms since 1970, accurate to a second. */
  readonly deliverMs: number
  /** UNIQ_KEY of the message. */
  readonly messageId: string
}

/** Encodes a handle: `v1 topic broker time id` in URL-safe Base64 with padding. */
export function recallHandleText({ topic, brokerName, deliverMs, messageId }: RecallHandle): string {
  const text = [VERSION, topic, brokerName, deliverMs, messageId].join(' ')
  return Buffer.from(text).toString('base64').replaceAll('+', '-').replaceAll('/', '_')
}

/** @throws MqError badHandle if the text is not a handle */
export function parseRecallHandle(text: string): RecallHandle {
  const [version, topic = '', brokerName = '', time = '', messageId = ''] = Buffer.from(text, 'base64url')
    .toString()
    .split(' ')
  if (version !== VERSION || messageId === '') throw new MqError('badHandle', 'recall handle is invalid')
  // Treat an invalid delivery time as -1, which lies in the past.
  return { topic, brokerName, deliverMs: /^\d{1,15}$/.test(time) ? Number(time) : -1, messageId }
}
