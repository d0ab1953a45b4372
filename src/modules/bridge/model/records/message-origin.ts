import { packMessage } from '../../../../broker/queues/journal/message-record.ts'
import { Packer } from '../../../../broker/queues/model/packing.ts'
import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'

/** The property of each record that came from an exchange or a queue. */
export const ROUTED_MARK = 'TERN_ROUTED'

/** Its value if no feed may pass the record on. */
export const ROUTED_EVERYWHERE = '1'

/** Its value if the feeds of all other groups pass the record on. Such a record has its origin. */
export function routedAt(group: string): string {
  return `@${group}`
}

/** Whether the feeds of a group skip a record. */
export function isRoutedFor(mark: string | undefined, group: string): boolean {
  return mark !== undefined && (mark === ROUTED_EVERYWHERE || mark === routedAt(group))
}

/** Has all of a message but its body. Its prefix keeps it among the extras of a record, where it is the first header. */
export const ORIGIN_HEADER = 'TERN_ORIGIN'

let packer: Packer | undefined

/** The value of that header, for `unpackMessage`. It is valid until the next call. */
export function originOf(message: QueueMessage, hasAllKeys = false): Buffer {
  const { bodyAt, bodyEnd, moreKeys } = message
  packer ??= new Packer()
  message.bodyEnd = bodyAt
  if (!hasAllKeys) message.moreKeys = NO_KEYS
  const { buffer, end } = packMessage(packer, message)
  message.bodyEnd = bodyEnd
  message.moreKeys = moreKeys
  return buffer.subarray(0, end)
}
