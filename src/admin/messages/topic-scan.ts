import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import type { Failover, QueuePlace } from '../cluster/failover.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { type Hold, holdsAmong, LEFT_OUT, warnOfHolds } from '../groups/held-queues.ts'
import { type QueueReader, readersOf, type SilentBrokers } from '../groups/queue-reader.ts'
import type { VerbContext } from '../verb.ts'
import { QueueLane } from './queue-lane.ts'

/** Memory for the messages that wait for their turn. */
const LOADED_BYTES_MAX = 32 * 1024 * 1024

/** Memory for those of one queue. */
const LANE_BYTES_MAX = 1024 * 1024

/** Each response can have a message of the largest size. */
const LOADS_TOGETHER = 8

/** Which messages a scan reads, and in which order. */
export interface ScanOrder {
  readonly topic: string
  /** `newest` and `oldest` first merge the queues by time. `queues` reads one after the other. */
  readonly order: 'newest' | 'oldest' | 'queues'
  readonly broker?: string | undefined
  readonly queue?: number | undefined
  /** Store times: from the first, before the second. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
  /** Where a queue begins, as `TopicScan.positions`. Undefined: by time. */
  readonly positionOf?: (queue: MessageQueue) => number | undefined
  /** Brokers to leave out if they do not respond. Default: the scan fails. */
  readonly silent?: SilentBrokers
  /** Waits for brokers that become unavailable during the scan. */
  readonly failover?: Failover
}

/** A message with the broker that has it. */
export interface FoundMessage {
  readonly message: MessageExt
  readonly broker: string
  readonly address: string
  /** The open Kafka transaction behind which it waits. Only `byPosition` looks for one. */
  readonly hold?: Hold | undefined
}

/** A message that was read from a queue, with the broker that has the queue now. */
export function foundAt({ address, queue }: QueuePlace, message: MessageExt): FoundMessage {
  return { message, broker: queue.brokerName, address }
}

/** Reads the messages that the queues of a topic have at its start, with bounded memory. */
export class TopicScan {
  /** Messages that were read. */
  count = 0
  /** Messages that it reads at most. */
  readonly total: number
  readonly #context: VerbContext
  readonly #order: ScanOrder
  readonly #lanes: readonly QueueLane[]
  readonly #slices: WorkSlices
  /** Lanes that may have messages. The next one is last. */
  #open: QueueLane[]
  #bytes = 0

  private constructor(context: VerbContext, order: ScanOrder, lanes: readonly QueueLane[]) {
    this.#context = context
    this.#order = order
    this.#lanes = lanes
    this.#slices = new WorkSlices(context.clock)
    this.#open = lanes.filter(({ restCount }) => restCount > 0).reverse()
    this.total = lanes.reduce((sum, { restCount }) => sum + restCount, 0)
  }

  /** @throws ClientError topicNotExist, notFound */
  static async open(context: VerbContext, order: ScanOrder): Promise<TopicScan> {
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
    const ranges = await mapTogether(readers, async (reader) => {
      const ask = (): Promise<number> => endOf(reader)
      const end = isBackwards ? undefined : ((await (silent?.ask(reader.address, ask) ?? ask())) ?? 0)
      return { address: reader.address, queue: reader.queue, reader, end }
    })
    // asked after the ends, so that it knows each transaction that begins before them
    const filled = ranges.filter(({ end, reader }) =>
      end === undefined ? reader.offset > 0 : reader.offset < end,
    )
    const holds = (await holdsAmong(context, filled, silent)).filter(
      ({ offset, place }) => offset < (place.end ?? place.reader.offset),
    )
    for (const { offset, place } of holds)
      if (isBackwards) place.reader.offset = offset
      else place.end = offset
    warnOfHolds(context, holds, LEFT_OUT)
    const lanes = ranges.map(({ end, reader }) => new QueueLane(cluster, reader, end))
    const scan = new TopicScan(context, order, lanes)
    if (order.order !== 'queues') await scan.#sort()
    return scan
  }

  /** Where a later scan continues in each queue. */
  get positions(): [MessageQueue, number][] {
    return this.#lanes.map(({ reader, position }) => [reader.queue, position])
  }

  async hasMore(): Promise<boolean> {
    for (let lane = this.#open.at(-1); lane; lane = this.#open.at(-1)) {
      if (lane.isLoaded && this.#isInWindow(lane)) return true
      this.#open.pop()
      if (!lane.isLoaded) await this.#load(lane)
      if (this.#isInWindow(lane)) this.#place(lane)
      else this.#unload(lane)
      if (this.#bytes > LOADED_BYTES_MAX && this.#open.at(-1) !== lane) this.#unload(lane)
    }
    return false
  }

  /** Undefined at the end, and when the user has interrupted the verb. */
  async next(): Promise<FoundMessage | undefined> {
    // the dashboard runs this in the process of a broker
    if (this.#slices.isDue(STEPS_PER_READING)) await this.#slices.pause()
    if (this.#context.signal.aborted || !(await this.hasMore())) return undefined
    const lane = this.#open.pop() as QueueLane
    const message = lane.take()
    // an empty lane is loaded next, as its time is unknown
    if (lane.isLoaded) this.#place(lane)
    else this.#open.push(lane)
    this.count++
    return foundAt(lane.reader, message)
  }

  async #sort(): Promise<void> {
    const first = async (lane: QueueLane): Promise<void> => {
      if (this.#context.signal.aborted) return
      await this.#load(lane)
      if (this.#bytes > LOADED_BYTES_MAX) this.#unload(lane)
    }
    await mapTogether(this.#open, first, LOADS_TOGETHER)
    this.#open = this.#open
      .filter((lane) => this.#isInWindow(lane))
      .sort((one, other) => this.#rankOf(other) - this.#rankOf(one))
  }

  async #load(lane: QueueLane): Promise<void> {
    const sharing = this.#order.order === 'queues' ? 1 : 2 * (this.#open.length + 1)
    const load = (): Promise<void> => lane.load(Math.min(LOADED_BYTES_MAX / sharing, LANE_BYTES_MAX))
    this.#unload(lane)
    lane.nextMs = undefined
    const { failover, silent } = this.#order
    await (silent?.ask(lane.reader.address, load) ?? failover?.run(lane.reader, load) ?? load())
    this.#bytes += lane.bytes
  }

  #unload(lane: QueueLane): void {
    this.#bytes -= lane.bytes
    lane.unload()
  }

  #isInWindow({ nextMs }: QueueLane): boolean {
    const { fromMs = 0, toMs = Number.POSITIVE_INFINITY, order } = this.#order
    return nextMs !== undefined && (order === 'newest' ? nextMs >= fromMs : nextMs < toMs)
  }

  /** The lane with the lowest rank is next. */
  #rankOf({ nextMs = 0 }: QueueLane): number {
    const { order } = this.#order
    return order === 'queues' ? 0 : order === 'newest' ? -nextMs : nextMs
  }

  /** Among equal ranks it comes first, so that a lane that was just loaded is used. */
  #place(lane: QueueLane): void {
    const rank = this.#rankOf(lane)
    let [low, high] = [0, this.#open.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#rankOf(this.#open[middle] as QueueLane) >= rank) low = middle + 1
      else high = middle
    }
    this.#open.splice(low, 0, lane)
  }
}
