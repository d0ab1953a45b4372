import {
  asChange,
  asLocalChange,
  asQuery,
  type RequestDeclarations,
} from '../../../../auth/requests/declaration.ts'
import { onCluster, onTopic, unlessVisibleOnly } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { mapInSteps, type Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { type PagedTable, TablePages } from '../../../../broker/tables/metadata/metadata-page.ts'
import { visiblePart } from '../../../../broker/tables/metadata/visible-names.ts'
import { TopicEndsWriter } from '../../../../protocol/body/topic-ends.ts'
import { encodeGroupList, encodeTopicList } from '../../../../protocol/body/topic-list.ts'
import { topicStatsJson } from '../../../../protocol/body/topic-stats.ts'
import { ignoredChange } from '../../../../protocol/frame/ignored-change.ts'
import { CLIENT_LANGUAGE } from '../../../../protocol/frame/language.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import {
  DELETED_COUNT,
  ONLY_STATIC,
  RequestCode,
  WITH_KAFKA,
} from '../../../../protocol/frame/request-code.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { JsonFields, readInteger } from '../../../../protocol/json/json-fields.ts'
import { parseAttributeChanges } from '../../../../protocol/model/attributes.ts'
import {
  EXPLICIT_VALUES_FIELD,
  isClusterWide,
  QUEUE_COUNTS_FIELD,
  scopeOf,
} from '../../../../protocol/model/change-scope.ts'
import type { DataVersion } from '../../../../protocol/model/data-version.ts'
import { checkedKafkaSetting, checkWithoutBucket } from '../../../../protocol/model/kafka-settings.ts'
import { decodeQueueMapping, encodeMappedTopic } from '../../../../protocol/model/queue-mapping.ts'
import {
  decodeTopicConfigListInSteps,
  type TopicConfig,
  type TopicFilterType,
  topicTableJson,
} from '../../../../protocol/model/topic-config.ts'
import { TopicAdmin, type TopicChange } from '../../model/admin/topic-admin.ts'
import { topicListAccesses } from '../guard/body-rights.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { inSteps } from '../in-steps.ts'
import { tableBody, WholeTableEncoder } from '../reply/whole-tables.ts'
import { changeResponse } from './change-response.ts'
import { pageRequestOf } from './page-request.ts'

export const topicRequests = {
  UPDATE_AND_CREATE_TOPIC: asChange(onTopic('topic', 'Create')),
  UPDATE_AND_CREATE_TOPIC_LIST: asChange({ ofBody: topicListAccesses }),
  TERN_CHECK_TOPIC_LIST: asQuery({ ofBody: topicListAccesses }, { atSlave: 'change' }),
  UPDATE_AND_CREATE_STATIC_TOPIC: asChange(onTopic('topic', 'Create')),
  DELETE_TOPIC_IN_BROKER: asLocalChange(onTopic('topic', 'Delete')),
  TERN_PURGE_TOPIC: asChange(onTopic('topic', 'Delete')),
  TERN_DELETE_GROUP_LETTERS: asChange(onTopic('topic', 'Delete')),
  TERN_PREVIEW_PURGE: asQuery(onTopic('topic', 'Delete'), { audit: 'lookups' }),
  TERN_PREVIEW_GROUP_LETTERS: asQuery(onTopic('topic', 'Delete'), { audit: 'lookups' }),
  GET_TOPIC_CONFIG: asQuery(onTopic('topic', 'Get'), { audit: 'lookups' }),
  TERN_GET_PARTITIONS: asQuery(onTopic('topic', 'Get', 'Pub', 'Sub'), { audit: 'lookups' }),
  GET_TOPIC_STATS_INFO: asQuery(onTopic('topic', 'Get'), { audit: 'lookups' }),
  TERN_GET_TOPIC_ENDS: asQuery(unlessVisibleOnly(onCluster('Get'))),
  GET_SYSTEM_TOPIC_LIST_FROM_BROKER: asQuery(unlessVisibleOnly(onCluster('Get', 'List'))),
  QUERY_TOPIC_CONSUME_BY_WHO: asQuery(onTopic('topic', 'Get')),
  CLEAN_UNUSED_TOPIC: asLocalChange(onCluster('Update')),
  GET_ALL_TOPIC_CONFIG: asQuery(unlessVisibleOnly(onCluster('Get', 'List'))),
} satisfies RequestDeclarations

