import type { AccessControl } from '../../../access/access-control.ts'
import type { Endpoint } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import type { ConnectionBudget } from '../../../transport/connection-budget.ts'
import type { ForwardedCall } from '../model/bodies/forwarded-call.ts'

/** The gRPC gateway's settings, named as in RocketMQ's proxy. They are read at each use. */
export interface GrpcSettings {
  /** Whether a topic accepts only messages that match its `message.type`. */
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
  /** The broker's gRPC addresses, in a stable order. If there are several, the hosts are IP addresses. */
  readonly addresses: readonly Endpoint[]
  /** An entry of `addresses` whose process is running. Default: the first. */
  readonly running?: Endpoint
  /** The same ports in the broker's internal network, if clients reach them through a port mapping. */
  readonly direct?: Pick<BrokerRoute, 'addresses' | 'running'> | undefined
  readonly readQueueNums: number
  readonly writeQueueNums: number
  /** The topic's permission bits, restricted by the broker's permission (`protocol/model/permission.ts`). */
  readonly perm: number
  /** The attribute `message.type` of the topic; NORMAL if it has none. */
  readonly messageType: string
}

export type WriteQueues = Pick<BrokerRoute, 'brokerName' | 'perm' | 'writeQueueNums'>

export type { ForwardedCall }

/** The brokers of the cluster, as gRPC clients use them. */
export interface GrpcCluster {
  /**
   * Returns the brokers that serve a topic over gRPC, including this one, sorted by name. If no broker has the topic,
   * all brokers with automatic topic creation first create it, for all message types.
   * @returns an empty list if the topic does not exist
   * @throws MqError if it is currently unknown whether the topic exists
   */
  routeOf(topic: string): Promise<readonly BrokerRoute[]>
  /** Returns the broker groups that the last `routeOf` omitted because they have no leader or do not respond. */
  unavailableOf(topic: string): readonly WriteQueues[]
  /**
   * Forwards a call to `GrpcGateway.handleForwarded` of another broker of a topic, preserving call order.
   * @returns the response as protobuf
   * @throws MqError
   */
  forward(to: { readonly brokerName: string; readonly topic: string }, call: ForwardedCall): Promise<Buffer>
}

/** Dependencies of the gateway. */
export interface GrpcParts {
  readonly turn: Turn
  /** Limits on connections and their memory, shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  readonly settings: GrpcSettings
  readonly cluster: GrpcCluster
  readonly access: AccessControl
}
