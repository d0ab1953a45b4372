/** A topic in a request. It has a name, or else an id. */
export interface TopicReference {
  readonly name: string | null
  readonly topicId: Buffer
}

/** Undefined for a reference by id. Java's client sends an empty name with it, and others none. */
export function nameIn({ name, topicId }: TopicReference): string | undefined {
  return name === null || (name === '' && topicId.some((byte) => byte !== 0)) ? undefined : name
}
