import { asQuery, type RequestDeclarations } from '../../auth/requests/declaration.ts'
import { toSeeRoute } from '../../auth/requests/rights.ts'
import type { Clock } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import {
  type BrokerData,
  encodeTopicRouteData,
  type JsonDialect,
  type TopicRouteData,
} from '../../protocol/body/topic-route-data.ts'
import { FROM_BROKER_FIELD } from '../../protocol/frame/broker-listing.ts'
import { ClientVersion } from '../../protocol/frame/client-version.ts'
import { ISOLATED_FIELD, readsListedRoutes } from '../../protocol/frame/group-state.ts'
import { Language } from '../../protocol/frame/language.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import type { DirectRoutes } from './direct-routes.ts'
import { KeptRoute, mayRouteByKey, UNREACHABLE_ADDRESS } from './kept-route.ts'
import type { RouteTable } from './route-table.ts'
import { routeInZone } from './zone-route.ts'

const WAIT_STEP_MS = 50

/** Dependencies of the handler for route requests. */
export interface RouteHandlerParts {
  readonly routes: RouteTable
  readonly clock: Clock
  /** Whether brokers have had enough time to register after the start. */
  isReady(): boolean
  /** Whether routes may still lack groups after a restart. Requests wait meanwhile. */
  isStarting(): boolean
  /** `broker:queues;...` of an ordered topic; undefined for other topics. */
  orderTopicConf(topic: string): string | undefined
}

export const routeRequests = {
  GET_ROUTEINFO_BY_TOPIC: asQuery(toSeeRoute, { audit: 'lookups' }),
} satisfies RequestDeclarations

/** Handler that returns the route of a topic. Every client sends this request. */
export function routeHandlers(port: RouteHandlerParts, direct: DirectRoutes): HandlersByCode {
  const { clock, routes } = port
  const isIsolated = (): boolean => routes.kept.isIsolated(clock.monoMs())
  /** Connections that have asked for a retry topic's route, and so belong to consumers. */
  const consumers = new WeakSet<Peer>()
  const routeFor = (request: Request, topic: string): TopicRouteData | undefined => {
    const route = routes.routeOf(topic)
    if (!route) return undefined
    const zoneName = request.optionalText('__ZONE_NAME')?.trim()
    if (zoneName && request.boolean('__ZONE_MODE')) return routeInZone(route, zoneName)
    return route.topicQueueMappingByBroker === undefined && mayRouteByKey(topic)
      ? withKept(request, topic, route)
      : route
  }
  const withKept = (request: Request, topic: string, route: TopicRouteData): TopicRouteData => {
    const kept = new KeptRoute(route, routes.keptQueuesOf(topic), routes.kept)
    const nowMs = clock.monoMs()
    // Send the queues of down groups only on request: the 0.12.0 client would choose them for sends without a key.
    if (readsListedRoutes(request))
      return request.boolean('acceptKeptQueues') ? kept.withRealAddresses(nowMs) : route
    const shown = kept.withPlaceholderMasters(nowMs)
    // Hide placeholder masters from Java consumers, which ask any master for group members and wait 20 s on failure.
    const isJavaConsumer = request.language === Language.JAVA && consumers.has(request.peer)
    const isDead = ({ brokerAddrs }: BrokerData): boolean =>
      brokerAddrs.get(MASTER_ID) === UNREACHABLE_ADDRESS
    return isJavaConsumer && shown.brokerDatas.some(isDead) ? kept.withRealAddresses(nowMs) : shown
  }
  const respond = (request: Request): Response => {
    const topic = request.text('topic')
    if (isRetryTopic(topic)) consumers.add(request.peer)
    const route = routeFor(request, topic)
    const isolation = isIsolated() && { extFields: { [ISOLATED_FIELD]: 'true' } }
    if (!route) {
      // Keep RocketMQ's wording, because its tools and its users' tests search for it.
      const remark = `No topic route info in name server for the topic: ${topic}`
      return { code: ResponseCode.TOPIC_NOT_EXIST, remark, ...isolation }
    }
    const orderTopicConf = port.orderTopicConf(topic)
    const brokerDatas = route.brokerDatas.map((broker) => direct.brokerDataFor(request, broker))
    const whole = { ...route, brokerDatas, ...(orderTopicConf !== undefined && { orderTopicConf }) }
    return direct.withDirectAddresses(
      request,
      brokerDatas.map(({ brokerName }) => brokerName),
      { body: encodeTopicRouteData(whole, jsonDialectOf(request)), ...isolation },
    )
  }
  // While this NameServer is cut off from the cluster, delay Go clients: only a timeout makes them try the next one.
  const mustWait = (request: Request): boolean =>
    (port.isStarting() && !request.boolean(FROM_BROKER_FIELD)) ||
    (request.language === Language.GO && isIsolated())
  const respondLater = async (request: Request): Promise<Response> => {
    const { peer } = request
    while (mustWait(request) && !('isClosed' in peer && peer.isClosed))
      await new Promise<void>((resolve) => clock.after(WAIT_STEP_MS, resolve))
    return respond(request)
  }
  return {
    [RequestCode.GET_ROUTEINFO_BY_TOPIC]: (request) => {
      if (!port.isReady()) return { code: ResponseCode.SYSTEM_ERROR, remark: 'name server not ready' }
      return mustWait(request) ? respondLater(request) : respond(request)
    },
  }
}

/** Chooses the JSON dialect of a route. Java clients read strict JSON since 4.9.4; no Go client does. */
function jsonDialectOf(request: Request): JsonDialect {
  const isStrict = request.version >= ClientVersion.V4_9_4 || request.boolean('acceptStandardJsonOnly')
  return isStrict ? 'strict' : 'bare'
}
