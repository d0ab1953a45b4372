import type { FeatureFactory } from '../../broker/broker.ts'
import { BrokerFixture, type FixtureOptions } from '../../broker/test-kit/broker-fixture.ts'
import { SUBSCRIBE_ALL } from '../../protocol/model/tag-expression.ts'
import { amqpMonitor } from '../amqp/admin/monitor.ts'
import { amqpModel } from '../amqp/model/amqp-model.ts'
import { bridgeCluster } from '../bridge/cluster/bridge-groups.ts'
import { bridgeModel } from '../bridge/model/topic-bridge.ts'
import { mqttMonitor } from '../mqtt/admin/monitor.ts'
import { mqttModel } from '../mqtt/model/mqtt-model.ts'
import { rocketmqMonitor } from '../rocketmq/admin/monitor.ts'
import { PLAIN_PULL } from '../rocketmq/model/pull/message-puller.ts'
import { rocketmqModel } from '../rocketmq/model/rocketmq-model.ts'

/** The models of the modules that tests of several layers share. Kafka's tests add theirs. */
export const MODELS: readonly FeatureFactory[] = [
  amqpModel,
  mqttModel,
  bridgeModel,
  bridgeCluster,
  rocketmqModel,
  rocketmqMonitor,
  amqpMonitor,
  mqttMonitor,
]

/** A broker for tests that has `MODELS` besides its core. */
export class ModuleFixture extends BrokerFixture {
  static override open(options: FixtureOptions = {}): ModuleFixture {
    const test = ModuleFixture.make(options)
    test.broker.open()
    return test
  }

  static override make(options: FixtureOptions = {}): ModuleFixture {
    return new ModuleFixture({ ...options, features: [...new Set([...MODELS, ...(options.features ?? [])])] })
  }

  /**
   * Pulls once, as many messages as the store returns.
   * @returns the number of messages
   */
  pull(group: string, topic: string, queueId: number, queueOffset: number): number {
    const { store } = this.broker
    const { puller } = this.broker.feature(rocketmqModel)
    const pull = puller.begin({
      connectionId: 0,
      group,
      topic,
      queueId,
      queueOffset,
      countMax: 32,
      bytesMax: 1024 * 1024,
      ...PLAIN_PULL,
      hasSubscription: true,
      subscription: SUBSCRIBE_ALL,
      expressionType: 'TAG',
    })
    return puller.read(pull) === 'FOUND' ? store.reader.count : 0
  }
}
