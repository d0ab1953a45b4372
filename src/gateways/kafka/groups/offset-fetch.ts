import { MqError } from '../../../base/errors.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  between,
  bool,
  type Draft,
  int16,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
  until,
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { kafkaTopicOf, storedTopicOf } from '../names.ts'
import { isVisible } from '../partitions.ts'
import { findGroup, READS } from './group-access.ts'

/** Size of a response, and of an offset in it without its metadata. */
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024
const OFFSET_BYTES = 32

const askedTopic = struct({ name: string, partitions: array(int32) })
const fetchedOffset = struct({
  partition: int32,
  offset: withDefault(int64, -1),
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

/** Whether an open transaction has an offset of a group in a queue. Both names are the stored ones. */
type HasPendingOffset = (group: string, topic: string, queueId: number) => boolean

export function offsetFetchHandler(parts: GatewayParts, hasPending: HasPendingOffset): AnyHandler {
  return defineHandler({
    api: OffsetFetch,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: async (request, call) => {
      const reading = new OffsetReading(parts, call, request.requireStable ? hasPending : undefined)
      if (call.version < 8) return reading.ofGroup(request)
      const groups = []
      for (const group of request.groups)
        groups.push({ ...(await reading.ofGroup(group)), groupId: group.groupId })
      return { groups }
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

/** Reads the offsets of one request, in slices. */
class OffsetReading {
  readonly #parts: GatewayParts
  readonly #caller: KafkaCaller
  readonly #hasPending: HasPendingOffset | undefined
  readonly #slices: WorkSlices
  #bytes = 0

  constructor(parts: GatewayParts, caller: KafkaCaller, hasPending: HasPendingOffset | undefined) {
    this.#parts = parts
    this.#caller = caller
    this.#hasPending = hasPending
    this.#slices = new WorkSlices(parts.broker.host.clock, 4096)
  }

  async ofGroup(asked: { groupId: string; topics: readonly Asked[] | null }): Promise<GroupOffsets> {
    if (this.#slices.isDue()) await this.#slices.pause()
    const group = findGroup(this.#caller, asked.groupId, READS)
    if (typeof group !== 'string') return refused(asked.topics, group.errorCode, this.#caller.version)
    const topics: Fetched[] = []
    for (const topic of asked.topics ?? this.#committedBy(group)) {
      if (this.#slices.isDue(1 + topic.partitions.length)) await this.#slices.pause()
      const stored = storedTopicOf(topic.name) ?? ''
      if (this.#caller.mayUseTopic(topic.name, READS))
        topics.push({ ...topic, partitions: topic.partitions.map((id) => this.#offsetOf(group, stored, id)) })
      else topics.push(refusedTopic(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    }
    return { errorCode: ErrorCode.NONE, topics }
  }

  /** Without retry topics, and without those that the caller may not see. */
  *#committedBy(group: string): Generator<Asked> {
    const { offsets, topics } = this.#parts.broker
    for (const stored of offsets.topicsOf(group)) {
      const [name, topic, state] = [kafkaTopicOf(stored), topics.get(stored), offsets.find(group, stored)]
      if (name === undefined || !topic || !state || !isVisible(topic)) continue
      const partitions = [...state.offsets.keys()].filter((queueId) => state.get(queueId) !== undefined)
      if (partitions.length > 0 && this.#caller.mayUseTopic(name, READS, true)) yield { name, partitions }
    }
  }

  #offsetOf(group: string, topic: string, partition: number): FetchedOffset {
    if (this.#hasPending?.(group, topic, partition))
      return { partition, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
    const commit = this.#parts.state.kafkaOffsets.committed(group, { topic, queueId: partition })
    this.#bytes += OFFSET_BYTES + (commit?.metadata.length ?? 0)
    if (this.#bytes > RESPONSE_BYTES_MAX)
      throw new MqError('invalidParameter', 'the offsets are too many for one response: ask for fewer groups')
    return { partition, offset: commit?.offset, leaderEpoch: commit?.leaderEpoch, metadata: commit?.metadata }
  }
}
