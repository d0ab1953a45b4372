// A separate bundle with the code that only OpenWire clients need. Load it only with `import()`.
import type { Gateway } from '../../contract/gateway.ts'
import type { RelayContext } from '../../contract/proxied-clients.ts'
import { JmsGateway } from '../jms/jms-gateway.ts'
import type { JmsParts } from '../jms/model/parts.ts'
import { OpenWireConnection } from './connection/openwire-connection.ts'

export function openWireGateway(
  context: RelayContext,
  own: Pick<JmsParts, 'accounts' | 'settings'>,
): Gateway {
  return new JmsGateway(context, own, (link, parts) => new OpenWireConnection(link, parts))
}
