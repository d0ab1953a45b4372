// A topic whose Kafka name has dots has two spellings in the first level of an MQTT name: `shop.orders`, and its stored
// alias `shop%orders`. Routing keys have slashes for those dots, so their first word is `shop/orders` or `shop%orders`.
import { topicAliasOf } from './kafka-aliases.ts'

/** Returns the stored name of the topic that the first level of an MQTT name stands for. */
export function topicOfLevel(level: string): string {
  return level.includes('.') && /^[\w.-]+$/.test(level) ? topicAliasOf(level) : level
}

/** Returns the stored name of the topic that the first word of a routing key stands for. */
export function topicOfKey(key: string): string {
  const word = firstWordOf(key)
  return word.includes('/') && /^[\w/-]+$/.test(word) ? word.replaceAll('/', '%') : word
}

export function firstWordOf(key: string): string {
  const end = key.indexOf('.')
  return end < 0 ? key : key.slice(0, end)
}

/** Returns a topic's Kafka name as an MQTT level. That is the stored name, unless it is an alias. */
export function ownLevelOf(stored: string): string {
  return stored.includes('%') && /^[\w%-]+$/.test(stored) ? stored.replaceAll('%', '.') : stored
}

/** Converts the first level of an MQTT name to the first word of its routing key. */
export function wordOfLevel(level: string): string {
  return level.replaceAll('.', '/')
}
