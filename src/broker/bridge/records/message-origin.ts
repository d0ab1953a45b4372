import { packMessage } from '../../queues/journal/message-record.ts'
import { Packer } from '../../queues/model/packing.ts'
import { NO_KEYS, type QueueMessage } from '../../queues/model/queue-message.ts'

/** The property of each record that came from an exchange or a queue. */
export const ROUTED_MARK = 'TERN_ROUTED'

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
