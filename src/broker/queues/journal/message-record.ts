// The body of a message's record, in the values of `Packer`:
//
//     targets                       see `Targets`
//     format, priority, ttlMs + 1, storedMs, exchange, key, count, more keys
//     length, head
//     0, body                       or, for a shared body: its length, the log position of its message
import { DecodedTextCache } from '../../../protocol/bytes/repeated-text.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { type Packer, Unpacker } from '../model/packing.ts'
import { NO_KEYS, type QueueMessage } from '../model/queue-message.ts'
import { readQueueData, Targets } from './targets.ts'

const TTL_MS_MAX = 2 ** 48

const NO_TARGETS = new Targets()

const texts = new DecodedTextCache()

/** Encodes a message. @param sharedAt for a shared body: the log position of a message whose body ends with it */
export function packMessage(out: Packer, message: QueueMessage, targets = NO_TARGETS, sharedAt = -1): Packer {
  targets.pack(out.clear())
  out.number(message.format).number(message.priority)
  out.number(Math.min(message.ttlMs, TTL_MS_MAX) + 1).signed(message.storedMs)
  out.text(message.exchange).text(message.key).number(message.moreKeys.length)
  for (const key of message.moreKeys) out.text(key)
  out.number(message.headEnd - message.headAt).bytes(message.head, message.headAt, message.headEnd)
  if (sharedAt >= 0) return out.number(message.bodyBytes).number(sharedAt)
  return out.number(0).bytes(message.body, message.bodyAt, message.bodyEnd)
}

/**
 * @param queueId the queue whose `queueData` the message gets
 * @returns the log position of a shared body, or -1. A shared body is not read; only its size is set
 * @throws MqError badRecord
 */
export function unpackMessage(
  { bodyAt, bodyEnd, buffer }: Pick<RecordScan, 'bodyAt' | 'bodyEnd' | 'buffer'>,
  message: QueueMessage,
  queueId = -1,
): number {
  const input = new Unpacker(buffer, bodyAt, bodyEnd)
  message.note = readQueueData(input, queueId)
  message.format = input.number()
  message.priority = input.number()
  message.lacksPriority = false
  message.ttlMs = input.number() - 1
  message.storedMs = input.signed()
  message.exchange = texts.at(0, buffer, input.skipField(), input.at)
  message.key = texts.at(1, buffer, input.skipField(), input.at)
  const keyCount = input.number()
  message.moreKeys = keyCount === 0 ? NO_KEYS : readKeys(input, keyCount)
  message.setHead(buffer, input.skipField(), input.at)
  const sharedBytes = input.number()
  if (sharedBytes === 0) message.setBody(buffer, input.at, bodyEnd)
  else message.setBody(buffer, buffer.length, buffer.length + sharedBytes)
  return sharedBytes === 0 ? -1 : input.number()
}

function readKeys(input: Unpacker, count: number): string[] {
  const keys: string[] = []
  while (keys.length < count) keys.push(input.text())
  return keys
}
