import type { Endpoint } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { isIpV6 } from '../../protocol/bytes/host-address.ts'
import { isReadable, isWritable } from '../../protocol/model/permission.ts'
import { addressesFor, apartFrom, canLookElsewhere, portsFor } from './client-addresses.ts'
import type { Draft } from './codec/codec.ts'
import {
  AddressScheme,
  Code,
  type Endpoints,
  type MessageQueue,
  Permission,
} from './codec/generated/definition.ts'
import {
  type QueryAssignmentRequest,
  QueryAssignmentResponse,
  type QueryRouteRequest,
  QueryRouteResponse,
} from './codec/generated/service.ts'
import type { GrpcCaller } from './grpc-caller.ts'
import type { BrokerRoute, GrpcCluster } from './grpc-parts.ts'
import { groupOf, missingTopic, topicOf } from './names.ts'
import { acceptedTypesOf } from './send/message-types.ts'
import { OK, Refusal } from './status.ts'
import type { StreamCall } from './stream-call.ts'

/** Queue id for all queues of a broker. */
const ANY_QUEUE = -1

/** Each loop keeps a stream open, and a connection has a limited number of them. */
const FIFO_LOOPS_MAX = 64

/** The lookups of one round follow each other within this time. */
const LOOKUPS_MS = 200

/** QueryRoute and QueryAssignment. */
export class Routes {
  readonly #broker: Broker
  readonly #cluster: GrpcCluster

  constructor(broker: Broker, cluster: GrpcCluster) {
    this.#broker = broker
    this.#cluster = cluster
  }

  /**
   * Returns the brokers of a topic.
   * @throws MqError topicNotExist, and as `GrpcCluster.routeOf`
   */
  async require(topic: string): Promise<readonly BrokerRoute[]> {
    const brokers = await this.#cluster.routeOf(topic)
    if (brokers.length > 0) return brokers
    throw missingTopic(topic)
  }

  async queryRoute(request: QueryRouteRequest, call: StreamCall): Promise<void> {
    const routes = await this.require(topicOf(request.topic)).catch((error) => {
      this.#release(call, [], request.endpoints)
      throw error
    })
    const messageQueues = routes.flatMap((route) => {
      const shared = {
        topic: request.topic,
        broker: brokerOf(route, call.caller, request.endpoints),
        acceptMessageTypes: acceptedTypesOf(route.messageType),
      }
      const length = Math.max(route.readQueueNums, route.writeQueueNums, 1)
      return Array.from({ length }, (_, id) => ({ ...shared, id, permission: permissionOf(route, id) }))
    })
    call.respond(QueryRouteResponse, { status: OK, messageQueues })
    this.#release(call, routes, request.endpoints)
  }

  /**
   * A push consumer receives in one loop for each assignment, and each receive reads all queues of a broker.
   * A FIFO group gets a loop for each queue, because a loop consumes one message at a time.
   */
  async queryAssignment(request: QueryAssignmentRequest, call: StreamCall): Promise<void> {
    const [topic, group] = [topicOf(request.topic), groupOf(request.group)]
    const readable = (await this.require(topic)).filter(
      (route) => isReadable(route.perm) && route.readQueueNums > 0,
    )
    if (readable.length === 0)
      throw new Refusal(
        Code.FORBIDDEN,
        `topic ${topic} has no readable queue. Change that with ternmq topic perm`,
      )
    const isFifo = this.#broker.groups.get(group)?.consumeMessageOrderly ?? false
    const assignments = readable.flatMap((route) => {
      const shared = {
        topic: request.topic,
        broker: brokerOf(route, call.caller, request.endpoints),
        permission: permissionOf(route, 0),
      }
      const ids = isFifo
        ? Array.from({ length: Math.min(route.readQueueNums, FIFO_LOOPS_MAX) }, (_, id) => id)
        : [ANY_QUEUE]
      return ids.map((id) => ({ messageQueue: { ...shared, id } }))
    })
    call.respond(QueryAssignmentResponse, { status: OK, assignments })
    this.#release(call, readable, request.endpoints)
  }

  /**
   * Clients keep a silent connection for many minutes, but give up an attempt to connect within seconds. So each round
   * of lookups gets a new connection, and a client whose member hangs gets a route without it (decision 0040).
   */
  #release(
    { caller, connection }: StreamCall,
    routes: readonly BrokerRoute[],
    accessPoint: Endpoints | undefined,
  ): void {
    if (!this.#broker.settings.isRaftMember) return
    const routed = routes.map((route) => routedOf(route, caller, accessPoint))
    if (canLookElsewhere(accessPoint?.addresses ?? [], routed, caller.language))
      connection.finishIfUnused(LOOKUPS_MS)
  }
}

function brokerOf(
  route: BrokerRoute,
  caller: GrpcCaller,
  accessPoint: Endpoints | undefined,
): Draft<MessageQueue['broker']> {
  return { name: route.brokerName, endpoints: endpointsOf(routedOf(route, caller, accessPoint)) }
}

function routedOf(
  route: BrokerRoute,
  caller: GrpcCaller,
  accessPoint: Endpoints | undefined,
): readonly Endpoint[] {
  const given = accessPoint?.addresses ?? []
  return apartFrom(given, addressesFor(portsFor(route, given[0]?.host), caller), caller.clientId)
}

function endpointsOf(addresses: readonly Endpoint[]): Draft<Endpoints> {
  const host = addresses.at(-1)?.host ?? ''
  if (isIpV6(host)) return { scheme: AddressScheme.IPv6, addresses }
  return { scheme: /^[\d.]+$/.test(host) ? AddressScheme.IPv4 : AddressScheme.DOMAIN_NAME, addresses }
}

function permissionOf({ perm, readQueueNums, writeQueueNums }: BrokerRoute, id: number): number {
  const mayRead = isReadable(perm) && id < readQueueNums
  if (isWritable(perm) && id < writeQueueNums) return mayRead ? Permission.READ_WRITE : Permission.WRITE
  return mayRead ? Permission.READ : Permission.NONE
}
