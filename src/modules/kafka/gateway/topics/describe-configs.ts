import { ConfigType } from '../../../../protocol/model/kafka-settings.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { encode, orEncoded } from '../codec/encoded.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, bool, int8, int16, int32, nullable, since, string, struct, until } from '../codec/schema.ts'
import { READ_ACTIONS, requireGroup } from '../groups/group-access.ts'
import { GROUP_CONFIG_RULES } from '../groups/group-configs.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { ResponseBudget } from '../response-budget.ts'
import { replicaIdsOf } from './cluster-calls.ts'
import { requireTopic, requireTopicPermission } from './each-item.ts'
import { TOPIC_VISIBILITY_ACTIONS } from './metadata.ts'
import {
  allConfigsOf,
  type ConfigEntry,
  ConfigSource,
  configOf,
  documentationOf,
  ownConfigsOf,
} from './topic-configs.ts'

export const ResourceType = { TOPIC: 2, BROKER: 4, GROUP: 32 } as const

const describedResource = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  type: int8,
  name: string,
  configs: array(
    struct({
      name: string,
      value: nullable(string),
      isReadOnly: bool,
      isDefault: until(0, bool),
      source: since(1, int8),
      isSensitive: bool,
      synonyms: since(1, array(struct({ name: string, value: nullable(string), source: int8 }))),
      type: since(3, int8),
      documentation: since(3, nullable(string)),
    }),
  ),
})

export const DescribeConfigs = defineApi({
  key: 32,
  name: 'DescribeConfigs',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 4,
  request: struct({
    resources: array(struct({ type: int8, name: string, keys: nullable(array(string)) })),
    includeSynonyms: since(1, bool),
    includeDocumentation: since(3, bool),
  }),
  response: struct({
    throttleTimeMs: int32,
    resources: array(orEncoded(describedResource)),
  }),
})

export function describeConfigsHandler(parts: GatewayParts): AnyHandler {
  return defineHandler({
    api: DescribeConfigs,
    role: 'any',
    permissions: 'perItem',
    audit: 'none',
    skipsBarrier: true,
    prefersLeader: ({ resources }) => resources.some(({ type }) => type !== ResourceType.BROKER),
    handle: async ({ includeDocumentation, includeSynonyms, resources }, call) => {
      const budget = new ResponseBudget()
      const results = await resultsOf(parts, resources, ({ keys, name, type }) => {
        const wanted = keys?.length ? new Set(keys) : undefined
        const entries = entriesOf(parts, type, name, call).filter((entry) => wanted?.has(entry.name) ?? true)
        const configs = entries.map((entry) => ({
          ...entry,
          isReadOnly: entry.isReadOnly ?? type === ResourceType.BROKER,
          isDefault: entry.source === ConfigSource.DEFAULT,
          synonyms: includeSynonyms ? [entry] : [],
          documentation: includeDocumentation ? documentationOf(parts, entry) : null,
        }))
        const result = encode(DescribeConfigs, call.version, describedResource, { name, type, configs })
        budget.add(result.encoded.length)
        return result
      })
      return { resources: resources.map(({ name, type }, index) => ({ name, type, ...results[index] })) }
    },
    refuse: ({ resources }, error) => ({
      resources: resources.map(({ name, type }) => ({ name, type, ...error })),
    }),
  })
}

function entriesOf(parts: GatewayParts, type: number, name: string, caller: KafkaCaller): ConfigEntry[] {
  // The empty name asks for the cluster-wide dynamic settings, of which there are none.
  if (type === ResourceType.BROKER) return name === '' ? [] : brokerConfigsOf(parts)
  if (type === ResourceType.GROUP) {
    const configs = parts.state.groupConfigs.get(requireGroup(caller, name, READ_ACTIONS))?.configs ?? {}
    return GROUP_CONFIG_RULES.map((rule) => ({
      name: rule.name,
      type: rule.type,
      value: configs[rule.name] ?? rule.fallback,
      source: rule.name in configs ? ConfigSource.GROUP : ConfigSource.DEFAULT,
    }))
  }
  if (type !== ResourceType.TOPIC)
    throw new Refusal(ErrorCode.INVALID_REQUEST, 'only topics, groups and brokers have settings')
  requireTopicPermission(caller, name, TOPIC_VISIBILITY_ACTIONS)
  const topic = requireTopic(parts, name)
  return allConfigsOf(parts, ownConfigsOf(parts, topic), topic.name)
}

/** The topic defaults under Kafka's broker setting names. Every user may read them. */
function brokerConfigsOf(parts: GatewayParts): ConfigEntry[] {
  const { broker, cluster, settings } = parts
  const source = ConfigSource.BROKER
  const ofTopics = (name: string, topicName: string): ConfigEntry => ({
    ...configOf(parts, new Map(), topicName),
    name,
    source,
  })
  const entry = (name: string, value: number | boolean): ConfigEntry => ({
    name,
    value: String(value),
    source,
    type: typeof value === 'boolean' ? ConfigType.BOOLEAN : ConfigType.INT,
  })
  return [
    entry('auto.create.topics.enable', broker.settings.autoCreateTopicEnable),
    entry('default.replication.factor', replicaIdsOf(cluster.viewOf(broker.settings.brokerName)).length),
    entry('delete.topic.enable', true),
    ofTopics('log.cleanup.policy', 'cleanup.policy'),
    ofTopics('log.message.timestamp.type', 'message.timestamp.type'),
    ofTopics('log.retention.bytes', 'retention.bytes'),
    entry('log.retention.hours', Math.ceil(broker.store.keptMs / 3_600_000)),
    ofTopics('log.retention.ms', 'retention.ms'),
    ofTopics('message.max.bytes', 'max.message.bytes'),
    ofTopics('min.insync.replicas', 'min.insync.replicas'),
    entry('num.partitions', settings.kafkaNumPartitions),
    entry('transaction.max.timeout.ms', settings.kafkaTransactionTimeoutMsMax),
  ]
}
