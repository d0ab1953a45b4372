import { groupAccess } from '../../../../auth/accesses.ts'
import { kafkaGroupOf, kafkaTopicOf } from '../../model/names.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { array, int8, int16, int32, since, string, struct } from '../codec/schema.ts'
import { READ_ACTIONS } from '../groups/group-access.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicNamesOf } from '../kafka-topic.ts'
import { isVisible } from '../partitions.ts'
import { ResourceType } from '../topics/describe-configs.ts'
import { TOPIC_VISIBILITY_ACTIONS } from '../topics/metadata.ts'

/** Kafka's ListConfigResources API. Its version 0 lists only client metrics subscriptions, which TernMQ lacks. */
export const ListConfigResources = defineApi({
  key: 74,
  name: 'ListConfigResources',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({ types: since(1, array(int8)) }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    resources: array(struct({ name: string, type: since(1, int8) })),
  }),
})

export function configResourceHandlers(parts: GatewayParts): AnyHandler[] {
  return [
    defineHandler({
      api: ListConfigResources,
      role: 'any',
      permissions: 'perItem',
      audit: 'none',
      skipsBarrier: true,
      prefersLeader: () => true,
      handle: ({ types }, call) => ({
        resources: Object.values(ResourceType)
          .filter((type) => call.version > 0 && (types.length === 0 || types.includes(type)))
          .flatMap((type) => namesOf(parts, type, call).map((name) => ({ name, type }))),
      }),
      refuse: (_, { errorCode }) => ({ errorCode }),
    }),
  ]
}

function namesOf({ broker, cluster, state }: GatewayParts, type: number, caller: KafkaCaller): string[] {
  if (type === ResourceType.BROKER) return cluster.nodes.map(({ id }) => String(id))
  if (type === ResourceType.GROUP)
    return [...state.groupConfigs.keys()]
      .filter((name) => caller.mayDo(groupAccess(name, READ_ACTIONS), true))
      .flatMap((name) => kafkaGroupOf(name) ?? [])
  return topicNamesOf(broker)
    .flatMap((stored) => {
      const local = broker.topics.get(stored)
      return local && !isVisible(local) ? [] : (kafkaTopicOf(stored) ?? [])
    })
    .filter((name) => caller.mayUseTopic(name, TOPIC_VISIBILITY_ACTIONS, true))
}
