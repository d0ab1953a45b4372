import { groupAccess } from '../../../auth/accesses.ts'
import { remoteOf } from '../../../base/peer.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../base/work-slices.ts'
import type { ConsumerGroup } from '../../../broker/clients/consumer-group.ts'
import { isRetryTopic, isSystemGroup } from '../../../protocol/model/names.ts'
import { groupSubject } from '../audit/audit-items.ts'
import {
  AclOperation,
  authorizedOperations,
  type OperationTable,
  operationsIn,
} from '../authorized-operations.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  bytes,
  type Draft,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  type ValueOf,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { kafkaGroupOf, kafkaTopicOf } from '../names.ts'
import { ClassicGroup } from './classic-group.ts'
import { type Assigned, CONSUMER, encodeAssignment, encodeSubscription } from './consumer-protocol.ts'
import { findGroup, READS } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'

/** What Kafka's tools show as the assignment strategy of RocketMQ's consumers. */
const ROCKETMQ = 'rocketmq'

export const GROUP_OPERATIONS: OperationTable = [
  [AclOperation.READ, ['Sub']],
  [AclOperation.DELETE, ['Delete']],
  [AclOperation.DESCRIBE, READS],
]

const describedMember = struct({
  memberId: string,
  instanceId: since(4, nullable(string)),
  clientId: string,
  clientHost: string,
  metadata: bytes,
  assignment: bytes,
})
const describedGroup = struct({
  errorCode: int16,
  errorMessage: since(6, nullable(string)),
  groupId: string,
  state: string,
  protocolType: string,
  protocol: string,
  members: array(describedMember),
  authorizedOperations: since(3, authorizedOperations),
})

type Described = Draft<ValueOf<typeof describedGroup>>
type DescribedMember = Draft<ValueOf<typeof describedMember>>

export const DescribeGroups = defineApi({
  key: 15,
  name: 'DescribeGroups',
  versionMin: 0,
  versionMax: 6,
  flexibleSince: 5,
  request: struct({ groups: array(string), includeAuthorizedOperations: since(3, bool) }),
  response: struct({ throttleTimeMs: since(1, int32), groups: array(describedGroup) }),
})

export const ListGroups = defineApi({
  key: 16,
  name: 'ListGroups',
  versionMin: 0,
  versionMax: 5,
  flexibleSince: 3,
  request: struct({ states: since(4, array(string)), types: since(5, array(string)) }),
  response: struct({
    throttleTimeMs: since(1, int32),
    errorCode: int16,
    groups: array(
      struct({ groupId: string, protocolType: string, state: since(4, string), type: since(5, string) }),
    ),
  }),
})

export const DeleteGroups = defineApi({
  key: 42,
  name: 'DeleteGroups',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 2,
  request: struct({ groups: array(string) }),
  response: struct({ throttleTimeMs: int32, results: array(struct({ groupId: string, errorCode: int16 })) }),
})

