import { Admin } from './admin.ts'
import { callback, check, drainMsOf, oneOf } from './checks.ts'
import { ClientError } from './client-error.ts'
import { type ClientEventName, type ClientEvents, EVENT_NAMES } from './cluster/client-events.ts'
import type { ClientInstance } from './cluster/client-instance.ts'
import { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions } from './consumer/consumer-options.ts'
import { LitePullConsumer, type LitePullOptions } from './consumer/lite-pull-consumer.ts'
import { PopConsumer, type PopOptions } from './consumer/pop-consumer.ts'
import { Producer, type ProducerOptions } from './producer/producer.ts'
import { SequencedProducer } from './producer/sequenced-producer.ts'
import { TransactionProducer, type TransactionProducerOptions } from './producer/transaction-producer.ts'

/** A producer or consumer. It is closed together with its client. */
interface Closable {
  close(options?: { drainMs?: number }): Promise<void>
}

/**
 * A client of a cluster. It creates producers and consumers, which share its connections, and
 * closes them when it is closed.
 */
export class Client {
  readonly admin: Admin
  readonly #instance: ClientInstance
  readonly #consumers = new Set<Closable>()
  readonly #producers = new Set<Closable>()
  #closing: Promise<void> | undefined

  /** Created by `connect`. */
  constructor(instance: ClientInstance) {
    this.#instance = instance
    this.admin = new Admin(instance)
  }

  /** Id of this client at the brokers: `ip@instanceName`. */
  get clientId(): string {
    return this.#instance.clientId
  }

  /**
   * Creates a producer.
   * @throws ClientError closed, invalidParameter
   */
  producer(options: ProducerOptions = {}): Producer {
    this.#checkOpen()
    const producer = new Producer(this.#instance, options, () => this.#producers.delete(producer))
    this.#producers.add(producer)
    return producer
  }

  /**
   * Creates a producer that numbers its messages, so that `ternmq audit` can find lost and
   * duplicated ones.
   * @throws ClientError closed, invalidParameter
   */
  sequencedProducer(options: ProducerOptions = {}): SequencedProducer {
    const id = this.#instance.uniqueKeys.next(this.#instance.host.clock.nowMs())
    return new SequencedProducer(this.producer(options), id)
  }

  /**
   * Creates a producer for transactional messages.
   * @throws ClientError closed, invalidParameter
   */
  transactionProducer(options: TransactionProducerOptions): TransactionProducer {
    this.#checkOpen()
    const producer = new TransactionProducer(this.#instance, options, () => this.#producers.delete(producer))
    this.#producers.add(producer)
    return producer
  }

  /**
   * Creates a consumer.
   * @throws ClientError closed, invalidParameter, subscriptionParseFailed
   */
  consumer(options: ConsumerOptions): Consumer {
    this.#checkOpen()
    const consumer = new Consumer(this.#instance, options, () => this.#consumers.delete(consumer))
    this.#consumers.add(consumer)
    return consumer
  }

  /**
   * Creates a consumer that chooses its queues and offsets itself.
   * @throws ClientError closed, invalidParameter
   */
  litePull(options: LitePullOptions): LitePullConsumer {
    this.#checkOpen()
    const consumer = new LitePullConsumer(this.#instance, options, () => this.#consumers.delete(consumer))
    this.#consumers.add(consumer)
    return consumer
  }

  /**
   * Creates a pop consumer, which has no assigned queues.
   * @throws ClientError closed, invalidParameter, subscriptionParseFailed
   */
  pop(options: PopOptions): PopConsumer {
    this.#checkOpen()
    const consumer = new PopConsumer(this.#instance, options, () => this.#consumers.delete(consumer))
    this.#consumers.add(consumer)
    return consumer
  }

  /**
   * Adds a listener for an event.
   * @returns a function that removes it
   */
  on<Name extends ClientEventName>(name: Name, listener: (event: ClientEvents[Name]) => void): () => void {
    check('name', name, oneOf(...EVENT_NAMES))
    check('listener', listener, callback)
    return this.#instance.events.on(name, listener)
  }

  /**
   * Closes all consumers and producers, then the connections. Further calls have no effect.
   * @param drainMs how long to wait for running handlers, in milliseconds. Default: the `drainMs`
   *   of each consumer.
   */
  async close(options: { drainMs?: number } = {}): Promise<void> {
    drainMsOf(options)
    this.#closing ??= this.#close(options)
    await this.#closing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #close(options: { drainMs?: number }): Promise<void> {
    // Close consumers before producers, because running handlers may still send messages.
    await Promise.all([...this.#consumers].map((consumer) => consumer.close(options)))
    await Promise.all([...this.#producers].map((producer) => producer.close()))
    await this.#instance.close()
  }

  #checkOpen(): void {
    if (this.#closing) throw new ClientError('closed', 'the client is closed')
  }
}
