import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../../broker/queues/model/queue-counts.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import { ONLY_ORIGIN } from '../../../amqp/model/formats/record-headers.ts'
import { declarationOf } from '../../../amqp/model/rules/queue-arguments.ts'
import type { ConsumerOptions } from '../../../amqp/model/types/clients.ts'
import type { Table } from '../../../amqp/model/types/table.ts'
import { HostError, invalidRequest, titleOf } from '../../../amqp/model/types/vhost-error.ts'
import type { Route, Streams } from '../../../amqp/model/types/vhost-extension.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { privateStreamTopicOf, streamTopicOf } from '../topics/vhost-topics.ts'
import { retentionLimitsOf } from './stream-arguments.ts'
import { type Stream, StreamConsumer } from './stream-consumer.ts'

const NO_COUNTS = { published: 0, delivered: 0, acked: 0 }

/** Implements RabbitMQ-style stream queues. Each stream keeps its messages in a topic. */
export class TopicStreams implements Streams {
  readonly #access: TopicAccess
  readonly #streams = new Map<Queue, Stream>()

  constructor(access: TopicAccess) {
    this.#access = access
    access.parts.topics.followRemovals((topic) => {
      for (const stream of this.#streams.values())
        if (stream.topic === topic) this.#endConsumers(stream.queue)
    })
  }

  configure(queue: Queue, settings: Table, isNew = false): Stream {
    const topic = this.#access.vhostTopics.put(this.#topicNameOf(queue, isNew), retentionLimitsOf(settings))
    const stream = this.#streams.get(queue) ?? {
      queue,
      topic,
      consumers: new Set(),
      counts: { ...NO_COUNTS },
    }
    this.#streams.set(queue, stream)
    return stream
  }

  subscribe(queue: Queue, receiver: Receiver, options: ConsumerOptions): Subscription {
    const title = `stream ${titleOf('queue', queue.name, queue.shape.space)}`
    if (options.prefetch === 0) throw invalidRequest(`consumer prefetch count is not set for ${title}`)
    if (!options.needsAck)
      throw new HostError('notImplemented', `automatic acknowledgement not supported by ${title}`)
    return new StreamConsumer(this.#access, this.#streamOf(queue), receiver, options.arguments)
  }

  statusOf(queue: Queue): QueueStatus {
    const { store, views } = this.#access.parts
    const stream = this.#streams.get(queue)
    const stored = store.queues.existing(this.#topicNameOf(queue), 0)
    return {
      ready: stored ? stored.nextOffset - views.of(stored, 'topic').start : 0,
      readyBytes: 0,
      unacked: 0,
      unackedBytes: 0,
      deadLettersHeld: 0,
      consumers: stream?.consumers.size ?? 0,
      ...(stream?.counts ?? NO_COUNTS),
    }
  }

  privateTopicOf(queue: Queue): string | undefined {
    const name = this.#topicNameOf(queue)
    return this.#access.parts.topics.isSystem(name) ? name : undefined
  }

  check(queue: Queue, message: QueueMessage): void {
    this.#access.writer.check(this.#streamOf(queue).topic, message)
  }

  /** Appends a message to a stream. @returns the bit for its topic's durability requirement, or 0 */
  store(queue: Queue, { isAtomic, plain: message }: Route): number {
    const { parts, writer } = this.#access
    const { counts, topic } = this.#streamOf(queue)
    const shown = topic.isSystem
      ? ONLY_ORIGIN
      : { ...writer.headersOf(message, message.key), needsOrigin: true }
    const demand = writer.write(topic, message, shown, isAtomic)
    counts.published++
    parts.engine.totals.published++
    // The broker counts the messages of a public topic itself.
    if (topic.isSystem) parts.engine.totals.publishedInVhosts++
    return demand
  }

  /** Called when a queue of any type is deleted. Deletes the topic if the queue was a stream. */
  deleted(queue: Queue): void {
    if (declarationOf(queue.shape).type !== 'stream') return
    const name = this.#topicNameOf(queue)
    this.#endConsumers(queue)
    void this.#access.vhostTopics.delete(name)
  }

  reset(): void {
    for (const { consumers } of this.#streams.values()) for (const consumer of consumers) consumer.cancel()
    this.#streams.clear()
  }

  /** Returns a queue's stream. Sets it up if a takeover has not done so yet, or if its topic was deleted. */
  #streamOf(queue: Queue): Stream {
    const { vhosts } = this.#access.parts
    return (
      this.#streams.get(queue) ??
      this.configure(queue, vhosts.get(queue.shape.space).queues.settingsOf(queue))
    )
  }

  #endConsumers(queue: Queue): void {
    for (const consumer of this.#streams.get(queue)?.consumers ?? []) consumer.end()
    this.#streams.delete(queue)
  }

  /** Returns the name of a stream's topic, public or private. An existing stream keeps the topic that it has. */
  #topicNameOf(queue: Queue, isNew = false): string {
    const known = this.#streams.get(queue)
    if (known) return known.topic.name
    const { policies, topics } = this.#access.parts
    const exists = (topic: string): boolean => (policies.table.get(topic) ?? topics.get(topic)) !== undefined
    const hidden = privateStreamTopicOf(queue.shape.space, queue.name)
    const usual = streamTopicOf(queue.shape.space, queue.name)
    return exists(hidden) || (topics.locksStreams() && (isNew || !exists(usual))) ? hidden : usual
  }
}
