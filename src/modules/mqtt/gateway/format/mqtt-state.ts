import type { FeatureFactory } from '../../../../broker/broker.ts'
import { amqpModel } from '../../../amqp/model/amqp-model.ts'
import { MqttFormat } from './mqtt-format.ts'

/** Registers MQTT's message format at every broker: sessions get and show messages even while the port is off. */
export const mqttState: FeatureFactory = {
  name: 'mqtt',
  create(broker) {
    broker.feature(amqpModel).vhosts.formats.add(new MqttFormat())
    return {}
  },
}
