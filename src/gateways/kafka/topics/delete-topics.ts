import { topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi, type RequestOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, int16, int32, nullable, since, string, struct, until, uuid } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { requireRight, requireTopic, resultsOf } from './each-item.ts'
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

export function deleteTopicsHandler(parts: GatewayParts): AnyHandler {
  const { broker } = parts
  return defineHandler({
    api: DeleteTopics,
    role: 'controller',
    permissions: 'perItem',
    audit: (_, { topics = [] }) =>
      topics.map(({ errorCode, name }) => ({ subjects: name ? [topicSubject(name)] : [], errorCode })),
    handle: async (request, call) => {
      const references = referencesOf(request)
      const names = references.map(nameIn)
      const errors = await resultsOf(parts, names, async (name): Promise<undefined> => {
        if (name === undefined)
          throw new Refusal(ErrorCode.UNKNOWN_TOPIC_ID, 'topics have no ids here: give the name')
        requireRight(call, name, ['Delete'])
        await broker.deletions.deleteTopicSafely(requireTopic(parts, name).name)
      })
      return { topics: references.map((reference, index) => ({ ...reference, ...errors[index] })) }
    },
    refuse: (request, error) => ({
      topics: referencesOf(request).map((reference) => ({ ...reference, ...error })),
    }),
  })
}
