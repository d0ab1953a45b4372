import {
  advertisedAddressSetting,
  dynamic,
  flag,
  integer,
  type ValuesOf,
  word,
} from '../../../base/setting.ts'
import { originsSetting } from '../../../transport/websocket/origins.ts'
import { jmsSettings } from '../jms/model/settings.ts'

export const stompSettings = {
  advertisedStompAddress: advertisedAddressSetting(
    'host:port that the tools show for STOMP clients. Empty: the host that other clients get, and stompListenPort',
    'localhost:21613',
  ),
  stompListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port for STOMP clients, also over WebSocket, usually 61613. 0: any free port. -1: none',
  ),
  stompCertificateUser: dynamic(
    word(
      'none',
      ['none', 'CN', 'DN'] as const,
      'user of a STOMP client with a verified certificate and no login header: its common name or its distinguished name',
    ),
  ),
  stompTrailingLineFeed: dynamic(
    flag(true, "whether a line feed follows each STOMP frame over TCP, which PHP's extension needs"),
  ),
  stompWebSocketOrigins: originsSetting('STOMP'),
  ...jmsSettings,
}

export type StompSettings = ValuesOf<typeof stompSettings>
