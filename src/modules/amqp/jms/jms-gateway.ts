import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import type { RelayContext } from '../../contract/proxied-clients.ts'
import { VhostGateway, type VhostGatewayParts } from '../connections/vhost-gateway.ts'
import type { JmsConnection } from './jms-connection.ts'
import type { JmsParts } from './model/parts.ts'

/** Serves the clients of OpenWire, AMQP 1.0 or STOMP. */
export class JmsGateway<Token> extends VhostGateway<
  JmsConnection<Token>,
  Omit<JmsParts, keyof VhostGatewayParts>
> {
  constructor(
    context: RelayContext,
    { accounts, settings }: Pick<JmsParts, 'accounts' | 'settings'>,
    serve: (link: PeerLink, parts: JmsParts) => JmsConnection<Token>,
  ) {
    super(context, { accounts, settings, random: context.broker.host.random }, serve)
  }

  protected endClients(reason: string): void {
    for (const { client } of this.peers) client?.forceClose(reason)
  }

  protected *listed(): Iterable<ListedClient> {
    for (const { client } of this.peers) if (client) yield* client.listed()
  }
}
