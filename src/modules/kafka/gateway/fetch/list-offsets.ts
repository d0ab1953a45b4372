import { MqError } from '../../../../base/errors.ts'
import { mapConcurrently } from '../../../../base/map-concurrently.ts'
import { whenLoaded } from '../../../../base/not-loaded.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { SearchOwner } from '../../../../broker/topics/view/time-scan.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import type { RequestOf, ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { missingPartitionCodeOf } from '../partitions.ts'
import { epochAt, epochErrorOf } from './leader-epochs.ts'
import { ListOffsets, lowestSpecialTimestampOf, SpecialTimestamp } from './list-offsets-api.ts'
import { partitionView, permittedTopic, searchConcurrencyOf, unreadableCode } from './readable.ts'
import { TimeSearch } from './time-search.ts'

type Request = RequestOf<typeof ListOffsets>
type Response = ResponseOf<typeof ListOffsets>
type RequestedPartition = Request['topics'][number]['partitions'][number]
type ListedOffset = Draft<Response['topics'][number]['partitions'][number]>

/** Handles ListOffsets: the start and end offsets of partitions, and offset lookup by record time. */
export class OffsetLister {
  readonly handler: AnyHandler = defineHandler({
    api: ListOffsets,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) => this.#listOffsets(request, call, call.version),
    refuse: ({ topics }, { errorCode }) => ({
      topics: topics.map(({ partitions, topic }) => ({
        topic,
        partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
      })),
    }),
  })
  readonly #parts: GatewayParts
  #isStopped = false

  constructor(parts: GatewayParts) {
    this.#parts = parts
  }

  /** Aborts the running searches. */
  stop(): void {
    this.#isStopped = true
  }

  async #listOffsets(
    { isolationLevel, topics }: Request,
    caller: KafkaCaller,
    version: number,
  ): Promise<Draft<Response>> {
    const slices = new WorkSlices(this.#parts.broker.host.clock, 4096)
    const search = { slices, isWanted: () => !this.#isStopped && !caller.connection.isClosed }
    const listed: { topic: string; partitions: ListedOffset[] }[] = []
    for (const { partitions: wanted, topic: name } of topics) {
      const topic = permittedTopic(this.#parts, caller, name, ['Sub', 'Get', 'List'])
      const partitions = await mapConcurrently(
        wanted,
        searchConcurrencyOf(this.#parts.broker),
        async (each): Promise<ListedOffset> => {
          const found =
            typeof topic === 'number'
              ? { errorCode: topic }
              : await this.#findOffset(topic, each, { isolationLevel, version }, search)
          if (!search.isWanted()) throw new MqError('shuttingDown', 'the search was given up')
          if (slices.isDue()) await slices.pause()
          return { partition: each.partition, ...found }
        },
      )
      listed.push({ topic: name, partitions })
      if (slices.isDue()) await slices.pause()
    }
    return { topics: listed }
  }

  async #findOffset(
    partitions: KafkaTopic,
    { currentLeaderEpoch, partition, timestamp }: RequestedPartition,
    { isolationLevel, version }: { readonly isolationLevel: number; readonly version: number },
    owner: SearchOwner,
  ): Promise<ListedOffset> {
    const { broker } = this.#parts
    const unknown = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    const [topic, queueId] = [partitions.local, partitions.queueOf(partition)]
    if (!topic || queueId < 0) return { errorCode: missingPartitionCodeOf(partitions, partition) }
    const errorCode = epochErrorOf(this.#parts, currentLeaderEpoch)
    if (errorCode !== ErrorCode.NONE) return { errorCode }
    // Kafka returns this error for a special timestamp that the request's version does not have.
    if (timestamp < lowestSpecialTimestampOf(version)) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
    try {
      const view = partitionView(broker, topic, queueId, isolationLevel)
      const listed = async (offset: number): Promise<ListedOffset> => ({
        offset,
        leaderEpoch: await whenLoaded(() => epochAt(broker, view, offset)),
      })
      if (timestamp === SpecialTimestamp.EARLIEST) return await listed(view.start)
      if (timestamp <= SpecialTimestamp.EARLIEST_LOCAL) {
        const offset = this.#tieredStorageOffset(view, timestamp)
        return offset < view.start ? {} : await listed(offset)
      }
      // Wait, because the last stable offset is too low for a while after a broker start.
      if (!view.isReady) await view.whenReady()
      const { end, queue } = view
      if (timestamp === SpecialTimestamp.LATEST) return await listed(end)
      const search = new TimeSearch(broker, queue, owner)
      const found = await (timestamp === SpecialTimestamp.MAX_TIMESTAMP
        ? search.latest(end)
        : search.firstSince(timestamp, end))
      return topic.isDeleted ? unknown : { ...found, ...(found && (await listed(found.offset))) }
    } catch (error) {
      return { errorCode: unreadableCode(this.#parts, topic, queueId, error) }
    }
  }

  #tieredStorageOffset({ queue, start }: QueueView, wanted: number): number {
    const { policies, store } = this.#parts.broker
    const [{ sealed }, { isCompacted, isLocal }] = [store, policies.of(queue.topic)]
    if (wanted === SpecialTimestamp.EARLIEST_PENDING_UPLOAD)
      return store.isTiered && !isCompacted && !isLocal ? Math.max(start, sealed.tieredEnd(queue)) : -1
    return wanted === SpecialTimestamp.LATEST_TIERED
      ? sealed.tieredEnd(queue) - 1
      : Math.max(start, sealed.remoteEnd(queue))
  }
}
