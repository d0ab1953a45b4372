import type { Random } from '../../../../base/host.ts'
import { NotLoadedError } from '../../../../base/not-loaded.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { copyFilterOf } from '../../../../broker/topics/retries/copy-filter.ts'
import { SMALL_ITEM_BYTES } from '../../../../transport/memory-budget.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { BatchMemory } from './batch-memory.ts'
import type { BatchWriter } from './batch-writer.ts'
import type { FetchRequest } from './fetch-api.ts'
import { FetchRound, type Turn } from './fetch-round.ts'
import type { FetchedPartition, FetchedTopic } from './fetched-partition.ts'
import { unreadableCode } from './readable.ts'

/** A response ends at this size, whatever the client allows. Its last record may exceed it. */
export const RESPONSE_BYTES_MAX = 4 * 1024 * 1024

/** Minimum size of one read. The overhead of a smaller read would outweigh its records. */
const READ_BYTES_MIN = 16 * 1024

/** In a round-robin fetch, each partition may read at least this many whole batches before the next one's turn. */
const BATCHES_PER_ROUND = 12

/** While quotas are configured, a read returns at most this many messages, like a RocketMQ pull. */
export const QUOTA_COUNT_MAX = 32

/** Clients that use an older version of Fetch do not know zstd. */
const ZSTD_VERSION_MIN = 10

/** The dependencies that all fetches of a gateway share. */
export interface FetchReaderParts extends GatewayParts {
  readonly writer: BatchWriter
  readonly random: Random
}

/** Reads the partitions of one fetch into batches, within the limits of the client, the memory and the quotas. */
export class FetchReader {
  /** Total size of the batches read so far. */
  bytes = 0
  /** Whether waiting would not add anything to the response: a limit is reached, or a partition has an error. */
  isComplete = false
  readonly #parts: FetchReaderParts
  readonly #connection: KafkaConnection
  readonly #request: FetchRequest
  readonly #memory: BatchMemory
  readonly #slices: WorkSlices
  readonly #allowsZstd: boolean
  /** The partitions with a stored batch that must be unpacked for this client. */
  #partitionsToUnpack: Set<FetchedPartition> | undefined
  /** Size of the messages that were read, but did not fit into the response. */
  #wastedBytes = 0
  /** Size of the last batch that was read as stored, without unpacking. */
  #wholeBytes = 0

  constructor(parts: FetchReaderParts, connection: KafkaConnection, request: FetchRequest, version: number) {
    this.#allowsZstd = version >= ZSTD_VERSION_MIN
    this.#parts = parts
    this.#connection = connection
    this.#request = request
    this.#memory = new BatchMemory(connection.output)
    this.#slices = new WorkSlices(parts.broker.host.clock, Number.POSITIVE_INFINITY)
  }

  /** Whether a partition has more offsets to read. Quotas are not considered. */
  hasMore({ errorCode, isFull, next, queue, view }: FetchedPartition): boolean {
    if (isFull || errorCode !== ErrorCode.NONE || next >= queue.maxOffset) return false
    return next < view.end && !view.awaitsRemote(next)
  }

  /** Returns the time until the quotas allow reading a topic; 0 if they do now. */
  quotaWaitMs({ offsets, topic }: FetchedTopic): number {
    const { caller } = this.#connection
    if (!caller.hasQuota('pull')) return 0
    return caller.quotaWaitMs('pull', [{ topic: topic.name, group: offsets?.group }])
  }

