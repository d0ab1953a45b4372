import { MqError } from '../../../../base/errors.ts'
import { sideBySide } from '../../../../base/side-by-side.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { kafkaTopicOf, storedTopicOf } from '../../model/names.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import { groupsWithPort } from '../cluster/entry.ts'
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
import { findGroup, READS } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'
import {
  type FoundOffset,
  type FoundOffsets,
  NO_COMMIT,
  READ_OFFSETS,
  topicForOffsets,
  type WantedOffsets,
} from './owned-offsets.ts'

/** Size of a response, and of an offset in it without its metadata. */
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024
const OFFSET_BYTES = 32

/** An owner is asked for so many groups at once. Their offsets must fit into `BATCH_BYTES_MAX`. */
const GROUPS_PER_BATCH = 16

const askedTopic = struct({ name: string, partitions: array(int32) })
const fetchedOffset = struct({
  partition: int32,
  offset: withDefault(exactInt64, -1),
  leaderEpoch: since(5, withDefault(int32, -1)),
  metadata: withDefault(nullable(string), ''),
  errorCode: int16,
})
const fetchedTopic = struct({ name: string, partitions: array(fetchedOffset) })

type Asked = ValueOf<typeof askedTopic>
type Fetched = Draft<ValueOf<typeof fetchedTopic>>
type FetchedOffset = Draft<ValueOf<typeof fetchedOffset>>

