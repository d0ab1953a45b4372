import type { VhostAccounts } from '../../../auth/vhost-accounts.ts'
import type { Connection } from '../../../base/host.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { OptionalWebSocket } from '../../../transport/websocket/optional-websocket.ts'
import type { WebSocketRules } from '../../../transport/websocket/upgrade.ts'
import type { RelayContext } from '../../contract/proxied-clients.ts'
import { JmsGateway } from '../jms/jms-gateway.ts'
import type { Receipt } from './connection/parts.ts'
import { StompConnection } from './connection/stomp-connection.ts'
import type { StompSettings } from './settings.ts'

/** Serves the STOMP clients of a broker. */
export class StompGateway extends JmsGateway<Receipt> {
  readonly #webSocket: WebSocketRules

  constructor(context: RelayContext, accounts: VhostAccounts, settings: StompSettings) {
    super(context, { accounts, settings }, (link, parts) => new StompConnection(link, parts, settings))
    const { clock, log } = context.broker.host
    this.#webSocket = {
      subprotocols: ['v12.stomp', 'v11.stomp', 'v10.stomp', 'stomp'],
      acceptsText: true,
      writesFrames: true,
      originsSetting: 'stompWebSocketOrigins',
      origins: () => settings.stompWebSocketOrigins,
      log: new RateLimitedLog(log, clock),
    }
  }

  override accept(connection: Connection): void {
    super.accept(new OptionalWebSocket(connection, this.#webSocket))
  }
}