/** Topic requests of admin tools (docs/protocol/requests.md#administration). */
export function topicHandlers(broker: Broker, senders: SenderPermissions): HandlersByCode {
  const admin = new TopicAdmin(broker)
  return {
    [RequestCode.UPDATE_AND_CREATE_TOPIC]: inSteps(broker, function* (request) {
      const stated = request.optionalText(EXPLICIT_VALUES_FIELD)?.split(',')
      return changeResponse(broker, yield* admin.putting([topicOf(request)], scopeOf(request), stated))
    }),
    [RequestCode.UPDATE_AND_CREATE_TOPIC_LIST]: inSteps(broker, function* (request) {
      const changes = yield* readingChanges(
        broker,
        request.body,
        request.optionalText('namedSettings')?.split(','),
      )
      return changeResponse(broker, yield* admin.putting(changes, scopeOf(request)))
    }),
    [RequestCode.TERN_CHECK_TOPIC_LIST]: inSteps(broker, function* ({ body }) {
      yield* admin.checking(yield* readingChanges(broker, body))
      return {}
    }),
    [RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC]: inSteps(broker, function* (request) {
      const topic = topicOf(request)
      const mapping = decodeQueueMapping(yield* JsonFields.ofBodyInSteps(request.body, 'queue mapping'))
      yield
      admin.putStatic(topic, mapping, request.boolean('force'))
      return {}
    }),
    [RequestCode.DELETE_TOPIC_IN_BROKER]: (request) => {
      if (broker.role.isSlave) return ignoredChange('topics')
      // ternmq before 0.12.0 sends no scope, and calls the NameServers itself, so delete only on this broker for it.
      const scope = scopeOf(request) ?? (request.language === CLIENT_LANGUAGE ? 'broker' : undefined)
      return changeResponse(broker, admin.delete(request.text('topic'), scope))
    },
    ...purgeHandlers(broker, admin),
    ...tableHandler(broker, senders),
    [RequestCode.GET_TOPIC_CONFIG]: (request) => configResponse(broker, request),
    [RequestCode.TERN_GET_PARTITIONS]: (request) => {
      const topic = request.text('topic')
      const partitions = broker.definitions.shared?.view.partitionsOf(topic)
      return partitions ? { body: Buffer.from(JSON.stringify(partitions)) } : {}
    },
    [RequestCode.GET_TOPIC_STATS_INFO]: async (request) => {
      const stats = await admin.stats(request.text('topic'))
      const words = { entries: 'queues', advice: 'ask for the offsets of single queues' }
      const deleted = deletedLetterCount(admin, request)
      const body = await tableBody(topicStatsJson(stats), broker.host.clock, words)
      return deleted > 0 ? { body, extFields: { [DELETED_COUNT]: String(deleted) } } : { body }
    },
    [RequestCode.TERN_GET_TOPIC_ENDS]: async (request) => {
      const ends = new TopicEndsWriter()
      const page = { seq: Math.max(request.integer('seq'), 0), emptyMax: request.integer('emptyMax') }
      const visible = senders.visibleInReports(request)
      const next = await admin.forEachEndOffset(page, (topic, end) => {
        if (!visible || visible.hasTopic(topic)) ends.add(topic, end)
      })
      return { body: ends.body, extFields: next === undefined ? {} : { nextSeq: String(next) } }
    },
    [RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER]: () => ({
      body: encodeTopicList({ topics: admin.systemTopics() }),
    }),
    [RequestCode.QUERY_TOPIC_CONSUME_BY_WHO]: (request) => ({
      body: encodeGroupList(admin.groupsOf(request.text('topic'))),
    }),
    [RequestCode.CLEAN_UNUSED_TOPIC]: async () => {
      const topics = await admin.deleteUnusedQueues()
      broker.host.log.info({ topics }, 'deleted queues of topics that no longer exist')
      return { extFields: { [DELETED_COUNT]: String(topics.length) } }
    },
  }
}

