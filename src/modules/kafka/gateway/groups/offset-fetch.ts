import { MqError } from '../../../../base/errors.ts'
import { mapConcurrently } from '../../../../base/map-concurrently.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { kafkaTopicOf, storedTopicOf } from '../../model/names.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import { groupsWithPort } from '../cluster/cluster-join.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  between,
  bool,
  type Draft,
  exactInt64,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  until,
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { findGroup, READ_ACTIONS } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'
import {
  type FoundOffset,
  type FoundOffsets,
  NO_COMMIT,
  READ_OFFSETS,
  type RequestedOffsets,
  topicForOffsets,
} from './owned-offsets.ts'

/** Maximum size of an OffsetFetch response. `OFFSET_BYTES` estimates one offset without its metadata. */
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024
const OFFSET_BYTES = 32

/** Consumer groups whose offsets are requested concurrently. The offsets must fit into `BATCH_BYTES_MAX`. */
const GROUPS_PER_BATCH = 16

const requestedTopic = struct({ name: string, partitions: array(int32) })
const fetchedOffset = struct({
  partition: int32,
  offset: withDefault(exactInt64, -1),
  leaderEpoch: since(5, withDefault(int32, -1)),
  metadata: withDefault(nullable(string), ''),
  errorCode: int16,
})
const fetchedTopic = struct({ name: string, partitions: array(fetchedOffset) })

type RequestedTopic = ValueOf<typeof requestedTopic>
type FetchedTopicOffsets = Draft<ValueOf<typeof fetchedTopic>>
type FetchedOffset = Draft<ValueOf<typeof fetchedOffset>>

/** A request has one group up to version 7, and a list of groups later. A null topic list means all topics. */
export const OffsetFetch = defineApi({
  key: 9,
  name: 'OffsetFetch',
  versionMin: 1,
  versionMax: 9,
  flexibleSince: 6,
  request: struct({
    groupId: until(7, string),
    topics: until(7, nullable(array(requestedTopic))),
    groups: since(
      8,
      array(
        struct({
          groupId: string,
          memberId: since(9, nullable(string)),
          memberEpoch: since(9, withDefault(int32, -1)),
          topics: nullable(array(requestedTopic)),
        }),
      ),
    ),
    requireStable: since(7, bool),
  }),
  response: struct({
    throttleTimeMs: since(3, int32),
    topics: until(7, array(fetchedTopic)),
    errorCode: between(2, 7, int16),
    groups: since(8, array(struct({ groupId: string, topics: array(fetchedTopic), errorCode: int16 }))),
  }),
})

export function offsetFetchHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  return defineHandler({
    api: OffsetFetch,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: async (request, call) => {
      const reading = new OffsetFetchReader(parts, coordinator, call, request.requireStable)
      if (call.version < 8) return reading.readGroupOffsets(request)
      const read = async (group: RequestedGroup) => ({
        ...(await reading.readGroupOffsets(group)),
        groupId: group.groupId,
      })
      return { groups: await mapConcurrently(request.groups, GROUPS_PER_BATCH, read) }
    },
    refuse: ({ groups, topics }, { errorCode }, { version }) => ({
      ...refusedGroup(topics, errorCode, version),
      groups: groups.map(({ groupId }) => ({ groupId, errorCode })),
    }),
  })
}

/** Builds a group's error result. Version 1 has no group-level error, so each partition gets the code. */
function refusedGroup(
  asked: readonly RequestedTopic[] | null,
  errorCode: number,
  version: number,
): GroupOffsets {
  return {
    errorCode,
    topics: version < 2 ? (asked ?? []).map((topic) => refusedTopic(topic, errorCode)) : [],
  }
}

function refusedTopic({ name, partitions }: RequestedTopic, errorCode: number): FetchedTopicOffsets {
  return { name, partitions: partitions.map((partition) => ({ partition, errorCode })) }
}

interface GroupOffsets {
  readonly errorCode: number
  readonly topics: readonly FetchedTopicOffsets[]
}

interface RequestedGroup {
  readonly groupId: string
  readonly memberId?: string | null
  readonly memberEpoch?: number
  readonly topics: readonly RequestedTopic[] | null
}

/** Offsets by stored topic name, then by partition. */
type OffsetsByTopic = Map<string, Map<number, FoundOffset>>

/** Reads the offsets for one OffsetFetch request from the broker groups that have them. */
class OffsetFetchReader {
  readonly #parts: GatewayParts
  readonly #coordinator: GroupCoordinator
  readonly #caller: KafkaCaller
  readonly #requireStable: boolean
  readonly #slices: WorkSlices
  /** The first error from each broker group, so that one request does not wait for a failed group repeatedly. */
  readonly #failures = new Map<string, Refusal>()
  #bytes = 0

  constructor(
    parts: GatewayParts,
    coordinator: GroupCoordinator,
    caller: KafkaCaller,
    requireStable: boolean,
  ) {
    this.#parts = parts
    this.#coordinator = coordinator
    this.#caller = caller
    this.#requireStable = requireStable
    this.#slices = new WorkSlices(parts.broker.host.clock, 4096)
  }

