import { packMessage } from '../../../../broker/queues/journal/message-record.ts'
import { Packer } from '../../../../broker/queues/model/packing.ts'
import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { ownLevelOf } from '../../../../protocol/model/topic-spellings.ts'

/** The property that marks each topic record that came from an exchange or a queue. */
export const ROUTED_MARK = 'TERN_ROUTED'

/** The `ROUTED_MARK` value for a record that no feed may deliver. */
export const ROUTED_EVERYWHERE = '1'

/** The `ROUTED_MARK` value for a record that `group` has routed itself, so only other groups' feeds deliver it. */
export function routedAt(group: string): string {
  return `@${group}`
}

/** Like `routedAt`, if the group also owes the record to no subscriber of the topic's other spelling. */
export function doneAt(group: string): string {
  return `=${group}`
}

/** Whether a group's feed skips the record. It does not if it may owe the record to the topic's other spelling. */
export function isDoneFor(mark: string | undefined, group: string, topic: string): boolean {
  if (mark === undefined || mark === ROUTED_EVERYWHERE) return mark !== undefined
  return mark === (ownLevelOf(topic) === topic ? routedAt(group) : doneAt(group))
}

/** The record header that stores the original queue message without its body. It is the record's first header. */
export const ORIGIN_HEADER = 'TERN_ORIGIN'

let packer: Packer | undefined

/** Encodes the value of `ORIGIN_HEADER`, which `unpackMessage` reads. It is valid until the next call. */
export function originHeaderOf(message: QueueMessage, hasAllKeys = false): Buffer {
  const { bodyAt, bodyEnd, moreKeys } = message
  packer ??= new Packer()
  message.bodyEnd = bodyAt
  if (!hasAllKeys) message.moreKeys = NO_KEYS
  const { buffer, end } = packMessage(packer, message)
  message.bodyEnd = bodyEnd
  message.moreKeys = moreKeys
  return buffer.subarray(0, end)
}