/** Counts the dead letters that were deleted one by one: in the whole topic, unless the request names a range. */
function deletedLetterCount(admin: TopicAdmin, request: Request): number {
  return admin.deletedLetterCount(
    { topic: request.text('topic'), queueId: request.optionalInteger('queueId', -1) },
    request.optionalInteger('beginOffset', 0),
    request.optionalInteger('endOffset', Number.MAX_SAFE_INTEGER),
  )
}

function purgeHandlers(broker: Broker, admin: TopicAdmin): HandlersByCode {
  const purge = (isPreview: boolean): ReturnType<typeof inSteps> =>
    inSteps(broker, function* (request) {
      const count = yield* admin.purging(request.text('topic'), isPreview)
      return { extFields: { [DELETED_COUNT]: String(count) } }
    })
  const deleteLetters = (request: Request, isPreview: boolean): number => {
    const queue = { topic: request.text('topic'), queueId: request.integer('queueId') }
    const offsets = JsonFields.ofBody(request.body, 'dead letters').list('offsets', readInteger)
    return admin.deleteLetters(queue, offsets, isPreview)
  }
  return {
    [RequestCode.TERN_PURGE_TOPIC]: purge(false),
    [RequestCode.TERN_PREVIEW_PURGE]: purge(true),
    [RequestCode.TERN_DELETE_GROUP_LETTERS]: (request) => ({
      extFields: { [DELETED_COUNT]: String(deleteLetters(request, false)) },
    }),
    [RequestCode.TERN_PREVIEW_GROUP_LETTERS]: (request) => {
      deleteLetters(request, true)
      return {}
    },
  }
}

/** Responds with a topic's configuration. With a cluster-wide scope, also finds topics of other broker groups. */
function configResponse(broker: Broker, request: Request): Response {
  const { definitions, mappings, topics } = broker
  const name = request.text('topic')
  const view = isClusterWide(scopeOf(request)) ? definitions.shared?.view : undefined
  const config = topics.get(name)?.config ?? view?.stateOf(name)?.config ?? topics.require(name).config
  const mapping = request.boolean('lo') ? mappings.get(name)?.mapping : undefined
  const queues = view?.sharesOf(name)?.map(({ group, write }) => `${group}:${write}`)
  return {
    body: encodeMappedTopic({ config: shownTopic(broker, config, request.boolean(WITH_KAFKA)), mapping }),
    ...(queues && { extFields: { [QUEUE_COUNTS_FIELD]: queues.join(';') } }),
  }
}