  async readGroupOffsets({
    groupId,
    memberEpoch = -1,
    memberId,
    topics,
  }: RequestedGroup): Promise<GroupOffsets> {
    if (this.#slices.isDue()) await this.#slices.pause()
    const { version } = this.#caller
    const group = findGroup(this.#caller, groupId, READ_ACTIONS)
    if (typeof group !== 'string') return refusedGroup(topics, group.errorCode, version)
    if (!this.#parts.state.slots.isServed(group))
      return refusedGroup(topics, ErrorCode.NOT_COORDINATOR, version)
    const claim = { memberId: memberId ?? '', instanceId: null, generation: memberEpoch }
    const errorCode = ErrorCode[this.#coordinator.checkFetch(group, claim)]
    if (errorCode !== ErrorCode.NONE) return refusedGroup(topics, errorCode, version)
    try {
      return {
        errorCode,
        topics: await (topics ? this.#readNamedTopics(group, topics) : this.#readAllTopics(group)),
      }
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      return refusedGroup(topics, error.code, version)
    }
  }

  async #readNamedTopics(group: string, asked: readonly RequestedTopic[]): Promise<FetchedTopicOffsets[]> {
    const byOwner = new Map<string, RequestedOffsets[]>()
    const denied = new Set<RequestedTopic>()
    await this.#mapInSlices(asked, (topic) => {
      if (!this.#caller.mayUseTopic(topic.name, READ_ACTIONS)) denied.add(topic)
      else
        for (const [owner, wanted] of this.#splitByOwner(topic))
          if (!byOwner.get(owner)?.push(wanted)) byOwner.set(owner, [wanted])
    })
    const found = await this.#readFromOwners(group, byOwner)
    return this.#mapInSlices(asked, (topic) =>
      denied.has(topic)
        ? refusedTopic(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        : this.#topicResultOf(topic, found),
    )
  }

  /** Reads all offsets of a group, except those of retry topics and of topics that the caller may not see. */
  async #readAllTopics(group: string): Promise<FetchedTopicOffsets[]> {
    const found = await this.#readFromOwners(
      group,
      new Map(groupsWithPort(this.#parts).map((owner) => [owner, null])),
    )
    return this.#mapInSlices(this.#visibleTopicsIn(found), (topic) => this.#topicResultOf(topic, found))
  }

  *#visibleTopicsIn(found: OffsetsByTopic): Generator<RequestedTopic> {
    for (const [stored, offsets] of found) {
      const name = kafkaTopicOf(stored)
      if (name !== undefined && offsets.size > 0 && this.#caller.mayUseTopic(name, READ_ACTIONS, true))
        yield { name, partitions: [...offsets.keys()].sort((a, b) => a - b) }
    }
  }

  /** Splits a topic's partitions by owning broker group. Partitions that do not exist are left out. */
  #splitByOwner({ name, partitions }: RequestedTopic): Map<string, RequestedOffsets> {
    const byOwner = new Map<string, RequestedOffsets & { partitions: number[] }>()
    const topic = topicForOffsets(this.#parts.broker, storedTopicOf(name) ?? '')
    if (!topic) return byOwner
    for (const partition of new Set(partitions)) {
      const owner = topic.placeOf(partition)?.group
      if (owner === undefined || !this.#parts.state.peers.has(owner)) continue
      if (!byOwner.get(owner)?.partitions.push(partition))
        byOwner.set(owner, { topic: topic.name, topicId: topic.id, partitions: [partition] })
    }
    return byOwner
  }

  async #readFromOwners(
    group: string,
    byOwner: ReadonlyMap<string, readonly RequestedOffsets[] | null>,
  ): Promise<OffsetsByTopic> {
    const answers = await Promise.all(
      Array.from(byOwner, ([owner, topics]) => this.#read(owner, group, topics)),
    )
    const found: OffsetsByTopic = new Map()
    await this.#mapInSlices(answers.flat(), ({ partitions, topic }) => {
      const offsets = found.get(topic) ?? new Map<number, FoundOffset>()
      found.set(topic, offsets)
      for (const each of partitions) offsets.set(each.partition, each)
    })
    return found
  }

  /** Reads from one broker group. A failure must not look like "no offsets", which triggers `auto.offset.reset`. */
  async #read(
    owner: string,
    group: string,
    topics: readonly RequestedOffsets[] | null,
  ): Promise<readonly FoundOffsets[]> {
    let failure = this.#failures.get(owner)
    try {
      const ask = { requireStable: this.#requireStable, topics }
      if (!failure) return await this.#coordinator.owners.ask(owner, READ_OFFSETS, group, ask)
    } catch (error) {
      if (!(error instanceof Refusal && error.code === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)) throw error
      this.#failures.set(owner, error)
      failure = error
    }
    if (!topics || this.#caller.version < 7 || !isLibrdkafka(this.#caller.connection)) throw failure
    // Use UNSTABLE_OFFSET_COMMIT: after any other error, librdkafka stops asking for an assigned partition's offset.
    const unstable = { ...NO_COMMIT, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
    return topics.map(({ partitions, topic }) => ({
      topic,
      partitions: partitions.map((partition) => ({ partition, ...unstable })),
    }))
  }

  #topicResultOf({ name, partitions }: RequestedTopic, found: OffsetsByTopic): FetchedTopicOffsets {
    const offsets = found.get(storedTopicOf(name) ?? '')
    const offsetOf = (partition: number): FetchedOffset => {
      const offset = offsets?.get(partition)
      this.#bytes += OFFSET_BYTES + (offset?.metadata.length ?? 0)
      if (this.#bytes <= RESPONSE_BYTES_MAX) return offset ?? { partition }
      throw new MqError('invalidParameter', 'the offsets are too many for one response: ask for fewer groups')
    }
    return { name, partitions: partitions.map(offsetOf) }
  }

  async #mapInSlices<Topic extends { readonly partitions: readonly unknown[] }, Result>(
    topics: Iterable<Topic>,
    convert: (topic: Topic) => Result,
  ): Promise<Result[]> {
    const results: Result[] = []
    for (const topic of topics) {
      if (this.#slices.isDue(1 + topic.partitions.length)) await this.#slices.pause()
      results.push(convert(topic))
    }
    return results
  }
}
