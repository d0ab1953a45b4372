import assert from 'node:assert/strict'
import { MqError } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { RecordBlock } from '../../store/read/read-request.ts'
import type { Broker } from '../broker.ts'
import type { OffsetRange, QueueSource } from '../topics/view/queue-source.ts'

const DELAY_MS = 5
const BLOCK_COUNT = 4

/** A slow source with copies of the records of one queue. It fails on request. */
export class TestSource implements QueueSource {
  readonly scope = 'log'
  /** Decides for each call whether it fails. */
  fails: () => boolean = () => false
  callCount = 0
  records: { readonly offset: number; readonly storedMs: number; readonly bytes: Buffer }[] = []
  readonly #clock: Clock
  readonly #queue: TopicQueue

  /** Copies what the log has of a queue, from an offset on. */
  constructor({ store }: Broker, clock: Clock, place: TopicQueue, from = 0) {
    this.#clock = clock
    this.#queue = place
    const queue = store.queues.existing(place.topic, place.queueId) ?? assert.fail()
    for (let offset = from; offset < queue.maxOffset; offset++) {
      const bytes = Buffer.from(store.recordOf(queue, offset) ?? assert.fail())
      for (const { storeTimestampMs: storedMs } of recordsIn(bytes))
        this.records.push({ offset, storedMs, bytes })
    }
  }

  startOf({ queueId, topic }: TopicQueue): number | undefined {
    return topic === this.#queue.topic && queueId === this.#queue.queueId
      ? this.records[0]?.offset
      : undefined
  }

  async load(_queue: TopicQueue, { end, from }: OffsetRange): Promise<RecordBlock> {
    await this.#call()
    const next = Math.min(from + BLOCK_COUNT, end)
    const found = this.records.filter(({ offset }) => offset >= from && offset < next)
    return { records: Buffer.concat(found.map(({ bytes }) => bytes)), next }
  }

  async offsetAt(_queue: TopicQueue, timeMs: number): Promise<number | undefined> {
    await this.#call()
    return this.records.find(({ storedMs }) => storedMs >= timeMs)?.offset
  }

  async #call(): Promise<void> {
    this.callCount++
    await new Promise<void>((resolve) => this.#clock.after(DELAY_MS, resolve))
    // clients take this kind for a final answer, so it must not reach them
    if (this.fails()) throw new MqError('notFound', 'the bucket is unreachable')
  }
}