/** The calls of Kafka's tools. They see all groups of the broker, also those of RocketMQ's consumers. */
export function groupAdminHandlers(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler[] {
  const admin = new GroupAdmin(parts, coordinator)
  return [
    defineHandler({
      api: ListGroups,
      role: 'coordinator',
      permissions: 'perItem',
      audit: 'none',
      handle: async ({ states, types }, call) => {
        const [isOfState, isOfType] = [filterOf(states), filterOf(types)]
        const names = parts.broker.groups.configs()
        const all = await admin.each(names, ({ groupName }) => admin.listed(call, groupName))
        return {
          groups: all
            .filter((group) => group !== undefined)
            .filter(({ state, type }) => isOfState(state) && isOfType(type)),
        }
      },
      // Kafka's tools ask each broker for the groups that it coordinates
      refuse: (_, { errorCode }) => (errorCode === ErrorCode.NOT_COORDINATOR ? {} : { errorCode }),
    }),
    defineHandler({
      api: DescribeGroups,
      role: 'coordinator',
      permissions: 'perItem',
      audit: 'none',
      handle: async ({ groups, includeAuthorizedOperations }, call) => ({
        groups: await admin.each(groups, (groupId) =>
          admin.described(call, groupId, includeAuthorizedOperations),
        ),
      }),
      refuse: ({ groups }, error) => ({ groups: groups.map((groupId) => ({ groupId, ...error })) }),
    }),
    defineHandler({
      api: DeleteGroups,
      role: 'coordinator',
      permissions: 'perItem',
      audit: (_, { results = [] }) =>
        results.map(({ errorCode, groupId = '' }) => ({ subjects: [groupSubject(groupId)], errorCode })),
      handle: async ({ groups }, call) => ({
        results: await admin.each(groups, async (groupId) => ({
          groupId,
          errorCode: await admin.delete(call, groupId),
        })),
      }),
      refuse: ({ groups }, { errorCode }) => ({ results: groups.map((groupId) => ({ groupId, errorCode })) }),
    }),
  ]
}

/** An empty list allows all. */
function filterOf(words: readonly string[]): (word: string) => boolean {
  const allowed = new Set(words.map((word) => word.trim().toLowerCase()))
  return (word) => allowed.size === 0 || allowed.has(word.toLowerCase())
}

interface Summary {
  readonly state: string
  readonly protocolType: string
}

class GroupAdmin {
  readonly #parts: GatewayParts
  readonly #coordinator: GroupCoordinator

  constructor(parts: GatewayParts, coordinator: GroupCoordinator) {
    this.#parts = parts
    this.#coordinator = coordinator
  }

  /** Converts each distinct item, in slices. */
  async each<Item, Result>(
    items: readonly Item[],
    convert: (item: Item) => Result | Promise<Result>,
  ): Promise<Result[]> {
    const slices = new WorkSlices(this.#parts.broker.host.clock, 4096)
    const results: Result[] = []
    for (const item of new Set(items)) {
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
      results.push(await convert(item))
    }
    return results
  }

  /** Undefined if the caller does not see the group. */
  listed(caller: KafkaCaller, name: string): (Summary & { groupId: string; type: string }) | undefined {
    const groupId = kafkaGroupOf(name)
    if (groupId === undefined || isSystemGroup(name)) return undefined
    if (!caller.mayDo(groupAccess(name, READS), true)) return undefined
    return { groupId, type: this.#typeOf(name), ...this.#summaryOf(name) }
  }

  described(caller: KafkaCaller, groupId: string, withOperations: boolean): Described {
    const { clients, groups } = this.#parts.broker
    const name = findGroup(caller, groupId, READS)
    if (typeof name !== 'string') return { groupId, ...name }
    if (!this.#parts.state.slots.isServed(name)) return { groupId, errorCode: ErrorCode.NOT_COORDINATOR }
    if (!groups.get(name) || this.#typeOf(name) !== 'classic') {
      const errorMessage = `Group ${groupId} ${groups.get(name) ? 'is not a classic group' : 'not found'}.`
      const error = { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
      return { groupId, state: 'Dead', ...(caller.version >= 6 && error) }
    }
    const summary = {
      groupId,
      ...this.#summaryOf(name),
      ...(withOperations && {
        authorizedOperations: operationsIn(GROUP_OPERATIONS, (anyOf) =>
          caller.mayDo(groupAccess(name, anyOf), true),
        ),
      }),
    }
    const online = clients.consumerGroup(name)
    if (online && !online.isManaged)
      return { ...summary, protocol: ROCKETMQ, members: this.#membersOf(online) }
    const group = this.#coordinator.groupOf(name)
    if (!(group instanceof ClassicGroup)) return summary
    // during a rebalance, the protocol and the assignments are about to change
    const protocol = group.state === 'Stable' ? group.protocol : null
    const members = group.members.all.map((member) => ({
      memberId: member.id,
      instanceId: member.declared.instanceId,
      clientId: member.declared.clientId,
      clientHost: hostOf(member.declared.address),
      ...(protocol !== null && { metadata: member.metadataFor(protocol), assignment: member.assignment }),
    }))
    return { ...summary, protocol: protocol ?? '', members }
  }

  /** @returns an error code */
  async delete(caller: KafkaCaller, groupId: string): Promise<number> {
    const { definitions, groups, offsets } = this.#parts.broker
    const name = findGroup(caller, groupId, ['Delete'])
    if (typeof name !== 'string') return name.errorCode
    if (!this.#parts.state.slots.isServed(name)) return ErrorCode.NOT_COORDINATOR
    if (!groups.get(name) && offsets.topicsOf(name).length === 0) return ErrorCode.GROUP_ID_NOT_FOUND
    if (this.#summaryOf(name).state !== 'Empty') return ErrorCode.NON_EMPTY_GROUP
    await definitions.deleteGroup(name, true, 'broker')
    return ErrorCode.NONE
  }

  #typeOf(name: string): string {
    return this.#coordinator.hasRocketMqMembers(name)
      ? 'classic'
      : (this.#coordinator.typeOf(name) ?? 'classic')
  }

  #summaryOf(name: string): Summary {
    const group = this.#coordinator.groupOf(name)
    if (group) return { state: group.state, protocolType: group.protocolType }
    if (this.#coordinator.hasRocketMqMembers(name)) return { state: 'Stable', protocolType: CONSUMER }
    return {
      state: 'Empty',
      protocolType: this.#parts.state.kafkaGroups.table.get(name)?.protocolType ?? '',
    }
  }

  /** Describes RocketMQ's consumers. Each has the queues that it was the last to pull. */
  #membersOf(online: ConsumerGroup): DescribedMember[] {
    const topics = [...online.subscriptions.keys()].filter((topic) => !isRetryTopic(topic))
    const metadata = encodeSubscription(topics.flatMap((topic) => kafkaTopicOf(topic) ?? []))
    const assigned = new Map<string, Assigned[number][]>()
    for (const stored of online.isBroadcasting ? [] : topics) {
      const topic = kafkaTopicOf(stored)
      if (topic === undefined) continue
      for (const [clientId, partitions] of this.#pulledQueues(online, stored))
        assigned.set(clientId, [...(assigned.get(clientId) ?? []), { topic, partitions }])
    }
    return online.clients.map(({ address, clientId }) => ({
      memberId: clientId,
      clientId,
      clientHost: hostOf(address),
      metadata,
      assignment: encodeAssignment(assigned.get(clientId) ?? []),
    }))
  }

  /** By client id. */
  #pulledQueues(online: ConsumerGroup, topic: string): Map<string, number[]> {
    const { offsets, topics } = this.#parts.broker
    const activity = offsets.find(online.name, topic)?.activity
    const queues = new Map<string, number[]>()
    for (let queueId = 0; queueId < (topics.get(topic)?.readQueueNums ?? 0); queueId++) {
      const clientId = online.member(activity?.pullerOf(queueId) ?? -1)?.clientId
      if (clientId === undefined) continue
      if (!queues.get(clientId)?.push(queueId)) queues.set(clientId, [queueId])
    }
    return queues
  }
}

/** As Java prints an address without a name. */
export function hostOf(address: string): string {
  return `/${remoteOf({ id: 0, address }).ip}`
}
