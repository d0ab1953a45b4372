import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Will } from '../types/client.ts'
import { SESSION_FORMAT } from '../types/names.ts'
import { noteOf } from '../types/options.ts'
import type { Identity } from '../types/permit.ts'

/** Head and body are in Base64. */
type Content = [
  user: string,
  address: string,
  name: string,
  note: number,
  ttlMs: number,
  head: string,
  body: string,
]

/** A will is kept in this form, which needs much less memory than a message. */
export function willText({ isRetained, message, qos }: Will, { address, user }: Identity): string {
  const head = message.head.toString('base64', message.headAt, message.headEnd)
  const body = message.body.toString('base64', message.bodyAt, message.bodyEnd)
  const content: Content = [user, address, message.key, noteOf(qos, isRetained, 0), message.ttlMs, head, body]
  return JSON.stringify(content)
}

/** The message has its QoS and retain flag in its note. */
export function parseWill(text: string, clientId: string): { message: QueueMessage; identity: Identity } {
  const [user, address, key, note, ttlMs, head, body]: Content = JSON.parse(text)
  const message = Object.assign(new QueueMessage(), { format: SESSION_FORMAT, key, note, ttlMs })
  message.setHead(Buffer.from(head, 'base64'))
  message.setBody(Buffer.from(body, 'base64'))
  return { message, identity: { clientId, user, address } }
}
