import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { testAccess } from '../../../access/test-kit/test-access.ts'
import { testHostAccounts } from '../../../access/test-kit/test-users.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../../../base/silent-log.ts'
import { OPERATOR } from '../../../broker/exchanges/model/clients.ts'
import type { Table } from '../../../broker/exchanges/model/table.ts'
import type { QueueStatus } from '../../../broker/queues/model/queue-counts.ts'
import { BrokerFixture, TEST_START_MS, testHost } from '../../../broker/test-kit/broker-fixture.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../../../transport/connection-budget.ts'
import { AmqpGateway } from '../amqp-gateway.ts'
import { type AmqpSettings, amqpSettings } from '../settings.ts'
import { amqpState } from '../state/amqp-state.ts'
import { openingFrames, TestAmqpClient, type TestLogin } from './test-client.ts'

const ADDRESS = { host: '10.0.0.1', port: 5672 }

const SETTINGS = Object.fromEntries(
  Object.entries(amqpSettings).map(([name, { fallback }]) => [name, fallback]),
) as AmqpSettings

interface Options extends NonNullable<Parameters<typeof BrokerFixture.open>[0]> {
  readonly memoryBytesMax?: number
}

/** The AMQP gateway of a test broker, on a simulated network and in virtual time. */
export class TestAmqp {
  readonly clock = new VirtualClock(TEST_START_MS)
  readonly disk = new FaultyDisk({ clock: this.clock })
  readonly accounts = testHostAccounts()
  /** What the broker has logged as errors. */
  readonly errors: unknown[] = []
  readonly test: BrokerFixture
  readonly budget: ConnectionBudget
  readonly gateway: AmqpGateway

  private constructor({ memoryBytesMax, ...options }: Options) {
    const { accounts, clock, disk } = this
    const host = testHost(disk, clock, { ...SILENT_LOG, error: (...line) => this.errors.push(line) })
    const store = { commitLogFileBytes: 4 * 2 ** 20, consumeQueueFileBytes: 20_000, ...options.store }
    this.test = BrokerFixture.open({ ...options, host, store, features: [amqpState] })
    const { broker, turn } = this.test
    this.budget = new ConnectionBudget(clock, {
      ...CONNECTION_CAPS,
      ...(memoryBytesMax && { memoryBytesMax }),
    })
    this.gateway = new AmqpGateway(
      { broker, turn, budget: this.budget, access: testAccess(broker) },
      { accounts, settings: SETTINGS },
    )
  }

  static async open(t: Pick<TestContext, 'after'>, options: Options = {}): Promise<TestAmqp> {
    const amqp = new TestAmqp(options)
    const { clock, gateway, test } = amqp
    t.after(() => gateway.abort())
    await clock.advanceUntilSettled(
      test.host.net.listen(ADDRESS, (connection) => gateway.accept(connection)),
      1000,
    )
    return amqp
  }

  /** Returns a client that has sent nothing. */
  async dial(): Promise<TestAmqpClient> {
    return new TestAmqpClient(
      await this.clock.advanceUntilSettled(this.test.host.net.connect(ADDRESS, 1000), 1000),
    )
  }

  /** Returns a client with channel 1. */
  async connect(login?: TestLogin): Promise<TestAmqpClient> {
    const client = await this.dial()
    client.write(...openingFrames(login))
    await this.expect(client, 'connection.start', 'connection.tune', 'connection.open-ok', 'channel.open-ok')
    return client
  }

  /** Lets a moment pass, and compares all that the client has got since the last call. */
  async expect(client: TestAmqpClient, ...methods: string[]): Promise<void> {
    await this.clock.advance(100)
    assert.deepEqual(client.take(), methods)
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.gateway.tick()
      await this.clock.advance(1000)
    }
  }

  /** Declares a durable queue. @returns a function that reads its status */
  queue(name: string, given: Table = {}): () => QueueStatus {
    const { queues } = this.test.broker.hosts.get('/')
    const queue = queues.declare(
      { name, isDurable: true, isExclusive: false, isAutoDelete: false, arguments: given },
      OPERATOR,
    )
    return () => queues.statusOf(queue)
  }

  /** No sync ends until the result is called. */
  holdSyncs(): () => void {
    let release = (): void => undefined
    const released = new Promise<void>((resolve) => {
      release = resolve
    })
    this.disk.slowDown(
      ({ kind }) => kind === 'datasync',
      () => released,
    )
    return release
  }
}
