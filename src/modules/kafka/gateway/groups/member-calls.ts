import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  bytes,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  until,
  withDefault,
} from '../codec/schema.ts'
import type { ClassicMembership } from './classic-membership.ts'
import { subscribedTopics } from './consumer-protocol.ts'
import { requireGroup } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'

export const JoinGroup = defineApi({
  key: 11,
  name: 'JoinGroup',
  versionMin: 0,
  versionMax: 9,
  flexibleSince: 6,
  request: struct({
    groupId: string,
    sessionTimeoutMs: int32,
    rebalanceTimeoutMs: since(1, withDefault(int32, -1)),
    memberId: string,
    instanceId: since(5, nullable(string)),
    protocolType: string,
    protocols: array(struct({ name: string, metadata: bytes })),
    reason: since(8, nullable(string)),
  }),
  response: struct({
    throttleTimeMs: since(2, int32),
    errorCode: int16,
    generation: withDefault(int32, -1),
    protocolType: since(7, nullable(string)),
    // The default is an empty string, because the field may be null only from version 7 on.
    protocol: withDefault(nullable(string), ''),
    leaderId: string,
    skipsAssignment: since(9, bool),
    memberId: string,
    members: array(struct({ memberId: string, instanceId: since(5, nullable(string)), metadata: bytes })),
  }),
})

export const SyncGroup = defineApi({
  key: 14,
  name: 'SyncGroup',
  versionMin: 0,
  versionMax: 5,
  flexibleSince: 4,
  request: struct({
    groupId: string,
    generation: int32,
    memberId: string,
    instanceId: since(3, nullable(string)),
    protocolType: since(5, nullable(string)),
    protocol: since(5, nullable(string)),
    assignments: array(struct({ memberId: string, assignment: bytes })),
  }),
  response: struct({
    throttleTimeMs: since(1, int32),
    errorCode: int16,
    protocolType: since(5, nullable(string)),
    protocol: since(5, nullable(string)),
    assignment: bytes,
  }),
})

export const Heartbeat = defineApi({
  key: 12,
  name: 'Heartbeat',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 4,
  request: struct({
    groupId: string,
    generation: int32,
    memberId: string,
    instanceId: since(3, nullable(string)),
  }),
  response: struct({ throttleTimeMs: since(1, int32), errorCode: int16 }),
})

export const LeaveGroup = defineApi({
  key: 13,
  name: 'LeaveGroup',
  versionMin: 0,
  versionMax: 5,
  flexibleSince: 4,
  request: struct({
    groupId: string,
    memberId: until(2, string),
    members: since(
      3,
      array(struct({ memberId: string, instanceId: nullable(string), reason: since(5, nullable(string)) })),
    ),
  }),
  response: struct({
    throttleTimeMs: since(1, int32),
    errorCode: int16,
    members: since(3, array(struct({ memberId: string, instanceId: nullable(string), errorCode: int16 }))),
  }),
})

/** Creates the handlers for JoinGroup, SyncGroup, Heartbeat and LeaveGroup. */
export function memberHandlers(coordinator: GroupCoordinator, membership: ClassicMembership): AnyHandler[] {
  return [
    joinHandler(coordinator, membership),
    defineHandler({
      api: SyncGroup,
      role: 'coordinator',
      permissions: 'perItem',
      audit: 'none',
      handle: (request, call) => {
        const name = requireGroup(call, request.groupId, ['Sub'])
        const assignments = new Map(request.assignments.map((each) => [each.memberId, each.assignment]))
        membership.sync(
          name,
          { ...request, assignments },
          (result) => call.respond({ ...result, errorCode: ErrorCode[result.error] }),
          call.connection.caller.user,
        )
        return undefined
      },
      refuse: (_, { errorCode }) => ({ errorCode }),
    }),
    defineHandler({
      api: Heartbeat,
      role: 'coordinator',
      permissions: 'perItem',
      audit: 'none',
      handle: (request, call) => {
        const name = requireGroup(call, request.groupId, ['Sub'])
        return { errorCode: ErrorCode[membership.heartbeat(name, request, call.connection.caller.user)] }
      },
      refuse: (_, { errorCode }) => ({ errorCode }),
    }),
    defineHandler({
      api: LeaveGroup,
      role: 'coordinator',
      permissions: 'perItem',
      audit: 'none',
      handle: ({ groupId, memberId, members }, call) => {
        const name = requireGroup(call, groupId, ['Sub', 'Update'])
        if (call.version < 3)
          return { errorCode: ErrorCode[membership.leave(name, { memberId, instanceId: null })] }
        return {
          members: members.map((each) => ({ ...each, errorCode: ErrorCode[membership.leave(name, each)] })),
        }
      },
      refuse: (_, { errorCode }) => ({ errorCode }),
    }),
  ]
}

function joinHandler(coordinator: GroupCoordinator, membership: ClassicMembership): AnyHandler {
  return defineHandler({
    api: JoinGroup,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) => {
      const { protocols, protocolType, rebalanceTimeoutMs, sessionTimeoutMs } = request
      const name = requireGroup(call, request.groupId, ['Sub'])
      const joining = {
        ...request,
        clientId: call.clientId,
        address: call.connection.address,
        software: call.connection.software,
        rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
        topics: subscribedTopics(protocolType, protocols),
        asksForId: call.version >= 4,
        canSkipAssignment: call.version >= 9,
      }
      const surveying = coordinator.withRemotePresence(name, () =>
        membership.join(name, joining, (result) =>
          call.respond({ ...result, protocol: result.protocol ?? '', errorCode: ErrorCode[result.error] }),
        ),
      )
      if (surveying) surveying.catch((error) => call.fail(error))
      return undefined
    },
    refuse: ({ memberId }, { errorCode }) => ({ errorCode, memberId }),
  })
}
