import { kafkaTopicOf, storedTopicsOf } from '../../model/names.ts'
import { errorFields, invalidRequest } from '../admin/admin-call.ts'
import { authorizedOperations } from '../authorized-operations.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, bool, type Draft, int32, nullable, optional, string, struct, uuid } from '../codec/schema.ts'
import {
  groupOperationsOf,
  READ_ACTIONS,
  requireGroup,
  requireTopicsVisible,
} from '../groups/group-access.ts'
import { clientHostOf } from '../groups/group-admin.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { LiveGroup } from '../groups/live-group.ts'
import { groupResultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { declaredBytes, SHARE_GROUP_KIND, type ShareDeclaration, type ShareGroup } from './share-group.ts'
import { noShareGroup, requireMemberId, useShareGroups } from './share-parts.ts'

const MemberEpoch = { JOIN: 0, LEAVE: -1 } as const

/** In this request, null means that a field is unchanged since the last heartbeat. */
export const ShareGroupHeartbeat = defineApi({
  key: 76,
  name: 'ShareGroupHeartbeat',
  versionMin: 1,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({
    groupId: string,
    memberId: string,
    epoch: int32,
    rackId: nullable(string),
    names: nullable(array(string)),
  }),
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    memberId: nullable(string),
    epoch: int32,
    heartbeatMs: int32,
    assignment: optional(struct({ topics: array(struct({ topicId: uuid, partitions: array(int32) })) })),
  }),
})

const describedMember = struct({
  memberId: string,
  rackId: nullable(string),
  epoch: int32,
  clientId: string,
  clientHost: string,
  names: array(string),
  assignment: struct({ topics: array(struct({ topicId: uuid, topic: string, partitions: array(int32) })) }),
})

export const ShareGroupDescribe = defineApi({
  key: 77,
  name: 'ShareGroupDescribe',
  versionMin: 1,
  versionMax: 1,
  flexibleSince: 0,
  request: struct({ groups: array(string), includeAuthorizedOperations: bool }),
  response: struct({
    throttleTimeMs: int32,
    groups: array(
      struct({
        ...errorFields,
        groupId: string,
        state: string,
        epoch: int32,
        assignmentEpoch: int32,
        assignor: string,
        members: array(describedMember),
        authorizedOperations,
      }),
    ),
  }),
})

type Heartbeat = RequestOf<typeof ShareGroupHeartbeat>
type DescribedShareGroup = Draft<ResponseOf<typeof ShareGroupDescribe>['groups'][number]>

