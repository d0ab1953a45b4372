import type { FeatureFactory } from '../../../../broker/broker.ts'
import { amqp10Format } from '../../amqp10/message/amqp10-format.ts'
import { AmqpFormat } from '../format/amqp-format.ts'
import { JmsView } from '../format/jms-view.ts'

/** Messages expire and are browsed also while the port is off, so each broker knows their format. */
export const amqpState: FeatureFactory = {
  name: 'amqp',
  create(broker) {
    broker.hosts.formats.add(new AmqpFormat())
    broker.hosts.formats.addJms(new JmsView())
    broker.hosts.formats.addJms(amqp10Format)
    return {}
  },
}
