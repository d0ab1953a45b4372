import type { Endpoint } from '../../../base/host.ts'
import { MultiMap } from '../../../base/multi-map.ts'
import type { Broker } from '../../../broker/broker.ts'
import { isIpV6 } from '../../../protocol/bytes/host-address.ts'
import { isReadable, isWritable } from '../../../protocol/model/permission.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'
import { addressesFor, canSwitchLookupMember, distinctFromAccessPoint, portsFor } from './client-addresses.ts'
import { type Draft, encodeFramed } from './codec/codec.ts'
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
import { groupOf, missingTopicError, topicOf } from './names.ts'
import { acceptedTypesOf } from './send/message-types.ts'
import { OK, Refusal } from './status.ts'
import type { StreamCall } from './stream-call.ts'

/** Queue id that stands for all queues of a broker. */
const ANY_QUEUE = -1

/** Maximum receive loops per broker for a FIFO group. Each keeps a stream open, and streams are limited. */
const FIFO_LOOPS_MAX = 64

/** A route lookup connection counts as unused after this time without a lookup. */
const LOOKUP_GAP_MS = 200

/**
 * Limit on one client's pending route lookups. An official client has at most the 1,024 calls of one connection, plus
 * those that it has cancelled.
 */
const CLIENT_LOOKUPS_MAX = 4096

/** Handles the QueryRoute and QueryAssignment calls. */
export class RouteCalls {
  readonly #broker: Broker
  readonly #cluster: GrpcCluster
  /** Pending lookups by client key. A cancelled call counts until its route is loaded. */
  readonly #waiting = new MultiMap<string, StreamCall>()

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
    throw missingTopicError(topic)
  }

  async queryRoute(request: QueryRouteRequest, call: StreamCall): Promise<void> {
    const routes = await this.#lookUp(topicOf(request.topic), call).catch((error) => {
      this.#closeLookupConnection(call, [], request.endpoints)
      throw error
    })
    // Encode a route only when its client has room for it: a route can have megabytes, and many are ready at once.
    const respond = (): void => {
      if (call.isClosed) return
      const messageQueues = queuesOf(routes, request, call.caller)
      call.end(encodeFramed(QueryRouteResponse, { status: OK, messageQueues }))
      this.#closeLookupConnection(call, routes, request.endpoints)
    }
    call.whenCommitted(() => call.connection.whenReady({ run: respond }))
  }

  /**
   * Handles QueryAssignment. A push consumer runs one receive loop per assignment, and each receive reads all queues of
   * a broker. A FIFO group gets one loop per queue, because a loop consumes one message at a time.
   */
  async queryAssignment(request: QueryAssignmentRequest, call: StreamCall): Promise<void> {
    const [topic, group] = [topicOf(request.topic), groupOf(request.group)]
    const readable = (await this.#lookUp(topic, call)).filter(
      (route) => isReadable(route.perm) && route.readQueueNums > 0,
    )
    if (readable.length === 0)
      throw new Refusal(
        Code.FORBIDDEN,
        `topic ${topic} has no readable queue. Change that with ternmq topic perm`,
      )
    const isFifo =
      this.#broker.groups.get(group)?.consumeMessageOrderly &&
      !this.#broker.feature(rocketmqModel).lite.isBound(group, topic)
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
    this.#closeLookupConnection(call, readable, request.endpoints)
  }

  /** Looks up a topic's brokers for a client. @throws Refusal, and as `require` */
  async #lookUp(topic: string, call: StreamCall): Promise<readonly BrokerRoute[]> {
    const { key } = call.caller
    if (this.#waiting.countOf(key) >= CLIENT_LOOKUPS_MAX)
      throw new Refusal(
        Code.TOO_MANY_REQUESTS,
        `a client may wait for at most ${CLIENT_LOOKUPS_MAX} routes at once. Try again when it has their responses`,
      )
    this.#waiting.add(key, call)
    try {
      return await this.require(topic)
    } finally {
      this.#waiting.delete(key, call)
    }
  }

  /**
   * Closes a route lookup connection once it is unused. Clients wait minutes on an open connection to a hanging Raft
   * member, but give up a new one within seconds, and then get a route from another member.
   */
  #closeLookupConnection(
    { caller, connection }: StreamCall,
    routes: readonly BrokerRoute[],
    accessPoint: Endpoints | undefined,
  ): void {
    if (!this.#broker.settings.isRaftMember) return
    const routed = routes.map((route) => routeAddressesOf(route, caller, accessPoint))
    if (canSwitchLookupMember(accessPoint?.addresses ?? [], routed, caller.language))
      connection.finishIfUnused(LOOKUP_GAP_MS)
  }
}

function queuesOf(
  routes: readonly BrokerRoute[],
  request: QueryRouteRequest,
  caller: GrpcCaller,
): Draft<MessageQueue>[] {
  return routes.flatMap((route) => {
    const shared = {
      topic: request.topic,
      broker: brokerOf(route, caller, request.endpoints),
      acceptMessageTypes: acceptedTypesOf(route.messageType),
    }
    const length = Math.max(route.readQueueNums, route.writeQueueNums, 1)
    return Array.from({ length }, (_, id) => ({ ...shared, id, permission: permissionOf(route, id) }))
  })
}

function brokerOf(
  route: BrokerRoute,
  caller: GrpcCaller,
  accessPoint: Endpoints | undefined,
): Draft<MessageQueue['broker']> {
  return { name: route.brokerName, endpoints: endpointsOf(routeAddressesOf(route, caller, accessPoint)) }
}

function routeAddressesOf(
  route: BrokerRoute,
  caller: GrpcCaller,
  accessPoint: Endpoints | undefined,
): readonly Endpoint[] {
  const given = accessPoint?.addresses ?? []
  return distinctFromAccessPoint(
    given,
    addressesFor(portsFor(route, given[0]?.host), caller),
    caller.clientId,
  )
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
