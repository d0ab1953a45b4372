// Names and permissions for messages that MQTT shares with other protocols (docs/jms/protocols.md).

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { TopicRight } from '../../../amqp/model/types/clients.ts'
import { topicOfName } from './names.ts'

/** Where a bridged message came from, which decides the permission to read it. Stored in `QueueMessage.exchange`. */
export type Origin = 'exchange' | 'topic' | 'both'

/** An MQTT client's permissions for log topics and for `amq.topic`. */
export interface BridgePermit extends TopicRight {
  /** Whether log topics are open to everyone, although MQTT clients are restricted. */
  readonly hasOpenTopics: boolean
  mayUseTopic(topic: string, action: 'Pub' | 'Sub'): boolean
  mayUseExchange(action: 'write' | 'read', key: string): boolean
}

/** The wildcards, which names cannot have, and a `%` that would be read as the start of an escape. */
const TO_ESCAPE = /[+#]|%(?=(?:25)*2[B3])/g
const ESCAPES = /%2[B3]|%25(?=(?:25)*2[B3])/g

/**
 * Keys without an MQTT name: the empty one, the broker's own, those with a wildcard in the first word, and those with a
 * character that may make a client disconnect (MQTT 5.0 §1.5.4).
 */
const WITHOUT_NAME = /^$|^\$|^[^.]*[+#]|[\p{Cc}\p{Noncharacter_Code_Point}]/u

const NAME_BYTES_MAX = 65_535

/** Converts an MQTT topic name to a routing key. It is the inverse of `nameOfRoutingKey`. */
export function routingKeyOfName(name: string): string {
  return swapped(name, ESCAPES, decodeURIComponent, '/')
}

/** Converts a routing key to an MQTT topic name. Dots and slashes are swapped, so different keys stay different. */
export function nameOfRoutingKey(key: string): string {
  return swapped(key, TO_ESCAPE, encodeURIComponent, '.')
}

/** Like `nameOfRoutingKey`, but undefined if no subscriber may get that name. */
export function validNameOf(key: string, name = nameOfRoutingKey(key)): string | undefined {
  return WITHOUT_NAME.test(key) || Buffer.byteLength(name) > NAME_BYTES_MAX ? undefined : name
}

/** The first level has no escapes, because it can be the alias of a topic, such as `logs%23`. */
function swapped(
  text: string,
  special: RegExp,
  convert: (found: string) => string,
  separator: string,
): string {
  const firstEnd = text.search(special) < 0 ? -1 : text.indexOf(separator)
  const whole = firstEnd < 0 ? text : text.slice(0, firstEnd) + text.slice(firstEnd).replace(special, convert)
  return whole.replace(/[./]/g, (char) => (char === '.' ? '/' : '.'))
}

/** Whether a client may read the exchange or topic that a message came from. Always true for MQTT's own messages. */
export function mayReadOrigin(permit: BridgePermit, { exchange: origin, key: name }: QueueMessage): boolean {
  if (origin === '' || (origin !== 'topic' && permit.mayUseExchange('read', routingKeyOfName(name))))
    return true
  return origin !== 'exchange' && !permit.hasOpenTopics && permit.mayUseTopic(topicOfName(name), 'Sub')
}
