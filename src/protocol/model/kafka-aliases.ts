// The broker stores the topics and groups of Kafka clients under names that RocketMQ allows. A dot becomes `%`,
// which Kafka's topic names cannot have. Any other character of a group id becomes `|` and two hex digits per byte.

/** Returns the stored name of a Kafka topic. Does not validate the name. */
export function topicAliasOf(name: string): string {
  return name.replaceAll('.', '%')
}

/** Returns the stored name of a Kafka group id. Does not check the length. */
export function groupAliasOf(groupId: string): string {
  return groupId.replace(/[^\w.-]+/g, hexEscaped).replaceAll('.', '%')
}

function hexEscaped(text: string): string {
  return Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '|$&')
}