export function shareMemberHandlers(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler[] {
  const members = new ShareMembers(parts, coordinator)
  const rules = { role: 'coordinator', permissions: 'perItem', audit: 'none' } as const
  return [
    defineHandler({
      api: ShareGroupHeartbeat,
      ...rules,
      handle: (request, call) => {
        const name = requireGroup(call, request.groupId, ['Sub'])
        return coordinator.withRemotePresence(name, () => members.heartbeat(name, request, call))
      },
      refuse: (_, error) => error,
    }),
    defineHandler({
      api: ShareGroupDescribe,
      ...rules,
      handle: async ({ groups, includeAuthorizedOperations }, call) => ({
        groups: await groupResultsOf(parts, groups, (id) =>
          members.described(id, call, includeAuthorizedOperations),
        ),
      }),
      refuse: ({ groups }, error) => ({ groups: groups.map((groupId) => ({ groupId, ...error })) }),
    }),
  ]
}

/**
 * Returns a share group; undefined if it has no members.
 * @throws Refusal unless it is a share group; as `GroupCoordinator.find`
 */
export function requireShareGroup(coordinator: GroupCoordinator, name: string): ShareGroup | undefined {
  const live = coordinator.find(name)
  if (coordinator.typeOf(name) !== 'share') throw noShareGroup(name)
  return live?.is(SHARE_GROUP_KIND) ? live.group : undefined
}

class ShareMembers {
  readonly #parts: GatewayParts
  readonly #coordinator: GroupCoordinator

  constructor(parts: GatewayParts, coordinator: GroupCoordinator) {
    this.#parts = parts
    this.#coordinator = coordinator
  }

  heartbeat(
    name: string,
    request: Heartbeat,
    caller: KafkaCaller,
  ): Draft<ResponseOf<typeof ShareGroupHeartbeat>> {
    const { epoch, names } = request
    const memberId = requireMemberId(request.memberId)
    if (epoch === MemberEpoch.LEAVE) {
      this.#leave(name, memberId)
      return { memberId, epoch }
    }
    const declared = this.#validatedDeclaration(name, request, caller)
    const known = this.#find(name)
    const live = known && !names ? known : this.#admit(name, memberId, declared)
    const member = live.group.heartbeat(memberId, declared)
    live.listed.recordHeartbeat(member, caller.connection.caller.user)
    this.#coordinator.changed(live)
    return {
      memberId,
      epoch: member.epoch,
      heartbeatMs: groupSettingsOf(this.#parts, name).shareHeartbeatMs,
      assignment: names || epoch !== member.epoch ? { topics: member.assignment } : null,
    }
  }

  described(groupId: string, caller: KafkaCaller, withOperations: boolean): DescribedShareGroup {
    const name = requireGroup(caller, groupId, READ_ACTIONS)
    const group = requireShareGroup(this.#coordinator, name)
    const members = group?.members.all ?? []
    requireTopicsVisible(caller, new Set(members.flatMap(({ declared }) => declared.topics)))
    const epoch = this.#parts.state.kafkaGroups.table.get(name)?.generation
    return {
      state: group?.state ?? 'Empty',
      epoch,
      assignmentEpoch: epoch,
      assignor: 'simple',
      members: members.map(({ assignment, declared, epoch, id }) => ({
        memberId: id,
        rackId: declared.rackId,
        epoch,
        clientId: declared.clientId,
        clientHost: clientHostOf(declared.address),
        names: declared.topics.flatMap((stored) => kafkaTopicOf(stored) ?? []),
        assignment: { topics: assignment },
      })),
      ...(withOperations && { authorizedOperations: groupOperationsOf(caller, name) }),
    }
  }

  /** Validates a heartbeat, and returns the member's subscription. An older epoch is harmless, so it is accepted. */
  #validatedDeclaration(name: string, request: Heartbeat, caller: KafkaCaller): ShareDeclaration {
    const { epoch, memberId, names } = request
    const group = this.#find(name)?.group
    const isJoining = epoch === MemberEpoch.JOIN
    if (epoch < 0 || (isJoining && !names?.length))
      throw invalidRequest('a member must join with epoch 0 and its topics')
    const before = group?.members.get(memberId)?.declared
    const declared = names ? declarationOf(request, caller, before) : before
    if (!declared || !(before || isJoining))
      throw new Refusal(ErrorCode.UNKNOWN_MEMBER_ID, `${memberId} is not a member of the group`)
    if (group && epoch > group.generation)
      throw new Refusal(
        ErrorCode.FENCED_MEMBER_EPOCH,
        `the group has epoch ${group.generation}, got ${epoch}`,
      )
    if (!this.#coordinator.isPaused(name, declared.topics)) return declared
    this.#leave(name, memberId)
    throw new Refusal(
      isJoining ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.UNKNOWN_MEMBER_ID,
      'the group is paused',
    )
  }

  #admit(name: string, memberId: string, declared: ShareDeclaration): LiveGroup<ShareGroup> {
    const live = this.#find(name)
    const before = live?.group.members.get(memberId)?.declared
    const moreBytes = declaredBytes(declared) - (before ? declaredBytes(before) : 0)
    useShareGroups(this.#parts)
    const denial = this.#coordinator.admit(name, {
      type: 'share',
      protocolType: 'share',
      isNew: !before,
      groupBytes: (live?.group.memberBytes ?? 0) + moreBytes,
      moreBytes,
    })
    if (denial) throw this.#coordinator.refusalOf(name, declared.address, denial)
    return live ?? this.#coordinator.open(name, SHARE_GROUP_KIND)
  }

  #leave(name: string, memberId: string): void {
    const live = this.#find(name)
    const member = live?.group.members.get(memberId)
    if (!live || !member) return
    live.group.remove([member], 'left')
    this.#coordinator.changed(live)
  }

  #find(name: string): LiveGroup<ShareGroup> | undefined {
    const live = this.#coordinator.find(name)
    return live?.is(SHARE_GROUP_KIND) ? live : undefined
  }
}

function declarationOf(
  { names, rackId }: Heartbeat,
  caller: KafkaCaller,
  before: ShareDeclaration | undefined,
): ShareDeclaration {
  const {
    clientId,
    connection: { address, software },
  } = caller
  const topics = [...new Set(storedTopicsOf(names ?? []))].sort()
  requireTopicsVisible(caller, topics)
  return { instanceId: null, rackId: rackId ?? before?.rackId ?? null, clientId, address, software, topics }
}
