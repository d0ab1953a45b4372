import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { fallbacksOf, TestGateway, type TestGatewayOptions } from '../../../contract/test-kit/test-gateway.ts'
import { amqpFormats } from '../../formats.ts'
import { type StompSettings, stompSettings } from '../settings.ts'
import { StompGateway } from '../stomp-gateway.ts'
import { type TestHeaders, TestStompClient } from './test-client.ts'

interface Options extends TestGatewayOptions {
  readonly stomp?: Partial<StompSettings>
}

/** The STOMP gateway of a test broker. */
export class TestStomp extends TestGateway {
  readonly gateway: StompGateway

  private constructor({ stomp: settings, ...options }: Options) {
    super({ ...options, features: [amqpFormats] })
    this.gateway = new StompGateway(this.context, this.accounts, {
      ...fallbacksOf(stompSettings),
      ...settings,
    })
  }

  static open(t: Pick<TestContext, 'after'>, options: Options = {}): Promise<TestStomp> {
    return new TestStomp(options).listen(t)
  }

  /** Returns a client that has sent nothing, or only CONNECT. */
  async dial(connect?: TestHeaders): Promise<TestStompClient> {
    const client = new TestStompClient(await this.socket())
    if (connect) client.send('CONNECT', { 'accept-version': '1.0,1.2', host: 'unknown', ...connect })
    return client
  }

  async connect(headers: TestHeaders = {}): Promise<TestStompClient> {
    const client = await this.dial(headers)
    await this.expect(client, 'CONNECTED')
    return client
  }

  /** Returns a client with the subscription `s`. */
  async subscriber(
    destination: string,
    headers?: TestHeaders,
    connect?: TestHeaders,
  ): Promise<TestStompClient> {
    const client = await this.connect(connect)
    client.send('SUBSCRIBE', { id: 's', destination, ...headers })
    await this.clock.advance(100)
    return client
  }

  async leave(client: TestStompClient): Promise<void> {
    client.send('DISCONNECT', { receipt: 'bye' })
    await this.expect(client, 'RECEIPT bye', 'closed')
    assert.deepEqual(this.errors, [])
  }
}
