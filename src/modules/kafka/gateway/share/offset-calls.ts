import { MqError } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { countOf, subtractRanges } from '../../../../broker/queues/model/id-ranges.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { groupSubject, offsetsText, topicErrorCodeOf, topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { groupsWithPort } from '../cluster/cluster-join.ts'
import type { RequestOf, ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, type Draft, int32, int64, string, struct, type ValueOf } from '../codec/schema.ts'
import { permittedTopic } from '../fetch/readable.ts'
import { READ_ACTIONS, requireGroup } from '../groups/group-access.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import { COMMIT_ACTIONS, OffsetChanges } from '../groups/offset-commit.ts'
import { NO_COMMIT } from '../groups/owned-offsets.ts'
import { defineOwnerRequest, EMPTY_BODY } from '../groups/owner-requests.ts'
import { groupResultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type KafkaTopic, topicOf } from '../kafka-topic.ts'
import { Refusal } from '../refusal.ts'
import { topicIdOf } from '../topic-ids.ts'
import { requireShareGroup } from './member-calls.ts'
import { AlterShareGroupOffsets, DeleteShareGroupOffsets, DescribeShareGroupOffsets } from './offset-api.ts'
import { type ShareParts, useShareGroups } from './share-parts.ts'

/** A share group's start offset and lag in one partition. `name` is the topic's Kafka name. */
const position = struct({ name: string, partition: int32, offset: int64, lag: int64 })
const READ_POSITIONS = defineOwnerRequest({
  name: 'read share offsets',
  ask: EMPTY_BODY,
  answer: array(position),
})
const STORE_OFFSETS = defineOwnerRequest({ name: 'store share offsets', ask: EMPTY_BODY, answer: EMPTY_BODY })

/** Timeout for syncing share offsets to disk. It is short, because other groups' offset commits wait behind it. */
const SYNC_MS_MAX = 2000

type Position = ValueOf<typeof position>
type RequestedGroup = RequestOf<typeof DescribeShareGroupOffsets>['groups'][number]
type DescribedGroup = Draft<ResponseOf<typeof DescribeShareGroupOffsets>['groups'][number]>

const AT_COORDINATOR = { role: 'coordinator', permissions: 'perItem' } as const

/** Creates the handlers that describe, alter and delete the start offsets of share groups. */
export function shareOffsetHandlers(parts: ShareParts, coordinator: GroupCoordinator): AnyHandler[] {
  coordinator.owners.serve(READ_POSITIONS, (group) => positionsOf(parts, group))
  coordinator.owners.serve(STORE_OFFSETS, async (group) => {
    if (await parts.partitions.store(group, SYNC_MS_MAX)) return {}
    throw new MqError('notWritable', 'the offsets are not on the disk yet, which is full or slow')
  })
  const describing = defineHandler({
    api: DescribeShareGroupOffsets,
    ...AT_COORDINATOR,
    audit: 'none',
    handle: async (request, call) => {
      const asked = new Map(request.groups.map(({ groupId, topics }) => [groupId, topics]))
      return {
        groups: await groupResultsOf(parts, asked.keys(), (groupId) =>
          describeShareOffsets(parts, coordinator, call, { groupId, topics: asked.get(groupId) ?? null }),
        ),
      }
    },
    refuse: ({ groups }, error) => ({ groups: groups.map(({ groupId }) => ({ groupId, ...error })) }),
  })
  return [describing, alterHandler(parts, coordinator), deleteHandler(parts, coordinator)]
}

/** Handles AlterShareGroupOffsets, which creates the group. Offsets are synced: losing them would skip records. */
function alterHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  return defineHandler({
    api: AlterShareGroupOffsets,
    ...AT_COORDINATOR,
    audit: ({ groupId, topics }, response) =>
      topics.map(({ name, partitions }, index) => ({
        subjects: [topicSubject(name), groupSubject(groupId)],
        errorCode: response.errorCode || topicErrorCodeOf(response.topics?.[index]),
        details: [offsetsText(partitions)],
      })),
    handle: async (request, call) => {
      const group = requireGroup(call, request.groupId, COMMIT_ACTIONS)
      useShareGroups(parts)
      const denial = await coordinator.withRemotePresence(group, () =>
        coordinator.admit(group, {
          type: 'share',
          protocolType: 'share',
          isNew: false,
          groupBytes: 0,
          moreBytes: 0,
        }),
      )
      if (denial) throw coordinator.refusalOf(group, call.connection.address, denial)
      requireEmpty(coordinator, group)
      const { topics } = await new OffsetChanges(parts, call, request.topics, (_, { offset }) =>
        Number.isSafeInteger(offset) ? { ...NO_COMMIT, offset } : ErrorCode.INVALID_REQUEST,
      ).send(coordinator.owners, group)
      const owners = new Map<string, object>()
      const results = topics.map((each) => {
        const found = permittedTopic(parts, call, each.name, COMMIT_ACTIONS)
        for (const { errorCode, partition } of each.partitions) {
          const place = errorCode || typeof found === 'number' ? undefined : found.placeOf(partition)
          if (place) owners.set(place.group, {})
        }
        return { ...each, ...topicIdFieldOf(parts, found) }
      })
      await coordinator.owners.askEach(STORE_OFFSETS, group, owners)
      return { topics: results }
    },
    refuse: (_, error) => error,
  })
}

function deleteHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  return defineHandler({
    api: DeleteShareGroupOffsets,
    ...AT_COORDINATOR,
    audit: ({ groupId, topics }, response) =>
      [...new Set(topics.map(({ name }) => name))].map((name, index) => ({
        subjects: [topicSubject(name), groupSubject(groupId)],
        errorCode: response.errorCode || response.topics?.[index]?.errorCode,
      })),
    handle: async (request, call) => {
      const group = requireGroup(call, request.groupId, ['Delete'])
      requireEmpty(coordinator, group)
      const asked = [...new Set(request.topics.map(({ name }) => name))].map((name) => {
        const found = permittedTopic(parts, call, name, COMMIT_ACTIONS)
        // For a topic with an error, one partition is enough to report it.
        const length = typeof found === 'number' ? 1 : found.count
        return {
          name,
          ...topicIdFieldOf(parts, found),
          partitions: Array.from({ length }, (_, partition) => ({ partition })),
        }
      })
      const { topics } = await new OffsetChanges(parts, call, asked, () => NO_COMMIT).send(
        coordinator.owners,
        group,
      )
      return { topics: asked.map((each, index) => ({ ...each, errorCode: topicErrorCodeOf(topics[index]) })) }
    },
    refuse: (_, error) => error,
  })
}

function requireEmpty(coordinator: GroupCoordinator, group: string): void {
  if (requireShareGroup(coordinator, group))
    throw new Refusal(ErrorCode.NON_EMPTY_GROUP, 'the group has members. Stop them first')
}

function topicIdFieldOf(parts: GatewayParts, found: KafkaTopic | number): { topicId?: Buffer } {
  return typeof found === 'number' ? {} : { topicId: topicIdOf(parts, found) }
}

async function describeShareOffsets(
  parts: GatewayParts,
  coordinator: GroupCoordinator,
  caller: KafkaCaller,
  { groupId, topics }: RequestedGroup,
): Promise<DescribedGroup> {
  const { slots } = parts.state
  const group = requireGroup(caller, groupId, READ_ACTIONS)
  slots.refuseUnlessServed(group)
  const owners = coordinator.typeOf(group) === 'share' ? groupsWithPort(parts) : []
  const answers = await coordinator.owners.askEach(
    READ_POSITIONS,
    group,
    new Map(owners.map((owner) => [owner, {}])),
  )
  const known = new Map<string, Map<number, Position>>()
  for (const each of answers.flat())
    if (caller.mayUseTopic(each.name, READ_ACTIONS, true))
      known.set(each.name, (known.get(each.name) ?? new Map<number, Position>()).set(each.partition, each))
  const asked =
    topics ??
    Array.from(known, ([name, all]) => ({ name, partitions: [...all.keys()].sort((a, b) => a - b) }))
  return {
    topics: asked.map(({ name, partitions }) => {
      const found = permittedTopic(parts, caller, name, READ_ACTIONS)
      const errorCode = found === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? found : ErrorCode.NONE
      return {
        name,
        ...topicIdFieldOf(parts, found),
        partitions: partitions.map(
          (partition) => known.get(name)?.get(partition) ?? { partition, errorCode },
        ),
      }
    }),
  }
}

/** Returns a share group's start offsets at this broker. The lag excludes finished records. */
async function positionsOf({ broker, state }: GatewayParts, group: string): Promise<Position[]> {
  const slices = new WorkSlices(broker.host.clock, 4096)
  const positions: Position[] = []
  for (const topic of broker.offsets.topicsOf(group)) {
    const [name, found] = [kafkaTopicOf(topic), topicOf(broker, topic)]
    for (const [queueId, stored] of broker.offsets.find(group, topic)?.offsets.entries() ?? []) {
      const partition = found?.partitionOf(queueId) ?? -1
      if (name === undefined || partition < 0 || stored < 0) continue
      const { start = 0, end = 0 } = broker.views.at({ topic, queueId }, 'topic', 'uncommitted') ?? {}
      const offset = Math.max(stored, start)
      const done = state.shareStates.get(group, { topic, queueId })?.done ?? []
      positions.push({ name, partition, offset, lag: countOf(subtractRanges([offset, end], done)) })
      if (slices.isDue()) await slices.pause()
    }
  }
  return positions
}
