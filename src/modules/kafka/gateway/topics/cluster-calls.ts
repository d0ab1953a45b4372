import { groupAccess } from '../../../../auth/accesses.ts'
import type { KafkaNode } from '../../../../protocol/model/kafka-nodes.ts'
import { storedGroupOf } from '../../model/names.ts'
import { authorizedOperations, clusterOperationsOf } from '../authorized-operations.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  between,
  bool,
  int8,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  until,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts, GroupView, KafkaCluster } from '../kafka-parts.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'
import type { StuckProducers } from '../transactions/stuck-producers.ts'
import { clusterIdOf } from './cluster-id.ts'

const nodeId = withDefault(int32, -1)
const port = withDefault(int32, -1)

const KeyType = { GROUP: 0, TRANSACTION: 1 } as const
const BROKER_ENDPOINTS = 1

export const FindCoordinator = defineApi({
  key: 10,
  name: 'FindCoordinator',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 3,
  request: struct({ key: until(3, string), keyType: since(1, int8), keys: since(4, array(string)) }),
  response: struct({
    throttleTimeMs: since(1, int32),
    errorCode: until(3, int16),
    errorMessage: between(1, 3, nullable(string)),
    id: until(3, nodeId),
    host: until(3, string),
    port: until(3, port),
    coordinators: since(
      4,
      array(
        struct({
          key: string,
          id: nodeId,
          host: string,
          port,
          errorCode: int16,
          errorMessage: nullable(string),
        }),
      ),
    ),
  }),
})

export const DescribeCluster = defineApi({
  key: 60,
  name: 'DescribeCluster',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 0,
  request: struct({
    includeOperations: bool,
    endpointType: since(1, withDefault(int8, BROKER_ENDPOINTS)),
    includeFenced: since(2, bool),
  }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullable(string),
    endpointType: since(1, withDefault(int8, BROKER_ENDPOINTS)),
    clusterId: string,
    controllerId: nodeId,
    brokers: array(
      struct({ id: int32, host: string, port, rack: nullable(string), isFenced: since(2, bool) }),
    ),
    authorizedOperations,
  }),
})

function requireClusterId(parts: GatewayParts): string {
  const id = clusterIdOf(parts)
  if (id !== undefined) return id
  throw new Refusal(
    ErrorCode.LEADER_NOT_AVAILABLE,
    'this broker has not copied the cluster id from its leader yet. Try again',
  )
}

/** Returns a broker's address for this client: the internal one on `kafkaDirectPort`, otherwise the advertised one. */
export function nodeFor({ connection }: KafkaCaller, node: KafkaNode): KafkaNode {
  return connection.isDirect ? { ...node, ...node.direct } : node
}

/** The leader's node id if its address is known; otherwise -1. */
export function leaderIdOf({ leaderId, nodes }: KafkaCluster | GroupView): number {
  return nodes.some(({ id }) => id === leaderId) ? leaderId : -1
}

/** The node id reported as Kafka's controller: the leader of the first broker group that has a leader. */
export function controllerIdOf({ cluster, state }: GatewayParts): number {
  return state.peers.groups.map((group) => leaderIdOf(cluster.viewOf(group))).find((id) => id >= 0) ?? -1
}

/** A partition's replicas: all brokers of its group, even if down. The leader is first, as the preferred leader. */
export function replicaIdsOf({ downIds = [], leaderId, nodes }: KafkaCluster | GroupView): number[] {
  return [...new Set([...nodes.map(({ id }) => id), ...downIds])].sort(
    (a, b) => Number(b === leaderId) - Number(a === leaderId) || a - b,
  )
}

/** Finds a group's or transactional id's coordinator: the leader of the broker group that owns its slot. */
function coordinatorOf(
  { cluster, state: { slots } }: GatewayParts,
  id: string,
  caller: KafkaCaller,
): Partial<ErrorFields> {
  const owner = slots.isDeclared ? slots.ownerOf(id) : ''
  const view = owner === '' ? undefined : cluster.viewOf(owner)
  const leader = view?.nodes.find(({ id }) => id === view.leaderId)
  if (leader) return { ...nodeFor(caller, leader), errorCode: ErrorCode.NONE }
  const errorMessage = view
    ? `${owner} has no leader with a Kafka port at present`
    : 'the coordinator is moving'
  return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage }
}

export function findCoordinatorHandler(parts: GatewayParts, stuck: StuckProducers): AnyHandler {
  const find = (key: string, keyType: number, caller: KafkaCaller): Partial<ErrorFields> => {
    if (keyType !== KeyType.GROUP && keyType !== KeyType.TRANSACTION)
      return {
        errorCode: ErrorCode.INVALID_REQUEST,
        errorMessage: 'only groups and transactions have a coordinator',
      }
    const group = keyType === KeyType.GROUP ? storedGroupOf(key) : undefined
    if (group !== undefined && !caller.mayDo(groupAccess(group, ['Sub', 'Get', 'List', 'Update', 'Delete'])))
      return {
        errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
        errorMessage: `no permission for group ${key}`,
      }
    if (keyType === KeyType.TRANSACTION) stuck.onFindCoordinator(key, caller.connection)
    return coordinatorOf(parts, group ?? key, caller)
  }
  return defineHandler({
    api: FindCoordinator,
    role: 'any',
    permissions: 'perItem',
    audit: 'none',
    skipsBarrier: true,
    handle: async ({ key, keys, keyType }, call) => {
      await parts.cluster.refresh?.()
      return call.version < 4
        ? find(key, keyType, call)
        : { coordinators: keys.map((each) => ({ key: each, ...find(each, keyType, call) })) }
    },
    refuse: ({ keys }, error) => ({ ...error, coordinators: keys.map((key) => ({ key, ...error })) }),
  })
}

export function describeClusterHandler(parts: GatewayParts): AnyHandler {
  const { cluster } = parts
  return defineHandler({
    api: DescribeCluster,
    role: 'any',
    permissions: 'login',
    audit: 'none',
    skipsBarrier: true,
    prefersLeader: () => clusterIdOf(parts) === undefined,
    handle: async ({ endpointType, includeOperations }, call) => {
      await cluster.refresh?.()
      return endpointType === BROKER_ENDPOINTS
        ? {
            clusterId: requireClusterId(parts),
            controllerId: controllerIdOf(parts),
            brokers: cluster.nodes.map((node) => nodeFor(call, node)),
            ...(includeOperations && { authorizedOperations: clusterOperationsOf(parts, call) }),
          }
        : {
            errorCode: ErrorCode.MISMATCHED_ENDPOINT_TYPE,
            errorMessage: 'this is a broker: use bootstrap.servers, not bootstrap.controllers',
          }
    },
    refuse: (_, error) => error,
  })
}
