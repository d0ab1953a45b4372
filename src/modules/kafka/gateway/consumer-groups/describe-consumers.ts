import { kafkaTopicOf } from '../../model/names.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import type { ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import {
  groupOperationsOf,
  READ_ACTIONS,
  requireGroup,
  requireTopicsVisible,
} from '../groups/group-access.ts'
import { clientHostOf } from '../groups/group-admin.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import { groupResultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ConsumerGroupDescribe, toWire } from './consumer-api.ts'
import { ConsumerGroup, Epoch } from './consumer-group.ts'
import { type ConsumerMember, isClassic } from './consumer-member.ts'
import type { Partitions } from './partition-sets.ts'

type Description = ResponseOf<typeof ConsumerGroupDescribe>['groups'][number]
type MemberDescription = Description['members'][number]

export function describeHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  const { broker, state } = parts
  const describe = (caller: KafkaCaller, groupId: string, withOperations: boolean): Draft<Description> => {
    const name = requireGroup(caller, groupId, READ_ACTIONS)
    if (!state.slots.isServed(name)) return { errorCode: ErrorCode.NOT_COORDINATOR }
    // After GROUP_ID_NOT_FOUND, clients fall back to the classic DescribeGroups call.
    if (coordinator.typeOf(name) !== 'consumer' || coordinator.hasRocketMqMembers(name)) {
      const problem = broker.groups.get(name) ? 'is not a consumer group' : 'not found'
      return { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: `Group ${groupId} ${problem}.` }
    }
    const group = coordinator.groupOf(name)
    const epoch = state.kafkaGroups.table.get(name)?.generation
    return {
      ...(group instanceof ConsumerGroup
        ? describeGroup(group, caller)
        : { state: 'Empty', epoch, targetEpoch: epoch, assignor: 'uniform' }),
      ...(withOperations && { authorizedOperations: groupOperationsOf(caller, name) }),
    }
  }
  return defineHandler({
    api: ConsumerGroupDescribe,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: async ({ groups, includeAuthorizedOperations }, call) => ({
      groups: await groupResultsOf(parts, groups, (id) => describe(call, id, includeAuthorizedOperations)),
    }),
    refuse: ({ groups }, error) => ({ groups: groups.map((groupId) => ({ groupId, ...error })) }),
  })
}

function describeGroup(group: ConsumerGroup, caller: KafkaCaller): Draft<Description> {
  const { assignor, epoch, members, targetEpoch } = group.reconciler
  requireTopicsVisible(caller, members.subscribed.keys())
  return {
    state: group.state,
    epoch,
    targetEpoch,
    assignor,
    members: members.all.map((member) => describedMember(group, member)),
  }
}

function describedMember({ reconciler }: ConsumerGroup, member: ConsumerMember): MemberDescription {
  const { address, clientId, instanceId, names, pattern, rackId } = member.declared
  const named = (partitions: Partitions): MemberDescription['target'] => ({
    topics: toWire(partitions).flatMap((topic) => {
      const name = reconciler.nameOf(topic.topicId.toString('base64url'))
      return name === undefined ? [] : { ...topic, name }
    }),
  })
  return {
    ...{ memberId: member.id, instanceId, rackId, clientId, clientHost: clientHostOf(address) },
    epoch: member.isAway ? Epoch.AWAY : member.epoch,
    names: names.flatMap((name) => kafkaTopicOf(name) ?? []),
    pattern: pattern || null,
    assignment: named(member.assigned),
    target: named(member.target),
    type: isClassic(member) ? 0 : 1,
  }
}
