import { topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi, type RequestOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, int16, int32, nullable, since, string, struct, until, uuid } from '../codec/schema.ts'
import { batched, resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { indexingIds, nameWithId, topicIdOf } from '../topic-ids.ts'
import { checkChangeable, deadlineOf, requireTopic, requireTopicPermission } from './each-item.ts'
import { nameIn, type TopicReference } from './topic-reference.ts'

export const DeleteTopics = defineApi({
  key: 20,
  name: 'DeleteTopics',
  versionMin: 0,
  versionMax: 6,
  flexibleSince: 4,
  request: struct({
    topics: since(6, array(struct({ name: nullable(string), topicId: uuid }))),
    names: until(5, array(string)),
    timeoutMs: int32,
  }),
  response: struct({
    throttleTimeMs: since(1, int32),
    topics: array(
      struct({
        name: nullable(string),
        topicId: since(6, uuid),
        errorCode: int16,
        errorMessage: since(5, nullable(string)),
      }),
    ),
  }),
})

function referencesOf({ names, topics }: RequestOf<typeof DeleteTopics>): TopicReference[] {
  return [...topics, ...names.map((name) => ({ name, topicId: uuid.fallback }))]
}

/** Resolves a topic to delete. @throws Refusal, which does not reveal the name of a topic given by its id */
function deletableNameOf(parts: GatewayParts, reference: TopicReference, caller: KafkaCaller): string {
  const given = nameIn(reference)
  const name = given ?? nameWithId(parts, reference.topicId)
  if (name === undefined) throw new Refusal(ErrorCode.UNKNOWN_TOPIC_ID, 'no topic has this id')
  if (given !== undefined) requireTopicPermission(caller, name, ['Delete'])
  else if (!caller.mayUseTopic(name, ['Delete']))
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'no permission for the topic with this id')
  return name
}

export function deleteTopicsHandler(parts: GatewayParts): AnyHandler {
  const { broker } = parts
  return defineHandler({
    api: DeleteTopics,
    role: 'controller',
    permissions: 'perItem',
    audit: (_, { topics = [] }) =>
      topics.map(({ errorCode, name: shown, topicId }) => {
        const name = shown || (topicId && nameWithId(parts, topicId))
        return { subjects: name ? [topicSubject(name)] : [], errorCode }
      }),
    handle: async (request, call) => {
      const untilMs = deadlineOf(parts, request.timeoutMs)
      const references = referencesOf(request)
      if (references.some((each) => nameIn(each) === undefined)) await indexingIds(parts)
      const remove = batched((names: string[]) => broker.definitions.deleteTopics(names, untilMs))
      const deleteOne = async (reference: TopicReference): Promise<TopicReference> => {
        const name = deletableNameOf(parts, reference, call)
        const topic = requireTopic(parts, name)
        checkChangeable(parts, topic.name)
        await remove(topic.name)
        return { name, topicId: topicIdOf(parts, topic) }
      }
      const keyOf = (each: TopicReference): unknown => nameIn(each) ?? nameWithId(parts, each.topicId)
      const results = await resultsOf(parts, references, deleteOne, { keyOf })
      return { topics: references.map((reference, index) => ({ ...reference, ...results[index] })) }
    },
    refuse: (request, error) => ({
      topics: referencesOf(request).map((reference) => ({ ...reference, ...error })),
    }),
  })
}
