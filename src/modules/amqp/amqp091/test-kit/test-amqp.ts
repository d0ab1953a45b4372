import type { TestContext } from 'node:test'
import type { QueueStatus } from '../../../../broker/queues/model/queue-counts.ts'
import { fallbacksOf, TestGateway, type TestGatewayOptions } from '../../../contract/test-kit/test-gateway.ts'
import { amqp10Gateway } from '../../amqp10/amqp10-gateway.ts'
import { amqpFormats } from '../../formats.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { OPERATOR } from '../../model/types/clients.ts'
import type { Table } from '../../model/types/table.ts'
import { AmqpGateway } from '../amqp-gateway.ts'
import { amqpSettings } from '../settings.ts'
import { openingFrames, TestAmqpClient, type TestLogin } from './test-client.ts'

/** The AMQP gateway of a test broker. */
export class TestAmqp extends TestGateway {
  readonly #given = {
    accounts: this.accounts,
    settings: fallbacksOf(amqpSettings),
  }
  readonly gateway: AmqpGateway = new AmqpGateway(
    this.context,
    this.#given,
    async () => () => amqp10Gateway(this.context, this.#given),
  )

  static open(t: Pick<TestContext, 'after'>, options: TestGatewayOptions = {}): Promise<TestAmqp> {
    return new TestAmqp({ ...options, features: [amqpFormats] }).listen(t)
  }

  /** Returns a client that has sent nothing. */
  async dial(): Promise<TestAmqpClient> {
    return new TestAmqpClient(await this.socket())
  }

  /** Returns a client with channel 1. */
  async connect(login?: TestLogin): Promise<TestAmqpClient> {
    const client = await this.dial()
    client.write(...openingFrames(login))
    await this.expect(client, 'connection.start', 'connection.tune', 'connection.open-ok', 'channel.open-ok')
    return client
  }

  /** Declares a durable queue. @returns a function that reads its status */
  queue(name: string, given: Table = {}): () => QueueStatus {
    const { queues } = this.test.broker.feature(amqpModel).vhosts.get('/')
    const queue = queues.declare(
      { name, isDurable: true, isExclusive: false, isAutoDelete: false, arguments: given },
      OPERATOR,
    )
    return () => queues.statusOf(queue)
  }
}
