import type { TestContext } from 'node:test'
import { fallbacksOf, TestGateway, type TestGatewayOptions } from '../../../contract/test-kit/test-gateway.ts'
import { MqttCounters } from '../counters.ts'
import { mqttState } from '../format/mqtt-state.ts'
import { MqttGateway } from '../mqtt-gateway.ts'
import { type MqttSettings, mqttSettings } from '../settings.ts'
import type { TestConnect } from './client-packets.ts'
import { TestMqttClient } from './test-client.ts'

interface Options extends TestGatewayOptions {
  readonly mqtt?: Partial<MqttSettings>
}

/** The MQTT gateway of a test broker. */
export class TestMqtt extends TestGateway {
  readonly counters = new MqttCounters()
  readonly gateway: MqttGateway

  private constructor({ mqtt, ...options }: Options) {
    super({ ...options, features: [mqttState] })
    const settings = { ...fallbacksOf(mqttSettings), ...mqtt }
    this.gateway = new MqttGateway(this.context, {
      accounts: this.accounts,
      counters: this.counters,
      settings,
    })
  }

  static open(t: Pick<TestContext, 'after'>, options: Options = {}): Promise<TestMqtt> {
    return new TestMqtt(options).listen(t)
  }

  /** Returns a client that has sent nothing. */
  async dial(): Promise<TestMqttClient> {
    return new TestMqttClient(await this.socket())
  }

  /** @param backlog the packets that must follow CONNACK */
  async connect(options?: TestConnect, ...backlog: string[]): Promise<TestMqttClient> {
    const client = await this.dial()
    client.connect(options)
    await this.expect(client, 'connack', ...backlog)
    return client
  }

  /** Returns a client that has subscribed with QoS 2. */
  async subscriber(filter: string, options?: TestConnect): Promise<TestMqttClient> {
    const client = await this.connect(options)
    client.subscribe(filter, 2)
    await this.expect(client, 'suback 0x2')
    return client
  }
}
