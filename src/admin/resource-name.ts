/** The types of resources, as rights name them, that commands for topics and groups take too. */
export type ResourceType = 'Queue' | 'Mqtt'

/** Splits a name such as `Queue:jobs`. Undefined for that of a topic or group. */
export function resourceOf(typed: unknown): { type: ResourceType; name: string } | undefined {
  const [, type, name = ''] = /^(Queue|Mqtt):(.*)$/s.exec(String(typed)) ?? []
  return type === undefined ? undefined : { type: type as ResourceType, name }
}
