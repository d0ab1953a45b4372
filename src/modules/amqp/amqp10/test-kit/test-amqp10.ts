import type { TestContext } from 'node:test'
import type { Gateway } from '../../../contract/gateway.ts'
import { fallbacksOf, TestGateway, type TestGatewayOptions } from '../../../contract/test-kit/test-gateway.ts'
import { jmsSettings } from '../../jms/model/settings.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { amqp10Gateway } from '../amqp10-gateway.ts'
import { AMQP_HEADER } from '../codec/protocol-headers.ts'
import { amqp10Format } from '../message/amqp10-format.ts'
import { TestAmqp10Client } from './test-client.ts'
import { frame, producing } from './test-frames.ts'

/** The AMQP 1.0 gateway of a test broker. */
export class TestAmqp10 extends TestGateway {
  readonly gateway: Gateway = amqp10Gateway(this.context, {
    accounts: this.accounts,
    settings: {
      ...fallbacksOf(jmsSettings),
      amqpCertificateUser: 'DN',
      amqpChannelsMax: 3,
      amqpHeartbeatSeconds: 10,
      amqpProduct: 'test',
      amqpVersion: '1.0.0',
    },
  })

  static open(t: Pick<TestContext, 'after'>, options: TestGatewayOptions = {}): Promise<TestAmqp10> {
    const amqp = new TestAmqp10(options)
    amqp.test.broker.feature(amqpModel).vhosts.formats.addJms(amqp10Format)
    return amqp.listen(t)
  }

  async dial(...frames: Buffer[]): Promise<TestAmqp10Client> {
    const client = new TestAmqp10Client(await this.socket())
    client.write(...frames)
    return client
  }

  /** Returns a client with a session on channel 0, whose link 0 sends to the queue `q`. */
  async connect({ frameBytesMax = 65_536, idleMs = 0 } = {}): Promise<TestAmqp10Client> {
    const client = await this.dial(
      AMQP_HEADER,
      frame('open', ['test', null, frameBytesMax, null, idleMs]),
      frame('begin', [null, 0, 10_000, 10_000]),
      producing(0, ['target', 'q']),
    )
    client.frames.bytesMax = frameBytesMax
    await this.expect(client, 'header', 'open', 'begin', 'attach', 'flow 0+1000')
    return client
  }

  /** The ready and the unacknowledged messages of `q`. */
  get counts(): number[] {
    const { queues } = this.test.broker
    const queue = queues.find('/', 'q')
    return queue ? [queues.statusOf(queue).ready, queues.statusOf(queue).unacked] : []
  }
}
