import type { Gateway } from '../../contract/gateway.ts'
import type { RelayContext } from '../../contract/passed-clients.ts'
import { JmsGateway } from '../jms/jms-gateway.ts'
import type { JmsParts } from '../jms/model/parts.ts'
import { Amqp10Connection } from './connection/amqp10-connection.ts'
import type { Amqp10Settings } from './connection/opening.ts'

/** Serves the connections that the gateway of AMQP 0-9-1 hands over, from their protocol header on. */
export function amqp10Gateway(
  context: RelayContext,
  given: Pick<JmsParts, 'accounts' | 'settings'> & { readonly settings: Amqp10Settings },
): Gateway {
  return new JmsGateway(context, given, (link, parts) => new Amqp10Connection(link, parts, given.settings))
}
