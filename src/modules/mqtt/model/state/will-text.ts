import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Will } from '../types/client.ts'
import { SESSION_FORMAT } from '../types/names.ts'
import { packDeliveryFlags } from '../types/options.ts'
import type { ClientIdentity } from '../types/permit.ts'

/** A serialized will. `head` and `body` are in Base64. */
type WillFields = [
  user: string,
  address: string,
  name: string,
  note: number,
  ttlMs: number,
  head: string,
  body: string,
]

/** Serializes a will. The text needs much less memory than a message object. */
export function willText({ isRetained, message, qos }: Will, { address, user }: ClientIdentity): string {
  const head = message.head.toString('base64', message.headAt, message.headEnd)
  const body = message.body.toString('base64', message.bodyAt, message.bodyEnd)
  const content: WillFields = [
    user,
    address,
    message.key,
    packDeliveryFlags(qos, isRetained, 0),
    message.ttlMs,
    head,
    body,
  ]
  return JSON.stringify(content)
}

/** Parses a serialized will. The message's `queueData` has its QoS and retain flag. */
export function parseWill(
  text: string,
  clientId: string,
): { message: QueueMessage; identity: ClientIdentity } {
  const [user, address, key, note, ttlMs, head, body]: WillFields = JSON.parse(text)
  const message = Object.assign(new QueueMessage(), { format: SESSION_FORMAT, key, note, ttlMs })
  message.setHead(Buffer.from(head, 'base64'))
  message.setBody(Buffer.from(body, 'base64'))
  return { message, identity: { clientId, user, address } }
}
