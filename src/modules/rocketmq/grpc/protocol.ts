import { advertisedAddressSetting, dynamic, flag, integer, word } from '../../../base/setting.ts'
import { PORT_MODES, type Protocol } from '../../contract/protocol.ts'
import { grpcDialect } from './dialect.ts'
import { GrpcService } from './service.ts'

const settings = {
  advertisedGrpcAddress: advertisedAddressSetting(
    'host:port that 5.x clients get for this broker. Empty: the host that other clients get, and grpcServerPort',
    'localhost:28081',
  ),
  grpcServerPort: integer(
    8081,
    { min: 0, max: 65_535 },
    'port of the broker for 5.x clients, which use gRPC. 0: any free port, which is the default if listenPort is 0',
  ),
  grpcServerMode: word(
    'optional',
    PORT_MODES,
    'optional: if grpcServerPort is in use, the broker starts without gRPC. required: the start fails, which is the default if grpcServerPort is set',
  ),
  enableTopicMessageTypeCheck: dynamic(
    flag(true, 'refuse a message of a 5.x client if its topic has another message.type'),
  ),
  defaultInvisibleTimeMills: dynamic(
    integer(
      60_000,
      { min: 1000, max: 43_200_000, unit: 'ms' },
      'time for which a message of a 5.x push consumer is invisible, until the broker renews its receipt',
    ),
  ),
  minInvisibleTimeMillsForRecv: dynamic(
    integer(
      10_000,
      { min: 1, max: 43_200_000, unit: 'ms' },
      'shortest invisible time that a simple consumer may request',
    ),
  ),
  maxDelayTimeMills: dynamic(
    integer(
      86_400_000,
      { min: 1, max: 100 * 366 * 86_400_000, unit: 'ms' },
      'longest delay of a message of a 5.x client. timerMaxDelaySec applies too',
    ),
  ),
}

/** The gRPC protocol of RocketMQ's 5.x clients. HTTP/2 connections have state, so none survives a leader change. */
export const grpc: Protocol<typeof settings> = {
  name: 'grpc',
  title: 'gRPC',
  clients: '5.x clients',
  settings,
  listener: {
    what: 'gRPC',
    portSetting: 'grpcServerPort',
    readsTls: true,
    addressSetting: 'advertisedGrpcAddress',
    modeSetting: 'grpcServerMode',
    usual: { port: 8081, holders: "another TernMQ (its grpcServerPort) or RocketMQ's proxy" },
    defaultTls: { alpn: ['h2'] },
    isLazy: true,
    // Further brokers in the process use their main port plus 2, because the ports after 8081 are for HTTP.
    brokerDistance: 2,
    shown: { separator: ';', hint: 'for 5.x clients', logField: 'grpcEndpoints' },
  },
  dialect: grpcDialect,
  atFollower: 'proxy',
  awaitsCommits: true,
  start: (context) => new GrpcService(context),
}
