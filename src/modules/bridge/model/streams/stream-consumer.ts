import type { Queue } from '../../../../broker/queues/model/queue.ts'
import {
  type Delivery,
  NOTHING,
  type Receiver,
  type Subscription,
} from '../../../../broker/queues/model/receiver.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { Table } from '../../../amqp/model/types/table.ts'
import { titleOf } from '../../../amqp/model/types/vhost-error.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { type TailReader, TopicTail } from '../topics/topic-tail.ts'
import { filterOf, OFFSET_FIELD, startOffsetOf } from './stream-arguments.ts'

/** A RabbitMQ-style stream queue that this broker serves, with the topic that stores its messages. */
export interface Stream {
  readonly queue: Queue
  readonly topic: Topic
  readonly consumers: Set<StreamConsumer>
  readonly counts: { published: number; delivered: number; acked: number }
}

/** Consumes a stream from an offset on. Acks and rejects change no message, so one `Delivery` serves all messages. */
export class StreamConsumer implements Subscription, TailReader, Delivery {
  readonly isActive = true
  readonly isRedelivered = false
  readonly returnCount = 0
  readonly #access: TopicAccess
  readonly #stream: Stream
  readonly #receiver: Receiver
  readonly #filter: ((headers: Table) => boolean) | undefined
  readonly #tail: TopicTail

  /** @throws HostError preconditionFailed if `x-stream-offset` is invalid */
  constructor(access: TopicAccess, stream: Stream, receiver: Receiver, table: Table) {
    const { clock, store, views } = access.parts
    const { queue, topic } = stream
    const view = views.of(store.queues.queue(topic.queues, 0), 'topic')
    const start = startOffsetOf(table, view, clock.nowMs(), titleOf('queue', queue.name, queue.shape.space))
    this.#access = access
    this.#stream = stream
    this.#receiver = receiver
    this.#filter = filterOf(table)
    this.#tail = new TopicTail(access, { topic, queueId: 0, start }, this)
    stream.consumers.add(this)
  }

  get credit(): number {
    return this.#receiver.accepts === NOTHING ? 0 : this.#receiver.credit
  }

  onRecord(record: RecordScan): void {
    const { parts, reader } = this.#access
    const { counts, queue, topic } = this.#stream
    const message =
      reader.markOf(record) !== undefined ? reader.originalOf(record) : reader.convert(record, '', queue.name)
    const format = parts.vhosts.formats.of(message.format)
    if (this.#filter && !this.#filter(format.headersOf(message))) return
    if (this.#receiver.accepts?.(message, 0) === false) return
    format.putHeaders(message, { [OFFSET_FIELD]: record.queueOffset })
    counts.delivered++
    parts.engine.totals.delivered++
    if (topic.isSystem) parts.engine.totals.deliveredInVhosts++
    this.#receiver.deliver(message, this)
  }

  resume(): void {
    this.#tail.changed()
  }

  rescan(): void {
    this.resume()
  }

  cancel(): void {
    this.#tail.stop()
    this.#stream.consumers.delete(this)
  }

  /** Called when the stream or its topic was deleted. */
  end(): void {
    this.cancel()
    this.#receiver.cancelled()
  }

  ack(): void {
    this.#stream.counts.acked++
    this.#access.parts.engine.totals.acked++
  }

  readonly release = (): void => undefined
  readonly requeue = this.release
  readonly reject = this.release
}
