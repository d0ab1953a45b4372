// The body of a message's record, in the values of `Packer`:
//
//     count, (queue id, level)*     only for `salvage`
//     format, priority, ttlMs + 1, storedMs, exchange, key, count, more keys
//     length, head
//     body
import { RepeatedTexts } from '../../../protocol/bytes/repeated-text.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { type Packer, Unpacker } from '../model/packing.ts'
import { NO_KEYS, type QueueMessage } from '../model/queue-message.ts'

/** A record names at most 4,096 of its queues. */
const TARGET_NUMBERS_MAX = 2 * 4096

const TTL_MS_MAX = 2 ** 48

const texts = new RepeatedTexts()

/** @param targets queue ids and levels, alternating */
export function packMessage(out: Packer, message: QueueMessage, targets: readonly number[]): Packer {
  const count = Math.min(targets.length, TARGET_NUMBERS_MAX)
  out.clear().number(count / 2)
  for (let at = 0; at < count; at++) out.number(targets[at] as number)
  out.number(message.format).number(message.priority)
  out.number(Math.min(message.ttlMs, TTL_MS_MAX) + 1).signed(message.storedMs)
  out.text(message.exchange).text(message.key).number(message.moreKeys.length)
  for (const key of message.moreKeys) out.text(key)
  out.number(message.headEnd - message.headAt).bytes(message.head, message.headAt, message.headEnd)
  return out.bytes(message.body, message.bodyAt, message.bodyEnd)
}

/**
 * @param targets gets those of `packMessage`
 * @throws MqError badRecord
 */
export function unpackMessage(
  { bodyAt, bodyEnd, buffer }: Pick<RecordScan, 'bodyAt' | 'bodyEnd' | 'buffer'>,
  message: QueueMessage,
  targets?: number[],
): QueueMessage {
  const input = new Unpacker(buffer, bodyAt, bodyEnd)
  for (let left = 2 * input.number(); left > 0; left--) {
    const value = input.number()
    targets?.push(value)
  }
  message.format = input.number()
  message.priority = input.number()
  message.ttlMs = input.number() - 1
  message.storedMs = input.signed()
  message.exchange = texts.at(0, buffer, input.field(), input.at)
  message.key = texts.at(1, buffer, input.field(), input.at)
  const keyCount = input.number()
  message.moreKeys = keyCount === 0 ? NO_KEYS : readKeys(input, keyCount)
  message.setHead(buffer, input.field(), input.at)
  message.setBody(buffer, input.at, bodyEnd)
  return message
}

function readKeys(input: Unpacker, count: number): string[] {
  const keys: string[] = []
  while (keys.length < count) keys.push(input.text())
  return keys
}