/** A request has one group up to version 7, and then a list of them. No list of topics means all. */
export const OffsetFetch = defineApi({
  key: 9,
  name: 'OffsetFetch',
  versionMin: 1,
  versionMax: 9,
  flexibleSince: 6,
  request: struct({
    groupId: until(7, string),
    topics: until(7, nullable(array(askedTopic))),
    groups: since(
      8,
      array(
        struct({
          groupId: string,
          memberId: since(9, nullable(string)),
          memberEpoch: since(9, withDefault(int32, -1)),
          topics: nullable(array(askedTopic)),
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
      const reading = new OffsetReading(parts, coordinator, call, request.requireStable)
      if (call.version < 8) return reading.ofGroup(request)
      const read = async (group: AskedGroup) => ({
        ...(await reading.ofGroup(group)),
        groupId: group.groupId,
      })
      return { groups: await sideBySide(request.groups, GROUPS_PER_BATCH, read) }
    },
    refuse: ({ groups, topics }, { errorCode }, { version }) => ({
      ...refused(topics, errorCode, version),
      groups: groups.map(({ groupId }) => ({ groupId, errorCode })),
    }),
  })
}

/** Version 1 has errors only for partitions. */
function refused(asked: readonly Asked[] | null, errorCode: number, version: number): GroupOffsets {
  return {
    errorCode,
    topics: version < 2 ? (asked ?? []).map((topic) => refusedTopic(topic, errorCode)) : [],
  }
}

function refusedTopic({ name, partitions }: Asked, errorCode: number): Fetched {
  return { name, partitions: partitions.map((partition) => ({ partition, errorCode })) }
}

interface GroupOffsets {
  readonly errorCode: number
  readonly topics: readonly Fetched[]
}

interface AskedGroup {
  readonly groupId: string
  readonly memberId?: string | null
  readonly memberEpoch?: number
  readonly topics: readonly Asked[] | null
}

/** By the stored name of the topic, then by partition. */
type Found = Map<string, Map<number, FoundOffset>>

/** Reads the offsets of one request from their owners, in slices. */
class OffsetReading {
  readonly #parts: GatewayParts
  readonly #coordinator: GroupCoordinator
  readonly #caller: KafkaCaller
  readonly #requireStable: boolean
  readonly #slices: WorkSlices
  /** By owner. A request for many groups waits only once for an owner that is down. */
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

  async ofGroup({ groupId, memberEpoch = -1, memberId, topics }: AskedGroup): Promise<GroupOffsets> {
    if (this.#slices.isDue()) await this.#slices.pause()
    const { version } = this.#caller
    const group = findGroup(this.#caller, groupId, READS)
    if (typeof group !== 'string') return refused(topics, group.errorCode, version)
    if (!this.#parts.state.slots.isServed(group)) return refused(topics, ErrorCode.NOT_COORDINATOR, version)
    const claim = { memberId: memberId ?? '', instanceId: null, generation: memberEpoch }
    const errorCode = ErrorCode[this.#coordinator.checkFetch(group, claim)]
    if (errorCode !== ErrorCode.NONE) return refused(topics, errorCode, version)
    try {
      return { errorCode, topics: await (topics ? this.#named(group, topics) : this.#all(group)) }
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      return refused(topics, error.code, version)
    }
  }

  async #named(group: string, asked: readonly Asked[]): Promise<Fetched[]> {
    const byOwner = new Map<string, WantedOffsets[]>()
    const denied = new Set<Asked>()
    await this.#each(asked, (topic) => {
      if (!this.#caller.mayUseTopic(topic.name, READS)) denied.add(topic)
      else
        for (const [owner, wanted] of this.#split(topic))
          if (!byOwner.get(owner)?.push(wanted)) byOwner.set(owner, [wanted])
    })
    const found = await this.#gather(group, byOwner)
    return this.#each(asked, (topic) =>
      denied.has(topic)
        ? refusedTopic(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        : this.#fetched(topic, found),
    )
  }

  /** Without retry topics, and without those that the caller may not see. */
  async #all(group: string): Promise<Fetched[]> {
    const found = await this.#gather(
      group,
      new Map(groupsWithPort(this.#parts).map((owner) => [owner, null])),
    )
    return this.#each(this.#visibleIn(found), (topic) => this.#fetched(topic, found))
  }

  *#visibleIn(found: Found): Generator<Asked> {
    for (const [stored, offsets] of found) {
      const name = kafkaTopicOf(stored)
      if (name !== undefined && offsets.size > 0 && this.#caller.mayUseTopic(name, READS, true))
        yield { name, partitions: [...offsets.keys()].sort((a, b) => a - b) }
    }
  }

  /** By owner. Leaves out the partitions that do not exist. */
  #split({ name, partitions }: Asked): Map<string, WantedOffsets> {
    const byOwner = new Map<string, WantedOffsets & { partitions: number[] }>()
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

  async #gather(
    group: string,
    byOwner: ReadonlyMap<string, readonly WantedOffsets[] | null>,
  ): Promise<Found> {
    const answers = await Promise.all(
      Array.from(byOwner, ([owner, topics]) => this.#read(owner, group, topics)),
    )
    const found: Found = new Map()
    await this.#each(answers.flat(), ({ partitions, topic }) => {
      const offsets = found.get(topic) ?? new Map<number, FoundOffset>()
      found.set(topic, offsets)
      for (const each of partitions) offsets.set(each.partition, each)
    })
    return found
  }

  /** An owner that is down must not look like one without offsets: consumers would apply `auto.offset.reset`. */
  async #read(
    owner: string,
    group: string,
    topics: readonly WantedOffsets[] | null,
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
    // only after this code does librdkafka keep asking for the offset of an assigned partition
    const unstable = { ...NO_COMMIT, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
    return topics.map(({ partitions, topic }) => ({
      topic,
      partitions: partitions.map((partition) => ({ partition, ...unstable })),
    }))
  }

  #fetched({ name, partitions }: Asked, found: Found): Fetched {
    const offsets = found.get(storedTopicOf(name) ?? '')
    const offsetOf = (partition: number): FetchedOffset => {
      const offset = offsets?.get(partition)
      this.#bytes += OFFSET_BYTES + (offset?.metadata.length ?? 0)
      if (this.#bytes <= RESPONSE_BYTES_MAX) return offset ?? { partition }
      throw new MqError('invalidParameter', 'the offsets are too many for one response: ask for fewer groups')
    }
    return { name, partitions: partitions.map(offsetOf) }
  }

  async #each<Topic extends { readonly partitions: readonly unknown[] }, Result>(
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
