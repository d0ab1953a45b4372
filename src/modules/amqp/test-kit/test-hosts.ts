import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { Delivery, Subscription } from '../../../broker/queues/model/receiver.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { type Actor, type ConsumerOptions, OPERATOR, type VhostConnection } from '../model/types/clients.ts'
import type { Binding, ExchangeDefinition, Policy, QueueDefinition } from '../model/types/definitions.ts'
import type { MessageFormat, MessageProperties } from '../model/types/message-format.ts'
import { isList, type Table } from '../model/types/table.ts'
import type { VirtualHost } from '../model/virtual-host.ts'
import type { VirtualHosts } from '../model/virtual-hosts.ts'

/** Heads as JSON. */
export const TEST_FORMAT: MessageFormat = {
  id: 1,
  headersOf: (message) => TEST_FORMAT.propertiesOf(message).headers ?? {},
  propertiesOf: ({ head, headAt, headEnd }) => JSON.parse(head.toString('utf8', headAt, headEnd)),
  setProperties(message, properties) {
    message.format = TEST_FORMAT.id
    message.setHead(Buffer.from(JSON.stringify(properties)))
  },
  putHeaders(message, headers) {
    const properties = TEST_FORMAT.propertiesOf(message)
    message.setHead(
      Buffer.from(JSON.stringify({ ...properties, headers: { ...properties.headers, ...headers } })),
    )
  },
  deadLetterHead({ queue, reason }, message) {
    const { 'x-death': deaths, ...others } = TEST_FORMAT.headersOf(message)
    const headers = { ...others, 'x-death': [{ queue, reason }, ...(isList(deaths) ? deaths : [])] }
    return Buffer.from(JSON.stringify({ ...TEST_FORMAT.propertiesOf(message), headers }))
  },
}

export function testMessage(
  exchange: string,
  [key = '', ...moreKeys]: readonly string[],
  properties: MessageProperties = {},
): QueueMessage {
  const message = Object.assign(new QueueMessage(), { exchange, key, moreKeys })
  TEST_FORMAT.setProperties(message, properties)
  return message
}

export function testConnection(force: (reason: string) => void = () => undefined): VhostConnection {
  return { ...OPERATOR, forceClose: force, facts: () => assert.fail('not listed'), channels: () => [] }
}

/** A broker, with short forms of the operations on its default host. */
export class TestHosts {
  fixture: ModuleFixture

  constructor(t: Pick<TestContext, 'after'>, fixture = ModuleFixture.open()) {
    this.fixture = fixture
    this.hosts.formats.add(TEST_FORMAT)
    t.after(() => this.#close())
  }

  get hosts(): VirtualHosts {
    return this.fixture.broker.feature(amqpModel).vhosts
  }

  get host(): VirtualHost {
    return this.hosts.get('/')
  }

  queue(
    name: string,
    table: Table = {},
    flags: Partial<QueueDefinition> = {},
    actor: Actor = OPERATOR,
  ): Queue {
    const plain = { isDurable: true, isExclusive: false, isAutoDelete: false }
    return this.host.queues.declare({ name, arguments: table, ...plain, ...flags }, actor)
  }

  exchange(name: string, type: string, others: Partial<ExchangeDefinition> = {}): boolean {
    const plain = { isDurable: true, isInternal: false, isAutoDelete: false, arguments: {} }
    return this.host.exchanges.declare({ name, type, ...plain, ...others })
  }

  /** The destination is an exchange if one has this name. */
  bind(source: string, destination: string, key = '', table: Table = {}): Binding {
    const kind = this.host.exchanges.find(destination) ? 'exchange' : 'queue'
    const binding: Binding = { source, kind, destination, key, arguments: table }
    this.host.bindings.add(binding, OPERATOR)
    return binding
  }

  policy(name: string, definition: Table, others: Partial<Policy> = {}, list = this.host.policies): void {
    list.put({ name, definition, pattern: '', applyTo: 'all', priority: 0, ...others })
  }

  publish(exchange: string, ...keys: string[]): number {
    return this.host.publisher.publish(testMessage(exchange, keys), OPERATOR)
  }

  /** Publishes, and returns the name of a queue for each copy. */
  reached(exchange: string, keys: readonly string[], properties?: MessageProperties): string[] {
    const before = Array.from(this.host.queues.all(), (queue) => ({ queue, count: queue.published }))
    this.host.publisher.publish(testMessage(exchange, keys, properties), OPERATOR)
    return before
      .flatMap(({ queue, count }) => Array<string>(queue.published - count).fill(queue.name))
      .sort()
  }

  consume(
    queue: Queue,
    deliver: (message: QueueMessage, delivery: Delivery) => void,
    options: Partial<ConsumerOptions> = {},
  ): Subscription {
    const receiver = { priority: 0, credit: 100, deliver, cancelled: () => undefined }
    const plain = { isExclusive: false, needsAck: true, prefetch: 1, arguments: {} }
    return this.host.queues.subscribe(queue, receiver, { ...plain, ...options }, OPERATOR)
  }

  pass(delayMs: number): Promise<void> {
    return this.fixture.clock.advance(delayMs)
  }

  async restart(): Promise<void> {
    await this.#close()
    await this.continueWith(ModuleFixture.open({ host: this.fixture.host }))
  }

  protected async continueWith(fixture: ModuleFixture): Promise<void> {
    this.fixture = fixture
    this.hosts.formats.add(TEST_FORMAT)
    assert.ok(await this.fixture.clock.advanceUntil(() => this.fixture.broker.queues.isServing, 10_000))
  }

  #close(): Promise<void> {
    return this.fixture.clock.advanceUntilSettled(this.fixture.close(), 60_000)
  }
}
