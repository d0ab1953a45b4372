import { MqError } from '../../../../base/errors.ts'
import { whenLoaded } from '../../../../base/not-loaded.ts'
import { sideBySide } from '../../../../base/side-by-side.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { SearchOwner } from '../../../../broker/topics/view/time-scan.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import type { RequestOf, ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { absenceOf } from '../partitions.ts'
import { epochAt, epochErrorOf } from './leader-epochs.ts'
import { ListOffsets, Wanted, wantedMinOf } from './list-offsets-api.ts'
import { partitionView, permittedTopic, searchesOf, unreadableCode } from './readable.ts'
import { TimeSearch } from './time-search.ts'

type Request = RequestOf<typeof ListOffsets>
type Response = ResponseOf<typeof ListOffsets>
type WantedPartition = Request['topics'][number]['partitions'][number]
type Listed = Draft<Response['topics'][number]['partitions'][number]>

/** ListOffsets: the start and the end of partitions, and offsets by the time of records. */
export class OffsetLister {
  readonly handler: AnyHandler = defineHandler({
    api: ListOffsets,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) => this.#list(request, call, call.version),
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

  /** Ends the searches. */
  stop(): void {
    this.#isStopped = true
  }

  async #list(
    { isolationLevel, topics }: Request,
    caller: KafkaCaller,
    version: number,
  ): Promise<Draft<Response>> {
    const slices = new WorkSlices(this.#parts.broker.host.clock, 4096)
    const search = { slices, isWanted: () => !this.#isStopped && !caller.connection.isClosed }
    const listed: { topic: string; partitions: Listed[] }[] = []
    for (const { partitions: wanted, topic: name } of topics) {
      const topic = permittedTopic(this.#parts, caller, name, ['Sub', 'Get', 'List'])
      const partitions = await sideBySide(
        wanted,
        searchesOf(this.#parts.broker),
        async (each): Promise<Listed> => {
          const found =
            typeof topic === 'number'
              ? { errorCode: topic }
              : await this.#find(topic, each, { isolationLevel, version }, search)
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

  async #find(
    partitions: KafkaTopic,
    { currentLeaderEpoch, partition, timestamp }: WantedPartition,
    { isolationLevel, version }: { readonly isolationLevel: number; readonly version: number },
    owner: SearchOwner,
  ): Promise<Listed> {
    const { broker } = this.#parts
    const unknown = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    const [topic, queueId] = [partitions.local, partitions.queueOf(partition)]
    if (!topic || queueId < 0) return { errorCode: absenceOf(partitions, partition) }
    const errorCode = epochErrorOf(this.#parts, currentLeaderEpoch)
    if (errorCode !== ErrorCode.NONE) return { errorCode }
    // Kafka's answer to a kind of offset that this version does not have
    if (timestamp < wantedMinOf(version)) return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
    try {
      const view = partitionView(broker, topic, queueId, isolationLevel)
      const listed = async (offset: number): Promise<Listed> => ({
        offset,
        leaderEpoch: await whenLoaded(() => epochAt(broker, view, offset)),
      })
      if (timestamp === Wanted.EARLIEST) return await listed(view.start)
      if (timestamp <= Wanted.EARLIEST_LOCAL) {
        const offset = this.#tierOffset(view, timestamp)
        return offset < view.start ? {} : await listed(offset)
      }
      // after a start the last stable offset is too low for a while
      if (!view.isReady) await view.whenReady()
      const { end, queue } = view
      if (timestamp === Wanted.LATEST) return await listed(end)
      const search = new TimeSearch(broker, queue, owner)
      const found = await (timestamp === Wanted.MAX_TIMESTAMP
        ? search.latest(end)
        : search.firstSince(timestamp, end))
      return topic.isDeleted ? unknown : { ...found, ...(found && (await listed(found.offset))) }
    } catch (error) {
      return { errorCode: unreadableCode(this.#parts, topic, queueId, error) }
    }
  }

  #tierOffset({ queue, start }: QueueView, wanted: number): number {
    const { policies, store } = this.#parts.broker
    const [{ sealed }, { isCompacted, isLocal }] = [store, policies.of(queue.topic)]
    if (wanted === Wanted.EARLIEST_PENDING_UPLOAD)
      return store.isTiered && !isCompacted && !isLocal ? Math.max(start, sealed.tieredEnd(queue)) : -1
    return wanted === Wanted.LATEST_TIERED
      ? sealed.tieredEnd(queue) - 1
      : Math.max(start, sealed.remoteEnd(queue))
  }
}
