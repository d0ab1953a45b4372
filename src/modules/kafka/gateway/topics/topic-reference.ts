/** A topic in a request. It has a name, or else an id. */
export interface TopicReference {
  readonly name: string | null
  readonly topicId: Buffer
}

/** A reference's topic name; undefined if it is by id. Java's client then sends an empty name, others null. */
export function nameIn({ name, topicId }: TopicReference): string | undefined {
  return name === null || (name === '' && topicId.some((byte) => byte !== 0)) ? undefined : name
}
