import type { TestContext } from 'node:test'
import type { Gateway } from '../../../contract/gateway.ts'
import { fallbacksOf, TestGateway, type TestGatewayOptions } from '../../../contract/test-kit/test-gateway.ts'
import { amqpFormats } from '../../formats.ts'
import { jmsSettings } from '../../jms/model/settings.ts'
import type { CONNECTION_INFO } from '../codec/commands.ts'
import { openWireGateway } from '../gateway-code.ts'
import { type Given, TestOpenWireClient } from './test-client.ts'

/** The OpenWire gateway of a test broker. */
export class TestOpenWire extends TestGateway {
  readonly gateway: Gateway = openWireGateway(this.context, {
    accounts: this.accounts,
    settings: fallbacksOf(jmsSettings),
  })

  static open(t: Pick<TestContext, 'after'>, options: TestGatewayOptions = {}): Promise<TestOpenWire> {
    return new TestOpenWire({ ...options, features: [amqpFormats] }).listen(t)
  }

  /** Returns a client that has sent nothing. */
  async dial(name: string, version?: number): Promise<TestOpenWireClient> {
    return new TestOpenWireClient(await this.socket(), name, version)
  }

  async connect(
    name: string,
    more?: Given<typeof CONNECTION_INFO>,
    version?: number,
  ): Promise<TestOpenWireClient> {
    const client = await this.dial(name, version)
    client.greet()
    client.logIn(more)
    await this.expect(client, 'format', 'broker', 'ok')
    return client
  }
}
