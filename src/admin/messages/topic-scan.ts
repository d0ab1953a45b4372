import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import type { Failover, QueueLocation } from '../cluster/failover.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import {
  type BlockedQueue,
  findBlockedQueues,
  MESSAGES_OMITTED_TEXT,
  warnOfBlockedQueues,
} from '../groups/blocked-queues.ts'
import { type QueueReader, readersOf, type UnresponsiveBrokers } from '../groups/queue-reader.ts'
import type { VerbContext } from '../verb.ts'
import { QueueScanner } from './queue-scanner.ts'

/** The memory limit for all messages that a scan has buffered. */
const LOADED_BYTES_MAX = 32 * 1024 * 1024

/** The memory limit for the buffered messages of one queue. */
const QUEUE_BYTES_MAX = 1024 * 1024

/** Maximum concurrent pulls. Kept low because each response can hold a message of the largest size. */
const CONCURRENT_LOADS = 8

/** Which messages a scan reads, and in which order. */
export interface ScanOptions {
  readonly topic: string
  /** The read order. `newest` and `oldest` merge all queues by store time; `queues` reads queue after queue. */
  readonly order: 'newest' | 'oldest' | 'queues'
  readonly broker?: string | undefined
  readonly queue?: number | undefined
  /** The range of store times to read: `fromMs` inclusive, `toMs` exclusive. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
  /** Returns the offset at which an earlier scan stopped in a queue. If undefined, the time range sets the start. */
  readonly positionOf?: (queue: MessageQueue) => number | undefined
  /** If set, tracks unresponsive brokers, and the scan skips them. Default: such a broker makes the scan fail. */
  readonly silent?: UnresponsiveBrokers
  /** Waits for brokers that become unavailable during the scan. */
  readonly failover?: Failover
}

/** A message with the broker that has it. */
export interface FoundMessage {
  readonly message: MessageExt
  readonly broker: string
  readonly address: string
  /** Set if an open Kafka transaction blocks the message. Only lookups by queue offset check for that. */
  readonly hold?: BlockedQueue | undefined
}

/** A message that was read from a queue, with the broker that has the queue now. */
export function foundAt({ address, queue }: QueueLocation, message: MessageExt): FoundMessage {
  return { message, broker: queue.brokerName, address }
}

/** Reads the messages that a topic has when the scan starts, with bounded memory. */
export class TopicScan {
  /** The number of messages read so far. */
  count = 0
  /** An upper bound for the number of messages that the scan reads. */
  readonly total: number
  readonly #context: VerbContext
  readonly #options: ScanOptions
  readonly #scanners: readonly QueueScanner[]
  readonly #slices: WorkSlices
  /** The queue scanners that may still have messages, sorted so that the next one to read is last. */
  #activeScanners: QueueScanner[]
  #bufferedBytes = 0

  private constructor(context: VerbContext, order: ScanOptions, lanes: readonly QueueScanner[]) {
    this.#context = context
    this.#options = order
    this.#scanners = lanes
    this.#slices = new WorkSlices(context.clock)
    this.#activeScanners = lanes.filter(({ remainingCount }) => remainingCount > 0).reverse()
    this.total = lanes.reduce((sum, { remainingCount }) => sum + remainingCount, 0)
  }

  /** @throws ClientError topicNotExist, notFound */
  static async open(context: VerbContext, order: ScanOptions): Promise<TopicScan> {
    const { cluster } = context
    const { topic, broker, queue: queueId, fromMs, toMs, positionOf, silent } = order
    const isBackwards = order.order === 'newest'
    const timestampMs = isBackwards ? toMs : fromMs
    const edge = isBackwards ? 'end' : 'begin'
    const from = timestampMs === undefined ? edge : { timestampMs }
    const readers = await readersOf(cluster, topic, { broker, queueId, from, positionOf, silent })
    const endOf = ({ queue }: QueueReader): Promise<number> =>
      toMs === undefined
        ? cluster.client.admin.maxOffset(queue)
        : cluster.client.admin.searchOffset(queue, toMs)
    const ranges = await mapConcurrently(readers, async (reader) => {
      const ask = (): Promise<number> => endOf(reader)
      const end = isBackwards ? undefined : ((await (silent?.ask(reader.address, ask) ?? ask())) ?? 0)
      return { address: reader.address, queue: reader.queue, reader, end }
    })
    // Look for open transactions after fetching the end offsets, so that none that began earlier is missed.
    const filled = ranges.filter(({ end, reader }) =>
      end === undefined ? reader.offset > 0 : reader.offset < end,
    )
    const holds = (await findBlockedQueues(context, filled, silent)).filter(
      ({ offset, place }) => offset < (place.end ?? place.reader.offset),
    )
    for (const { offset, place } of holds)
      if (isBackwards) place.reader.offset = offset
      else place.end = offset
    warnOfBlockedQueues(context, holds, MESSAGES_OMITTED_TEXT)
    const lanes = ranges.map(({ end, reader }) => new QueueScanner(cluster, reader, end))
    const scan = new TopicScan(context, order, lanes)
    if (order.order !== 'queues') await scan.#sort()
    return scan
  }

