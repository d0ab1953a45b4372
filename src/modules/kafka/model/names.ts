// Converts between Kafka's topic and group names and the stored names (aliases) that the broker uses.
import { groupAliasOf, topicAliasOf } from '../../../protocol/model/kafka-aliases.ts'
import { GROUP_LENGTH_MAX, TOPIC_LENGTH_MAX } from '../../../protocol/model/names.ts'

const TOPIC_NAME = /^[\w.-]+$/

/** Returns why a name is not a valid Kafka topic name; undefined if it is valid. */
export function topicNameProblem(name: string): string | undefined {
  if (name.length > TOPIC_LENGTH_MAX)
    return `the topic name has ${name.length} characters, the maximum is ${TOPIC_LENGTH_MAX}`
  if (TOPIC_NAME.test(name) && name !== '.' && name !== '..') return undefined
  return `invalid topic name ${JSON.stringify(name)}: use letters, digits and . _ -, but not . or .. alone`
}

/** Converts a Kafka topic name to its stored name. Undefined if the name is not valid. */
export function storedTopicOf(name: string): string | undefined {
  return topicNameProblem(name) === undefined ? topicAliasOf(name) : undefined
}

/** Converts Kafka topic names to stored names, and omits the invalid ones. */
export function* storedTopicsOf(names: Iterable<string | undefined>): Iterable<string> {
  for (const name of names) {
    const stored = name && storedTopicOf(name)
    if (stored) yield stored
  }
}

/** Converts a stored topic name to its Kafka name. Undefined if that would not be valid in Kafka. */
export function kafkaTopicOf(stored: string): string | undefined {
  const name = stored.replaceAll('%', '.')
  return topicNameProblem(name) === undefined ? name : undefined
}

/** Converts a Kafka group id to its stored name. Undefined if the id is empty or too long. */
export function storedGroupOf(groupId: string): string | undefined {
  if (groupId === '' || groupId.length > GROUP_LENGTH_MAX) return undefined
  const stored = groupAliasOf(groupId)
  return stored.length <= GROUP_LENGTH_MAX ? stored : undefined
}

/** Converts a stored group name to its Kafka group id. Undefined if no id maps to this name. */
export function kafkaGroupOf(stored: string): string | undefined {
  const groupId = stored
    .replaceAll('%', '.')
    .replace(/(?:\|[\dA-F]{2})+/g, (hex) => Buffer.from(hex.replaceAll('|', ''), 'hex').toString())
  return storedGroupOf(groupId) === stored ? groupId : undefined
}
