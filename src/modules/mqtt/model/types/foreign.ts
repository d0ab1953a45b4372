// Names and permissions for messages that MQTT shares with other protocols (docs/mqtt/topics.md).

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { TopicRight } from '../../../amqp/model/types/clients.ts'
import { firstLevelOf } from './names.ts'

/** Where a bridged message came from, which decides the permission to read it. Stored in `QueueMessage.exchange`. */
export type Origin = 'exchange' | 'topic' | 'both'

/** An MQTT client's permissions for log topics and for `amq.topic`. */
export interface BridgePermit extends TopicRight {
  /** Whether log topics are open to everyone, although MQTT clients are restricted. */
  readonly hasOpenTopics: boolean
  mayUseTopic(topic: string, action: 'Pub' | 'Sub'): boolean
  mayUseExchange(action: 'write' | 'read', key: string): boolean
}

/** Characters to escape in topic names: wildcards, and those that may make a client disconnect (MQTT 5.0 §1.5.4). */
const ESCAPED = /[+#\p{Cc}\p{Noncharacter_Code_Point}]/gu

/** Converts an MQTT topic name to a routing key. Dots and slashes are swapped, so different names stay different. */
export function routingKeyOfName(name: string): string {
  return name.replace(/[./]/g, (char) => (char === '.' ? '/' : '.'))
}

export function nameOfRoutingKey(key: string): string {
  return routingKeyOfName(key).replace(ESCAPED, encodeURIComponent)
}

/** Whether a client may read the exchange or topic that a message came from. Always true for MQTT's own messages. */
export function mayReadOrigin(permit: BridgePermit, { exchange: origin, key: name }: QueueMessage): boolean {
  if (origin === '' || (origin !== 'topic' && permit.mayUseExchange('read', routingKeyOfName(name))))
    return true
  return origin !== 'exchange' && !permit.hasOpenTopics && permit.mayUseTopic(firstLevelOf(name), 'Sub')
}
