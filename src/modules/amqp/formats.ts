import type { FeatureFactory } from '../../broker/broker.ts'
import { amqp10Format } from './amqp10/message/amqp10-format.ts'
import { AmqpFormat } from './amqp091/format/amqp-format.ts'
import { JmsView } from './amqp091/format/jms-view.ts'
import { amqpModel } from './model/amqp-model.ts'
import { openWireFormat } from './openwire/format/openwire-format.ts'
import { stompFormat } from './stomp/codec/stomp-format.ts'

/** Registers the message formats on every broker, because messages expire and are browsed even with the ports off. */
export const amqpFormats: FeatureFactory = {
  name: 'amqp-formats',
  create(broker) {
    const { formats } = broker.feature(amqpModel).vhosts
    formats.add(new AmqpFormat())
    formats.addJms(new JmsView())
    formats.addJms(amqp10Format)
    formats.addJms(openWireFormat)
    formats.addJms(stompFormat)
    return {}
  },
}
