import { groupAccess } from '../../../../auth/accesses.ts'
import { remoteOf } from '../../../../base/peer.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { isSystemGroup } from '../../../../protocol/model/names.ts'
import { kafkaGroupOf } from '../../model/names.ts'
import { groupSubject } from '../audit/audit-items.ts'
import { authorizedOperations } from '../authorized-operations.ts'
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
import { batched, groupResultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ClassicGroup } from './classic-group.ts'
import { CONSUMER_PROTOCOL_TYPE, encodeAssignment, encodeSubscription } from './consumer-protocol.ts'
import { groupOperationsOf, READ_ACTIONS, requireGroup } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'
import { FIND_GROUP, type GroupPresence, hasConsumers, LIST_GROUPS, presenceOf } from './group-presence.ts'
import { defineOwnerRequest, EMPTY_BODY, NO_GROUP } from './owner-requests.ts'

/** The assignment strategy that Kafka's tools show for groups of RocketMQ consumers. */
const ROCKETMQ_ASSIGNOR = 'rocketmq'

/** Maximum number of consumer groups that each broker group deletes in one turn. */
const DELETIONS_PER_BATCH = 50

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

type DescribedGroup = Draft<ValueOf<typeof describedGroup>>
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

/** The request that deletes a consumer group and its offsets at another broker group. */
const DELETE_GROUP = defineOwnerRequest({ name: 'delete group', ask: EMPTY_BODY, answer: EMPTY_BODY })

/** Handles ListGroups, DescribeGroups and DeleteGroups for all groups in this broker's slots, RocketMQ's too. */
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
        const elsewhere = (await coordinator.owners.askRunning(LIST_GROUPS, NO_GROUP, {})).flat()
        const consumed = new Set(elsewhere.flatMap(({ hasConsumers, name }) => (hasConsumers ? name : [])))
        const names = [
          ...parts.broker.groups.configs().map(({ groupName }) => groupName),
          ...elsewhere.map(({ name }) => name),
        ]
        const slices = new WorkSlices(parts.broker.host.clock, 4096)
        const groups: ListedGroup[] = []
        for (const name of new Set(names)) {
          if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
          const group = admin.listed(call, name, consumed.has(name))
          if (group && isOfState(group.state) && isOfType(group.type)) groups.push(group)
        }
        return { groups }
      },
      // A non-coordinator returns an empty list, because Kafka's tools ask every broker and merge the results.
      refuse: (_, { errorCode }) => (errorCode === ErrorCode.NOT_COORDINATOR ? {} : { errorCode }),
    }),
    defineHandler({
      api: DescribeGroups,
      role: 'coordinator',
      permissions: 'perItem',
      audit: 'none',
      handle: async ({ groups, includeAuthorizedOperations }, call) => ({
        groups: await groupResultsOf(parts, groups, (id) =>
          admin.described(call, id, includeAuthorizedOperations),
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
        results: await groupResultsOf(
          parts,
          groups,
          async (id) => ({ errorCode: await admin.delete(call, id) }),
          DELETIONS_PER_BATCH,
        ),
      }),
      refuse: ({ groups }, { errorCode }) => ({ results: groups.map((groupId) => ({ groupId, errorCode })) }),
    }),
  ]
}

/** Returns a case-insensitive filter for these words. An empty list matches everything. */
function filterOf(words: readonly string[]): (word: string) => boolean {
  const allowed = new Set(words.map((word) => word.trim().toLowerCase()))
  return (word) => allowed.size === 0 || allowed.has(word.toLowerCase())
}

interface GroupSummary {
  readonly state: string
  readonly protocolType: string
}

interface ListedGroup extends GroupSummary {
  readonly groupId: string
  readonly type: string
}

const ROCKETMQ_GROUP_SUMMARY: GroupSummary = { state: 'Stable', protocolType: CONSUMER_PROTOCOL_TYPE }

