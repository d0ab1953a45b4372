// Messages of the other protocols (docs/mqtt/topics.md).
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { firstLevelOf } from './names.ts'

/** What else has a message, and so whose permission lets a client read it. It is stored as `QueueMessage.exchange`. */
export type Origin = 'exchange' | 'topic' | 'both'

/** The permissions of a client in the other protocols. */
export interface ForeignPermit {
  /** Whether sessions are protected, although anyone can create, read and write topics. */
  readonly hasOpenTopics: boolean
  mayUseTopic(topic: string, action: 'Pub' | 'Sub'): boolean
  mayUseExchange(action: 'write' | 'read', key: string): boolean
}

/** Wildcards, and the characters for which a client may end its connection (MQTT 5.0 §1.5.4). */
const ESCAPED = /[+#\p{Cc}\p{Noncharacter_Code_Point}]/gu

/** Dots and slashes change places, so different names have different keys. */
export function keyOfName(name: string): string {
  return name.replace(/[./]/g, (char) => (char === '.' ? '/' : '.'))
}

export function nameOfKey(key: string): string {
  return keyOfName(key).replace(ESCAPED, encodeURIComponent)
}

/** True for the messages of sessions themselves. */
export function mayReadOrigin(permit: ForeignPermit, { exchange: origin, key: name }: QueueMessage): boolean {
  if (origin === '' || (origin !== 'topic' && permit.mayUseExchange('read', keyOfName(name)))) return true
  return origin !== 'exchange' && !permit.hasOpenTopics && permit.mayUseTopic(firstLevelOf(name), 'Sub')
}
