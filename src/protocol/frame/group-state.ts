// Header fields with which TernMQ brokers and NameServers keep a message key on its queue while the broker group has no
// leader (docs/decisions/0069-a-group-keeps-its-queues.md). RocketMQ servers ignore them.

import { CONNECTION_ENDS_FIELD } from './broker-listing.ts'
import type { Request } from './request.ts'

/** Response field: `true` if this NameServer has no usable broker, so that the client should ask another one. */
export const ISOLATED_FIELD = 'isolated'

/** Cluster info field: the broker groups without a catalogue that are down, but whose queues stay in the routes. */
export const DOWN_GROUPS_FIELD = 'downGroups'

/** Route request fields with which a client says that it can handle the queues of a broker group that is down. */
export const OWN_ROUTE_FIELDS = { acceptStandardJsonOnly: 'true', acceptKeptQueues: 'true' }

/** Whether a route request is from TernMQ's client, tools or brokers, which get only brokers' real addresses. */
export function readsListedRoutes(request: Pick<Request, 'optionalText'>): boolean {
  return (
    (request.optionalText('acceptStandardJsonOnly') ?? request.optionalText(CONNECTION_ENDS_FIELD)) !==
    undefined
  )
}

/** A broker group's state, which its brokers send to NameServers if its queues stay in the routes while it is down. */
export interface GroupState {
  /** The cluster id of the broker's catalogue. Empty without one; undefined for 0.12.0, which does not send it. */
  readonly catalogue: string | undefined
  /** Whether the broker is the leader, or reaches its leader. Undefined outside of a Raft group. */
  readonly hasLeader: boolean | undefined
  /** All broker groups of the catalogue. Only the keeper group sends them. */
  readonly groups: readonly string[] | undefined
  /** Whether a NameServer has accepted this process before. */
  readonly wasRegistered: boolean
  /** Whether the broker registers with only this NameServer. */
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

/** Reads the group state from a broker's request. Raft members of 0.12.0 send only the id of their group. */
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