  /**
   * Reads the records that these partitions have now. Clients rotate their partition order for fairness under their own
   * size limit, but do not know the broker's limit. If that is lower, the partitions are read round-robin, from a
   * random first one.
   */
  async read(partitions: readonly FetchedPartition[]): Promise<void> {
    const isTakingTurns = this.#request.maxBytes > this.#bytesMax()
    let open = isTakingTurns ? this.#rotatedPartitions(partitions) : partitions
    const { rangeSharing, room } = this.#connection
    if (room?.isTight && open[0]) await this.#awaitMemory(open[0])
    while (open.length > 0) {
      const bytesBefore = this.bytes
      const shareBytes = (this.#bytesMax() - bytesBefore) / (isTakingTurns ? open.length : 1)
      const mayShare = isTakingTurns && !room?.isTight && rangeSharing.beginRound(open.length)
      const round = new FetchRound(shareBytes, mayShare ? await this.#logOffsetsOf(open) : [])
      if (!(await this.#readRound(open, round, isTakingTurns))) return
      open = open.filter((partition) => this.#mayRead(partition))
      if (round.range && this.#endsBeforeNextRange(this.bytes - bytesBefore)) return
    }
  }

  /** Frees the batch memory. Called after the response is encoded. */
  release(): void {
    this.#memory.release()
  }

  /** @returns false if the response has reached a limit */
  async #readRound(
    partitions: readonly FetchedPartition[],
    round: FetchRound,
    isTakingTurns: boolean,
  ): Promise<boolean> {
    for (const [index, partition] of partitions.entries()) {
      const turn = round.turnOf(index)
      do {
        if (this.#isAtLimit()) return false
        await this.#readPart(partition, turn)
      } while (this.#mayRead(partition) && (!isTakingTurns || this.#hasMoreInRange(partition, turn)))
    }
    return true
  }

  /** Returns where the partitions continue in the log. */
  async #logOffsetsOf(partitions: readonly FetchedPartition[]): Promise<number[]> {
    const logOffsets: number[] = []
    for (const { next, view } of partitions) {
      if (this.#slices.isDue()) await this.#slices.pause()
      logOffsets.push(this.#parts.broker.views.ranges.smallRecordAt(view, next))
    }
    this.#connection.rangeSharing.record(logOffsets)
    return logOffsets
  }

  /** Completes the response if only a part of another such range would fit. The next fetch then reads all of it. */
  #endsBeforeNextRange(rangeBytes: number): boolean {
    if (this.bytes < this.#request.minBytes || this.bytes + rangeBytes <= this.#bytesMax()) return false
    this.isComplete = true
    return true
  }

  /** Also true if only the next read can find that out. */
  #hasMoreInRange({ next, view }: FetchedPartition, { range, readsWholeRange }: Turn): boolean {
    if (!range || !readsWholeRange) return false
    return this.#parts.broker.views.ranges.smallRecordAt(view, next) < range.end
  }

  #bytesMax(): number {
    return this.#connection.room?.isTight ? SMALL_ITEM_BYTES : RESPONSE_BYTES_MAX
  }

  #mayRead(partition: FetchedPartition): boolean {
    return this.hasMore(partition) && this.quotaWaitMs(partition.of) === 0
  }

  #isAtLimit(): boolean {
    const { bytes } = this
    const isReached =
      bytes > 0 && (bytes >= this.#request.maxBytes || bytes + this.#wastedBytes >= this.#bytesMax())
    if (!isReached && !this.#connection.isClosed) return false
    this.isComplete = true
    return true
  }

  #rotatedPartitions(partitions: readonly FetchedPartition[]): readonly FetchedPartition[] {
    if (partitions.length < 2) return partitions
    const first = this.#parts.random.u32() % partitions.length
    return [...partitions.slice(first), ...partitions.slice(0, first)]
  }

  /** Waits until the connection's memory budget allows the next record. Never resolves for a closed connection. */
  #awaitMemory({ next, queue }: FetchedPartition): Promise<void> | undefined {
    if (this.bytes > 0) return undefined
    const bytes = queue.roughEntry(next)?.bytes ?? 0
    return new Promise((resolve) => {
      if (!this.#connection.room?.defers(bytes, resolve)) resolve()
    })
  }

  /** Reads from a partition once, or starts loading the remote data that the next read needs. */
  async #readPart(partition: FetchedPartition, turn: Turn): Promise<void> {
    const { broker } = this.#parts
    if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
    try {
      for (partition.check(); this.#mayRead(partition); partition.check()) {
        if (partition.view.loadRemote(partition.next)) break
        const loading = this.#readNow(partition, turn)
        if (!loading) break
        const beganMs = broker.host.clock.monoMs()
        await loading
        const loadMs = Math.round(broker.host.clock.monoMs() - beganMs)
        broker.counters.loadMsMax = Math.max(broker.counters.loadMsMax, loadMs)
      }
    } catch (error) {
      await this.#handleReadError(partition, error)
    }
    if (partition.isFull || partition.errorCode !== ErrorCode.NONE) this.isComplete = true
  }

  async #handleReadError(partition: FetchedPartition, error: unknown): Promise<void> {
    const { bytes, of, queue } = partition
    // NotLoadedError can occur here: the leader epoch of missing offsets may require reading the record after them.
    const failure = error instanceof NotLoadedError ? bytes === 0 && (await error.loaded) : { error }
    const errorCode = failure && unreadableCode(this.#parts, of.topic, queue.queueId, failure.error)
    if (errorCode && bytes === 0) partition.errorCode = errorCode
    else partition.isFull = true
  }

  /** Reads records from memory into batches. @returns a promise if they must be loaded first */
  #readNow(partition: FetchedPartition, turn: Turn): Promise<void> | undefined {
    const { broker, writer } = this.#parts
    const { quotas } = broker
    const { ranges } = broker.views
    const { maxBytes } = this.#request
    const { bytes: bytesBefore, view } = partition
    const allowedBytes = Math.min(partition.bytesMax - bytesBefore, maxBytes - this.bytes)
    const leftBytes = Math.min(allowedBytes, this.#bytesMax() - this.bytes)
    const turnBytes = Math.max(turn.bytes, BATCHES_PER_ROUND * this.#wholeBytes)
    const filter = copyFilterOf(broker.retryOwners, this.#connection.caller, {
      topic: view.queue.topic,
      use: 'consume',
    })
    const loading = ranges.locate(view, {
      from: partition.next,
      bytesMax: turn.bytesMax ?? Math.max(Math.min(leftBytes, turnBytes), READ_BYTES_MIN),
      countMax: quotas.has('pull') ? QUOTA_COUNT_MAX : undefined,
      filter,
      isWhole: !filter && !this.#partitionsToUnpack?.has(partition),
      sharedRange: turn.range,
    })
    if (loading) {
      const { next } = ranges
      return loading.then(() => partition.continueAt(next))
    }
    writer.write(ranges, partition, this.#memory, {
      bytesMax: leftBytes,
      // The first record ignores the limits, so that a consumer can get past an oversized record.
      firstBytesMax: this.bytes === 0 ? Number.POSITIVE_INFINITY : allowedBytes,
      allowsZstd: this.#allowsZstd,
    })
    this.bytes += partition.bytes - bytesBefore
    this.#wastedBytes += ranges.bytes - writer.consumedBytes
    this.#wholeBytes = writer.wholeBytes
    this.#recordStats(partition)
    this.#advance(partition)
    return undefined
  }

  /** Advances a partition's read position past the records that were just written. */
  #advance(partition: FetchedPartition): void {
    const { broker, writer } = this.#parts
    const { bytes, next } = broker.views.ranges
    const isCut = writer.consumedBytes < bytes
    partition.continueAt(isCut ? partition.writtenEnd : next)
    if (writer.needsSingles && !this.#partitionsToUnpack?.has(partition)) {
      this.#partitionsToUnpack ??= new Set()
      this.#partitionsToUnpack.add(partition)
      return
    }
    // Stop early: the next batch is probably as large as the last one, and would be read but not fit.
    const isNearlyFull = partition.bytes + writer.wholeBytes > partition.bytesMax && writer.wholeBytes > 0
    partition.isFull = isCut || (isNearlyFull && this.hasMore(partition))
  }

  #recordStats({ from, of: { offsets, topic }, queue }: FetchedPartition): void {
    const { counters, stats } = this.#parts.broker
    const { count, consumedBytes } = this.#parts.writer
    if (count === 0) return
    counters.fetched += count
    this.#connection.caller.chargeRead(count, consumedBytes)
    offsets?.recordPull(queue.queueId, from)
    if (offsets) stats.fetched(topic, offsets, queue.queueId, count, consumedBytes)
    else stats.fetchedWithoutGroup(topic, count, consumedBytes)
  }
}
