import type { AccessControl } from '../../../access/access-control.ts'
import type { Endpoint } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import type { ConnectionBudget } from '../../../transport/connection-budget.ts'
import type { ForwardedCall } from '../model/bodies/forwarded-call.ts'

/** Settings of the gateway, with the names that they have in RocketMQ's proxy. They are read at each use. */
export interface GrpcSettings {
  /** Whether a topic accepts only messages of its type. */
  readonly enableTopicMessageTypeCheck: boolean
  /** How long a message of a push consumer is invisible until its receipt is renewed. */
  readonly defaultInvisibleTimeMills: number
  /** Shortest invisible time that a simple consumer may request. */
  readonly minInvisibleTimeMillsForRecv: number
  /** Longest delay of a message. */
  readonly maxDelayTimeMills: number
}

/** The queues of a topic on one broker, or on one Raft group. */
export interface BrokerRoute {
  readonly brokerName: string
  /** Its gRPC ports, in an order that does not change. If there are several, the hosts are IP addresses. */
  readonly addresses: readonly Endpoint[]
  /** An entry of `addresses` whose process is running. Default: the first. */
  readonly running?: Endpoint
  /** The same ports in the network of the broker, if clients get them through a port mapping. */
  readonly direct?: Pick<BrokerRoute, 'addresses' | 'running'> | undefined
  readonly readQueueNums: number
  readonly writeQueueNums: number
  /** See `protocol/model/permission.ts`. The permission of the broker is included. */
  readonly perm: number
  /** The attribute `message.type` of the topic; NORMAL if it has none. */
  readonly messageType: string
}

export type WrittenQueues = Pick<BrokerRoute, 'brokerName' | 'perm' | 'writeQueueNums'>

export type { ForwardedCall }

/** The brokers of the cluster, as gRPC clients use them. */
export interface GrpcCluster {
  /**
   * Returns the brokers that serve a topic over gRPC, by name and with this one. If no broker has the topic,
   * all that create topics automatically create it first, for all types of messages.
   * @returns an empty list if the topic does not exist
   * @throws MqError if that is not known at present
   */
  routeOf(topic: string): Promise<readonly BrokerRoute[]>
  /** Returns the groups that the last `routeOf` has left out because they have no leader, or do not respond. */
  unavailableOf(topic: string): readonly WrittenQueues[]
  /**
   * Passes a call to `GrpcGateway.handleForwarded` of another broker of a topic. Calls keep their order.
   * @returns its response as protobuf
   * @throws MqError
   */
  forward(to: { readonly brokerName: string; readonly topic: string }, call: ForwardedCall): Promise<Buffer>
}

/** Dependencies of the gateway. */
export interface GrpcParts {
  readonly turn: Turn
  /** Shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  readonly settings: GrpcSettings
  readonly cluster: GrpcCluster
  readonly access: AccessControl
}
