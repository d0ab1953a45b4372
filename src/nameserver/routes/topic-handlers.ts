import {
  asLocalChange,
  asQuery,
  asTraffic,
  type RequestDeclarations,
} from '../../auth/requests/declaration.ts'
import { anyUser, onCluster, unlessVisibleOnly } from '../../auth/requests/rights.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { encodeTopicList, TopicListWriter } from '../../protocol/body/topic-list.ts'
import { decodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import type { Handler, HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { NamesrvSettings } from '../namesrv-config.ts'
import type { RouteTable } from './route-table.ts'
import type { TopicNames } from './topic-routes.ts'

/** Dependencies of the handlers for topic requests. */
export interface TopicHandlerParts {
  readonly routes: RouteTable
  readonly settings: Pick<NamesrvSettings, 'enableAllTopicList' | 'enableTopicList'>
  readonly clock: Clock
  readonly log: Logger
  /** Returns a filter for the topics that a request's sender may see; undefined if it may see all. */
  readonly listedFor: (request: Request) => ((topic: string) => boolean) | undefined
}

export const namesrvTopicRequests = {
  GET_ALL_TOPIC_LIST_FROM_NAMESERVER: asQuery(anyUser),
  GET_TOPICS_BY_CLUSTER: asQuery(anyUser),
  GET_UNIT_TOPIC_LIST: asQuery(anyUser),
  GET_HAS_UNIT_SUB_TOPIC_LIST: asQuery(anyUser),
  GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST: asQuery(anyUser),
  GET_SYSTEM_TOPIC_LIST_FROM_NS: asQuery(unlessVisibleOnly(onCluster('Get', 'List'))),
  WIPE_WRITE_PERM_OF_BROKER: asLocalChange(onCluster('Update')),
  ADD_WRITE_PERM_OF_BROKER: asLocalChange(onCluster('Update')),
  DELETE_TOPIC_IN_NAMESRV: asLocalChange(onCluster('Update')),
  REGISTER_TOPIC_IN_NAMESRV: asTraffic(onCluster('Update'), { atSlave: 'own' }),
} satisfies RequestDeclarations

/** Handlers that list topics and change their routes. */
export function topicHandlers({
  routes,
  settings,
  clock,
  log,
  listedFor,
}: TopicHandlerParts): HandlersByCode {
  const refusals = new RateLimitedLog(log, clock)
  const listing = (
    setting: keyof TopicHandlerParts['settings'],
    topicsFor: (request: Request) => TopicNames,
  ): Handler => {
    return (request) => {
      if (settings[setting]) return topicListResponse(topicsFor(request), clock, listedFor(request))
      return { code: ResponseCode.SYSTEM_ERROR, remark: `topic lists are disabled by the setting ${setting}` }
    }
  }
  return {
    [RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER]: listing('enableAllTopicList', () => routes.topics()),
    [RequestCode.GET_TOPICS_BY_CLUSTER]: listing('enableTopicList', (request) =>
      routes.topicsOfCluster(request.text('cluster')),
    ),
    [RequestCode.GET_UNIT_TOPIC_LIST]: listing('enableTopicList', () => routes.unitTopics()),
    [RequestCode.GET_HAS_UNIT_SUB_TOPIC_LIST]: listing('enableTopicList', () => routes.unitSubTopics()),
    [RequestCode.GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST]: listing('enableTopicList', () =>
      routes.unitSubUnUnitTopics(),
    ),
    [RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_NS]: () => ({ body: encodeTopicList(routes.systemTopics()) }),
    [RequestCode.WIPE_WRITE_PERM_OF_BROKER]: (request) => {
      const brokerName = request.text('brokerName')
      const topics = routes.wipeWritePerm(brokerName)
      log.info({ brokerName, topics, from: request.peer.address }, 'write permission of broker removed')
      return { extFields: { wipeTopicCount: String(topics) } }
    },
    [RequestCode.ADD_WRITE_PERM_OF_BROKER]: (request) => {
      const brokerName = request.text('brokerName')
      const topics = routes.addWritePerm(brokerName)
      log.info({ brokerName, topics, from: request.peer.address }, 'write permission of broker restored')
      return { extFields: { addTopicCount: String(topics) } }
    },
    [RequestCode.DELETE_TOPIC_IN_NAMESRV]: (request) => {
      const topic = request.text('topic')
      const clusterName = request.optionalText('clusterName')
      if (clusterName) routes.deleteTopicOfCluster(topic, clusterName)
      else routes.deleteTopic(topic)
      log.info({ topic, clusterName, from: request.peer.address }, 'topic deleted from routes')
      return {}
    },
    [RequestCode.REGISTER_TOPIC_IN_NAMESRV]: (request) => {
      const topic = request.text('topic')
      const { queueDatas } = decodeTopicRouteData(request.body)
      const isKept = routes.registerTopic(topic, queueDatas)
      // Only log an unknown broker: as in RocketMQ, the response reports success either way.
      if (!isKept)
        refusals.warn({ topic, from: request.peer.address }, 'ignored a topic of an unknown broker')
      return {}
    },
  }
}

async function topicListResponse(
  names: TopicNames,
  clock: Clock,
  isListed?: (topic: string) => boolean,
): Promise<Response> {
  const slices = new WorkSlices(clock)
  const writer = new TopicListWriter()
  let isFirst = true
  for (const some of names) {
    if (!isFirst) await slices.pause()
    isFirst = false
    writer.add(isListed ? some.filter(isListed) : some)
  }
  return { body: writer.body() }
}
