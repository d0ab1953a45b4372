import type { FeatureFactory } from '../../../../broker/broker.ts'
import { amqpModel } from '../../../amqp/model/amqp-model.ts'
import { MqttFormat } from './mqtt-format.ts'

/** Messages reach sessions and are shown also while the port is off, so each broker knows their format. */
export const mqttState: FeatureFactory = {
  name: 'mqtt',
  create(broker) {
    broker.feature(amqpModel).hosts.formats.add(new MqttFormat())
    return {}
  },
}
