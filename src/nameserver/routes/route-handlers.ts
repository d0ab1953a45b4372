import { asQuery, type Declarations } from '../../auth/requests/declaration.ts'
import { toSeeRoute } from '../../auth/requests/rights.ts'
import {
  encodeTopicRouteData,
  type JsonDialect,
  type TopicRouteData,
} from '../../protocol/body/topic-route-data.ts'
import { ClientVersion } from '../../protocol/frame/client-version.ts'
import type { HandlerFamily, Request } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { DirectRoutes } from './direct-routes.ts'
import { routeInZone } from './zone-route.ts'

/** Parts that the route request uses. */
export interface RoutePort {
  /** Whether brokers have had enough time to register after the start. */
  isReady(): boolean
  routeOf(topic: string): TopicRouteData | undefined
  /** `broker:queues;...` of an ordered topic; undefined for other topics. */
  orderTopicConf(topic: string): string | undefined
}

export const routeRequests = {
  GET_ROUTEINFO_BY_TOPIC: asQuery(toSeeRoute, { audit: 'lookups' }),
} satisfies Declarations

/** Handler that returns the route of a topic. Every client sends this request. */
export function routeHandlers(routes: RoutePort, direct: DirectRoutes): HandlerFamily {
  return {
    [RequestCode.GET_ROUTEINFO_BY_TOPIC]: (request) => {
      const topic = request.text('topic')
      if (!routes.isReady()) return { code: ResponseCode.SYSTEM_ERROR, remark: 'name server not ready' }
      const route = routes.routeOf(topic)
      if (!route) {
        // RocketMQ's text, which its tools and the tests of its users search for.
        const remark = `No topic route info in name server for the topic: ${topic}`
        return { code: ResponseCode.TOPIC_NOT_EXIST, remark }
      }
      const orderTopicConf = routes.orderTopicConf(topic)
      const whole = orderTopicConf === undefined ? route : { ...route, orderTopicConf }
      const inZone = inZoneOf(request, whole)
      const brokerDatas = inZone.brokerDatas.map((broker) => direct.shown(request, broker))
      const body = encodeTopicRouteData({ ...inZone, brokerDatas }, dialectOf(request))
      return direct.withListing(
        request,
        brokerDatas.map(({ brokerName }) => brokerName),
        { body },
      )
    },
  }
}

/** Java clients read strict JSON since 4.9.4. No release of the Go client does. */
function dialectOf(request: Request): JsonDialect {
  const isStrict = request.version >= ClientVersion.V4_9_4 || request.boolean('acceptStandardJsonOnly')
  return isStrict ? 'strict' : 'bare'
}

function inZoneOf(request: Request, route: TopicRouteData): TopicRouteData {
  const zoneName = request.optionalText('__ZONE_NAME')?.trim()
  return zoneName && request.boolean('__ZONE_MODE') ? routeInZone(route, zoneName) : route
}