  /** Where a later scan continues in each queue. */
  get positions(): [MessageQueue, number][] {
    return this.#scanners.map(({ reader, position }) => [reader.queue, position])
  }

  async hasMore(): Promise<boolean> {
    for (let lane = this.#activeScanners.at(-1); lane; lane = this.#activeScanners.at(-1)) {
      if (lane.isLoaded && this.#isInTimeRange(lane)) return true
      this.#activeScanners.pop()
      if (!lane.isLoaded) await this.#load(lane)
      if (this.#isInTimeRange(lane)) this.#insertByRank(lane)
      else this.#unload(lane)
      if (this.#bufferedBytes > LOADED_BYTES_MAX && this.#activeScanners.at(-1) !== lane) this.#unload(lane)
    }
    return false
  }

  /** Returns the next message. Undefined at the end, or when the user has interrupted the command. */
  async next(): Promise<FoundMessage | undefined> {
    // Yield to the event loop regularly, because the dashboard runs this inside a broker process.
    if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
    if (this.#context.signal.aborted || !(await this.hasMore())) return undefined
    const lane = this.#activeScanners.pop() as QueueScanner
    const message = lane.takeNext()
    // Re-sort a scanner only if it has buffered messages. Otherwise its next message's time is unknown.
    if (lane.isLoaded) this.#insertByRank(lane)
    else this.#activeScanners.push(lane)
    this.count++
    return foundAt(lane.reader, message)
  }

  async #sort(): Promise<void> {
    const first = async (lane: QueueScanner): Promise<void> => {
      if (this.#context.signal.aborted) return
      await this.#load(lane)
      if (this.#bufferedBytes > LOADED_BYTES_MAX) this.#unload(lane)
    }
    await mapConcurrently(this.#activeScanners, first, CONCURRENT_LOADS)
    this.#activeScanners = this.#activeScanners
      .filter((lane) => this.#isInTimeRange(lane))
      .sort((one, other) => this.#rankOf(other) - this.#rankOf(one))
  }

  async #load(lane: QueueScanner): Promise<void> {
    const sharing = this.#options.order === 'queues' ? 1 : 2 * (this.#activeScanners.length + 1)
    const load = (): Promise<void> => lane.load(Math.min(LOADED_BYTES_MAX / sharing, QUEUE_BYTES_MAX))
    this.#unload(lane)
    lane.nextMs = undefined
    const { failover, silent } = this.#options
    await (silent?.ask(lane.reader.address, load) ?? failover?.run(lane.reader, load) ?? load())
    this.#bufferedBytes += lane.bytes
  }

  #unload(lane: QueueScanner): void {
    this.#bufferedBytes -= lane.bytes
    lane.unload()
  }

  #isInTimeRange({ nextMs }: QueueScanner): boolean {
    const { fromMs = 0, toMs = Number.POSITIVE_INFINITY, order } = this.#options
    return nextMs !== undefined && (order === 'newest' ? nextMs >= fromMs : nextMs < toMs)
  }

  /** Returns a scanner's sort key. The scanner with the lowest rank is read next. */
  #rankOf({ nextMs = 0 }: QueueScanner): number {
    const { order } = this.#options
    return order === 'queues' ? 0 : order === 'newest' ? -nextMs : nextMs
  }

  /** Inserts a scanner in read order. It goes before scanners with the same sort key, so its buffer is used first. */
  #insertByRank(lane: QueueScanner): void {
    const rank = this.#rankOf(lane)
    let [low, high] = [0, this.#activeScanners.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#rankOf(this.#activeScanners[middle] as QueueScanner) >= rank) low = middle + 1
      else high = middle
    }
    this.#activeScanners.splice(low, 0, lane)
  }
}
