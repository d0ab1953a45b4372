import {
  advertisedAddressSetting,
  dynamic,
  integer,
  text,
  type ValuesOf,
  word,
} from '../../../base/setting.ts'
import { jmsSettings } from '../jms/model/settings.ts'

export const amqpSettings = {
  advertisedAmqpAddress: advertisedAddressSetting(
    'host:port that the tools show for AMQP clients. Empty: the host that other clients get, and amqpListenPort',
    'localhost:25672',
  ),
  amqpListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port for RabbitMQ clients (AMQP 0-9-1) and AMQP 1.0, usually 5672. 0: any free port. -1: none',
  ),
  amqpCertificateUser: word(
    'DN',
    ['DN', 'CN'] as const,
    "user of a login with EXTERNAL: the distinguished name or the common name in the client's certificate",
  ),
  amqpChannelsMax: dynamic(integer(2047, { min: 1, max: 65_535 }, 'channels of a new AMQP connection')),
  amqpConsumerTimeoutMs: dynamic(
    integer(
      1_800_000,
      { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'ms' },
      'how long a new AMQP consumer may keep a message unacknowledged before its channel is closed. 0: no limit',
    ),
  ),
  amqpHeartbeatSeconds: dynamic(
    integer(
      60,
      { min: 0, max: 65_535 },
      'heartbeat timeout that the broker proposes to AMQP clients. 0: none',
    ),
  ),
  amqpProduct: dynamic(text('TernMQ', 'product name that AMQP clients get')),
  amqpVersion: dynamic(
    text('4.2.0', 'RabbitMQ version that AMQP clients get. Some choose their features by it', {
      pattern: /^\d+\.\d+\.\d+$/,
      expected: 'three numbers, such as 4.2.0',
    }),
  ),
  ...jmsSettings,
}

export type AmqpSettings = ValuesOf<typeof amqpSettings>