class GroupAdmin {
  readonly #parts: GatewayParts
  readonly #coordinator: GroupCoordinator
  readonly #deleteLocally = batched((deletions: { readonly name: string; isInUse: boolean }[]) => {
    // Check again that the groups are empty, because a member can have joined since the first check.
    for (const each of deletions)
      each.isInUse = !!this.#coordinator.groupOf(each.name) || this.#coordinator.hasRocketMqMembers(each.name)
    return this.#parts.broker.deletions.deleteGroups(
      deletions.flatMap(({ isInUse, name }) => (isInUse ? [] : name)),
    )
  })

  constructor(parts: GatewayParts, coordinator: GroupCoordinator) {
    this.#parts = parts
    this.#coordinator = coordinator
    coordinator.owners.serve(DELETE_GROUP, async (name) => {
      // Forget the members that another coordinator reported, because the update that they left may be in flight.
      coordinator.remote.drop(name)
      await parts.broker.deletions.deleteGroup(name, true)
      return {}
    })
  }

  /** Returns a group's ListGroups entry. Undefined if the caller may not see it, or it has another coordinator. */
  listed(caller: KafkaCaller, name: string, isConsumedElsewhere: boolean): ListedGroup | undefined {
    const groupId = kafkaGroupOf(name)
    if (groupId === undefined || isSystemGroup(name) || !this.#parts.state.slots.isServed(name))
      return undefined
    if (!caller.mayDo(groupAccess(name, READ_ACTIONS), true)) return undefined
    if (isConsumedElsewhere) return { groupId, type: 'classic', ...ROCKETMQ_GROUP_SUMMARY }
    return { groupId, type: this.#typeOf(name), ...this.#summaryOf(name) }
  }

  async described(caller: KafkaCaller, groupId: string, withOperations: boolean): Promise<DescribedGroup> {
    const name = requireGroup(caller, groupId, READ_ACTIONS)
    return this.#coordinator.withRemotePresence(name, (elsewhere) =>
      this.#describeGroup(caller, { groupId, name, withOperations }, elsewhere),
    )
  }

  #describeGroup(
    caller: KafkaCaller,
    { groupId, name, withOperations }: { groupId: string; name: string; withOperations: boolean },
    elsewhere: readonly GroupPresence[],
  ): DescribedGroup {
    const exists = this.#coordinator.exists(name)
    if (!exists || this.#typeOf(name) !== 'classic') {
      const errorMessage = `Group ${groupId} ${exists ? 'is not a classic group' : 'not found'}.`
      const error = { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
      return { state: 'Dead', ...(caller.version >= 6 && error) }
    }
    const summary = {
      ...this.#summaryOf(name),
      ...(withOperations && { authorizedOperations: groupOperationsOf(caller, name) }),
    }
    if (this.#coordinator.hasRocketMqMembers(name))
      return {
        ...summary,
        protocol: ROCKETMQ_ASSIGNOR,
        members: consumersIn([presenceOf(this.#parts, name), ...elsewhere]),
      }
    const group = this.#coordinator.groupOf(name)
    if (!(group instanceof ClassicGroup)) return summary
    // Omit the protocol and assignments during a rebalance, because they are about to change.
    const protocol = group.state === 'Stable' ? group.protocol : null
    const members = group.members.all.map((member) => ({
      memberId: member.id,
      instanceId: member.declared.instanceId,
      clientId: member.declared.clientId,
      clientHost: clientHostOf(member.declared.address),
      ...(protocol !== null && { metadata: member.metadataFor(protocol), assignment: member.assignment }),
    }))
    return { ...summary, protocol: protocol ?? '', members }
  }

  /** Deletes an empty consumer group at all broker groups. @returns a Kafka error code */
  async delete(caller: KafkaCaller, groupId: string): Promise<number> {
    const { broker, state } = this.#parts
    const { owners } = this.#coordinator
    const name = requireGroup(caller, groupId, ['Delete'])
    if (this.#coordinator.groupOf(name)) return ErrorCode.NON_EMPTY_GROUP
    // All broker groups must respond, or leftover offsets would reappear in the next group of this name.
    const all = [...(await owners.askOthers(FIND_GROUP, name, {})), presenceOf(this.#parts, name)]
    state.slots.refuseUnlessServed(name)
    if (!all.some(({ exists, hasOffsets }) => exists || hasOffsets)) return ErrorCode.GROUP_ID_NOT_FOUND
    if (this.#coordinator.groupOf(name) || all.some(hasConsumers)) return ErrorCode.NON_EMPTY_GROUP
    const deletion = { name, isInUse: false }
    if (broker.catalogue.held || broker.definitions.shared?.groups.has(name))
      await broker.definitions.deleteGroup(name, true, 'broker')
    else await this.#deleteLocally(deletion)
    if (deletion.isInUse || (all.length > 1 && this.#coordinator.groupOf(name)))
      return ErrorCode.NON_EMPTY_GROUP
    await owners.askOthers(DELETE_GROUP, name, {})
    return ErrorCode.NONE
  }

  #typeOf(name: string): string {
    return this.#coordinator.hasRocketMqMembers(name)
      ? 'classic'
      : (this.#coordinator.typeOf(name) ?? 'classic')
  }

  #summaryOf(name: string): GroupSummary {
    const group = this.#coordinator.groupOf(name)
    if (group) return { state: group.state, protocolType: group.protocolType }
    if (this.#coordinator.hasRocketMqMembers(name)) return ROCKETMQ_GROUP_SUMMARY
    return {
      state: 'Empty',
      protocolType: this.#parts.state.kafkaGroups.table.get(name)?.protocolType ?? '',
    }
  }
}

/** Describes a group's RocketMQ consumers as Kafka members, each once across all broker groups. */
function consumersIn(all: readonly GroupPresence[]): DescribedMember[] {
  const metadata = encodeSubscription([...new Set(all.flatMap(({ topics }) => topics))])
  const assigned = new Map<string, Map<string, number[]>>()
  for (const { clientId, partition, topic } of all.flatMap(({ pulled }) => pulled)) {
    const byTopic = assigned.get(clientId) ?? new Map<string, number[]>()
    if (!byTopic.get(topic)?.push(partition)) assigned.set(clientId, byTopic.set(topic, [partition]))
  }
  const addresses = new Map(
    all.flatMap(({ consumers }) => consumers).map(({ address, clientId }) => [clientId, address]),
  )
  return Array.from(addresses, ([clientId, address]) => ({
    memberId: clientId,
    clientId,
    clientHost: clientHostOf(address),
    metadata,
    assignment: encodeAssignment(
      Array.from(assigned.get(clientId) ?? [], ([topic, partitions]) => ({ topic, partitions })),
    ),
  }))
}

/** Formats a client address as `/ip`, the way Java prints an address without a host name. */
export function clientHostOf(address: string): string {
  return `/${remoteOf({ id: 0, address }).ip}`
}