/** Returns all topics, or a page of them. */
function tableHandler(broker: Broker, senders: SenderPermissions): HandlersByCode {
  const { host, mappings, topics } = broker
  const words = { entries: 'topics', advice: 'request them in pages, as tools since RocketMQ 5.3.4 do' }
  const jsonOf = (
    configs: readonly TopicConfig[],
    dataVersion: DataVersion,
    names?: readonly string[],
  ): FastJsonObject =>
    topicTableJson(configs, {
      dataVersion,
      mappingDataVersion: mappings.dataVersion,
      topicQueueMappingInfoMap: new Map(),
      topicQueueMappingDetailMap: mappings.details(names),
    })
  const shown = (configs: readonly TopicConfig[], hasKafka: boolean): readonly TopicConfig[] =>
    configs.map((config) => shownTopic(broker, config, hasKafka))
  const wholeOf = (hasKafka: boolean): WholeTableEncoder =>
    new WholeTableEncoder(host.clock, words, () =>
      jsonOf(shown(topics.configs(), hasKafka), topics.dataVersion),
    )
  const [whole, wholeWithKafka] = [wholeOf(false), wholeOf(true)]
  const sorted = new WeakMap<object, TablePages<TopicConfig>>()
  const pagesOf = (table: PagedTable<TopicConfig>): TablePages<TopicConfig> => {
    const pages = sorted.get(table) ?? new TablePages(table, ({ topicName }) => topicName, host.clock)
    sorted.set(table, pages)
    return pages
  }
  return {
    [RequestCode.GET_ALL_TOPIC_CONFIG]: async (request) => {
      const wanted = pageRequestOf(request, 'topicSeq', 'maxTopicNum')
      const hasKafka = request.boolean(WITH_KAFKA)
      const visible = senders.visibleInLists(request)
      const view = isClusterWide(scopeOf(request)) ? broker.definitions.shared?.view : undefined
      if (!wanted && !visible && !view)
        return { body: await (hasKafka ? wholeWithKafka : whole).body(), extFields: {} }
      const all = request.boolean(ONLY_STATIC) ? staticTopicsOf(broker) : ((await view?.table()) ?? topics)
      const table = visible
        ? await visiblePart<TopicConfig>(all, ({ topicName }) => visible.hasTopic(topicName), host.clock)
        : all
      const { count, dataVersion, entries } = await pagesOf(table).page(wanted)
      const json = jsonOf(
        shown(entries, hasKafka),
        dataVersion,
        entries.map(({ topicName }) => topicName),
      )
      return { body: await tableBody(json, host.clock, words), extFields: { totalTopicNum: String(count) } }
    },
  }
}

function shownTopic(
  { definitions, topicRetention, topics }: Broker,
  config: TopicConfig,
  hasKafka: boolean,
): TopicConfig {
  if (!hasKafka) return topicRetention.withReserveTime(config)
  const name = config.topicName
  const elsewhere = topics.get(name) ? undefined : definitions.topic(name)
  return { ...config, kafka: topicRetention.givenSettingsOf(name, elsewhere) }
}

function staticTopicsOf({ mappings, topics }: Broker): PagedTable<TopicConfig> {
  const configs = mappings.all().flatMap(({ mapping }) => topics.get(mapping.topic)?.config ?? [])
  return { dataVersion: topics.dataVersion, count: configs.length, configs: () => configs }
}

/**
 * Reads the configuration of a topic from a request, including attribute changes.
 * @throws MqError invalidParameter
 */
function topicOf(request: Request): TopicConfig {
  return {
    topicName: request.text('topic'),
    readQueueNums: request.integer('readQueueNums'),
    writeQueueNums: request.integer('writeQueueNums'),
    perm: request.integer('perm'),
    topicFilterType: filterTypeOf(request),
    topicSysFlag: request.optionalInteger('topicSysFlag', 0),
    order: request.boolean('order'),
    attributes: parseAttributeChanges(request.optionalText('attributes') ?? ''),
  }
}

function filterTypeOf(request: Request): TopicFilterType {
  const word = request.optionalText('topicFilterType') ?? 'SINGLE_TAG'
  if (word === 'SINGLE_TAG' || word === 'MULTI_TAG') return word
  throw new MqError(
    'invalidParameter',
    `topicFilterType must be SINGLE_TAG or MULTI_TAG, got "${word.slice(0, 20)}"`,
  )
}

/** @throws MqError badBody, invalidParameter */
function* readingChanges({ store }: Broker, body: Buffer, named?: readonly string[]): Steps<TopicChange[]> {
  return yield* mapInSteps(yield* decodeTopicConfigListInSteps(body), ({ kafka, ...config }) => {
    if (!kafka) return config
    if (!store.isTiered) checkWithoutBucket(kafka)
    return {
      ...config,
      named,
      policy: new Map([...kafka].map(([name, value]) => [name, checkedKafkaSetting(name, value)])),
    }
  })
}
