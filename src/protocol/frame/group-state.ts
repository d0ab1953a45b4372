// Header fields with which TernMQ brokers and NameServers keep the queue of a key while its group has no
// leader (docs/decisions/0069-a-group-keeps-its-queues.md). RocketMQ servers ignore them.

import { ENDS_FIELD } from './broker-listing.ts'
import type { Request } from './request.ts'

/** Field of a NameServer's response: `true` if it has no usable broker, and another NameServer may have. */
export const ISOLATED_FIELD = 'isolated'

/** Field of the cluster info: the groups outside of a catalogue that are down and keep their queues. */
export const DOWN_GROUPS_FIELD = 'downGroups'

/** Fields of a route request from a program that can handle the queues of a group that is down. */
export const OWN_ROUTE_FIELDS = { acceptStandardJsonOnly: 'true', acceptKeptQueues: 'true' }

/** Whether a route request is from TernMQ's client, tools or brokers. They get only true addresses. */
export function readsListedRoutes(request: Pick<Request, 'optionalText'>): boolean {
  return (request.optionalText('acceptStandardJsonOnly') ?? request.optionalText(ENDS_FIELD)) !== undefined
}

/** What a broker states in its registrations and heartbeats, if its group keeps its queues while it is down. */
export interface GroupState {
  /** The cluster id of its catalogue. Empty without one, and undefined for 0.12.0, which does not state it. */
  readonly catalogue: string | undefined
  /** Whether it leads, or reaches its leader. Undefined outside of a Raft group. */
  readonly hasLeader: boolean | undefined
  /** All groups of the catalogue. Only the keeper states them. */
  readonly groups: readonly string[] | undefined
  /** Whether a NameServer has accepted this process before. */
  readonly wasRegistered: boolean
  /** Whether it registers with no other NameServer. */
  readonly hasOneNamesrv: boolean
}

export function groupStateFields(state: GroupState): Record<string, string> {
  const { catalogue, groups, hasLeader, hasOneNamesrv, wasRegistered } = state
  return {
    keepsQueues: 'true',
    ...(catalogue && { catalogue }),
    ...(hasOneNamesrv && { hasOneNamesrv: 'true' }),
    wasRegistered: String(wasRegistered),
    ...(hasLeader !== undefined && { hasLeader: String(hasLeader) }),
    ...(groups && { groups: groups.join(' ') }),
  }
}

/** Raft members of 0.12.0 state only the id of their group. */
export function groupStateOf(request: Request): GroupState | undefined {
  if (!request.boolean('keepsQueues') && request.optionalText('raftGroup') === undefined) return undefined
  return {
    catalogue: request.boolean('keepsQueues') ? (request.optionalText('catalogue') ?? '') : undefined,
    hasOneNamesrv: request.boolean('hasOneNamesrv'),
    hasLeader: request.optionalText('hasLeader') === undefined ? undefined : request.boolean('hasLeader'),
    groups: request.optionalText('groups')?.split(' '),
    wasRegistered: request.boolean('wasRegistered'),
  }
}
