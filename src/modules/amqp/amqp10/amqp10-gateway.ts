import type { Gateway } from '../../contract/gateway.ts'
import type { RelayContext } from '../../contract/proxied-clients.ts'
import { JmsGateway } from '../jms/jms-gateway.ts'
import type { JmsParts } from '../jms/model/parts.ts'
import { Amqp10Connection } from './connection/amqp10-connection.ts'
import type { Amqp10Settings } from './connection/opening.ts'

/** Creates the AMQP 1.0 gateway. The 0-9-1 gateway passes it the connections with a 1.0 protocol header. */
export function amqp10Gateway(
  context: RelayContext,
  given: Pick<JmsParts, 'accounts' | 'settings'> & { readonly settings: Amqp10Settings },
): Gateway {
  return new JmsGateway(context, given, (link, parts) => new Amqp10Connection(link, parts, given.settings))
}
