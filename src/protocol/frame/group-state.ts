// Header fields with which TernMQ brokers and NameServers keep the queue of a key while its group has no
// leader (docs/decisions/0069-a-group-keeps-its-queues.md). RocketMQ servers ignore them.

import type { Request } from './request.ts'

/** Field of a NameServer's response: `true` if none of its Raft groups has a leader. */
export const ISOLATED_FIELD = 'isolated'

/** What a broker states in its registrations and heartbeats, if its group keeps its queues while it is down. */
export interface GroupState {
  /** The cluster id of its catalogue. Empty without one. */
  readonly catalogue: string
  /** Whether it leads, or reaches its leader. Undefined outside of a Raft group. */
  readonly hasLeader: boolean | undefined
  /** All groups of the catalogue. Only the keeper states them. */
  readonly groups: readonly string[] | undefined
  /** Whether a NameServer has accepted this process before. */
  readonly wasRegistered: boolean
}

export function groupStateFields(state: GroupState): Record<string, string> {
  const { catalogue, groups, hasLeader, wasRegistered } = state
  return {
    keepsQueues: 'true',
    ...(catalogue !== '' && { catalogue }),
    wasRegistered: String(wasRegistered),
    ...(hasLeader !== undefined && { hasLeader: String(hasLeader) }),
    ...(groups && { groups: groups.join(' ') }),
  }
}

/** Raft members of 0.12.0 state only the id of their group. */
export function groupStateOf(request: Request): GroupState | undefined {
  if (!request.boolean('keepsQueues') && request.optionalText('raftGroup') === undefined) return undefined
  return {
    catalogue: request.optionalText('catalogue') ?? '',
    hasLeader: request.optionalText('hasLeader') === undefined ? undefined : request.boolean('hasLeader'),
    groups: request.optionalText('groups')?.split(' '),
    wasRegistered: request.boolean('wasRegistered'),
  }
}
